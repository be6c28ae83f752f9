// Package heap bounds the garbage in this process's heap. By default Go lets the heap grow to twice
// the live data before it collects again. For a large znode tree that would be hundreds of
// megabytes of garbage, although most of the tree never changes.
//
// The package sets GOGC after each collection, on the runtime's finalizer goroutine. When the
// process has been idle for 30 seconds, a timer goroutine returns the unused heap and the
// executable's pages to the operating system. The package does not depend on what the heap
// contains.
package heap
