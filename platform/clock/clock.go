// Package clock gives time as a value. A reading has two parts:
//
//   - a monotonic duration, which all deadlines use;
//   - the wall clock, which may jump or be wrong. Inside a node it shows the cluster's time, and
//     code that deletes by age must respect Now.Known and Now.Grace.
//
// Pure rules take a Now as an argument and never read a clock. Tests use a Virtual clock. The
// package starts no goroutine.
package clock

import (
	"sync"
	"time"
)

// Now is one reading of both clocks of a node.
type Now struct {
	// Mono is the time since the clock was created. It never decreases. Even the first reading is
	// above zero, so zero can mean "unset".
	Mono time.Duration
	// Wall is this machine's wall-clock time, or the cluster's time if Basis is set.
	Wall time.Time
	// Basis says how far the cluster's time can be trusted. It is nil for a machine's own clock.
	Basis *Basis
}

// UnixMilli returns the wall time in milliseconds since 1970, the unit of Kafka's timestamps and
// ZooKeeper's ctime.
func (n Now) UnixMilli() int64 { return n.Wall.UnixMilli() }

// Clock is a source of time. Event loops built on package mailbox never read a Clock themselves:
// the scheduler reads it and passes the time to their Step method.
type Clock interface {
	Now() Now
}

// System returns the clock of the operating system.
func System() Clock { return systemClock{start: time.Now().Add(-time.Nanosecond)} }

type systemClock struct{ start time.Time }

func (c systemClock) Now() Now {
	t := time.Now()
	return Now{Mono: t.Sub(c.start), Wall: t.Round(0)}
}

// Virtual is a fake clock for tests. It moves only when Advance or JumpWall is called.
type Virtual struct {
	mu  sync.Mutex // protects now; nothing is called while it is held
	now Now
}

// NewVirtual returns a clock whose wall time is wall and whose monotonic time is one second.
func NewVirtual(wall time.Time) *Virtual {
	return &Virtual{now: Now{Mono: time.Second, Wall: wall.Round(0)}}
}

// Now returns the current virtual time.
func (v *Virtual) Now() Now {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.now
}

// Advance moves both clocks forward by d; a negative d is ignored.
func (v *Virtual) Advance(d time.Duration) {
	if d <= 0 {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.now.Mono += d
	v.now.Wall = v.now.Wall.Add(d)
}

// JumpWall moves the wall clock alone, in either direction, as a wrong RTC or an NTP step does.
func (v *Virtual) JumpWall(d time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.now.Wall = v.now.Wall.Add(d)
}
