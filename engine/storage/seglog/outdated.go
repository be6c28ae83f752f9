package seglog

import (
	"crypto/sha256"
	"errors"
	"fmt"

	"cairn/platform/vfs"
)

// suffixDirOutdated is the directory suffix of an outdated log: a log that missed tombstones, and
// is kept while the partition is copied again from the leader. Kafka and older releases treat such
// a directory as a stray directory.
const suffixDirOutdated = ".outdated" + suffixDirStray

// outdatedPath returns the path at which a partition's old log is kept while the partition is
// copied again. The path includes a hash of the topic name, because the name may have to be
// shortened.
func (d *Dir) outdatedPath(tp TopicPartition) string {
	sum := sha256.Sum256([]byte(tp.Topic))
	tail := fmt.Sprintf("-%d.%x%s", tp.Partition, sum[:16], suffixDirOutdated)
	return d.cfg.Path + "/" + tp.Topic[:min(len(tp.Topic), directoryNameMax-len(tail))] + tail
}

// HasOutdated reports whether the partition has an old log that SetAsideOutdated has renamed.
func (d *Dir) HasOutdated(tp TopicPartition) bool {
	_, err := d.fs.Stat(d.outdatedPath(tp))
	return err == nil
}

// SetAsideOutdated durably renames the directory of a closed log, so that the partition can be
// copied again from the leader. The renamed directory is kept until DropOutdated or KeepOutdated is
// called. If the partition already has such a directory, the current log is an unfinished copy and
// is deleted instead.
func (d *Dir) SetAsideOutdated(tp TopicPartition) error {
	if d.HasOutdated(tp) {
		return d.Delete(tp)
	}
	return d.retireClosed("set aside", tp, suffixDirOutdated)
}

// DropOutdated schedules the log that SetAsideOutdated renamed for deletion by Sweep. The log may
// reappear after a crash.
func (d *Dir) DropOutdated(tp TopicPartition) error {
	d.sweeping.Lock()
	defer d.sweeping.Unlock()
	path, err := d.renameOutdated(tp, suffixDirDelete)
	if err != nil {
		return err
	}
	d.mu.Lock()
	d.retired = append(d.retired, path)
	d.mu.Unlock()
	d.requestSweep()
	return nil
}

// KeepOutdated durably turns the log that SetAsideOutdated renamed into an ordinary stray
// directory, which is never deleted. It returns the new path.
func (d *Dir) KeepOutdated(tp TopicPartition) (string, error) {
	path, err := d.renameOutdated(tp, suffixDirStray)
	if err != nil {
		return "", err
	}
	return path, d.check("sync "+d.cfg.Path, syncDir(d.fs, d.cfg.Path))
}

func (d *Dir) renameOutdated(tp TopicPartition, suffix string) (string, error) {
	_, to, err := d.retiredName(tp, suffix)
	if err == nil {
		err = d.retryWithBallast(func() error { return d.fs.Rename(d.outdatedPath(tp), to) })
	}
	if errors.Is(err, vfs.ErrNotExist) {
		return "", ErrNotExist
	}
	return to, d.check("rename the outdated log of "+tp.String(), err)
}
