// Package limits defines every limit of a node: on frames, queues, pools, caches, connections,
// sessions, znode bytes, partitions, groups and producer ids.
//
// Derive computes the limits once from the memory that the node may use, and Check verifies that
// they are consistent with each other. The node passes them to the other packages in their Configs.
// The package does no I/O, starts no goroutine, and does not query the machine's memory itself.
package limits
