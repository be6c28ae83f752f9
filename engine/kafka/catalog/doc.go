// Package catalog is a broker's metadata cache: the cluster's topics, partitions, brokers and
// settings. It reads them from the znodes under /cairn/kafka, which have the names and the JSON
// formats that Kafka used in ZooKeeper.
//
// The cache is a pure projection of the replicated tree. Project takes the previous Snapshot and
// one applied batch of changes, and returns the next Snapshot, copying only what changed. Snapshots
// are immutable, so a request handler never sees part of a batch.
//
// The package also encodes the znodes for the controller, so that the format is defined in one
// place. It declares the Tree interface, which the node implements on top of the ensemble.
//
// The package has no goroutine: a Catalog is updated on the goroutine that applies raft entries. It
// must not write to the tree, read a clock, or make decisions, which are the controller's job.
package catalog
