package mailbox

import (
	"time"

	"cairn/platform/clock"
)

// Group is the Runtime of one simulated process under a Scheduler. The process's actors and spawned
// work can be paused together. They use the Group's own clock, whose monotonic time must equal the
// Scheduler's.
type Group struct {
	s      *Scheduler
	clock  clock.Clock
	paused bool
	// Delay, if not nil, returns an extra delay before spawned work runs, to simulate a slow disk.
	Delay func(name string) time.Duration
}

// Group returns a new Group that uses the clock c.
func (s *Scheduler) Group(c clock.Clock) *Group { return &Group{s: s, clock: c} }

// Clock returns the group's clock.
func (g *Group) Clock() clock.Clock { return g.clock }

// Spawn is like Scheduler.Spawn, with the group's Delay added.
func (g *Group) Spawn(name string, run func(), then func()) {
	delay := g.s.delay()
	if g.Delay != nil {
		delay += g.Delay(name)
	}
	g.s.enqueue(work{name: name, run: run, then: then, at: g.s.clock.Now().Mono + delay, group: g})
}

// Pause suspends or resumes the whole group, like SIGSTOP and SIGCONT. While the group is paused,
// messages queue up and timers fire late. Closing a mailbox still lets its actor process the queued
// messages.
func (g *Group) Pause(on bool) { g.paused = on }

func (g *Group) drive(t task) driver { return g.s.add(t, g) }
