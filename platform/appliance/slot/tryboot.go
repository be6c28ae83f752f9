package slot

import (
	"strings"
)

// Tryboot is the Loader for a Raspberry Pi's firmware. Each slot is a directory, and two files each
// select a slot:
//
//	cairn-a/ cairn-b/  kernel, initramfs, cmdline.txt, device trees
//	config.txt         has the line os_prefix=cairn-a/, which selects the default slot
//	tryboot.txt        is the same except for the slot letter, and applies to one boot
//	                   after the firmware's tryboot flag was set
//
// A trial therefore has one attempt: however it ends, the next boot uses the old version. Only the
// slot letter is ever changed, in place. Both files must fit into one 512-byte sector.
type Tryboot struct{}

const prefixKey = "os_prefix=cairn-"

// letter returns the slot that the named file selects, and the position of the slot letter in the
// file.
func letter(files []File, name string) (s Slot, at int64) {
	for _, f := range files {
		if f.Name != name {
			continue
		}
		i := strings.Index("\n"+f.Text, "\n"+prefixKey)
		if i < 0 || i+len(prefixKey) >= len(f.Text) {
			return 0, 0
		}
		return Slot(f.Text[i+len(prefixKey)]), int64(i + len(prefixKey))
	}
	return 0, 0
}

func (Tryboot) States(files []File) map[Slot]State {
	states := map[Slot]State{A: Empty, B: Empty}
	proven, _ := letter(files, "config.txt")
	for _, f := range files {
		for _, s := range []Slot{A, B} {
			if f.Name == "cairn-"+s.String() {
				states[s] = Spare
				if s == proven {
					states[s] = Proven
				}
			}
		}
	}
	return states
}

func (l Tryboot) Set(files []File, s Slot, to State) []Step {
	name := "config.txt"
	switch to {
	case Empty:
		for _, f := range files {
			if f.Name+"/" == l.StagingPath(s) {
				return []Step{Remove{f.Name}}
			}
		}
		return nil
	case Spare: // nothing to do: a slot is the spare whenever config.txt selects the other slot
		return nil
	case Trying:
		name = "tryboot.txt"
	}
	if now, at := letter(files, name); now != 0 && now != s {
		return []Step{Patch{name, at, byte(s)}}
	}
	return nil
}

func (Tryboot) StagingPath(s Slot) string { return "cairn-" + s.String() + "/" }

func (Tryboot) Once() bool { return true }

// Prefixed returns the slot named by /proc/device-tree/chosen/os_prefix, which records what the
// firmware booted.
func Prefixed(property []byte) Slot {
	for _, s := range []Slot{A, B} {
		if strings.TrimRight(string(property), "\x00") == (Tryboot{}).StagingPath(s) {
			return s
		}
	}
	return 0
}
