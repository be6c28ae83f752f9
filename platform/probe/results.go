package probe

import (
	"encoding/json"
	"errors"
	"fmt"
	"path"

	"cairn/platform/vfs"
)

// Kept is the name of the file in a data directory that stores probe results, keyed by disk (see
// Name):
//
//	{"version": 1, "disks": {"S3Z9NB0K": {"measured": "…", "flush": …}}}
//
// The file is in the data directory, rather than with the other files of `cairn tune`, because the
// node's user can read and write there. If the data directory moves to another disk, the file moves
// too. Its results are then not used, because their keys do not match the new disk.
const Kept = "disks.json"

const (
	keptVersion  = 1
	keptBytesMax = 1 << 20
	disksMax     = 16 // beyond this, the oldest result is dropped
)

type kept struct {
	Version int               `json:"version"`
	Disks   map[string]Result `json:"disks"`
}

// Keep stores the probe result of a disk.
func Keep(files vfs.FS, dir, disk string, r Result) error {
	held, err := read(files, dir)
	if err != nil {
		held.Disks = map[string]Result{} // replace an unreadable file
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

// Find returns the latest stored result for a disk, or false if there is none.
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
		err = fmt.Errorf("%s has format version %d, but this cairn supports version %d", Kept, held.Version, keptVersion)
	}
	return held, err
}

// ValidateKept returns an error unless b parses as a disks.json file (see Kept) of any format
// version.
func ValidateKept(b []byte) error {
	return json.Unmarshal(b, new(struct {
		Version int `json:"version"`
	}))
}
