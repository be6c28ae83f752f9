package sim

import (
	"time"

	"cairn/platform/mailbox"
)

const (
	// diskTimeout is short, so that a node with a stalled disk gives up its roles within a run.
	diskTimeout = 2 * time.Second
	// stallsMax limits the stalls in a run, because each doubles the time until a node rejoins.
	stallsMax = 3
)

// stallable is a process's runtime. A call of the file system cannot block here, because the whole
// simulation would block with it. So a stalled disk holds back the jobs that would make the calls.
type stallable struct {
	*mailbox.Group
	p       *process
	stalled bool
	held    []func()
}

// Spawn implements mailbox.Runtime.
func (s *stallable) Spawn(name string, run, then func()) {
	s.p.nodeID.w.sched.Pass()
	defer s.p.nodeID.w.sched.Pass()
	if !s.stalled || name == "update broker registration" { // the one job without I/O
		s.Group.Spawn(name, run, then)
		return
	}
	end := s.p.BeginIO(dataDir)
	s.held = append(s.held, func() {
		end()
		s.Group.Spawn(name, run, then)
	})
}

// thaw ends a stall. The old writes complete now, in any order.
func (s *stallable) thaw() {
	held := s.held
	s.stalled, s.held = false, nil
	for _, release := range held {
		release()
	}
}

// stallDisk stalls a disk, for less or more than diskTimeout.
func (f *faults) stallDisk() {
	if b := f.someNode(); b != nil && !b.proc.jobs.stalled && f.counts["stalled disk"] < stallsMax {
		f.stall(b, f.duration(3*diskTimeout))
	}
}

func (f *faults) stall(b *nodeID, length time.Duration) {
	f.count("stalled disk", b.id, length)
	b.proc.jobs.stalled = true
	f.w.sched.After(length, "thaw", b.proc.jobs.thaw)
}

func (f *faults) slowNode() {
	if b := f.someNode(); b != nil && !b.proc.starved {
		f.starve(b, f.duration(time.Second), f.duration(5*time.Second))
	}
}

// starve lets a node's event loops and jobs run only briefly between pauses, as under a CPU quota.
// Unlike in a pause of the whole process, its connections stay responsive.
func (f *faults) starve(b *nodeID, pauseMax, length time.Duration) {
	f.count("slow node", b.id, pauseMax, length)
	w, p, end := f.w, b.proc, f.w.now()+length
	var throttle func()
	throttle = func() {
		if p.starved = !p.dead && !f.ended && w.now() < end; !p.starved {
			return
		}
		p.group.Pause(true)
		w.sched.After(f.duration(pauseMax), "CPU time", func() {
			p.group.Pause(b.paused && !p.dead)
			w.sched.After(f.duration(pauseMax/5), "throttle", throttle)
		})
	}
	throttle()
}
