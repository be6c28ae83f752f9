// Package child runs users' expressions and models in a child process, which can exhaust its own
// memory and CPU time but not the node's. Both sides are here: a [Process] is the node's handle,
// and server.go is what the child runs.
//
// The child is the running executable, /proc/self/exe, which stays valid after an upgrade has
// replaced the file. It limits itself before it reads a request (confine.go), and ends when its
// standard input closes. It keeps the state of the steps, but does no I/O apart from its pipes: the
// node reads and writes Kafka, and calls inference servers on the child's behalf.
//
// A Process is used by one goroutine. The package must not decide what a crash means for a record.
package child
