package appliance

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"unicode/utf16"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/gpt"
)

const (
	globalVendor = "8be4df61-93ca-11d2-aa0d-00e098032b8c"
	// handOversVariable counts how often in a row the firmware was asked to boot the installed disk.
	// The installed system removes it. If it does not, the firmware ignores the request.
	handOversVariable = "CairnHandOvers-6361726e-6566-4976-8101-c0ffee00ca12"
	handOversMax      = 3
	entryTitle        = "cairn"
	// persistent are the attributes non-volatile, boot service access and runtime access.
	persistent = "\x07\x00\x00\x00"
)

// firmware is the directory of the UEFI variables (UEFI specification, chapter 3).
type firmware string

const ownFirmware firmware = "/sys/firmware/efi/efivars"

var errIgnored = errors.New("the firmware does not boot the installed disk when asked to")

// prefer makes a disk the first in the boot order, and the disk of the next boot. It returns
// errIgnored if earlier calls have had no effect; the next call then tries again.
func (f firmware) prefer(boot gpt.Partition) error {
	count := append(f.get(handOversVariable), 0)[0]
	if err := f.handedOver(); err != nil {
		return err
	}
	option := loadOption(boot)
	number, err := f.entryFor(option)
	if err != nil {
		return err
	}
	// QEMU's firmware deletes the entry if the virtual machine has a boot order of its own.
	if count >= handOversMax || count > 0 && f.get(entryVariable(number)) == nil {
		return errIgnored
	}
	order := slices.Clone(number)
	for other := range slices.Chunk(f.get("BootOrder-"+globalVendor), 2) {
		if !bytes.Equal(other, number) {
			order = append(order, other...)
		}
	}
	for _, v := range []struct {
		name  string
		value []byte
	}{{handOversVariable, []byte{count + 1}}, {entryVariable(number), option}, {"BootOrder-" + globalVendor, order}, {"BootNext-" + globalVendor, number}} {
		if err := f.set(v.name, v.value); err != nil {
			return fmt.Errorf("set the UEFI variable %s: %w", v.name, err)
		}
	}
	return nil
}

func entryVariable(number []byte) string {
	return fmt.Sprintf("Boot%04X-%s", binary.LittleEndian.Uint16(number), globalVendor)
}

// entryFor returns the number of the boot entry for the same partition, or else a free number.
func (f firmware) entryFor(option []byte) (free []byte, _ error) {
	for n := range uint16(256) {
		number := binary.LittleEndian.AppendUint16(nil, n)
		if entry := f.get(entryVariable(number)); bytes.Equal(entry, option) {
			return number, nil
		} else if entry == nil && free == nil {
			free = number
		}
	}
	if free == nil {
		return nil, errors.New("the firmware has no free boot entry")
	}
	return free, nil
}

// loadOption encodes an active EFI_LOAD_OPTION for the boot loader on the first partition of a disk.
// Its device path has the short form, which is valid on whichever port the disk is connected.
func loadOption(boot gpt.Partition) []byte {
	le := binary.LittleEndian
	text := func(b []byte, s string) []byte {
		for _, unit := range utf16.Encode([]rune(s + "\x00")) {
			b = le.AppendUint16(b, unit)
		}
		return b
	}
	path := le.AppendUint32([]byte{4, 1, 42, 0}, 1) // a hard drive node, for partition 1
	path = le.AppendUint64(le.AppendUint64(path, uint64(boot.First)), uint64(boot.Last-boot.First+1))
	path = append(append(path, boot.ID[:]...), 2, 2) // GPT, identified by GUID
	suffix := "X64"
	if runtime.GOARCH == "arm64" {
		suffix = "AA64"
	}
	file := text(nil, `\EFI\BOOT\BOOT`+suffix+".EFI")
	path = append(le.AppendUint16(append(path, 4, 4), uint16(4+len(file))), file...)
	path = append(path, 0x7f, 0xff, 4, 0) // the end
	return append(text(le.AppendUint16(le.AppendUint32(nil, 1), uint16(len(path))), entryTitle), path...)
}

// get returns a variable's value, or nil.
func (f firmware) get(name string) []byte {
	b, err := os.ReadFile(filepath.Join(string(f), name))
	if err != nil || len(b) < len(persistent) {
		return nil
	}
	return b[len(persistent):]
}

// set writes a variable unless it has that value, because the firmware's flash wears.
func (f firmware) set(name string, value []byte) error {
	if bytes.Equal(f.get(name), value) {
		return nil
	}
	file, err := os.OpenFile(filepath.Join(string(f), name), os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = file.Write(append([]byte(persistent), value...)) // efivarfs needs a single write
	return errors.Join(err, file.Close())
}

// handedOver removes the count of requests, if there is one.
func (f firmware) handedOver() error {
	name := filepath.Join(string(f), handOversVariable)
	file, err := os.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	// efivarfs makes variables that it does not know immutable. If this fails, Remove reports it.
	_ = unix.IoctlSetPointerInt(int(file.Fd()), unix.FS_IOC_SETFLAGS, 0)
	return errors.Join(file.Close(), os.Remove(name))
}
