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

// leaving is a deleted partition whose directory has not been renamed yet.
type leaving struct {
	tp   TopicPartition
	done func(error)
}

// retireJob is the background job that renames the directories of the partitions deleted since its
// last run. It writes the checkpoint files and syncs the log directory once for all those
// partitions.
type retireJob struct{ d *Dir }

// Flush renames the directories of the deleted partitions.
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

// Delete closes the log and durably renames its directory to <topic>-<partition>.<id>-delete,
// batched with other concurrent deletions. Dir.Sweep unlinks the files later. The byte ranges
// (spans) that fetches already hold stay readable. The done callback is called once, on a syncer
// goroutine or the calling goroutine, and must not block.
func (l *Log) Delete(done func(error)) {
	if err := l.usable(); err != nil {
		done(err)
		return
	}
	for _, s := range l.view.segs {
		s.files.gone.Store(true)
	}
	l.closed = true
	l.releaseHandles()
	d := l.dir
	d.forget(l, true, false)
	d.mu.Lock()
	d.leaving = append(d.leaving, leaving{l.tp, done})
	d.mu.Unlock()
	d.syncer.Submit(syncer.Directory, &d.retireJob, func(err error) {
		if err != nil { // the syncer is closed or its queue is full
			d.refuseLeaving(l.tp, err)
		}
	})
}

// refuseLeaving fails the pending deletion of a partition. It is called if the background job that
// renames the partition's directory could not be queued.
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

// retire durably renames partition directories to <topic>-<partition>.<32 hex digits><suffix>, as
// Kafka does. It returns one error per partition, in the same order.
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
	// Update the checkpoints before renaming. A crash in between then only means that the directory
	// is renamed later. In the opposite order, a crash would leave a checkpoint entry that makes a
	// new partition with the same name appear to have lost its data.
	err := d.forgetPoints(tps...)
	full := errors.Is(err, ErrFull) && suffix == suffixDirDelete
	if err != nil && !full {
		return all(err)
	}
	for _, tp := range tps {
		d.group.touch(tp)
	}
	if err := d.Journal.forget(tps...); err != nil {
		return all(err)
	}
	var retired, left []string
	for i, tp := range tps {
		from, to, err := d.retiredName(tp, suffix)
		if err == nil {
			err = d.retryWithBallast(func() error { return d.fs.Rename(from, to) })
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
			return all(err) // the next start updates the checkpoints
		}
	}
	if suffix == suffixDirDelete && len(retired) > 0 {
		d.mu.Lock()
		d.retired = append(d.retired, retired...)
		d.mu.Unlock()
		d.requestSweep()
	}
	return errs
}

// empty unlinks the files of deleted partitions. It is used when the disk is too full to update the
// checkpoints first. The directories must already be durably renamed. Otherwise a crash could bring
// back some segments, which would look like a valid log with a later start offset. The caller holds
// d.sweeping.
func (d *Dir) empty(retired []string) {
	for _, path := range retired {
		infos, err := d.fs.List(path)
		if err != nil {
			continue // the next checkpoint write shows whether enough was freed
		}
		for _, info := range infos {
			if !info.IsDir {
				_ = d.fs.Remove(path + "/" + info.Name)
			}
		}
	}
}

// forgetRetired removes the checkpoint entries of deleted partitions. Such entries remain if the
// node crashed after renaming the directories but before writing the checkpoints. A new partition
// with the same name would then appear to have lost its data.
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
		d.log.Warn("not enough disk space to remove deleted partitions from the checkpoints; will retry at the next start", "cause", err)
		d.retired, err = nil, nil
	}
	return err
}

// knownAs takes the name of a renamed partition directory, and returns the partitions in the
// checkpoints to which it may have belonged.
func (d *Dir) knownAs(retired string) (tps []TopicPartition) {
	dot := strings.LastIndexByte(retired, '.')
	tp, ok := parseTopicPartition(retired[:max(dot, 0)])
	switch {
	case !ok:
	case len(retired) < directoryNameMax:
		if d.stored.know(tp) {
			tps = append(tps, tp)
		}
	default: // the topic name may have been shortened
		for known := range d.stored[points] {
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
