package slot

import (
	"path"
	"regexp"
	"strings"
)

// LoaderConf is the loader/loader.conf of an image that boots with systemd-boot. The update logic
// depends on its "default" pattern, which matches any slot with boot attempts left (see the package
// comment).
const LoaderConf = `timeout 0
default cairn-?+[1-9]*.efi
editor no
auto-entries no
auto-firmware no
`

// SystemdBoot is the Loader for systemd-boot, which counts boot attempts in file names:
//
//	EFI/Linux/cairn-b.tmp      being written; ignored by the loader
//	EFI/Linux/cairn-b+3.efi    Trying: three attempts left
//	EFI/Linux/cairn-b+2-1.efi  Trying: one attempt used
//	EFI/Linux/cairn-b+0-3.efi  Spare: all attempts used
//	EFI/Linux/cairn-a+0.efi    Spare: the previous version
//	EFI/Linux/cairn-b.efi      Proven
type SystemdBoot struct{}

const entryDir = "EFI/Linux/"

var entryName = regexp.MustCompile(`(?i)^cairn-([ab])(\+[0-9]+)?(-[0-9]+)?\.efi$`)

// entryStanding parses the slot and its boot state from a file name in EFI/Linux.
func entryStanding(name string) (Slot, Standing) {
	m := entryName.FindStringSubmatch(name)
	if m == nil {
		return 0, Empty
	}
	s := Slot(strings.ToLower(m[1])[0])
	switch left := strings.TrimLeft(m[2], "+0"); {
	case m[2] == "" && m[3] == "":
		return s, Proven
	case m[2] == "":
		return 0, Empty
	case left == "":
		return s, Spare
	}
	return s, Trying
}

func (SystemdBoot) Standings(files []File) map[Slot]Standing {
	standings := map[Slot]Standing{A: Empty, B: Empty}
	for _, f := range files {
		if dir, name := path.Split(f.Name); strings.EqualFold(dir, entryDir) && f.Size > 0 {
			if s, standing := entryStanding(name); s != 0 {
				standings[s] = max(standings[s], standing)
			}
		}
	}
	return standings
}

func (l SystemdBoot) Set(files []File, s Slot, to Standing) (steps []Step) {
	name := entryDir + "cairn-" + s.String()
	switch to {
	case Trying:
		return []Step{Rename{l.Place(s), name + "+3.efi"}}
	case Proven:
		name += ".efi"
	case Spare:
		name += "+0.efi"
	}
	for _, f := range files {
		dir, base := path.Split(f.Name)
		if !strings.EqualFold(dir, entryDir) {
			continue
		}
		of, standing := entryStanding(base)
		switch {
		case to == Empty && (of == s || strings.EqualFold(f.Name, l.Place(s))):
			steps = append(steps, Remove{f.Name})
		case to != Empty && of == s && f.Size > 0 && standing != to && len(steps) == 0:
			steps = append(steps, Rename{f.Name, name})
		}
	}
	return steps
}

func (SystemdBoot) Place(s Slot) string { return entryDir + "cairn-" + s.String() + ".tmp" }

func (SystemdBoot) Once() bool { return false }

// Selected returns the slot named by the EFI variable LoaderEntrySelected, in which systemd-boot
// records the entry that it booted. It returns zero if the entry is not a slot.
func Selected(entry string) Slot {
	s, _ := entryStanding(entry)
	return s
}
