// Package kmodule reads the index of the kernel modules in an appliance's initramfs. The index maps
// a device's modalias to its modules, and gives their load order. The package also reads the
// modules' options from a kernel command line.
//
// The image builder writes the index with this package too, so that writer and reader agree. The
// package loads no modules itself, starts no goroutine, and imports only the standard library.
//
// The index is a text file. Its first line holds the format version and the kernel release. Each
// module has a line with its name and its dependencies in load order; a question mark marks an
// optional dependency. The module's aliases follow, one per line, indented by a space:
//
//	cairn-modules 1 6.1.0-59-amd64
//	ext4 crc32c_generic? crc16 mbcache jbd2
//	 fs-ext4
//	virtio_pci virtio virtio_ring
//	 pci:v00001AF4d*sv*sd*bc*sc*i*
package kmodule
