package move

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"cairn/platform/appliance/gpt"
	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/status"
)

// AttemptsMax is how often a move starts before it is abandoned. It ends a loop in which the copy
// itself makes the machine restart.
const AttemptsMax = 5

// ErrMissing means that a disk is not connected, or not yet.
var ErrMissing = errors.New("no such disk is connected")

// Machine is a snapshot of a machine whose node can run.
type Machine struct {
	System, Data Disk   // the same disk unless there is a data disk
	Disks        []Disk // all of them, surveyed
	Used         int64  // bytes in the data file system
}

// InUse reports whether the system or the data are on a disk.
func (m Machine) InUse(d Disk) bool { return d.Name == m.System.Name || d.Name == m.Data.Name }

// Request asks for a move.
type Request struct {
	Purpose string
	Disk    string   // a serial number, a device name or settings.AutoDisk
	Erase   []string // erase codes
	// Except is the serial number of a disk that settings.AutoDisk must not choose, because the
	// settings name it for the other purpose.
	Except string
}

func (r Request) confirms(code string) bool {
	return code != "" && slices.ContainsFunc(r.Erase, func(given string) bool { return strings.EqualFold(strings.TrimSpace(given), code) })
}

// Order is an accepted request. It is stored as JSON.
type Order struct {
	Purpose string   `json:"purpose"`
	ID      gpt.GUID `json:"id"`     // of the new data partition; random
	System  gpt.GUID `json:"system"` // of the system disk's data partition when the order was given
	// Code is the target's erase code, which identifies it until Stage has claimed it.
	Code     string `json:"code"`
	Device   string `json:"device"` // distinguishes blank disks that have no serial number
	Disk     string `json:"disk"`   // describes the target
	Attempts int    `json:"attempts"`
}

// CopiesData reports whether the data move: an installation leaves them on a data disk.
func (o Order) CopiesData(m Machine) bool {
	return o.Purpose == status.PurposeData || m.System.Name == m.Data.Name
}

// Choose checks a request, and returns an order with the given ID.
func Choose(m Machine, r Request, id gpt.GUID) (Order, error) {
	if r.Purpose != status.PurposeInstall && r.Purpose != status.PurposeData {
		return Order{}, fmt.Errorf("the purpose is %q, want %s or %s", r.Purpose, status.PurposeInstall, status.PurposeData)
	}
	d, err := m.find(r)
	if err != nil {
		return Order{}, err
	}
	o := Order{Purpose: r.Purpose, ID: id, System: m.System.ID, Code: d.Code(m.System.ID), Device: d.Name, Disk: d.String()}
	if err := o.fits(m, d); err != nil {
		return Order{}, fmt.Errorf("%s: %w", d, err)
	}
	if !d.Blank && !r.confirms(o.Code) {
		wrong := ""
		if strings.Join(r.Erase, "") != "" {
			wrong = " The given code is for another disk or machine, or the disk has changed."
		}
		return Order{}, fmt.Errorf("%s is not blank: it holds %s.%s To erase it, confirm with the erase code %s", d, d.Holds, wrong, o.Code)
	}
	_, err = o.Target(m)
	return o, err
}

// find returns the one disk that a request names.
func (m Machine) find(r Request) (Disk, error) {
	name := strings.TrimSpace(r.Disk)
	if isAuto(name) {
		others := m.automatic(r)
		switch blank := filter(others, func(d Disk) bool { return d.Blank }); {
		case len(others) == 0:
			return Disk{}, fmt.Errorf("%w: the machine has no unused internal disk%s", ErrMissing, m.list())
		case len(blank) != 1:
			return Disk{}, fmt.Errorf("%q needs exactly one blank internal disk, but there are %d: name a disk by its serial number%s", name, len(blank), m.list())
		default:
			return blank[0], nil
		}
	}
	found := filter(m.Disks, func(d Disk) bool {
		return d.hasSerial(name) || d.Name == strings.TrimPrefix(name, "/dev/")
	})
	switch len(found) {
	case 0:
		return Disk{}, fmt.Errorf("%w: %q%s", ErrMissing, name, m.list())
	case 1:
		return found[0], nil
	}
	return Disk{}, fmt.Errorf("the disks %s have the same serial number %q", names(found), name)
}

