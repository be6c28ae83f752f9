package appliance

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/bundle"
	"cairn/platform/appliance/luks"
	"cairn/platform/appliance/vault"
)

// mapping is the name of a dm-crypt device.
type mapping string

const (
	dataMapping   mapping = bundle.EncryptionMark
	targetMapping mapping = "cairn-encrypted-target"
)

// cipherModules must be loaded in advance, because the kernel would ask modprobe for them. Each kernel
// has only some of these, and uses the fastest that suits the CPU.
var cipherModules = map[string]string{
	luks.AES: "dm_crypt xts aesni_intel aes_ce_blk",
	luks.Adiantum: "dm_crypt adiantum chacha chacha_generic chacha_x86_64 chacha_neon " +
		"nhpoly1305 nhpoly1305_sse2 nhpoly1305_neon",
}

// chooseCipher takes the text of /proc/cpuinfo. Without instructions for it, AES is slow.
func chooseCipher(cpuinfo string) string {
	if runtime.GOARCH != "arm" && slices.Contains(strings.Fields(cpuinfo), "aes") {
		return luks.AES
	}
	return luks.Adiantum
}

// open returns the device file that decrypts a partition of that size. It replaces an earlier mapping.
func (name mapping) open(v *vault.Vault, partition string, size int64) (string, error) {
	// Discards reveal which blocks are free, but flash wears faster without them.
	parameters := fmt.Sprintf("%s %x 0 %s %d 1 allow_discards\x00", v.Cipher(), v.Key(), partition, luks.DataOffset/luks.SectorSize)
	target := unix.DmTargetSpec{Length: uint64((size - luks.DataOffset) / luks.SectorSize)}
	copy(target.Target_type[:], "crypt")
	table, err := binary.Append(nil, binary.NativeEndian, target)
	if err = errors.Join(err, name.close()); err == nil {
		_, err = name.control(unix.DM_DEV_CREATE, nil)
	}
	if err == nil {
		_, err = name.control(unix.DM_TABLE_LOAD, append(table, parameters...))
	}
	if err != nil {
		return "", fmt.Errorf("set up dm-crypt with %s on %s: %w", v.Cipher(), partition, err)
	}
	return name.control(unix.DM_DEV_SUSPEND, nil) // without DM_SUSPEND_FLAG, this activates the table
}

func (name mapping) device() (string, error) { return name.control(unix.DM_DEV_STATUS, nil) }

// close removes the mapping, if it exists.
func (name mapping) close() error {
	_, err := name.control(unix.DM_DEV_REMOVE, nil)
	if errors.Is(err, unix.ENXIO) || errors.Is(err, os.ErrNotExist) { // the latter without the module
		return nil
	}
	return err
}

// control sends a command to the device mapper (include/uapi/linux/dm-ioctl.h), and returns the
// mapping's device file.
func (name mapping) control(command uintptr, table []byte) (string, error) {
	f, err := os.OpenFile("/dev/mapper/control", os.O_RDWR, 0)
	if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }() // nothing is written to it
	var q struct {
		unix.DmIoctl
		table [512]byte
	}
	q.Version[0], q.Flags = unix.DM_VERSION_MAJOR, unix.DM_SECURE_DATA_FLAG
	q.Data_size, q.Data_start = uint32(unsafe.Sizeof(q)), unix.SizeofDmIoctl
	copy(q.Name[:], name)
	if copy(q.table[:], table) > 0 {
		q.Target_count = 1
	}
	if err := ioctl(f, command, unsafe.Pointer(&q)); err != nil {
		return "", fmt.Errorf("device mapper, %s: %w", name, err)
	}
	return fmt.Sprint("/dev/dm-", unix.Minor(q.Dev)), nil
}
