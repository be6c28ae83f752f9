package doctor

import (
	"fmt"
	"slices"
	"time"
)

const (
	// A node's clock differs from the cluster's time by more than a minute, and is ignored. From 15
	// minutes on, this is a problem, unless the machine has no hardware clock. Correct that clock or,
	// if it is right, run `cairn cluster set-time`. Grade: note or bad.
	codeClockDiffers Code = "clock-differs"
	// The clock has jumped forward, for example while the cluster was off, and no reliable source
	// confirms the new time. The skipped period does not count towards retention or expiry, so data
	// is kept longer. Run `cairn cluster set-time`. It is bad while clocks disagree by over 15
	// minutes. Grade: note or bad.
	codeClockStepUnconfirmed Code = "clock-step-unconfirmed"
	// No node knows the real time, so timestamps continue from the last known time. Run an NTP
	// client or `cairn cluster set-time`. The finding names the period of the guessed timestamps,
	// and remains for a week after the time is corrected. Grade: note.
	codeTimeGuessed Code = "time-guessed"
)

// The differences between clocks from which there is a note, and a problem; and the sum of the
// unconfirmed steps from which there is a note.
const (
	skewNote        = time.Minute
	skewBad         = 15 * time.Minute
	unconfirmedNote = time.Hour
)

// A corrected guess is reported for guessShown, unless it was as short as a boot's wait for NTP.
const (
	guessShown = 7 * 24 * time.Hour
	guessShort = 5 * time.Minute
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
	// GuessedSince is zero unless Time is a guess. Undated means that it is not even a possible date.
	GuessedSince time.Time
	Undated      bool
	// Guesses are the earlier periods with guessed timestamps, oldest first.
	Guesses []GuessedPeriod
}

// GuessedPeriod is a range of timestamps, after which the time was corrected.
type GuessedPeriod struct {
	From, Until time.Time
	Correction  time.Duration
}

// NodeClock is the clock of a node's machine.
type NodeClock struct {
	Node uint64
	// Ahead is how far the clock is ahead of the cluster's time.
	Ahead time.Duration
	// Plausible means that the clock is synchronised, or shows a possible date.
	Synchronised, Plausible bool
	// Stopped means that the clock stood still while the machine was off, and Overruled that an admin
	// has confirmed another time. Such a clock has no vote.
	Stopped, Overruled bool
}

const timeAdvice = "run an NTP client on every node, or set the time in the console or with `cairn cluster set-time`"

// clocks reports the clocks that differ from the cluster's time, unconfirmed steps and guesses.
func (d *diagnosis) clocks(t *ClusterTime) {
	if t.Source == "" {
		return
	}
	for _, c := range t.Clocks {
		if c.Ahead.Abs() > skewNote && t.GuessedSince.IsZero() && (len(t.Clocks) > 1 || c.Plausible) {
			d.differingClock(t, c)
		}
	}
	if !t.GuessedSince.IsZero() {
		d.addf(Note, codeTimeGuessed, "cluster", "the cluster's time is a guess, because no clock has kept the time; timestamps from %s on may be too early: %s",
			formatTime(t.GuessedSince), timeAdvice)
		return
	}
	if t.Unconfirmed > unconfirmedNote {
		d.addf(Note, codeClockStepUnconfirmed, "cluster",
			"records are kept longer, because %s of downtime and clock steps are unconfirmed: %s", describeSpan(t.Unconfirmed), timeAdvice)
	}
	for _, g := range slices.Backward(t.Guesses) {
		if g.Until.Sub(g.From) > guessShort && t.Time.Sub(g.Until.Add(g.Correction)) < guessShown {
			d.addf(Note, codeTimeGuessed, "cluster", "timestamps from %s to %s may be wrong: the time was then %s the corrected time; those records keep their full retention",
				formatTime(g.From), formatTime(g.Until), describeSkew(-g.Correction))
			return
		}
	}
}

func (d *diagnosis) differingClock(t *ClusterTime, c NodeClock) {
	grade := Note
	if c.Ahead.Abs() > skewBad && !c.Stopped {
		grade = Bad
	}
	differs := fmt.Sprintf("the clock of node %d is %s the cluster's time (%s)", c.Node, describeSkew(c.Ahead), formatTime(t.Time))
	if !c.Plausible || c.Stopped {
		d.addf(grade, codeClockDiffers, about(c.Node), "%s; cairn ignores that clock, but clients on that machine use it: correct it, for example with NTP", differs)
		return
	}
	if c.Overruled {
		d.addf(grade, codeClockDiffers, about(c.Node), "%s, and an admin has overruled it: correct that clock, or, if it is right, run `cairn cluster set-time` again", differs)
		return
	}
	d.addf(grade, codeClockDiffers, about(c.Node), "%s, and is ignored: correct that clock, or, if it is right, overrule the others with `cairn cluster set-time`", differs)
	if !t.Confirmed && grade == Bad {
		d.addf(Bad, codeClockStepUnconfirmed, about(c.Node), "%s, and no majority decides which is right: %s", differs, timeAdvice)
	}
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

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