func isAuto(name string) bool { return strings.EqualFold(strings.TrimSpace(name), settings.AutoDisk) }

// hasSerial compares a serial number as a user has typed it, or as another system reports it.
func (d Disk) hasSerial(serial string) bool {
	return d.Serial != "" && strings.EqualFold(d.Serial, Printable(serial))
}

// automatic returns the disks that settings.AutoDisk may stand for. It omits USB and removable
// disks, which a user may have connected for another reason.
func (m Machine) automatic(r Request) []Disk {
	return filter(m.Disks, func(d Disk) bool { return !m.InUse(d) && !d.Removable && d.Bus != "usb" && !d.hasSerial(r.Except) })
}

// list names the unused disks at the end of an error.
func (m Machine) list() (text string) {
	for _, d := range filter(m.Disks, func(d Disk) bool { return !m.InUse(d) }) {
		text += fmt.Sprintf("; %s holds %s", d, d.Holds)
		if code := d.Code(m.System.ID); code != "" && !d.Blank {
			text += " (erase code " + code + ")"
		}
	}
	return text
}

// fits returns why a disk cannot be the target.
func (o Order) fits(m Machine, d Disk) error {
	need := int64(grain)
	if o.Purpose == status.PurposeInstall {
		need = m.System.Partition().Offset()
	}
	// With less room, retention would delete records as soon as the node starts.
	need += 256 * mebibyte
	if o.CopiesData(m) {
		need += m.Used + m.Used/4
	}
	switch {
	case d.Name == m.System.Name:
		return errors.New("the machine runs from this disk")
	case d.Name == m.Data.Name:
		return errors.New("this is the machine's data disk")
	case d.fingerprint == nil:
		return errors.New("the disk is unreadable")
	case d.ReadOnly:
		return errors.New("the disk is write-protected")
	case d.BlockSize != gpt.SectorSize && d.BlockSize != 4096:
		return fmt.Errorf("the disk has logical sectors of %d bytes, but only 512 and 4096 are supported", d.BlockSize)
	case d.BlockSize != gpt.SectorSize && o.Purpose == status.PurposeInstall:
		return errors.New("the system needs logical sectors of 512 bytes, but this disk has 4096; it can be a data disk")
	case d.Size < need:
		return fmt.Errorf("the disk is too small: at least %s are needed", status.FormatBytes(need))
	}
	return nil
}

// Done reports whether the order was committed.
func (o Order) Done(m Machine) bool { return m.System.ID == o.ID || m.Data.ID == o.ID }

// Target returns the disk that an order may erase: the disk that it has claimed, or else the disk
// that the user confirmed, if its content is unchanged.
func (o Order) Target(m Machine) (Disk, error) {
	if m.System.ID != o.System {
		return Disk{}, errors.New("the move was requested on another system disk")
	}
	found := filter(m.Disks, func(d Disk) bool { return !m.InUse(d) && (d.claim == o.ID || d.Role == Staged && d.Table.ID == o.ID) })
	if len(found) == 0 {
		found = filter(m.Disks, func(d Disk) bool { return !m.InUse(d) && d.Code(o.System) == o.Code })
	}
	if len(found) > 1 && found[0].Blank {
		found = filter(found, func(d Disk) bool { return d.Name == o.Device })
	}
	switch len(found) {
	case 0:
		return Disk{}, fmt.Errorf("%w: %s was removed, or its content has changed", ErrMissing, o.Disk)
	case 1:
		return found[0], o.fits(m, found[0])
	}
	return Disk{}, fmt.Errorf("the disks %s are indistinguishable: disconnect one of them", names(found))
}
