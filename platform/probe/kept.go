package probe

import (
	"encoding/json"
	"errors"
	"fmt"
	"path"

	"cairn/platform/vfs"
)

// Kept is the file of a data directory that keeps what was measured, by the names of disks:
//
//	{"version": 1, "disks": {"S3Z9NB0K": {"measured": "…", "flush": …}}}
//
// It is there, and not beside the journal of `cairn tune`, because the user that a node runs as may
// write there and read it. Data that were moved to another disk bring it along, and the name of the
// disk tells that it does not hold there.
const Kept = "disks.json"

const (
	keptVersion  = 1
	keptBytesMax = 1 << 20
	disksMax     = 16 // the one that was measured first goes
)

type kept struct {
	Version int               `json:"version"`
	Disks   map[string]Result `json:"disks"`
}

// Keep notes what was measured of a disk.
func Keep(files vfs.FS, dir, disk string, r Result) error {
	held, err := read(files, dir)
	if err != nil {
		held.Disks = map[string]Result{} // one that cannot be read is of no use to anybody
	}
	held.Version, held.Disks[disk] = keptVersion, r
	for len(held.Disks) > disksMax {
		first := disk
		for name, other := range held.Disks {
			if other.Measured.Before(held.Disks[first].Measured) {
				first = name
			}
		}
		delete(held.Disks, first)
	}
	b, err := json.MarshalIndent(held, "", "  ")
	if err != nil {
		return err
	}
	return vfs.WriteFile(files, path.Join(dir, Kept), append(b, '\n'))
}

// Find returns what was measured of a disk last, or false.
func Find(files vfs.FS, dir, disk string) (Result, bool) {
	held, err := read(files, dir)
	r, ok := held.Disks[disk]
	return r, ok && err == nil
}

func read(files vfs.FS, dir string) (kept, error) {
	held := kept{Disks: map[string]Result{}}
	b, err := vfs.ReadFile(files, path.Join(dir, Kept), keptBytesMax)
	if errors.Is(err, vfs.ErrNotExist) {
		return held, nil
	}
	if err == nil {
		err = json.Unmarshal(b, &held)
	}
	if err == nil && (held.Version != keptVersion || held.Disks == nil) {
		err = fmt.Errorf("%s has version %d, and this cairn knows version %d", Kept, held.Version, keptVersion)
	}
	return held, err
}

// ValidateKept returns an error unless b parses as the file Kept, of any version.
func ValidateKept(b []byte) error { return json.Unmarshal(b, new(struct{ Version int })) }
