package seglog

import (
	"crypto/sha256"
	"errors"
	"fmt"

	"cairn/platform/vfs"
)

// suffixDirOutdated ends the name of a log that is kept while its replacement is being copied. To
// Kafka and to older builds it is a stray directory.
const suffixDirOutdated = ".outdated" + suffixDirStray

// outdatedPath is where the outdated log of a partition is kept. The digits stand for the topic's
// name, which may have to be shortened.
func (d *Dir) outdatedPath(tp TopicPartition) string {
	sum := sha256.Sum256([]byte(tp.Topic))
	tail := fmt.Sprintf("-%d.%x%s", tp.Partition, sum[:16], suffixDirOutdated)
	return d.cfg.Path + "/" + tp.Topic[:min(len(tp.Topic), directoryNameMax-len(tail))] + tail
}

// HasOutdated reports whether an outdated log of the partition is kept.
func (d *Dir) HasOutdated(tp TopicPartition) bool {
	_, err := d.fs.Stat(d.outdatedPath(tp))
	return err == nil
}

// SetAsideOutdated moves a closed log out of the way, durably, and keeps it until DropOutdated or
// KeepOutdated. If one is kept already, this log is an unfinished copy and is deleted.
func (d *Dir) SetAsideOutdated(tp TopicPartition) error {
	if d.HasOutdated(tp) {
		return d.Delete(tp)
	}
	return d.retireClosed("set aside", tp, suffixDirOutdated)
}

// DropOutdated hands the partition's outdated log to Sweep. After a crash it may be back.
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
	d.askSweep()
	return nil
}

// KeepOutdated makes the partition's outdated log an ordinary stray directory, durably, and returns
// its path. Nothing deletes it any more.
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
		err = d.insist(func() error { return d.fs.Rename(d.outdatedPath(tp), to) })
	}
	if errors.Is(err, vfs.ErrNotExist) {
		return "", ErrNotExist
	}
	return to, d.check("rename the outdated log of "+tp.String(), err)
}
