// Package governor keeps a node's tasks and child processes within the memory that really exists.
// It measures what is free below the nearest limit, and reacts to a shortage in this order:
//
//  1. The Go runtime collects garbage earlier (heap.go).
//  2. Busy tasks divide the free memory, and size their buffers by their share (share.go).
//  3. A task whose memory is not free waits (queue.go:admit).
//  4. The largest task is stopped, and waits for the memory that it was seen to need
//     (queue.go:victim).
//  5. Tasks that fit only one after the other take turns (queue.go:rotate).
//
// If the kernel kills the node or a child nevertheless, tasks start one at a time, with delays that
// grow with each kill. A file tells such a kill of the node from a power cut (marker.go).
//
// The rules are pure (queue.go). One goroutine samples and applies them, and exists only while
// there are tasks or a recent kill. The package must not know what a task does.
package governor
