// Package card gives tests and benchmarks an ext4 file system on a model of an SD card.
//
// The card is a loop device over a file that a FUSE server provides. The server handles one request
// at a time and delays each response as its Model says. The kernel's writeback and ext4's journal
// therefore compete with the program for the card's time, as they do on a real card. The model has
// no erase blocks, no garbage collection pauses and no read latency, and it loses no data.
//
// The FUSE server runs in a child process, which is the calling program started again under another
// name. It must be a separate process: a killed program cannot exit while one of its threads waits
// for the card, and the card would wait for that program's FUSE server. The child also unmounts the
// card if its parent dies, so no mount, loop device or image file is left behind.
//
// Mount needs root, /dev/fuse, loop devices and mkfs.ext4.
package card
