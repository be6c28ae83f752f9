package doctor

import (
	"fmt"
	"slices"
	"time"
)

const (
	// A node's clock differs from the cluster's time by more than a minute, and is ignored. From 15
	// minutes on, this is a problem. Correct that node's clock. Grade: note or bad.
	codeClockDiffers Code = "clock-differs"
	// A clock has stepped, and neither most nodes, NTP nor an admin has confirmed the step, so it
	// does not count towards expiry. If the clock is right, run `cairn cluster confirm-time`. It is
	// bad while a clock is over 15 minutes off. Grade: note or bad.
	codeClockStepUnconfirmed Code = "clock-step-unconfirmed"
)

// The differences between clocks from which there is a note, and a problem; and the sum of the
// unconfirmed steps from which there is a note.
const (
	skewNote        = time.Minute
	skewBad         = 15 * time.Minute
	unconfirmedNote = time.Hour
)

// ClusterTime describes the time that a node uses for timestamps and expiry.
type ClusterTime struct {
	Time time.Time
	// Source is "majority", "ntp", "admin" or "running-time", or empty while the time is not known.
	Source string
	// Confirmed means that the source is not the running time.
	Confirmed bool
	// Unconfirmed is the sum of the steps that Time has followed, but that do not count as age.
	Unconfirmed time.Duration
	// Clocks are those of the nodes that have responded, starting with this node.
	Clocks []NodeClock
}

// NodeClock is the clock of a node's machine.
type NodeClock struct {
	Node uint64
	// Ahead is how far the clock is ahead of the cluster's time.
	Ahead time.Duration
	// Plausible means that the clock is synchronised, or shows a possible date.
	Synchronised, Plausible bool
}

const confirmAdvice = "run an NTP client, or, if the clock is right, `cairn cluster confirm-time`"

// clocks reports the clocks that differ from the cluster's time, and unconfirmed steps.
func (d *diagnosis) clocks(t *ClusterTime) {
	if t.Source == "" {
		return
	}
	anySet := slices.ContainsFunc(t.Clocks, func(c NodeClock) bool { return c.Plausible })
	for _, c := range t.Clocks {
		if c.Ahead.Abs() <= skewNote || !anySet { // without any date, codeClockWrong says enough
			continue
		}
		grade := Note
		if c.Ahead.Abs() > skewBad {
			grade = Bad
		}
		differs := fmt.Sprintf("the clock of node %d is %s the cluster's time (%s)", c.Node, describeSkew(c.Ahead), t.Time.UTC().Format(time.RFC3339))
		if len(t.Clocks) > 1 || t.Confirmed {
			d.addf(grade, codeClockDiffers, about(c.Node), "%s; cairn ignores that clock, but clients on that machine use it: correct it, for example with NTP", differs)
		}
		if !t.Confirmed && c.Plausible && grade == Bad {
			d.addf(Bad, codeClockStepUnconfirmed, about(c.Node), "%s, and nothing confirms it, so timestamps and expiry advance by running time: correct the clock, %s", differs, confirmAdvice)
		}
	}
	if t.Unconfirmed > unconfirmedNote {
		d.addf(Note, codeClockStepUnconfirmed, "cluster",
			"%s passed by the clock while cairn was not running, or in steps; that time does not count towards expiry until it is confirmed: %s", describeSpan(t.Unconfirmed), confirmAdvice)
	}
}

func describeSkew(ahead time.Duration) string {
	if ahead < 0 {
		return describeSpan(ahead.Abs()) + " behind"
	}
	return describeSpan(ahead) + " ahead of"
}

// describeSpan formats a duration in the largest unit of which it has at least two.
func describeSpan(d time.Duration) string {
	const day = 24 * time.Hour
	for _, unit := range []struct {
		size time.Duration
		name string
	}{{365 * day, "years"}, {day, "days"}, {time.Hour, "hours"}, {time.Minute, "minutes"}} {
		if d >= 2*unit.size {
			return fmt.Sprintf("%.0f %s", float64(d)/float64(unit.size), unit.name)
		}
	}
	return fmt.Sprintf("%.0f seconds", d.Seconds())
}
