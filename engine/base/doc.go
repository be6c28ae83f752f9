// Package base is the lowest layer of the engine: limits and small libraries that any package may
// import. It has no code of its own, and its packages know nothing of Kafka's or ZooKeeper's
// protocol. All but backoff are pure.
//
//	limits     every resource limit, by name, and how it follows from the node's memory
//	feature    the features of releases, and the check that all nodes support one
//	pressure   resource pressure: disk, memory, temperature, flash wear
//	ordered    an immutable sorted map, from which snapshots are built
//	invariant  assertions
//	backoff    the delays between retries, and waits that end with their context
//	quantity   parses durations, sizes and times in flags, settings and requests
//	spelling   suggests the name that a mistyped one may stand for
//	plural     plurals in messages
package base
