// Package admission shares one CPU budget among the TLS handshakes and password checks of a node's
// clients. Go's scheduler has no priorities, so without it, raft waits behind hundreds of
// handshakes when all devices reconnect at once.
//
// A node has one Budget, each listener a Queue, and each connection a Login. A Login computes only
// during a turn, and never holds a turn while it waits for its peer:
//
//  1. A new login waits in its listener's queue once its ClientHello or its first credentials have
//     arrived. If too many wait, the listener leaves further connections in the kernel's backlog.
//  2. The listeners take turns, so that a storm on one port does not delay the others.
//  3. A login whose client has disconnected in the meantime is dropped without any work. The
//     listener then accepts only as many connections as it can serve in time (throttle.go).
//  4. The further steps of a login in progress come before new logins.
//  5. After a slow turn, all logins pause, and the rest of the node has the CPU.
//
// The budget is not a rate, because the available CPU time is unknown: a quota, other programs and
// the temperature all change it. schedule.go and line.go have the rules, which are pure.
//
// A nil Budget, Queue or Login admits everything at once. The package has no goroutine, and runs a
// timer only while logins wait, and shortly afterwards. It knows no protocol other than TLS.
package admission
