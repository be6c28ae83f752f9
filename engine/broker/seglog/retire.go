package seglog

import (
	"errors"
	"fmt"
	"strings"

	"cairn/platform/syncer"
	"cairn/platform/vfs"
)

// directoryNameMax is Kafka's longest name of a renamed partition directory.
const directoryNameMax = 255

// leaving is a deleted partition, whose directory is to be renamed.
type leaving struct {
	tp   TopicPartition
	done func(error)
}

// retireJob is what the syncer runs for the partitions that were deleted since it ran last: the
// checkpoint files are written, and the directory is synced, once for all of them.
type retireJob struct{ d *Dir }

// Flush renames their directories.
func (j *retireJob) Flush() error {
	d := j.d
	d.mu.Lock()
	all := d.leaving
	d.leaving = nil
	d.mu.Unlock()
	if len(all) == 0 {
		return nil
	}
	tps := make([]TopicPartition, len(all))
	for i, x := range all {
		tps[i] = x.tp
	}
	errs := d.retire(suffixDirDelete, tps...)
	for i, x := range all {
		if errs[i] != nil {
			errs[i] = fmt.Errorf("delete %v: %w", x.tp, errs[i])
		}
		x.done(errs[i])
	}
	return nil
}

// Delete closes the log and renames its directory to <topic>-<partition>.<id>-delete, durably,
// together with others that are deleted now; Dir.Sweep unlinks it. Spans keep what they have. done
// is called once, on a goroutine of the syncer or on the caller's, and must only post.
func (l *Log) Delete(done func(error)) {
	if err := l.usable(); err != nil {
		done(err)
		return
	}
	for _, s := range l.view.segs {
		s.files.gone.Store(true)
	}
	l.closed = true
	l.letGo()
	d := l.dir
	d.forget(l, true, false)
	d.mu.Lock()
	d.leaving = append(d.leaving, leaving{l.tp, done})
	d.mu.Unlock()
	d.syncer.Submit(syncer.Directory, &d.retireJob, func(err error) {
		if err != nil { // refused: the syncer is closed, or has too much to do
			d.refuseLeaving(l.tp, err)
		}
	})
}

// refuseLeaving answers for a partition whose turn will not come.
func (d *Dir) refuseLeaving(tp TopicPartition, err error) {
	d.mu.Lock()
	var refused []leaving
	kept := d.leaving[:0]
	for _, x := range d.leaving {
		if x.tp == tp {
			refused = append(refused, x)
		} else {
			kept = append(kept, x)
		}
	}
	d.leaving = kept
	d.mu.Unlock()
	for _, x := range refused {
		x.done(fmt.Errorf("delete %v: %w", tp, err))
	}
}

// retire renames partitions' directories to <topic>-<partition>.<32 hex digits><suffix>, as Kafka
// names them, durably. The errors are in the order of the partitions.
func (d *Dir) retire(suffix string, tps ...TopicPartition) []error {
	errs := make([]error, len(tps))
	all := func(err error) []error {
		for i := range errs {
			if errs[i] == nil {
				errs[i] = err
			}
		}
		return errs
	}
	gone := make(map[TopicPartition]bool, len(tps))
	for _, tp := range tps {
		gone[tp] = true
	}
	d.sweeping.Lock()
	defer d.sweeping.Unlock()
	d.dropDoomed(func(x doomed) bool { return gone[x.log.tp] })
	// Before the renames: a crash between the two leaves a directory that is retired again, and not
	// an entry that makes a new partition of that name look lost.
	err := d.forgetPoints(tps...)
	full := errors.Is(err, ErrFull) && suffix == suffixDirDelete
	if err != nil && !full {
		return all(err)
	}
	var retired, left []string
	for i, tp := range tps {
		from, to, err := d.retiredName(tp, suffix)
		if err == nil {
			err = d.insist(func() error { return d.fs.Rename(from, to) })
		}
		switch {
		case errors.Is(err, vfs.ErrNotExist):
			errs[i] = ErrNotExist
			continue
		case err != nil:
			errs[i] = d.check("rename "+from, err)
			continue
		}
		retired, left = append(retired, to), append(left, from)
	}
	d.files.ForgetTrees(d.fs, left)
	if err := syncDir(d.fs, d.cfg.Path); err != nil {
		return all(d.fail("sync "+d.cfg.Path, err))
	}
	if full {
		d.empty(retired)
		if err := d.forgetPoints(tps...); err != nil {
			return all(err) // the next start says it
		}
	}
	if suffix == suffixDirDelete && len(retired) > 0 {
		d.mu.Lock()
		d.retired = append(d.retired, retired...)
		d.mu.Unlock()
		d.askSweep()
	}
	return errs
}

// empty unlinks the files of deleted partitions where there is no room to say that they are
// deleted. Their directories are renamed before, durably: a crash could bring some segments back, and
// they would pass for a log that begins there. d.sweeping is held.
func (d *Dir) empty(retired []string) {
	for _, path := range retired {
		infos, err := d.fs.List(path)
		if err != nil {
			continue // the checkpoint says whether there is room
		}
		for _, info := range infos {
			if !info.IsDir {
				_ = d.fs.Remove(path + "/" + info.Name)
			}
		}
	}
}

// forgetRetired removes from the checkpoints what a crash between the two has left there of deleted
// partitions: a new one of that name would look lost.
func (d *Dir) forgetRetired() error {
	var tps []TopicPartition
	for _, path := range d.retired {
		for _, tp := range d.knownAs(path[len(d.cfg.Path)+1:]) {
			if _, err := d.fs.Stat(d.cfg.Path + "/" + tp.String()); errors.Is(err, vfs.ErrNotExist) {
				tps = append(tps, tp)
			}
		}
	}
	if len(tps) == 0 {
		return nil
	}
	err := d.forgetPoints(tps...)
	if errors.Is(err, ErrFull) {
		d.empty(d.retired)
		err = d.forgetPoints(tps...)
	}
	if errors.Is(err, ErrFull) {
		d.log.Warn("no room to forget deleted partitions; the next start does", "cause", err)
		d.retired, err = nil, nil
	}
	return err
}

// knownAs are the partitions in the checkpoints whose directory got a name when it was retired.
func (d *Dir) knownAs(retired string) (tps []TopicPartition) {
	dot := strings.LastIndexByte(retired, '.')
	tp, ok := parseTopicPartition(retired[:max(dot, 0)])
	switch {
	case !ok:
	case len(retired) < directoryNameMax:
		if d.says.know(tp) {
			tps = append(tps, tp)
		}
	default: // it was cut
		for known := range d.says[points] {
			if known.Partition == tp.Partition && strings.HasPrefix(known.Topic, tp.Topic) {
				tps = append(tps, known)
			}
		}
	}
	return tps
}

func (d *Dir) retiredName(tp TopicPartition, suffix string) (from, to string, err error) {
	if suffix == suffixDirOutdated {
		return d.cfg.Path + "/" + tp.String(), d.outdatedPath(tp), nil
	}
	d.mu.Lock()
	id, err := d.newID()
	d.mu.Unlock()
	tail := fmt.Sprintf("-%d.%x%s", tp.Partition, id[:], suffix)
	name := tp.Topic[:min(len(tp.Topic), directoryNameMax-len(tail))] + tail
	return d.cfg.Path + "/" + tp.String(), d.cfg.Path + "/" + name, err
}
