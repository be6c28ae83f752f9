package raspberry

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

// The mailbox's registers, as indexes of 32-bit words, and their bits (Linux,
// drivers/mailbox/bcm2835-mailbox.c).
const (
	mailboxWrite    = 0x20 / 4
	mailboxStatus   = 0x38 / 4
	mailboxSize     = 0x40
	mailboxFull     = 1 << 31
	propertyChannel = 8
)

// Constants of a property message (Raspberry Pi's Linux, drivers/firmware/raspberrypi.c).
const (
	setRebootFlags = 0x00038064
	tryboot        = 1
	succeeded      = 1 << 31
)

// chips lists the mailbox device of each family of chips, and the address at which the firmware sees
// the start of memory. That address is in the dma-ranges property of the mailbox's bus.
var chips = [...]struct {
	mailbox    string
	memoryBase uint32
}{
	{"*00b880.mailbox", 0xC0000000}, // Pi 3 and 4
	{"107c013880.mailbox", 0},       // Pi 5
}

const firmwareTimeout = time.Second

var errNoResponse = errors.New("the Raspberry Pi's firmware is not responding")

// SetTryboot makes the next boot use tryboot.txt. The caller must reboot immediately afterwards.
func SetTryboot() error {
	mailboxAt, memoryBase, err := findMailbox("/sys/bus/platform/devices")
	if err != nil {
		return err
	}
	messageAt, err := address("/proc/device-tree/reserved-memory/" + MessageNode + "@*")
	if err != nil {
		return err
	}
	memory, err := os.OpenFile("/dev/mem", os.O_RDWR|syscall.O_SYNC, 0)
	if err != nil {
		return err
	}
	defer func() { _ = memory.Close() }() // the mappings stay valid
	mailbox, err := mapped(memory, mailboxAt, mailboxSize)
	if err != nil {
		return err
	}
	message, err := mapped(memory, messageAt, MessageSize)
	if err != nil {
		return err
	}
	return request(mailbox, message, uint32(messageAt)+memoryBase)
}

// findMailbox returns the physical address of the firmware's mailbox, and the memoryBase of its chip.
func findMailbox(devices string) (at int64, memoryBase uint32, err error) {
	for _, chip := range chips {
		if at, err = address(filepath.Join(devices, chip.mailbox)); err == nil {
			return at, chip.memoryBase, nil
		}
	}
	return 0, 0, fmt.Errorf("find the mailbox of a Raspberry Pi 3, 4 or 5: %w", err)
}

// address parses a device's physical address from its name, such as 3f00b880.mailbox or
// cairn-message@10000000.
func address(pattern string) (int64, error) {
	found, err := filepath.Glob(pattern)
	if err != nil || len(found) != 1 {
		return 0, fmt.Errorf("%d devices match %s, expected exactly one: %w", len(found), pattern, errors.Join(err, os.ErrNotExist))
	}
	name := filepath.Base(found[0])
	if _, after, ok := strings.Cut(name, "@"); ok {
		name = after
	}
	name, _, _ = strings.Cut(name, ".")
	at, err := strconv.ParseUint(name, 16, 63)
	return int64(at), err
}

// mapped maps physical memory for the rest of the process's life.
func mapped(memory *os.File, at int64, size int) ([]uint32, error) {
	page := int64(os.Getpagesize())
	within := int(at % page)
	b, err := syscall.Mmap(int(memory.Fd()), at-int64(within), within+size, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		return nil, fmt.Errorf("map the memory at %#x (is iomem=relaxed on the kernel's command line?): %w", at, err)
	}
	return unsafe.Slice((*uint32)(unsafe.Pointer(&b[within])), size/4), nil
}

// request sends the tryboot request to the firmware and waits for the response. messageAt is the
// address of the message buffer as the firmware sees it. All accesses are atomic, because the
// memory is shared with the firmware and the compiler could reorder or omit plain accesses.
func request(mailbox, message []uint32, messageAt uint32) error {
	const status = 1 // index of the response code
	words := []uint32{7 * 4, 0, setRebootFlags, 4, 0, tryboot, 0}
	for i, w := range words {
		atomic.StoreUint32(&message[i], w)
	}
	end := time.Now().Add(firmwareTimeout)
	for ; atomic.LoadUint32(&mailbox[mailboxStatus])&mailboxFull != 0; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			return errNoResponse
		}
	}
	atomic.StoreUint32(&mailbox[mailboxWrite], messageAt|propertyChannel)
	for ; atomic.LoadUint32(&message[status]) == 0; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			return errNoResponse
		}
	}
	if response := atomic.LoadUint32(&message[status]); response != succeeded {
		return fmt.Errorf("the Raspberry Pi's firmware rejected the tryboot request: %#x", response)
	}
	return nil
}
