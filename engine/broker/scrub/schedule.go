package scrub

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path"
	"time"

	"cairn/engine/storage/bitflip"
	"cairn/platform/clock"
	"cairn/platform/vfs"
)

// File is the name of the file in the data directory that stores the scrub schedule. It has a line
// of JSON, and a line with the JSON's CRC-32C in hexadecimal. A missing or damaged file means that
// a pass is due.
const File = "scrub.state"

const (
	fileBytesMax = 4096
	// startDelay postpones a scheduled pass, so that it does not slow down the node's startup.
	startDelay = 10 * time.Minute
	// resumeDelay replaces startDelay for a pass that a shutdown interrupted. It is short, so that
	// the pass finishes even on a machine that never stays on for long.
	resumeDelay = time.Minute
	// saveInterval is the minimum time between two saves of the resume position.
	saveInterval = time.Minute
	never        = time.Duration(1<<63 - 1)
)

// position is the place at which an interrupted scrub resumes: the first segment that is not
// verified yet.
type position struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
}

// schedule says when the next pass over all files is due, and where it begins.
type schedule struct {
	// Completed is the wall time at which the last pass ended.
	Completed time.Time `json:"completed,omitzero"`
	// Resume is where an unfinished pass continues, or nil.
	Resume *position `json:"resume,omitempty"`

	started   time.Duration // monotonic time at which the node started
	completed time.Duration // Completed on the monotonic clock; 0 if no pass has ended since startup
}

func loadSchedule(fs vfs.FS, data string, now clock.Now) *schedule {
	b, _ := vfs.ReadFile(fs, path.Join(data, File), fileBytesMax)
	s := parseSchedule(b)
	s.started = now.Mono
	return s
}

func parseSchedule(b []byte) *schedule {
	s := &schedule{}
	text, _, _ := bytes.Cut(b, []byte("\n"))
	if !bytes.Equal(b, withChecksum(text)) || json.Unmarshal(text, s) != nil {
		return &schedule{}
	}
	return s
}

func withChecksum(text []byte) []byte {
	return fmt.Appendf(nil, "%s\n%08x\n", text, bitflip.Checksum(text))
}

func (s *schedule) save(fs vfs.FS, data string) error {
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return vfs.WriteFile(fs, path.Join(data, File), withChecksum(text))
}

// wait returns the time until the next scrub is due. The wall clock may be wrong, so wait prefers
// to scrub too early: it ignores a last completion time that lies in the future, and measures the
// time since startup on the monotonic clock.
func (s *schedule) wait(now clock.Now, interval time.Duration) time.Duration {
	up := now.Mono - s.started
	switch {
	case interval <= 0:
		return never
	case s.Resume != nil:
		return max(min(resumeDelay, interval)-up, 0)
	case s.completed != 0:
		return max(interval-(now.Mono-s.completed), 0)
	}
	left := time.Duration(0)
	if age := now.Wall.Sub(s.Completed); age >= 0 && !s.Completed.IsZero() {
		left = interval - max(age, up)
	}
	return max(left, min(startDelay, interval)-up, 0)
}
