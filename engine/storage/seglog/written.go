package seglog

import (
	"time"

	"cairn/platform/clock"
	"cairn/platform/vfs"
)

// A file's modification time comes from the machine's clock. If that clock is ahead, or starts at the
// same time after each boot, the file would look new at every retention check. So the first check
// pins the time: it replaces it with the cluster's time. A pin that is lost only delays expiry.
const (
	// pinnedNanosecond is the fraction of a second that identifies a pinned time.
	pinnedNanosecond = 999_271_828
	// pinErrorMin is the error above which a time is pinned.
	pinErrorMin = time.Minute
)

// written returns the cluster's time of the segment's last write in Unix milliseconds, or 0 if it is
// unknown. It may be later than the true time.
func (s *segment) written(now clock.Now) (int64, error) {
	fs, name := s.files.dir.fs, s.files.logName
	at, err := vfs.Modified(fs, name)
	if err != nil || at.UnixMilli() <= 0 {
		if isGone(err) {
			err = nil
		}
		return 0, err
	}
	written := now.FileTime(at.UnixMilli())
	if at.Nanosecond() == pinnedNanosecond {
		written = min(at.UnixMilli(), written)
	}
	if clock.Millis(written-at.UnixMilli()).Abs() > pinErrorMin {
		_ = vfs.SetModified(fs, name, time.Unix(written/1000, pinnedNanosecond)) // the next check retries
	}
	return written, nil
}

// pinWriteTimes lets all segments age, although retention stops at the first young one.
func (v *View) pinWriteTimes(now clock.Now) {
	if !now.FileTimesDiffer(pinErrorMin) {
		return
	}
	for _, s := range v.segs {
		_, _ = s.written(now) // retention reports the error when it needs the time
	}
}
