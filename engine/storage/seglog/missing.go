package seglog

import (
	"maps"
	"path"
	"slices"

	"cairn/platform/vfs"
)

// missingSegments returns the base offsets of segments whose .log file has disappeared although the
// segment was never deleted. There are two signs of that:
//
//   - A non-empty time index has no .log file. Deletion cannot cause this, because it unlinks the
//     .log file last. A power failure can, but only for the newest segment, beyond the recovery
//     point.
//   - The first segment starts above the checkpointed log start offset. Deletion cannot cause this,
//     because it checkpoints the new start offset first. The start argument is -1 if the checkpoint
//     is not reliable enough for this check.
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

// restoreNames creates an empty .log file and a .damaged marker for each segment whose .log file
// has disappeared, so that the segment is repaired from another replica. Otherwise the segment's
// records would count as deleted, and followers would delete their copies too.
func (g *Integrity) restoreNames(dir string, found foundFiles) (restored bool, err error) {
	d := g.dir
	if d.cfg.OnCorrupt == nil {
		return false, nil
	}
	tp, _ := parseTopicPartition(path.Base(dir))
	start, _ := d.pointsOf(tp)
	if g.startsDoubtful {
		start = -1
	}
	for _, base := range found.missingSegments(start, d.durableOf(tp)) {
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
