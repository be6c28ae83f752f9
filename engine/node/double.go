package node

import (
	"context"
	"errors"
	"path"
	"time"

	"cairn/engine/ensemble"
	"cairn/platform/identity"
	"cairn/platform/vfs"
)

// A disk that was copied has the other machine's key. The others take whichever of the two was
// there first. The later one writes that down and starts anew (formation.Place.Copy): from then on
// it speaks to nobody by that key, and serves no client. It draws a key of its own, joins the
// others as a new machine, and sets aside what it holds.
const (
	// doubleMax is how long the others say so before this node believes it: a process that has just
	// ended may count as there for a moment.
	doubleMax = 3 * time.Second
	// copyDir has what the machine held, for people to look at, and nextDir its new key until it
	// belongs.
	copyDir, nextDir = "aside-copy", "next"
)

// double has the node join anew where another machine has its key and is there.
type double struct {
	*whereabouts
	since time.Duration // 0: no other machine is in its place
	next  time.Duration // try to join anew then
}

// look is called again and again.
func (d *double) look(ctx context.Context) {
	now := d.deps.Clock.Now().Mono
	switch {
	case d.copied.Load():
	case !d.peers.link.Doubled():
		d.since = 0
		return
	case d.since == 0:
		d.since = now
		return
	case now-d.since < doubleMax:
		return
	default:
		d.since, d.place.Copy = 0, true
		if err := writePlace(d.files, d.place); err != nil {
			d.deps.Observer.Log.Error("this disk is a copy of another machine's, and that cannot be written down", "error", err)
			return
		}
		d.placed.Store(true)
		return
	}
	if d.placed.Load() || now < d.next {
		return
	}
	d.next = now + anewPause
	if err := d.joinAnew(ctx); err != nil {
		d.deps.Observer.Log.Error(copyOf, "error", err)
		return
	}
	d.placed.Store(true)
}

// anewPause is the time between two tries to join anew.
const anewPause = 30 * time.Second

const copyOf = "this disk is a copy of another machine's, which is there, and this one cannot join anew by itself: " +
	"stop it, give it an empty data directory, and run `cairn join`"

func (d *double) joinAnew(ctx context.Context) error {
	s, ok := d.lastSecret()
	if !ok {
		return errors.New("it does not know the cluster's secret")
	}
	next := path.Join(d.cfg.Data, nextDir)
	if err := d.deps.FS.MkdirAll(next); err != nil {
		return err
	}
	key, err := identity.ReadOrMake(d.deps.FS, next, d.deps.Random)
	if err != nil {
		return err
	}
	own, _ := d.cfg.Ensemble.Servers.Server(int64(d.id.Number))
	var errs []error
	for _, at := range d.others() {
		for _, address := range at {
			err := d.ask(ctx, key, Joining{Address: address, Port: own.PeerPort, Listen: d.place.Listen}, s)
			if err == nil {
				return nil
			}
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// followSecret implements a subscription: a node that nobody takes has no leader to ask for the
// secret.
func (n gate) followSecret(b ensemble.Batch) {
	for _, c := range b.Changes {
		if s, err := identity.ParseSecret(string(c.Data)); err == nil {
			n.last.Store(&s)
		}
	}
}

// lastSecret is the one that this node knew last.
func (d *double) lastSecret() (s identity.Secret, ok bool) {
	if last := d.last.Load(); last != nil {
		return *last, true
	}
	if d.cfg.Secret != nil {
		return *d.cfg.Secret, true
	}
	return s, false
}

// setCopyAside moves what a machine held under another one's key, and gives it its own. It may be
// repeated. It tells whether the machine has such a copy.
func (n placement) setCopyAside(names []string) (copied bool, err error) {
	fs, aside := n.deps.FS, path.Join(n.cfg.Data, copyDir)
	next := path.Join(n.cfg.Data, nextDir, identity.File)
	if _, err := fs.Stat(next); err != nil {
		if errors.Is(err, vfs.ErrNotExist) {
			err = nil // it joins for the first time, or has done all of this
		}
		return false, err
	}
	if _, err := fs.Stat(path.Join(n.cfg.Data, ensembleDir)); err == nil { // else it lies there already
		if err := errors.Join(vfs.RemoveAll(fs, aside), fs.MkdirAll(aside)); err != nil {
			return false, err
		}
	}
	for _, name := range names {
		if err := fs.Rename(path.Join(n.cfg.Data, name), path.Join(aside, name)); err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return false, err
		}
	}
	return true, errors.Join(fs.SyncDir(aside), fs.Rename(next, path.Join(n.cfg.Data, identity.File)), fs.SyncDir(n.cfg.Data))
}
