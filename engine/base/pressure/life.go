package pressure

import (
	"fmt"
	"sort"
	"time"
)

const (
	// aimShare is the part of the budget that a LifeController aims to use. The rest covers what it
	// cannot see, such as the writes during a boot.
	aimShare = 0.9
	// smoothing is the time constant of the rates. It spans the kernel's writeback after cairn tune.
	smoothing = 10 * time.Minute
	// repayment is the time over which a controller spreads its debt or its credit.
	repayment = time.Hour
	// balanceMax limits debt and credit, so that a quiet night pays for a busy day, and no more.
	balanceMax = day
	// debtReported is the debt from which a target counts as missed.
	debtReported = 6 * time.Hour
	// commitShareMin is the part of the budget that commits must use for a delay to be worthwhile.
	commitShareMin = 0.1
)

// Target is the life that the operator wants of a flash device. The zero value means none.
type Target struct {
	// Years is how long a new device should last.
	Years int
	// IntervalMax is the longest commit interval that the node may choose.
	IntervalMax time.Duration
	// Overridden is true if the operator has set the commit interval, so that the node chooses none.
	Overridden bool
}

// Budget returns the bytes per day at which a device of the given size lasts for t.Years, which must
// be positive.
func (t Target) Budget(size uint64) float64 {
	return float64(size) * rewritesMax / (float64(t.Years) * float64(year/day))
}

// Totals are the counters from which the rates of a Load are computed. Backoffs counts the commits
// that skipped the chosen interval.
type Totals struct{ Written, Commits, Entries, JournalBytes, JournalWritten, Backoffs uint64 }

// LifeController chooses the shortest commit interval with which one device reaches a Target. The zero
// value is ready to use.
//
// It keeps a balance of the budget against the bytes that all programs write to the device, and delays
// no commit until the balance is negative. The cost model of the journal then gives the interval that
// fits the budget. The balance is added to that budget, which corrects the errors of the model.
type LifeController struct {
	life    Life
	at      time.Duration
	totals  Totals
	writes  Writes
	window  time.Duration // the time that life.Recent covers
	balance float64       // in bytes; negative for a debt
}

// Life is the state of a device with a Target.
type Life struct {
	// Name is the device's name, such as mmcblk0.
	Name   string
	Target Target
	// Budget is the allowed bytes per day, and PerDay those of Writes.PerDay.
	Budget, PerDay float64
	// Recent is the load of about the last ten minutes, and Backoffs its commits per day that skipped
	// the interval.
	Recent   Load
	Backoffs float64
	// Interval is the chosen commit interval.
	Interval time.Duration
	// Missed is true if the device is written too fast for the target, and not just briefly.
	Missed bool
}

// Step takes a sample of a device of the given size, and returns its state without a name. The
// controller starts over if the budget has changed, or if a counter was reset.
func (c *LifeController) Step(now time.Duration, target Target, size uint64, totals Totals) Life {
	if target.Years <= 0 || size == 0 {
		*c = LifeController{}
		return c.life
	}
	if budget := target.Budget(size); budget != c.life.Budget || totals.Written < c.totals.Written || totals.Commits < c.totals.Commits {
		*c = LifeController{life: Life{Budget: budget}, at: now, totals: totals}
	}
	if c.writes.Count(now, totals.Written); now > c.at {
		c.account(now-c.at, totals)
		c.at, c.totals = now, totals
	}
	l := &c.life
	l.Target, l.PerDay = target, c.writes.PerDay()
	l.Interval = c.choose()
	l.Missed = c.balance <= -c.aim(debtReported) && l.PerDay > l.Budget
	return *l
}

// aim returns the bytes that should be written in the given time.
func (c *LifeController) aim(d time.Duration) float64 {
	return aimShare * c.life.Budget * float64(d) / float64(day)
}

// account updates the balance and the rates.
func (c *LifeController) account(elapsed time.Duration, to Totals) {
	from, limit := c.totals, c.aim(balanceMax)
	c.balance = min(max(c.balance+c.aim(elapsed)-float64(to.Written-from.Written), -limit), limit)
	c.window = min(c.window, smoothing) + elapsed
	smooth := func(perDay *float64, before, after uint64) {
		*perDay += (float64(max(after, before)-before)*float64(day) - *perDay*float64(elapsed)) / float64(c.window)
	}
	l := &c.life.Recent
	smooth(&l.Written, from.Written, to.Written)
	smooth(&l.Commits, from.Commits, to.Commits)
	smooth(&l.Entries, from.Entries, to.Entries)
	smooth(&l.JournalBytes, from.JournalBytes, to.JournalBytes)
	smooth(&l.JournalWritten, from.JournalWritten, to.JournalWritten)
	smooth(&c.life.Backoffs, from.Backoffs, to.Backoffs)
}

func (c *LifeController) choose() time.Duration {
	l, current := c.life.Recent, c.life.Interval
	// Few commits are not worth a delay, unless they are few because of the interval.
	few := l.Commits*blockBytes < commitShareMin*c.life.Budget && l.Commits*float64(current) < float64(day)/2
	if c.life.Target.Overridden || few || current == 0 && c.balance >= 0 || c.balance >= c.aim(repayment) {
		return 0
	}
	return l.intervalFor(c.aim(day)+c.balance*float64(day/repayment), c.life.Target.IntervalMax)
}

// intervalFor returns the shortest commit interval, in whole milliseconds, that limits the load to the
// given bytes per day. If none is below limit, it returns limit.
func (l Load) intervalFor(perDay float64, limit time.Duration) time.Duration {
	others := max(l.Written-l.JournalWritten, 0)
	return time.Millisecond * time.Duration(sort.Search(int(limit.Milliseconds()), func(ms int) bool {
		return ms > 0 && others+l.journalWith(l.commitsWith(time.Duration(ms)*time.Millisecond)) <= perDay
	}))
}

// Advice says why the device misses its target, and what to do. It is empty unless l.Missed.
func (l Life) Advice() string {
	if !l.Missed {
		return ""
	}
	lasts := time.Duration(float64(l.Target.Years) * float64(year) * l.Budget / l.PerDay)
	text := fmt.Sprintf("%s cannot meet cairn.flash.life.years=%d, which allows %s a day: at the current %s a day, a new device lasts about %s. ",
		l.Name, l.Target.Years, gigabytes(l.Budget), gigabytes(l.PerDay), roughly(lasts))
	longest := commitIntervals[len(commitIntervals)-1]
	needed := l.Recent.intervalFor(aimShare*l.Budget, longest+time.Millisecond)
	switch {
	case l.Recent.Written <= l.Budget:
		return text + "The last minutes were within the budget, so look for bursts such as an import or a partition reassignment"
	case needed > longest:
		return text + "No commit interval is enough: look for other programs that write to this disk, " + lighten
	case l.Target.Overridden:
		return text + "The setting cairn.commit.interval.ms overrides the target: raise it, or delete it"
	case l.Backoffs > l.Recent.Commits/4:
		return text + "A producer waits for each acknowledgement, so the node does not delay its commits: " +
			"make it send asynchronously, or throttle it with cairn.commit.interval.ms"
	case needed > l.Target.IntervalMax:
		return text + fmt.Sprintf("Allow more latency with the broker setting cairn.commit.interval.max.ms=%d", needed.Milliseconds())
	}
	return text + "Raise the broker setting cairn.commit.interval.max.ms, " + lighten
}
