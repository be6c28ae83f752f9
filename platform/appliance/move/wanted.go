package move

import (
	"fmt"
	"slices"
	"strings"

	"cairn/platform/appliance/gpt"
	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/status"
)

// requested returns the request that the settings make for a purpose. Its Disk may be empty.
func requested(s settings.Disks, purpose string) Request {
	if purpose == status.PurposeData {
		return Request{Purpose: purpose, Disk: s.Data, Erase: s.Erase, Except: s.Install}
	}
	return Request{Purpose: purpose, Disk: s.Install, Erase: s.Erase, Except: s.Data}
}

// Keys returns what the machine must store when it accepts a move, so that it does not follow the
// same settings for that purpose again. That also applies to a move that an admin has requested:
// the settings must not undo it.
//
// The first key identifies the request. The second also identifies the system disk.
func Keys(m Machine, s settings.Disks, purpose string) []string {
	r := requested(s, purpose)
	key := strings.ToLower(strings.Join(append([]string{r.Purpose, strings.TrimSpace(r.Disk)}, r.Erase...), " "))
	return []string{key, key + " from " + m.System.ID.String()}
}

// Wanted returns the next move that the settings ask for. The last argument holds the Keys of
// earlier moves.
func Wanted(m Machine, s settings.Disks, followed []string) (Request, bool) {
	installed := m.System.Partition().Attributes&installedAttribute != 0
	for _, c := range []struct {
		purpose string
		current Disk
		moved   bool
	}{
		{status.PurposeData, m.Data, m.Data.Name != m.System.Name},
		{status.PurposeInstall, m.System, installed},
	} {
		r, keys := requested(s, c.purpose), Keys(m, s, c.purpose)
		key := keys[0]
		// The keys are on the data disk, which outlives a system disk that fails. The stick that
		// replaces that system disk must be installed again.
		if c.purpose == status.PurposeInstall && !installed && m.Data.Role == Volume {
			key = keys[1]
		}
		satisfied := strings.TrimSpace(r.Disk) == "" || c.current.hasSerial(r.Disk) || isAuto(r.Disk) && c.moved
		if !satisfied && !slices.Contains(followed, key) {
			return r, true
		}
	}
	return Request{}, false
}

// OtherData returns the names of the disks with cairn's data that the machine does not use, or "".
func OtherData(m Machine) string {
	return names(filter(m.Disks, func(d Disk) bool { return !m.InUse(d) && d.hasData() }))
}

func (d Disk) hasData() bool {
	return (d.Role == Volume || d.Role == System) && d.Forward == nil && d.ID != gpt.GUID{} && !d.unused
}

// Adoptable returns the disk with cairn's data that a request names, unless the request confirms
// that the disk may be erased. A machine that has no data yet continues with those data, and thus
// becomes the node that wrote them.
func Adoptable(m Machine, r Request) (Disk, bool, error) {
	if r.Purpose != status.PurposeData {
		return Disk{}, false, nil
	}
	named := filter(m.Disks, func(d Disk) bool { return d.hasSerial(r.Disk) && !m.InUse(d) && (d.Role == Volume || d.Role == System) })
	if isAuto(r.Disk) {
		named = filter(m.automatic(r), func(d Disk) bool { return d.Role == Volume })
	}
	found := filter(named, func(d Disk) bool {
		return !r.confirms(d.Code(m.System.ID)) && d.hasData()
	})
	switch len(found) {
	case 0:
		return Disk{}, false, nil
	case 1:
		return found[0], true, nil
	}
	return Disk{}, false, fmt.Errorf("%w: the disks %s hold cairn's data: disconnect all but one", ErrAmbiguous, names(found))
}
