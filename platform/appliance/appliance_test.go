package appliance

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/platform/appliance/gpt"
	"cairn/platform/appliance/slot"
)

// The watchdog restarts a machine whose node has stopped to make progress, and no other.
func TestAlive(t *testing.T) {
	minute := time.Minute
	for _, c := range []struct {
		name     string
		received map[time.Duration]string
		at       time.Duration
		alive    bool
	}{
		{"opens large data", nil, 60 * minute, true},
		{"waits for the others of its cluster", map[time.Duration]string{1: "STATUS=waiting for 2 machines"}, 24 * 60 * minute, true},
		{"serves", map[time.Duration]string{1: "READY=1\nSTATUS=serving", minute: "WATCHDOG=1"}, minute + 25*time.Second, true},
		{"stands still", map[time.Duration]string{1: "READY=1\nSTATUS=serving", minute: "WATCHDOG=1"}, 2 * minute, false},
		{"stops for long", map[time.Duration]string{1: "WATCHDOG=1", minute: "STOPPING=1"}, 5 * minute, true},
		{"does not come to an end", map[time.Duration]string{1: "WATCHDOG=1", minute: "STOPPING=1"}, 7 * minute, false},
	} {
		var s service
		for _, when := range slices.Sorted(func(yield func(time.Duration) bool) {
			for when := range c.received {
				if !yield(when) {
					return
				}
			}
		}) {
			s.handle(c.received[when], when)
		}
		if s.alive(c.at) != c.alive {
			t.Errorf("a node that %s: alive is %v after %v", c.name, !c.alive, c.at)
		}
	}
}

// A version on trial that finds no boot partition, or not its slot there, is not to count as kept.
func TestTrialOfTheVersionThatRuns(t *testing.T) {
	trial := slot.Trial{Slot: slot.B, Version: "v2"}
	for _, c := range []struct {
		trial   slot.Trial
		booted  slot.Slot
		version string
		want    bool
	}{{trial, slot.B, "v2", true}, {trial, 0, "v2", true}, {trial, 0, "v1", false}, {trial, slot.A, "v2", false}, {slot.Trial{}, 0, "", false}} {
		if got := isRunningTrial(c.trial, c.booted, c.version); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func TestOwnDisk(t *testing.T) {
	card := func(name string, id byte) disk {
		return disk{name: name, table: gpt.Table{Partitions: []gpt.Partition{{Name: gpt.BootName, ID: gpt.GUID{id}}, {}, {Name: gpt.DataName, ID: gpt.GUID{id, 1}}}}}
	}
	one, stick := card("nvme0n1", 1), card("sda", 2)
	for _, c := range []struct {
		found  []disk
		booted string
		want   string // the device of the data
		err    string
	}{
		{[]disk{one}, "", "/dev/nvme0n1p3", ""},
		{[]disk{one, stick}, strings.ToUpper(gpt.GUID{2}.String()), "/dev/sda3", ""},
		{[]disk{one, stick}, "", "", "nvme0n1 and sda hold the same image"},
		{[]disk{one}, gpt.GUID{2}.String(), "", "was not found"}, // it has not shown up yet
		{nil, "", "", "was not found"},
	} {
		d, err := selectBootDisk(c.found, c.booted)
		if c.err != "" {
			if err == nil || !strings.Contains(err.Error(), c.err) {
				t.Errorf("%+v: %v", c, err)
			}
			continue
		}
		if device := d.device(d.number(gpt.DataName)); err != nil || device != c.want {
			t.Errorf("%+v: %s, %v", c, device, err)
		}
	}
}

func TestBootedFrom(t *testing.T) {
	sys := t.TempDir()
	if id := bootedFrom(sys); id != "" {
		t.Errorf("without firmware: %q", id)
	}
	name := filepath.Join(sys, "firmware/efi/efivars/LoaderDevicePartUUID-"+loaderVendor)
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		t.Fatal(err)
	}
	text := []byte{6, 0, 0, 0}
	for _, letter := range "0FC63DAF" {
		text = append(text, byte(letter), 0)
	}
	if err := os.WriteFile(name, append(text, 0, 0), 0o600); err != nil {
		t.Fatal(err)
	}
	if id := bootedFrom(sys); id != "0FC63DAF" {
		t.Errorf("%q", id)
	}
}

func TestLongLines(t *testing.T) {
	line := strings.Repeat("ä", lineMax)
	all := parts([]byte("x" + line))
	if strings.Join(all, "") != "x"+line || len(all) != 3 {
		t.Errorf("%d parts", len(all))
	}
	for _, part := range all {
		if len(part) > lineMax || !strings.HasSuffix(part, "ä") {
			t.Errorf("%d bytes, and the end is %q", len(part), part[len(part)-2:])
		}
	}
	if parts(nil) != nil {
		t.Error("an empty line is a message")
	}
}

func TestAdded(t *testing.T) {
	device := added([]byte("add@/devices/pci0000:00/0000:00:02.0\x00ACTION=add\x00MODALIAS=pci:v00008086d0000100E\x00SEQNUM=7\x00"))
	if device["MODALIAS"] != "pci:v00008086d0000100E" {
		t.Errorf("%v", device)
	}
	if device := added([]byte("remove@/devices/x\x00MODALIAS=pci:v1\x00")); device != nil {
		t.Errorf("a device that has gone: %v", device)
	}
}

func TestButton(t *testing.T) {
	event := func(kind, code uint16, value uint32) []byte {
		e := binary.NativeEndian.AppendUint16(bytes.Repeat([]byte{1}, inputTimeSize), kind)
		return binary.NativeEndian.AppendUint32(binary.NativeEndian.AppendUint16(e, code), value)
	}
	if !isButton(event(1, 116, 1)) || isButton(event(1, 116, 0)) || isButton(event(1, 30, 1)) || isButton(event(0, 116, 1)) {
		t.Error("the power button is pressed, and nothing else is")
	}
	if len(event(1, 1, 1)) != inputEventSize {
		t.Errorf("events of %d bytes", inputEventSize)
	}
}

func TestMounted(t *testing.T) {
	if !mounted("/proc") || mounted(t.TempDir()) || mounted("/there/is/none") {
		t.Error("/proc is the root of a file system, and a new directory is not")
	}
}
