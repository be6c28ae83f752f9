package machine

import (
	"fmt"
	"net"
	"os"
	"strings"

	"cairn/test/image/disk"
)

// Drive is a disk and the device through which a machine sees it.
type Drive struct {
	Name string // of letters; qemu's name for the device
	Disk *disk.Disk
	// Controller is a -device option that the disk needs first, such as "megasas,id=sas", or "".
	Controller string
	// Device is the disk's -device option without drive and id, such as "nvme,serial=A1". With a
	// bootindex, qemu overrules the firmware's boot order.
	Device string
	// Unplugged leaves the device out at the next On. Plug adds it to a running machine.
	Unplugged bool
}

// Firmware is a UEFI firmware other than the board's.
type Firmware struct {
	Code      string
	Variables string // the initial ones; the machine changes a copy
}

// serve makes a disk available to qemu, for as long as the process runs.
func (m *Machine) serve(name string, d *disk.Disk) error {
	l, err := net.Listen("unix", m.file(name))
	if err != nil {
		return err
	}
	go func() {
		if err := d.Serve(l); err != nil {
			fmt.Fprintln(os.Stderr, "image:", err)
		}
	}()
	return nil
}

func (d *Drive) node() string { return "drive-" + d.Name }

// driveArguments are qemu's options for all disks.
func (m *Machine) driveArguments(b board) (args []string) {
	backend := func(name string) []string {
		return []string{"-blockdev", "driver=nbd,node-name=" + name + ",server.type=unix,server.path=" + m.file(name)}
	}
	if m.cfg.Disk != nil {
		args = append(backend("disk"), "-device", b.disk+",drive=disk")
	}
	for _, d := range m.cfg.Drives {
		args = append(args, backend(d.node())...)
		if d.Controller != "" {
			args = append(args, "-device", d.Controller)
		}
		if !d.Unplugged {
			args = append(args, "-device", d.Device+",drive="+d.node()+",id="+d.Name)
		}
	}
	return args
}

// Plug connects an unplugged drive to the running machine. Its bus must allow that, as USB does.
func (m *Machine) Plug(d *Drive) error {
	driver, options, _ := strings.Cut(d.Device, ",")
	device := map[string]any{"driver": driver, "id": d.Name, "drive": d.node()}
	for option := range strings.SplitSeq(options, ",") {
		if key, value, ok := strings.Cut(option, "="); ok {
			device[key] = value
		}
	}
	d.Unplugged = false
	return m.Monitor.Do("device_add", device)
}

// Unplug disconnects a drive from the running machine.
func (m *Machine) Unplug(d *Drive) error {
	d.Unplugged = true
	return m.Monitor.Do("device_del", map[string]any{"id": d.Name})
}
