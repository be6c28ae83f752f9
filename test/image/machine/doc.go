// Package machine is a virtual machine in qemu, as people have one: firmware, a disk, a card in a
// LAN, a power button, and a serial port on which its kernel says what it does.
//
// The processor is emulated, so that it runs anywhere, at a fraction of a real one's speed. The
// caller is in a network namespace of its own, and owns the machine: it ends with Cut.
package machine
