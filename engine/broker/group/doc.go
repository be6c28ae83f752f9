// Package group implements the state machine of Kafka's group coordinator:
//
//   - the classic protocol (JoinGroup, SyncGroup, Heartbeat, LeaveGroup), with static members
//     (KIP-345) and required member ids (KIP-394);
//   - the consumer protocol, in which the coordinator computes the assignment (KIP-848). The code
//     calls such groups "served" (served.go);
//   - online migration between the two protocols (migrate.go);
//   - committed offsets and their expiry;
//   - the records in __consumer_offsets that store this state (FORMAT.md).
//
// Names and responses follow Kafka's ClassicGroup, ConsumerGroup, GroupMetadataManager and
// OffsetMetadataManager.
//
// A Groups value holds all groups of one partition of __consumer_offsets. Step takes a request and
// the current time, updates the state immediately, and returns the effects as data. The caller
// (package coordinator) appends the resulting records to the log in numbered batches. Each Reply
// names the batch that must be committed before it is sent, so that no client sees state that a
// power cut could undo. Waiting joins and syncs are stored as data, not as blocked goroutines.
//
// If an append fails, the coordinator discards the Groups value and rebuilds it from the log.
//
// The package is pure: it must not start goroutines, do I/O, read a clock, generate random numbers
// or take locks. It treats all bytes of requests and records as untrusted. In a classic group it
// parses only the subscribed topics from the members' metadata, so eager and cooperative
// rebalancing are both up to the clients.
package group
