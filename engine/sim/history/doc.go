// Package history records the operations and events that ZooKeeper clients observe, and checks them
// against ZooKeeper's consistency guarantees.
//
// During a test, a Recorder collects the operations and events of all clients, from any goroutine.
// Afterwards, Check verifies these rules:
//
//   - Writes are linearizable, and so are reads after a sync (checked with porcupine).
//   - A session never sees an older state of the tree than it has seen before.
//   - Pipelined requests take effect in the order in which they were sent.
//   - Sequential names and locks are correct.
//   - A watch event arrives before any response that reveals the change.
//   - No session expires while its client is in contact with a server.
//
// Final checks the contents of the tree at the end. A broken rule is reported as a Violation, whose
// text lists the operations involved, in order.
//
// The rules compare the zxids that the server puts into every response. For a read, that is the
// last transaction applied to the tree. For a write, it is the write's own transaction.
//
// The package depends on no server, socket, clock or testing.T, so both the simulation and the
// suites with real processes can use it. It starts no goroutine.
package history
