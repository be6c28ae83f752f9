// Package disk is a disk for virtual machines that loses what a real one may lose when its power is
// cut. What a machine writes stays in the disk's cache until the machine flushes it, and a cut
// takes all of the cache or a random part of it, sector by sector.
//
// qemu connects to it as to any NBD server, with -blockdev driver=nbd. Disk.Serve runs on the
// caller's goroutine, until the listener is closed. What was written is in memory alone: the image
// that a disk begins with is never changed.
package disk
