// Package stream sends numbered records through any client library, times their acknowledgements,
// and checks that the acknowledged records can be read back. It also searches for the highest rate
// that a server sustains.
//
// A load with a rate is open-loop: each record has a scheduled time, and its latency counts from
// that time. A server or client library that stalls therefore cannot hide the delay by slowing the
// sender down (coordinated omission).
//
// The package starts no goroutine. Only Stream.Done may be called concurrently with other methods.
package stream
