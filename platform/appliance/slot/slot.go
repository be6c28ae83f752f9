package slot

// Slot is one of the two locations (A and B) on the boot partition that each hold a version of the
// system. The zero value means no slot.
type Slot byte

// The slots. A fresh image has its version in A.
const (
	A Slot = 'a'
	B Slot = 'b'
)

// Other returns the other slot, or zero if s is not a slot.
func (s Slot) Other() Slot {
	switch s {
	case A:
		return B
	case B:
		return A
	}
	return 0
}

func (s Slot) String() string {
	if s != A && s != B {
		return "none"
	}
	return string(rune(s))
}

// State is a slot's boot state. It determines when the boot loader boots the slot.
type State int

// The boot states.
const (
	Empty  State = iota // never boots: it holds no complete version
	Spare               // boots only if the other slot cannot, or if selected once
	Trying              // boots next, for a limited number of attempts
	Proven              // boots by default, unless the other slot is Trying
)

func (s State) String() string { return [...]string{"empty", "spare", "trying", "proven"}[s] }

// File is a file or a directory on the boot partition.
type File struct {
	Name string // slash-separated path from the partition's root
	Size int64  // 0 for a directory
	Text string // content, for config.txt and tryboot.txt only
}

// Loader abstracts how a board's boot loader is told which slot to boot.
type Loader interface {
	// States returns the boot state of both slots.
	States(files []File) map[Slot]State

	// Set returns the steps that put a slot into a boot state, or no steps if the slot is already
	// in that state. Before a slot is set to Trying, a new version must have been written to the
	// path that StagingPath returns.
	Set(files []File, s Slot, to State) []Step

	// StagingPath returns the path to which a slot's new version is written before it becomes
	// bootable. A path that ends in a slash is a directory.
	StagingPath(s Slot) string

	// Once reports whether booting a new version on trial requires setting a one-shot flag in the
	// firmware before the reboot, as on a Raspberry Pi.
	Once() bool
}

// Step is one change to the boot partition or the META record: a Rename, Remove, Patch or Record.
// Each step is durable before the next begins.
type Step interface{ step() }

// Rename renames a file within its directory.
type Rename struct{ From, To string }

// Remove removes a file, or a directory and its contents.
type Remove struct{ Name string }

// Patch overwrites one byte of a file in place. This is atomic because disks write sectors
// atomically.
type Patch struct {
	Name string
	At   int64
	Byte byte
}

// Record is the step that writes Meta to the META partition.
type Record struct{ Meta Meta }

func (Rename) step() {}
func (Remove) step() {}
func (Patch) step()  {}
func (Record) step() {}
