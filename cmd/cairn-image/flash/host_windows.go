package flash

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/windows"
)

// Control codes: winioctl.h.
const (
	storageQueryProperty  = 0x2D1400
	diskGetGeometryEx     = 0x700A0
	diskIsWritable        = 0x70024
	volumeGetDiskExtents  = 0x560000
	lockVolume            = 0x90018
	dismountVolume        = 0x90020
	disksMax              = 64
	drivePath             = `\\.\PhysicalDrive`
	storagePropertyLength = 12 // length of a query for the device's properties, which is all zeros
)

type windowsHost struct{}

// ThisHost returns the Host for the computer that the program runs on.
func ThisHost() Host { return windowsHost{} }

func (windowsHost) Disks() ([]Disk, error) {
	all, err := volumes()
	if err != nil {
		return nil, fmt.Errorf("list volumes: %w", err)
	}
	system, err := windows.GetSystemDirectory()
	if err != nil {
		return nil, fmt.Errorf("find the system's disk: %w", err)
	}
	var disks []Disk
	for n := range uint32(disksMax) {
		d := Disk{Path: fmt.Sprint(drivePath, n)}
		h, err := open(d.Path, 0)
		if err != nil {
			continue // there is no such disk
		}
		if b, err := control(h, storageQueryProperty, make([]byte, storagePropertyLength)); err == nil {
			d.Model, d.Removable = storageDescriptor(b)
		}
		if b, err := control(h, diskGetGeometryEx, nil); err == nil {
			d.Size, d.SectorSize = diskGeometry(b)
		}
		_, err = control(h, diskIsWritable, nil)
		d.ReadOnly = errors.Is(err, windows.ERROR_WRITE_PROTECT)
		windows.CloseHandle(h)
		for _, v := range all {
			if !slices.Contains(v.disks, n) {
				continue
			}
			for _, where := range v.paths {
				d.System = d.System || strings.HasPrefix(strings.ToLower(system), strings.ToLower(where))
				// Windows assigns a drive letter to every card automatically, so a letter does not
				// mean that a removable disk is in use. The Open method checks that later.
				if !d.Removable {
					d.Mounted = append(d.Mounted, where)
				}
			}
		}
		if d.Size > 0 {
			disks = append(disks, d)
		}
	}
	return disks, nil
}

// volume is a Windows volume.
type volume struct {
	name  string   // \\?\Volume{…}, without the trailing backslash
	paths []string // C:\
	disks []uint32
}

func volumes() ([]volume, error) {
	name := make([]uint16, windows.MAX_PATH)
	find, err := windows.FindFirstVolume(&name[0], uint32(len(name)))
	if err != nil {
		return nil, err
	}
	defer windows.FindVolumeClose(find)
	var all []volume
	for {
		paths := make([]uint16, 4096)
		var length uint32
		if err := windows.GetVolumePathNamesForVolumeName(&name[0], &paths[0], uint32(len(paths)), &length); err != nil {
			return nil, err
		}
		v := volume{name: strings.TrimSuffix(windows.UTF16ToString(name), `\`)}
		for rest := paths[:length]; len(rest) > 0 && rest[0] != 0; {
			path := windows.UTF16ToString(rest)
			v.paths = append(v.paths, path)
			rest = rest[len(windows.StringToUTF16(path)):]
		}
		if h, err := open(v.name, 0); err == nil {
			b, _ := control(h, volumeGetDiskExtents, nil) // fails for drives without a disk, such as DVDs
			v.disks = diskExtents(b)
			windows.CloseHandle(h)
		}
		all = append(all, v)
		if err := windows.FindNextVolume(find, &name[0], uint32(len(name))); errors.Is(err, windows.ERROR_NO_MORE_FILES) {
			return all, nil
		} else if err != nil {
			return nil, err
		}
	}
}

// Open locks and dismounts the disk's volumes. Windows refuses while a file on them is open.
func (windowsHost) Open(d Disk) (Device, error) {
	all, err := volumes()
	if err != nil {
		return nil, fmt.Errorf("list volumes: %w", err)
	}
	var number uint32
	if _, err := fmt.Sscanf(d.Path, drivePath+"%d", &number); err != nil {
		return nil, fmt.Errorf("%s is not a disk: %w", d.Path, err)
	}
	dev := &windowsDevice{}
	for _, v := range all {
		if !slices.Contains(v.disks, number) {
			continue
		}
		h, err := open(v.name, windows.GENERIC_READ|windows.GENERIC_WRITE)
		if err != nil {
			dev.Close()
			return nil, explain("open "+strings.Join(append(v.paths, v.name), " "), err)
		}
		dev.locks = append(dev.locks, h)
		if _, err = control(h, lockVolume, nil); err == nil {
			_, err = control(h, dismountVolume, nil)
		}
		if err != nil { // Windows reports "access denied" if a file is open
			dev.Close()
			return nil, fmt.Errorf("%w (lock %s: %w)", ErrBusy, strings.Join(append(v.paths, v.name), " "), err)
		}
	}
	if dev.File, err = os.OpenFile(d.Path, os.O_RDWR, 0); err != nil {
		dev.Close()
		return nil, explain("open "+d.Path, err)
	}
	return dev, nil
}

// windowsDevice is an open disk and the locks on its volumes, which are held until Close. Windows
// does not cache reads or writes of a whole disk.
type windowsDevice struct {
	*os.File
	locks []windows.Handle
}

func (d *windowsDevice) Close() error {
	var err error
	if d.File != nil {
		err = d.File.Close()
	}
	for _, h := range d.locks {
		windows.CloseHandle(h)
	}
	return err
}

func open(path string, access uint32) (windows.Handle, error) {
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return 0, err
	}
	return windows.CreateFile(name, access, windows.FILE_SHARE_READ|windows.FILE_SHARE_WRITE, nil, windows.OPEN_EXISTING, 0, 0)
}

// control sends a control code to a device and returns the output.
func control(h windows.Handle, code uint32, in []byte) ([]byte, error) {
	out := make([]byte, 4096)
	var length uint32
	var first *byte
	if len(in) > 0 {
		first = &in[0]
	}
	err := windows.DeviceIoControl(h, code, first, uint32(len(in)), &out[0], uint32(len(out)), &length, nil)
	return out[:length], err
}

// systemErrors maps the package's errors to this system's error codes.
var systemErrors = map[error][]syscall.Errno{
	ErrGone: {windows.ERROR_NOT_READY, windows.ERROR_GEN_FAILURE, windows.ERROR_SEM_TIMEOUT, windows.ERROR_NO_SUCH_DEVICE,
		windows.ERROR_NO_MEDIA_IN_DRIVE, windows.ERROR_IO_DEVICE, windows.ERROR_DEVICE_NOT_CONNECTED, windows.ERROR_FILE_NOT_FOUND},
	ErrReadOnly: {windows.ERROR_WRITE_PROTECT},
	ErrDenied:   {windows.ERROR_ACCESS_DENIED},
	ErrBusy:     {windows.ERROR_SHARING_VIOLATION, windows.ERROR_LOCK_VIOLATION},
}
