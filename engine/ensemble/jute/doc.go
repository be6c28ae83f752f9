// Package jute implements the wire format of the ZooKeeper protocol. It has the primitives of the
// jute encoding, the records of zookeeper.jute that a server and a small client need, and the
// protocol's constants: opcodes, error codes, permissions, create modes, event types, states and
// watcher types.
//
// A []byte that a Reader returns points into the frame, while strings are copies. Every length and
// vector count is checked against the remaining bytes before anything is allocated, so decoding a
// frame takes memory proportional to its size. Encoders append to the caller's buffer.
//
// The package holds no state, starts no goroutine and does no I/O. It must not implement the
// semantics of requests.
package jute
