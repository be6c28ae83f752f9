package appliance

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/boot"
	"cairn/platform/appliance/gpt"
	"cairn/platform/appliance/luks"
	"cairn/platform/appliance/move"
	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/status"
	"cairn/platform/appliance/treecopy"
	"cairn/platform/appliance/vault"
	"cairn/platform/vfs"
)

const (
	// targetDir is where the target's file system is mounted during a copy.
	targetDir = "/target"
	// movesFile holds the moveState. It is among the data, so it moves with them.
	movesFile = dataDir + "/disks.json"
	// copiedFile passes the result of the first pass to the process that finishes the move. A reboot
	// loses it, and the copy then starts again.
	copiedFile = "/run/cairn-copied.json"
)

// moveState is what the machine remembers of moves.
type moveState struct {
	Order *move.Order        `json:"order,omitempty"` // the move in progress
	Last  *status.MoveStatus `json:"last,omitempty"`
	// Followed holds the move.Keys of all orders.
	Followed []string `json:"followed,omitempty"`
	// Machine is the ID of the first system disk. MAC addresses may be derived from it.
	Machine string `json:"machine,omitempty"`
}

// copied is the content of copiedFile.
type copied struct {
	Order gpt.GUID                 `json:"Order"`
	Files map[string]treecopy.File `json:"Files"`
}

// mover holds the state of moves to other disks, and is their move.Host.
type mover struct {
	drives
	dataDisk  string         // device name
	vault     *vault.Vault   // nil unless the data are encrypted
	wanted    settings.Disks // the table [disks] of the settings in effect
	first     copied         // from the previous process
	committed boot.Move      // what this process has moved

	mu     sync.Mutex // protects what follows; held while a request is checked
	state  moveState
	cancel context.CancelFunc // stops the first pass; nil unless one was started
	ended  chan struct{}      // closed when that pass has ended

	// These belong to the one goroutine that copies.
	ctx   context.Context
	files map[string]treecopy.File
	alive func() // reports progress to the watchdog; nil while the node does that

	done, total atomic.Int64 // bytes
	waiting     atomic.Bool  // the first pass is complete
}

// load reads the state. A file that is unreadable counts as empty: no order can then erase a disk.
func (v *mover) load() error {
	text, err := os.ReadFile(movesFile)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	var state moveState
	if err == nil {
		err = json.Unmarshal(text, &state)
	}
	if err == nil {
		v.state = state
	}
	return err
}

// store changes the state durably. The caller holds mu. After an error the state is unchanged.
func (v *mover) store(change func(*moveState)) error {
	next := v.state
	change(&next)
	text, err := json.Marshal(next)
	if err == nil {
		err = vfs.WriteFile(vfs.OS(), movesFile, text)
	}
	if err != nil {
		return fmt.Errorf("record the move: %w", err)
	}
	v.state = next
	return nil
}

// order returns the move in progress, or nil.
func (v *mover) order() *move.Order {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.state.Order
}

// stop ends the first pass, if one is running. The move resumes in the next process.
func (v *mover) stop() {
	v.mu.Lock()
	cancel, ended := v.cancel, v.ended
	v.mu.Unlock()
	if cancel != nil {
		cancel()
		<-ended
	}
}

// usedBytes returns how much the data file system holds.
func usedBytes() (int64, error) {
	var s unix.Statfs_t
	err := unix.Statfs(dataDir, &s)
	return int64(s.Blocks-s.Bfree) * int64(s.Bsize), err //nolint:unconvert // the types differ by architecture
}

// CopyData runs one pass of the copy, and verifies it.
func (v *mover) CopyData(target move.Disk) error {
	used, err := usedBytes()
	if err != nil {
		return err
	}
	v.done.Store(0)
	v.total.Store(2 * used) // written, and read back
	c := treecopy.Copy{From: dataDir, To: targetDir, Files: v.files, Now: time.Now, Progress: func(bytes int64) {
		if v.done.Add(bytes); v.alive != nil {
			v.alive()
		}
	}}
	size := target.Partition().Size()
	if v.vault != nil {
		size -= luks.DataOffset
	}
	err = v.withTarget(target, func() error {
		// The rest grows at the next boot; several terabytes would take minutes.
		if err := growFileSystem(targetDir, min(size, 2*used+8<<30)); err != nil && !errors.Is(err, unix.EINVAL) { // EINVAL: it is larger
			return err
		}
		return c.Pass(v.ctx)
	})
	if err == nil { // mounting again drops the cache
		err = v.withTarget(target, func() error { return c.Verify(v.ctx) })
	}
	if err != nil {
		return move.Explain(v, target, fmt.Errorf("copy the data to %s: %w", target, err))
	}
	v.files = c.Files
	return nil
}

// withTarget runs f with the target's file system mounted, and makes its changes durable.
func (v *mover) withTarget(target move.Disk, f func() error) error {
	if err := errors.Join(unmountTarget(), ownDrives.reread(target.Name)); err != nil {
		return err
	}
	device, err := v.targetDevice(target)
	if err != nil {
		return err
	}
	if err := errors.Join(os.MkdirAll(targetDir, 0o700), unix.Mount(device, targetDir, "ext4", restrictedFlags|unix.MS_NOATIME, "")); err != nil {
		return fmt.Errorf("mount %s: %w", device, err)
	}
	dir, err := os.Open(targetDir) // before f, so that syncfs reports all failed writes
	if err == nil {
		err = errors.Join(f(), unix.Syncfs(int(dir.Fd())), dir.Close())
	}
	return errors.Join(err, unmountTarget())
}

// targetDevice returns the device with the target's file system. For encrypted data, it copies the
// current keys to the target, and replaces the plain file system that move.Stage has written.
func (v *mover) targetDevice(target move.Disk) (device string, _ error) {
	if v.vault == nil {
		return partitionOf(target), nil
	}
	var before vault.State
	err := withPartition(partitionOf(target), func(f *os.File) (err error) {
		if before, _, err = vault.Probe(f); err != nil {
			return err
		}
		return v.vault.CopyTo(f, target.ID)
	})
	if err == nil { // closing the partition has dropped its cache
		err = withPartition(partitionOf(target), func(f *os.File) error { return v.vault.CheckCopy(f) })
	}
	if err == nil {
		device, err = targetMapping.open(v.vault, partitionOf(target), target.Partition().Size())
	}
	if err == nil && before != vault.Encrypted {
		err = makeFileSystem(device)
	}
	return device, err
}

func unmountTarget() error {
	if err := unix.Unmount(targetDir, 0); err != nil && !errors.Is(err, unix.EINVAL) && !errors.Is(err, unix.ENOENT) { // not mounted
		return fmt.Errorf("unmount %s: %w", targetDir, err)
	}
	return targetMapping.close()
}

// ReleaseData unmounts the data file system.
func (v *mover) ReleaseData() error {
	if err := unix.Unmount(dataDir, 0); err != nil {
		return fmt.Errorf("unmount %s: %w", dataDir, err)
	}
	_ = dataMapping.close() // or the next process replaces it
	return nil
}
