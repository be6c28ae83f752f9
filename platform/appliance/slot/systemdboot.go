package slot

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"
)

// LoaderConf is the loader/loader.conf of an image that boots with systemd-boot. On a machine
// without trial entries, its "default" pattern selects the slot that has boot attempts left (see the
// package comment).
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
//
// If the boot partition has trial entries (see TrialEntry), these count the attempts instead:
//
//	EFI/Linux/cairn-b+0-0.efi        Trying
//	loader/entries/cairn-b+2-1.conf  boots that file, and has two attempts left
type SystemdBoot struct{}

const (
	entryDir      = "EFI/Linux/"
	trialEntryDir = "loader/entries/"
	// trialCounter marks a slot that its trial entry boots. The loader never writes this counter.
	trialCounter = "+0-0"
)

// TrialEntry returns the path and the content of the boot entry that starts a slot on trial. An image
// has one for each slot. The entry sorts before all others while it has attempts left, and the loader
// ignores it while the slot is not on trial, because the file that it names does not exist then.
func TrialEntry(s Slot) (name, text string) {
	base := "cairn-" + s.String()
	return trialEntryDir + base + "+0.conf",
		"title cairn (update on trial)\nsort-key a-trial\nefi /" + entryDir + base + trialCounter + ".efi\n"
}

// trialEntrySlot returns the slot of a file name in loader/entries, or zero.
func trialEntrySlot(name string) Slot {
	base, ok := strings.CutSuffix(strings.ToLower(name), ".conf")
	if !ok {
		return 0
	}
	s, _ := entryState(base + ".efi")
	return s
}

func isTrialEntry(f File, s Slot) bool {
	dir, name := path.Split(f.Name)
	return strings.EqualFold(dir, trialEntryDir) && trialEntrySlot(name) == s
}

var entryName = regexp.MustCompile(`(?i)^cairn-([ab])(\+[0-9]+)?(-[0-9]+)?\.efi$`)

// entryState parses the slot and its boot state from a file name in EFI/Linux.
func entryState(name string) (Slot, State) {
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
	case left == "" && m[2]+m[3] != trialCounter:
		return s, Spare
	}
	return s, Trying
}

func (SystemdBoot) States(files []File) map[Slot]State {
	states := map[Slot]State{A: Empty, B: Empty}
	for _, f := range files {
		if dir, name := path.Split(f.Name); strings.EqualFold(dir, entryDir) && f.Size > 0 {
			if s, state := entryState(name); s != 0 {
				states[s] = max(states[s], state)
			}
		}
	}
	return states
}

func (l SystemdBoot) Set(files []File, s Slot, to State) (steps []Step) {
	name := entryDir + "cairn-" + s.String()
	switch to {
	case Trying:
		return l.try(files, s)
	case Proven:
		name += ".efi"
	case Spare:
		name += "+0.efi"
	}
	for _, f := range files {
		if to == Empty && f.Size == 0 && isTrialEntry(f, s) { // left by an interrupted rename
			steps = append(steps, Remove{f.Name})
		}
		dir, base := path.Split(f.Name)
		if !strings.EqualFold(dir, entryDir) {
			continue
		}
		of, state := entryState(base)
		switch {
		case to == Empty && (of == s || strings.EqualFold(f.Name, l.StagingPath(s))):
			steps = append(steps, Remove{f.Name})
		case to != Empty && of == s && f.Size > 0 && state != to && len(steps) == 0:
			steps = append(steps, Rename{f.Name, name})
		}
	}
	return steps
}

// try returns the steps that give the new version in a slot three boot attempts.
func (l SystemdBoot) try(files []File, s Slot) (steps []Step) {
	base := "cairn-" + s.String()
	i := slices.IndexFunc(files, func(f File) bool { return f.Size > 0 && isTrialEntry(f, s) })
	if i < 0 {
		return []Step{Rename{l.StagingPath(s), entryDir + base + "+3.efi"}}
	}
	if name := trialEntryDir + base + "+3.conf"; !strings.EqualFold(files[i].Name, name) {
		steps = append(steps, Rename{files[i].Name, name})
	}
	return append(steps, Rename{l.StagingPath(s), entryDir + base + trialCounter + ".efi"})
}

func (SystemdBoot) StagingPath(s Slot) string { return entryDir + "cairn-" + s.String() + ".tmp" }

func (SystemdBoot) Once() bool { return false }

// Selected returns the slot named by the EFI variable LoaderEntrySelected, in which systemd-boot
// records the entry that it booted. It returns zero if the entry is not a slot.
func Selected(entry string) Slot {
	s, _ := entryState(entry)
	return cmp.Or(s, trialEntrySlot(entry))
}
