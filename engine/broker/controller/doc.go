// Package controller implements Kafka's controller: it changes topics, partitions, settings and
// leaders, and allocates producer ids. It runs on every node, but is active only on the node that
// leads the ensemble.
//
// It has two parts:
//
//   - Planning is pure (planning.go and the plan_ files). From a metadata snapshot and a request,
//     it computes the operations on the replicated tree and the response. From the snapshot alone,
//     it computes the necessary elections (election.go).
//   - An event loop (owner.go) carries out the plans. Once its node leads the ensemble, it waits
//     for a read index and writes the next controller epoch. From then on it submits the planned
//     operations to the tree as atomic transactions (ZooKeeper's "multi").
//
// At most one multi is in flight. Planned operations are applied immediately to a copy of the
// snapshot, so hundreds of requests can build on each other and share one multi. Each multi checks
// the version of the controller epoch's znode, which fences a replaced controller.
//
// Some changes need no request:
//
//   - leader elections and ISR changes, as nodes go offline and return (election.go);
//   - replica moves, as the cluster gains or loses nodes (plan_heal.go);
//   - the end of a slow broker's suspension (plan_suspend.go);
//   - the return of leadership to the preferred replicas (plan_balance.go).
//
// The controller chooses the log directory of each replica, or learns it from the replica's node
// (directories.go). A replica cannot join the ISR until the metadata records its log directory.
//
// A restarted node initially leads nothing. The controller asks it for the highest leader epoch in
// each of its logs, and elects it only with a higher epoch, and after comparing its log with
// another replica's (compare.go). A request completes when this node's metadata cache reflects its
// result.
//
// The package must not access logs or sockets, and must never block.
package controller
