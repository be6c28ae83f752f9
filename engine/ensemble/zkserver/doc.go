// Package zkserver serves ZooKeeper's client protocol. It accepts connections, decodes requests,
// creates and resumes sessions, passes writes to the ensemble, serves reads from the local tree,
// and responds to four-letter words.
//
// Each connection has two goroutines:
//
//   - The reader reads requests and proposes writes. It responds to a read immediately if the
//     connection has no earlier request pending.
//   - The writer sends queued responses and watch events. It also executes reads that had to wait,
//     for example because the client was slow to receive.
//
// The response to a write is encoded and queued on the ensemble's goroutine. Requests of a session
// are FIFO: they take effect and get their responses in the order in which they were sent. A
// response is queued while the ensemble's lock is held, after the watch events of every change that
// the response can reveal.
//
// No client can make memory grow without bound. Request sizes, pipelines (pending requests),
// outboxes (unsent bytes) and connections all have limits. A connection is not read while its
// outbox or pipeline is full, and it is closed if its watch events no longer fit. The client then
// reconnects and sets its watches again, as after any connection loss.
//
// engine/semantics_test.go lists the rules of ZooKeeper's behavior by number, with the tests that
// cover each.
//
// The lock order is: the ensemble's lock, conn.respondMu, the ensemble's watch lock, conn.mu. The
// package must not depend on how the ensemble reaches consensus, and must not access disks.
package zkserver
