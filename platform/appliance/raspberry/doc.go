// Package raspberry tells a Raspberry Pi's firmware to use tryboot.txt for the next boot only. This
// is how a new version is put on trial (platform/appliance/slot).
//
// Raspberry Pi's own kernel does this for reboot "0 tryboot". Debian's Linux does not support
// that argument (drivers/firmware/raspberrypi.c), and has no driver that forwards messages to the
// firmware. The package therefore uses the firmware's mailbox through /dev/mem:
//
//  1. It writes the message to a page of memory that the image's device tree reserves. cairn-image
//     adds that reservation (MessageNode).
//  2. It writes the page's address and the number of the property channel to the mailbox.
//  3. The firmware overwrites the message with its response. It also posts a notification to the
//     mailbox, which the kernel's driver discards because it has no request pending.
//
// /dev/mem allows access to a driver's registers only if the kernel boots with iomem=relaxed. The
// package starts no goroutine.
package raspberry

// MessageNode is the device tree node, under /reserved-memory, that reserves a memory page for
// messages to the firmware. The page's address, MessageAt, must be in the first GiB, because the
// firmware sees no more. It must also avoid the kernel and the initramfs, which the firmware loads
// at the start and the end of the memory range common to all models.
const (
	MessageNode = "cairn-message"
	MessageAt   = 256 << 20
	MessageSize = 4096
)
