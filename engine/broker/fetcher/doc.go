// Package fetcher replicates partitions from their leaders to this node. It sends each leader one
// fetch request (a Request) for all partitions that this node follows there, and passes the
// response to the replicas. When they have applied it, the next request is sent. If
// another partition becomes ready while the leader is holding a long poll, a second request ends
// the poll. Partitions in which this node is outside the ISR use separate requests, so that their
// large responses do not delay the others.
//
// Requests are incremental: they list only what has changed since the previous request. So an
// in-sync follower costs nothing while its leader has no new records.
//
// The fetcher also reports to each leader this node's durable offset (a DurableOffset) for each
// partition: the offset below which the log is flushed. Produce requests with acks=all wait for
// these reports.
//
// The fetcher is a single event loop (see package mailbox). Package topics tells it which leaders
// to follow, and the Leaders interface transports its requests and reports. The package must not
// elect leaders, access a log directly, or depend on the Kafka protocol.
package fetcher
