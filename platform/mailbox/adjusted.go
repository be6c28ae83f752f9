package mailbox

import (
	"time"

	"cairn/platform/clock"
)

// WithTime returns a runtime that runs its actors on rt, and passes each reading of rt's clock
// through adjust first. That function must not block, nor change the monotonic time.
func WithTime(rt Runtime, adjust func(clock.Now) clock.Now) Runtime {
	return &adjusted{Runtime: rt, adjust: adjust}
}

type adjusted struct {
	Runtime
	adjust func(clock.Now) clock.Now
}

func (a *adjusted) Clock() clock.Clock  { return a }
func (a *adjusted) Now() clock.Now      { return a.adjust(a.Runtime.Clock().Now()) }
func (a *adjusted) drive(t task) driver { return a.Runtime.drive(adjustedTask{t, a.adjust}) }

type adjustedTask struct {
	task
	adjust func(clock.Now) clock.Now
}

func (t adjustedTask) step(now clock.Now) (more bool, wake time.Duration, done bool) {
	return t.task.step(t.adjust(now))
}
