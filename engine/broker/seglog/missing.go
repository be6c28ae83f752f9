package seglog

import (
	"maps"
	"path"
	"slices"

	"cairn/platform/vfs"
)

// missingSegments are the base offsets of segments whose .log file is gone without having been
// deleted. Two things show that:
//
//   - A time index with entries and without a log. A segment's log is always unlinked last. A power
//     cut can only leave this of the newest segment, beyond the recovery point.
//   - A first segment that begins after the log start offset. The checkpoint gets a new start before
//     segments are unlinked. start is -1 if the checkpoint cannot be relied on for that.
func (f foundFiles) missingSegments(start, point int64) (bases []int64) {
	logs := slices.Sorted(maps.Keys(f.logs))
	for _, base := range slices.Sorted(maps.Keys(f.timed)) {
		if _, there := f.logs[base]; !there && f.timed[base] && (base < point || len(logs) > 0 && base < logs[len(logs)-1]) {
			bases = append(bases, base)
		}
	}
	if all := slices.Concat(logs, bases); len(all) > 0 && start >= 0 && start < slices.Min(all) && slices.Min(all) <= point {
		bases = append(bases, start)
	}
	return bases
}

// restoreNames makes an empty .log file, marked as damaged, for each missing segment. Its offsets are
// then repaired. They would otherwise count as deleted, and followers would delete their copies.
func (g *Integrity) restoreNames(dir string, found foundFiles) (restored bool, err error) {
	d := g.dir
	if d.cfg.OnCorrupt == nil {
		return false, nil
	}
	tp, _ := parseTopicPartition(path.Base(dir))
	start, point := d.pointsOf(tp)
	if g.startsDoubtful {
		start = -1
	}
	for _, base := range found.missingSegments(start, point) {
		for _, suffix := range [...]string{suffixDamaged, suffixLog} {
			name := dir + "/" + offsetName(base) + suffix
			d.files.Forget(d.fs, name)
			f, err := d.fs.Open(name, vfs.Create)
			if err != nil {
				return restored, err
			}
			_ = f.Close()
		}
		restored = true
	}
	return restored, nil
}

// emptied reports whether a segment has lost all its batches, and is being repaired.
func (v View) emptied(s *segment) bool {
	if size, _ := v.extent(s); size > 0 {
		return false
	}
	_, err := v.log.dir.fs.Stat(s.files.name(suffixDamaged))
	return err == nil
}
