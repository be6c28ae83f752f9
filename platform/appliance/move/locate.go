package move

import (
	"errors"
	"fmt"
)

// ErrAmbiguous means that several disks hold the same data, for example after one was cloned.
var ErrAmbiguous = errors.New("cannot choose a data disk")

// hopsMax limits a chain of forward records. Resolve keeps chains at two.
const hopsMax = 8

// Action is what a booting machine must do next.
type Action int

// The actions.
const (
	Mount    Action = iota // Disk holds the data
	Retire                 // the system has moved to Disk, whose Name is "" if it is not connected
	activate               // From was committed to Disk, whose partition table is not final
	shorten                // the system disk reaches Disk only through another disk
)

// Location is the result of Locate.
type Location struct {
	Action     Action
	Disk, From Disk
}

// Locate follows the forward records from the system disk. It returns ErrMissing while a data disk
// is not connected.
func Locate(system Disk, all []Disk) (Location, error) {
	at, hops := system, 0
	for ; at.Forward != nil; hops++ {
		f := *at.Forward
		found := filter(all, func(d Disk) bool { return d.ID == f.To && d.Name != at.Name })
		retired := f.Installed && hops == 0
		switch {
		case len(found) == 1 && needsActivation(at, found[0]):
			return Location{activate, found[0], at}, nil
		case len(found) == 1 && retired:
			return Location{Retire, found[0], at}, nil
		case retired:
			return Location{Action: Retire, From: at}, nil
		case len(found) == 0:
			return Location{}, fmt.Errorf("%w: the node's data are on %s", ErrMissing, f.Disk)
		case len(found) > 1:
			return Location{}, fmt.Errorf("%w: %s hold the same data: disconnect all but one", ErrAmbiguous, names(found))
		case hops == hopsMax:
			return Location{}, fmt.Errorf("%w: the disks point to each other", ErrAmbiguous)
		}
		at = found[0]
	}
	if hops > 1 {
		return Location{shorten, at, system}, nil
	}
	return Location{Mount, at, system}, nil
}

// needsActivation reports whether any write of the target's final partition table is outstanding.
func needsActivation(from, target Disk) bool {
	return target.Role == Staged || target.Table.Damaged || from.Forward.Installed && target.Table.Hybrid != from.Table.Hybrid
}

// Resolve finishes a committed move, and returns a location whose action is Mount or Retire. The
// argument is the device name of the system disk.
func Resolve(h Host, name string) (Location, error) {
	for range 2 * hopsMax {
		all := h.Disks()
		system, err := Named(all, name)
		if err != nil {
			return Location{}, err
		}
		if system.Role != System {
			return Location{}, fmt.Errorf("cannot read the partition table of %s", name)
		}
		l, err := Locate(system, all)
		switch {
		case err != nil || system.Forward == nil || l.Disk.Name == "":
			return l, err
		case l.Action == Mount: // the last step may be only in a disk's cache, as in activateTarget
			return l, errors.Join(flush(h, system), flush(h, l.Disk))
		case l.Action == Retire:
			return l, flush(h, l.Disk)
		case l.Action == activate:
			err = activateTarget(h, l.From, l.Disk)
		default:
			err = Point(h, system, l.Disk)
		}
		if err != nil {
			return Location{}, err
		}
	}
	return Location{}, errors.New("a disk does not keep what is written to it")
}
