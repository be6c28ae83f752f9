package update

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"sync"

	"cairn/platform/appliance/bundle"
	"cairn/platform/appliance/slot"
)

// Config describes the machine to an Owner.
type Config struct {
	Partition slot.Partition
	Loader    slot.Loader
	Booted    slot.Slot   // zero if the machine did not boot from a slot; updates are then refused
	Running   slot.Update // the running image's version
	// Policy says which updates are accepted. Its Index may be left zero, because the minimum
	// rollback index is read from the META partition.
	Policy bundle.Policy
	// Bootable, if not nil, returns an error if the firmware would refuse to boot a file that was
	// just written. The update is then rejected.
	Bootable func(file string) error
}

// Owner performs all changes to the machine's A/B slots and to the META partition, which holds the
// update state.
type Owner struct {
	cfg Config

	installing sync.Mutex // held while an update is written
	// mu is held while the META record or the boot state of an A/B slot changes. It is acquired
	// after the installing mutex.
	mu sync.Mutex
}

// New returns an Owner. A machine must have only one.
func New(cfg Config) *Owner { return &Owner{cfg: cfg} }

// ErrBusy means that another update is being written.
var ErrBusy = errors.New("another update is being written to this machine: wait for it to finish")

// machine reads the current boot state, from which update plans are computed.
func (o *Owner) machine() (slot.Machine, error) {
	files, err := o.cfg.Partition.Files()
	if err != nil {
		return slot.Machine{}, err
	}
	meta, _ := slot.Load(o.cfg.Partition.Meta) // without an intact copy, use the zero Meta
	return slot.Machine{Loader: o.cfg.Loader, Files: files, Meta: meta, Booted: o.cfg.Booted, Running: o.cfg.Running}, nil
}

// follow calls the rule function to compute a plan from the current boot state, and executes the
// plan's steps.
func (o *Owner) follow(rule func(slot.Machine) (slot.Plan, error)) (slot.Plan, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	m, err := o.machine()
	if err != nil {
		return slot.Plan{}, err
	}
	p, err := rule(m)
	if err != nil {
		return slot.Plan{}, err
	}
	if err := o.cfg.Partition.Run(p.Steps); err != nil {
		return slot.Plan{}, err
	}
	return p, nil
}

// Recover finishes an update step that a power failure interrupted. Call it once at each boot,
// before the other methods, and reboot if the returned plan says so.
func (o *Owner) Recover() (slot.Plan, error) {
	return o.follow(func(m slot.Machine) (slot.Plan, error) { return m.Recover(), nil })
}

// Keep makes the running, newly installed version permanent, so that it is no longer rolled back.
func (o *Owner) Keep() error {
	_, err := o.follow(func(m slot.Machine) (slot.Plan, error) { return m.Keep(), nil })
	return err
}

// GoBack rolls back the running version. If there is no version to roll back to, the returned plan
// has Restart set to false.
func (o *Owner) GoBack(why string) (slot.Plan, error) {
	return o.follow(func(m slot.Machine) (slot.Plan, error) { return m.GoBack(why), nil })
}

// Meta returns the stored META record. If no copy is intact, it returns the zero Meta and an error.
func (o *Owner) Meta() (slot.Meta, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slot.Load(o.cfg.Partition.Meta)
}

// Note updates the META record, for example to request a factory reset. It works even if the boot
// partition is unusable.
func (o *Owner) Note(change func(*slot.Meta)) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	meta, _ := slot.Load(o.cfg.Partition.Meta) // without an intact copy, use the zero Meta
	change(&meta)
	return slot.Store(o.cfg.Partition.Meta, meta)
}

// Install writes an update to the inactive A/B slot. The returned plan asks for a reboot, which
// starts the new version on trial. The Health argument is the machine's current health; the update
// is rolled back unless the machine is at least as healthy with the new version. After an error
// nothing has changed, except that the inactive slot may be empty.
func (o *Owner) Install(source io.Reader, before slot.Health) (slot.Plan, error) {
	if !o.installing.TryLock() {
		return slot.Plan{}, ErrBusy
	}
	defer o.installing.Unlock()
	policy := o.cfg.Policy
	meta, _ := o.Meta()
	policy.Index = max(policy.Index, meta.Index, o.cfg.Running.Index)
	r, err := bundle.Open(source, policy)
	if err != nil {
		return slot.Plan{}, err
	}
	u := slot.Update{Version: r.Manifest.Version, Index: r.Manifest.Index}
	path := ""
	empty := func(m slot.Machine) (p slot.Plan, err error) {
		path, p, err = m.Prepare(u)
		return p, err
	}
	if _, err := o.follow(empty); err != nil {
		return slot.Plan{}, err
	}
	if err := o.write(path, r); err != nil {
		_, emptyErr := o.follow(empty) // remove the partial update
		return slot.Plan{}, errors.Join(err, emptyErr)
	}
	return o.follow(func(m slot.Machine) (slot.Plan, error) { return m.Start(u, before), nil })
}

// write writes all files of an update and reads them back.
func (o *Owner) write(path string, r *bundle.Reader) error {
	if n := len(r.Manifest.Files); n != 1 && !strings.HasSuffix(path, "/") {
		return fmt.Errorf("%w: it has %d files, but an update for a UEFI machine must have exactly one", bundle.ErrFormat, n)
	}
	for {
		f, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		name := path
		if strings.HasSuffix(path, "/") {
			name += f.Name
		}
		if err := o.cfg.Partition.Write(name, r); err != nil {
			return err
		}
		if err := o.cfg.Partition.Check(name, f.Size, f.Sum); err != nil {
			return err
		}
		if o.cfg.Bootable != nil {
			if err := o.cfg.Bootable(filepath.Join(o.cfg.Partition.Root, name)); err != nil {
				return err
			}
		}
	}
}
