// Package boot decides the order in which a machine with the cairn image prepares its disks for the
// node: [Facts] go in, and the next [Step] comes out.
//
// No step is remembered across a power cut. Each leaves facts on a disk from which the next boot
// repeats it or continues. The packages slot, vault, move and setup make single steps safe; this one
// makes their order safe, and its tests cut the power within and between all steps.
//
// The package does no I/O and starts no goroutine. Mounts, device mapping and the network are behind
// [Machine], and the caller of [Run] restarts the process or reboots.
package boot

import (
	"fmt"

	"cairn/platform/appliance/vault"
)

// Step is one part of a boot. A process takes each at most once.
type Step int

// The steps, in their order.
const (
	RecoverUpdate   Step = iota // complete an interrupted update or rollback
	ArrangeDisk                 // grow the data partition, and mount the setup partition
	EraseDataDisk               // first, because only the system disk points to the data disk
	EraseSystemDisk             // give its data partition an empty, plain file system
	EndReset                    // delete the request
	LocateData                  // finish a committed move, and wait for the data disk
	Retire                      // point the firmware or the owner to the installed disk
	OverwritePlain              // erase what an interrupted encryption has left of the old data
	AbandonFormat               // make the partition plain and empty
	Unlock                      // wait for the volume key
	MapData                     // create the dm-crypt device
	MountData
	Encrypt      // format the partition
	EraseRemains // erase the old data behind the new file system, before that grows
	LoadSettings // first move those on the card to the data partition
	ConcludeMove // record that a move has succeeded
	FollowDisks  // order the move that [disks] asks for, or adopt a data disk
	CompleteMove // copy the last changes, and commit
	Connect      // grow the file system, and start the network and the background tasks
	AwaitOwner   // serve the setup until the machine is claimed, if it is new

	// The other steps end a boot.
	RunNode
	Restart // re-execute the process, which keeps the mounts and the files in memory
	Reboot
)

// Steps is a set.
type Steps uint32

// Has reports whether the set contains a step.
func (set Steps) Has(s Step) bool { return set&(1<<s) != 0 }

// Move is the progress of a move to another disk.
type Move int

// The states of a move.
const (
	NoMove Move = iota
	MoveOrdered
	MoveCopied  // the previous process has finished the first pass
	DataMoved   // this process has committed the data to another disk
	SystemMoved // it has committed the system, or does not know whether a commit has succeeded
	MoveArrived // the data in use are those on the order's target
)

// Facts describe the machine. Next reads each only after the step that is named above it.
type Facts struct {
	Mounted bool // the data partition is mounted, possibly by the previous process
	Ordered bool // a claim, a conversion or a reset has left an order to encrypt it

	// RecoverUpdate:
	OtherSlot bool // the other version must boot
	// ArrangeDisk:
	Reset bool // an admin or a file on the card has requested a factory reset
	// LocateData:
	Retired      bool // the system was installed on another disk
	Partition    vault.State
	HadPlainData bool // see vault.HadPlainData
	// Unlock:
	Waited bool // the network runs with the settings of a locked machine
	// MountData:
	HasNode bool // a node has run on this partition
	CardKey bool // the cairn.toml on the card has a recovery key
	Remains bool // EraseRemains has not finished since Encrypt
	// LoadSettings:
	Move Move
	// AwaitOwner:
	Reconfigured bool // a claim has brought settings that Connect would have needed
}

// Machine is the real machine, or one in memory.
type Machine interface {
	Facts(done Steps) (Facts, error)
	Do(Step) error
}

// Run takes steps until one fails, or the next is RunNode, Restart or Reboot. It returns that step.
func Run(m Machine) (step Step, _ error) {
	for done := Steps(0); ; done |= 1 << step {
		facts, err := m.Facts(done)
		if err != nil {
			return step, fmt.Errorf("examine the disks: %w", err)
		}
		if step = Next(facts, done); step >= RunNode {
			return step, nil
		}
		if err := m.Do(step); err != nil {
			return step, err
		}
	}
}

// Next returns the step that follows those that this process has done.
func Next(f Facts, done Steps) Step {
	reset := f.Reset && !done.Has(LocateData)
	encrypted := f.Partition == vault.Encrypted
	// A file on the card must never erase a node's data.
	encrypt := f.Ordered || (f.CardKey && !encrypted && !f.HasNode)
	for _, rule := range []struct {
		step Step
		due  bool
	}{
		{RecoverUpdate, true},
		{Reboot, f.OtherSlot},
		{ArrangeDisk, true},
		{Reboot, reset && f.Mounted}, // a mounted file system would write over the new one
		{EraseDataDisk, reset},
		{EraseSystemDisk, reset},
		{EndReset, reset},
		{LocateData, true},
		{Retire, f.Retired},
		{Reboot, f.Retired},
		{OverwritePlain, f.HadPlainData}, // AbandonFormat deletes that fact
		{AbandonFormat, f.Partition == vault.Unfinished},
		{Unlock, encrypted},
		{MapData, encrypted},
		{MountData, true},
		{Restart, f.Waited},
		{Encrypt, encrypt && !done.Has(LoadSettings)}, // later, secrets are on the disk and files are open
		{Restart, done.Has(Encrypt)},
		{EraseRemains, f.Remains && encrypted},
		{LoadSettings, true},
		{ConcludeMove, f.Move == MoveArrived},
		// Before the node's first start there is little to copy, and nothing to serve.
		{FollowDisks, f.Move == NoMove && !f.HasNode && !done.Has(CompleteMove) && !done.Has(Connect)},
		{CompleteMove, f.Move == MoveCopied || (f.Move == MoveOrdered && !f.HasNode && !done.Has(Connect))},
		{Restart, f.Move == DataMoved},
		{Reboot, f.Move == SystemMoved},
		{Connect, true},
		{AwaitOwner, true},
		{Restart, f.Ordered || f.Reconfigured},
	} {
		if rule.due && !done.Has(rule.step) {
			return rule.step
		}
	}
	return RunNode
}
