// Package drivers finds the devices that an appliance could use for storage or networking, but that
// lack a driver or firmware. It ignores devices that a node never uses, such as graphics and sound.
//
// The package reads sysfs through an fs.FS, changes nothing, and starts no goroutine.
package drivers

import (
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
)

// Device is a device to which no driver is bound.
type Device struct {
	Kind     string // such as "Ethernet controller"
	ID       string // vendor and product, or the device tree's name of the model
	Location string // bus and address
	Modalias string
}

func (d Device) String() string { return fmt.Sprintf("%s %s at %s", d.Kind, d.ID, d.Location) }

// Wireless is the Kind of PCI network controllers that are not Ethernet.
const Wireless = "wireless network controller"

// Unbound returns the storage, network and USB devices that have no driver. sys is /sys.
func Unbound(sys fs.FS) []Device {
	return slices.Concat(unboundPCI(sys), unboundUSB(sys), unboundPlatform(sys))
}

// properties is the content of a device's uevent file, and its name on the bus.
type properties map[string]string

func devices(sys fs.FS, bus string) []properties {
	entries, _ := fs.ReadDir(sys, "bus/"+bus+"/devices") // not every machine has the bus
	var all []properties
	for _, e := range entries {
		text, err := fs.ReadFile(sys, path.Join("bus", bus, "devices", e.Name(), "uevent"))
		if err != nil {
			continue // the device has been removed
		}
		p := properties{"name": e.Name()}
		for line := range strings.Lines(string(text)) {
			name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
			p[name] = value
		}
		all = append(all, p)
	}
	return all
}

func unboundPCI(sys fs.FS) (all []Device) {
	for _, p := range devices(sys, "pci") {
		if kind := pciKind(p["PCI_CLASS"]); kind != "" && p["DRIVER"] == "" {
			all = append(all, Device{kind, strings.ToLower(p["PCI_ID"]), "PCI " + p["name"], p["MODALIAS"]})
		}
	}
	return all
}

// pciKind describes a PCI class code (Linux's include/linux/pci_ids.h), or returns "" for a class
// that a node does not use.
func pciKind(hex string) string {
	var class uint32
	_, _ = fmt.Sscanf(hex, "%x", &class) // 0 is no class
	switch {
	case class>>16 == 0x01:
		return "storage controller"
	case class>>8 == 0x0200:
		return "Ethernet controller"
	case class>>8 == 0x0280:
		return Wireless
	case class>>8 == 0x0805:
		return "SD card controller"
	case class>>8 == 0x0c03 && class&0xff <= 0x30: // higher values are USB4 tunnels and device ports
		return "USB controller"
	}
	return ""
}

// unboundUSB returns each USB device that has a relevant interface, unless any of its interfaces has
// a driver.
func unboundUSB(sys fs.FS) (all []Device) {
	interfaces := devices(sys, "usb")
	done := map[string]bool{}
	for _, p := range interfaces {
		if port, _, ok := strings.Cut(p["name"], ":"); ok && p["DRIVER"] != "" {
			done[port] = true
		}
	}
	for _, p := range interfaces {
		port, _, _ := strings.Cut(p["name"], ":")
		class, _, _ := strings.Cut(p["INTERFACE"], "/")
		// Most Ethernet adapters use the vendor-specific class, 255.
		kind := map[string]string{"2": "communications device", "8": "storage device", "255": "device"}[class]
		if kind == "" || done[port] {
			continue
		}
		done[port] = true
		var vendor, product uint16
		_, _ = fmt.Sscanf(p["PRODUCT"], "%x/%x", &vendor, &product) // the kernel always reports them
		all = append(all, Device{kind, fmt.Sprintf("%04x:%04x", vendor, product), "USB " + port, p["MODALIAS"]})
	}
	return all
}

// unboundPlatform returns the devices of a board's device tree, whose nodes have generic names.
func unboundPlatform(sys fs.FS) (all []Device) {
	kinds := map[string]string{
		"ethernet": "Ethernet controller", "mmc": "SD card controller", "pcie": "PCIe controller", "sata": "storage controller", "usb": "USB controller",
	}
	for _, p := range devices(sys, "platform") {
		kind := kinds[p["OF_NAME"]]
		if kind == "" || p["DRIVER"] != "" {
			continue
		}
		// A Raspberry Pi's second SD card controller serves only its Wi-Fi chip.
		if wifi, _ := fs.Glob(sys, path.Join("bus/platform/devices", p["name"], "of_node/wifi*")); len(wifi) == 0 {
			all = append(all, Device{kind, p["OF_COMPATIBLE_0"], p["name"], p["MODALIAS"]})
		}
	}
	return all
}

// Firmware is a file that a driver requested but could not load.
type Firmware struct{ Driver, Device, File string }

// MissingFirmware returns the failed firmware requests in a kernel log in the format of dmesg(1).
// The kernel reports them nowhere else (drivers/base/firmware_loader/main.c, _request_firmware).
func MissingFirmware(log string) (all []Firmware) {
	for line := range strings.Lines(log) {
		_, text, _ := strings.Cut(line, "] ")
		var f Firmware
		if !strings.Contains(text, "Direct firmware load") {
			continue
		}
		if _, err := fmt.Sscanf(text, "%s %s Direct firmware load for %s failed with error", &f.Driver, &f.Device, &f.File); err != nil {
			continue
		}
		if f.Device = strings.TrimSuffix(f.Device, ":"); !slices.Contains(all, f) {
			all = append(all, f)
		}
	}
	return all
}
