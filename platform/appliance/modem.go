package appliance

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/kmodule"
)

// Many USB modems first appear as a CD-ROM with Windows drivers. After a SCSI command, they reconnect
// as an Ethernet adapter. The IDs and commands are those that the usb_modeswitch project documents.
var modeSwitches = []struct {
	name     string // the kernel option modem.NAME adds devices
	devices  []string
	commands []string
}{
	{"huawei", []string{"12d1:1f01", "12d1:157d"}, []string{"\x11\x06\x20\x00\x00\x01\x01\x00\x01"}},
	// ALLOW MEDIUM REMOVAL, and START STOP UNIT with the eject bit
	{"eject", []string{"19d2:1225", "19d2:1420"}, []string{"\x1e\x00\x00\x00\x00\x00", "\x1b\x00\x00\x00\x02\x00"}},
}

const (
	modemOptions = "modem"
	// modemSettle gives a modem's firmware time to start before it is switched.
	modemSettle = 2 * time.Second
	usbTimeout  = 3 * time.Second
)

// storageInterface matches the modalias of a USB mass storage interface with bulk-only transport.
var storageInterface = regexp.MustCompile(`^usb:v(\w{4})p(\w{4}).*ic08isc..ip50`)

// modeSwitchFor returns the command block wrappers (USB Mass Storage, Bulk-Only Transport, section 5.1)
// that switch a device, or nil if it is no known modem.
func modeSwitchFor(modalias string, options kmodule.Options) (wrappers [][]byte) {
	id := storageInterface.FindStringSubmatch(modalias)
	if id == nil {
		return nil
	}
	is := func(device string) bool { return strings.EqualFold(device, id[1]+":"+id[2]) }
	for _, s := range modeSwitches {
		if !slices.ContainsFunc(append(options.List(modemOptions, s.name), s.devices...), is) {
			continue
		}
		for _, command := range s.commands {
			w := make([]byte, 31)
			copy(w, "USBC\x12\x34\x56\x78") // the signature and a tag
			if s.name != "huawei" {         // Huawei's command has the length 0
				w[14] = byte(len(command))
			}
			copy(w[15:], command)
			wrappers = append(wrappers, w)
		}
	}
	return wrappers
}

// switchModems sends the commands to each USB interface with the modalias.
func (h *hardware) switchModems(modalias string, wrappers [][]byte) {
	time.Sleep(modemSettle)
	dirs, _ := filepath.Glob("/sys/bus/usb/devices/*:*") // the pattern is valid
	for _, dir := range dirs {
		if usbAttribute(dir, "modalias") != modalias {
			continue
		}
		switch err := sendStorageCommands(dir, wrappers); {
		case errors.Is(err, unix.EBUSY): // both the scan and a hotplug event have found the modem
		case err != nil:
			h.log.Warn("cannot switch a USB modem to Ethernet mode", "port", filepath.Base(dir), "error", err)
		default:
			h.log.Info("switched a USB modem to Ethernet mode", "port", filepath.Base(dir))
		}
	}
}

func usbAttribute(dir, name string) string {
	text, _ := os.ReadFile(dir + "/" + name) // not filepath.Join: ".." must follow the symbolic link
	return strings.TrimSpace(string(text))
}

// sendStorageCommands takes an interface from its driver, and sends commands without data through
// usbfs (include/uapi/linux/usbdevice_fs.h).
func sendStorageCommands(dir string, wrappers [][]byte) error {
	const disconnectClaim, exceptDriver, statusBytes = 0x8108551b, 2, 13
	number := func(dir, name string, base int) uint32 {
		n, _ := strconv.ParseUint(usbAttribute(dir, name), base, 32) // the kernel refuses a wrong number
		return uint32(n)
	}
	endpoints := map[string]uint32{}
	all, _ := filepath.Glob(dir + "/ep_*") // the pattern is valid
	for _, e := range all {
		if usbAttribute(e, "type") == "Bulk" {
			endpoints[usbAttribute(e, "direction")] = number(e, "bEndpointAddress", 16)
		}
	}
	device := fmt.Sprintf("/dev/bus/usb/%03d/%03d", number(dir, "../busnum", 10), number(dir, "../devnum", 10))
	f, err := os.OpenFile(device, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	claim := struct {
		number, flags uint32
		driver        [256]byte
	}{number: number(dir, "bInterfaceNumber", 16), flags: exceptDriver}
	copy(claim.driver[:], "usbfs")
	if err := ioctl(f, disconnectClaim, unsafe.Pointer(&claim)); err != nil {
		return fmt.Errorf("claim %s: %w", device, err)
	}
	for _, w := range wrappers {
		if err := bulkTransfer(f, endpoints["out"], w); err != nil && !errors.Is(err, unix.ENODEV) {
			return fmt.Errorf("send a command to %s: %w", device, err)
		}
		_ = bulkTransfer(f, endpoints["in"], make([]byte, statusBytes)) // a modem may disconnect instead
	}
	return nil
}

func bulkTransfer(f *os.File, endpoint uint32, data []byte) error {
	transfer := struct {
		endpoint, length, milliseconds uint32
		data                           *byte
	}{endpoint, uint32(len(data)), uint32(usbTimeout.Milliseconds()), &data[0]}
	return ioctl(f, 0xc0005502|unsafe.Sizeof(transfer)<<16, unsafe.Pointer(&transfer)) // USBDEVFS_BULK
}
