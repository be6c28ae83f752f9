package timefield

import (
	"fmt"
	"math"
	"sort"
	"time"
)

const (
	// firstMonday is 1970-01-05, in milliseconds.
	firstMonday = 4 * dayMillis
	// changeReachSeconds is how far from a time a clock change can affect it. No zone has changed its
	// offset by more than a day, or twice within three days.
	changeReachSeconds = 26 * 3600
	// farMillis is the distance from 1970 beyond which a Grid has no bounds, so that nothing overflows.
	farMillis = 1 << 60
)

// Interval is the time from Start up to, but not including, End, in milliseconds since 1970.
type Interval struct{ Start, End int64 }

// Contains reports whether a time is in the interval.
func (i Interval) Contains(millis int64) bool { return i.Start <= millis && millis < i.End }

// Grid divides time into intervals that follow the clock of a time zone, without gaps or overlaps:
//
//   - An interval starts when the clock shows the start of the day plus a multiple of the length. So
//     a day has 23 or 25 hours when the clock changes, and a night shift 7 or 9.
//   - The multiples count from 1970-01-01, which matters only if the length does not divide a day.
//     Whole weeks count from Monday, 1970-01-05.
//   - A start that the clock skips moves to the moment of the change. A skipped day has no interval.
//   - A start that the clock shows twice counts the first time only, unless the clock is set back by
//     at least one length. So the repeated hour is a separate hourly interval, but no separate shift.
//
// A Grid is immutable. In its code, a "wall" time is what the clock shows, counted as if it were UTC.
type Grid struct {
	millis, months int64 // one of them is the length
	origin         int64 // the wall time of one start
	zone           *time.Location
}

// NewGrid returns the intervals of a length in a zone, or in UTC for nil. dayStart is the time of day
// at which days, weeks, months and the first shift start.
func NewGrid(length Length, zone *time.Location, dayStart time.Duration) (Grid, error) {
	if !length.valid() {
		return Grid{}, fmt.Errorf("the length of an interval must be whole milliseconds from 1ms to %dy, not %s", lengthYearsMax, length)
	}
	if dayStart < 0 || dayStart >= 24*time.Hour || dayStart%time.Millisecond != 0 {
		return Grid{}, fmt.Errorf("the start of the day must be from 00:00 to 23:59, not %s after midnight", dayStart)
	}
	g := Grid{millis: length.duration.Milliseconds(), months: int64(length.months), origin: dayStart.Milliseconds()}
	if g.months == 0 && g.millis%weekMillis == 0 {
		g.origin += firstMonday
	}
	if zone != time.UTC {
		g.zone = zone
	}
	return g, nil
}

// At returns the interval that contains a time. It looks up the zone's rules several times, so a
// caller with many times should keep the last result, and try its Contains first. Times that are
// millions of years from now share a first and a last interval.
func (g Grid) At(millis int64) Interval {
	i := g.at(min(max(millis, -farMillis), farMillis))
	if i.Start <= -farMillis {
		i.Start = math.MinInt64
	}
	if i.End > farMillis {
		i.End = math.MaxInt64
	}
	return i
}

func (g Grid) at(t int64) Interval {
	if g.zone == nil {
		return g.onWall(t)
	}
	c := g.changeNear(t)
	if g.repeatsAt(c) {
		return g.repeating(t, c)
	}
	highest := t + c.before // the highest wall time so far
	if t >= c.at {
		highest = max(t+c.after, c.at-1+c.before)
	}
	wall := g.onWall(highest)
	return Interval{g.bound(wall.Start, t), g.bound(wall.End, t)}
}

// repeatsAt reports whether a change sets the clock back by at least one length.
func (g Grid) repeatsAt(c change) bool { return g.months == 0 && c.before-c.after >= g.millis }

// repeating is at for a time near a change after which the repeated starts count again.
func (g Grid) repeating(t int64, c change) Interval {
	lastBefore := g.onWall(c.at-1+c.before).Start - c.before
	firstAfter := g.onWall(c.at-1+c.after).End - c.after
	offset := c.after
	switch {
	case t < lastBefore:
		offset = c.before
	case t < firstAfter:
		return Interval{lastBefore, firstAfter}
	}
	wall := g.onWall(t + offset)
	return Interval{wall.Start - offset, wall.End - offset}
}

// onWall returns the interval of a wall time, in wall times.
func (g Grid) onWall(wall int64) Interval {
	if g.months == 0 {
		start := wall - modulo(wall-g.origin, g.millis)
		return Interval{start, start + g.millis}
	}
	year, month, _ := time.UnixMilli(wall - g.origin).UTC().Date()
	month -= time.Month(modulo(int64(year-1970)*12+int64(month-time.January), g.months))
	startOf := func(month time.Month) int64 {
		return time.Date(year, month, 1, 0, 0, 0, 0, time.UTC).UnixMilli() + g.origin
	}
	return Interval{startOf(month), startOf(month + time.Month(g.months))}
}

// bound returns the first moment at which the clock shows a wall time or a later one. If that time
// starts two intervals, the result is on the same side of the change as t.
func (g Grid) bound(wall, t int64) int64 {
	c := g.changeNear(wall)
	if repeated := g.repeatsAt(c) && t >= c.at; !repeated && wall-c.before < c.at {
		return wall - c.before
	}
	return max(c.at, wall-c.after)
}

// change is a change of a zone's offset from UTC, in milliseconds.
type change struct{ at, before, after int64 }

// changeNear returns the change within reach of a time. If there is none, the offsets are equal, and
// the change is far in the future. It does not use Time.ZoneBounds, which is wrong on the last day of
// a leap year for a zone whose changes follow a yearly rule.
func (g Grid) changeNear(millis int64) change {
	offset := func(second int64) int64 {
		_, seconds := time.Unix(second, 0).In(g.zone).Zone()
		return int64(seconds) * 1000
	}
	from := millis/1000 - changeReachSeconds
	c := change{math.MaxInt64, offset(from), offset(from + 2*changeReachSeconds)}
	if c.before != c.after {
		seconds := sort.Search(2*changeReachSeconds, func(i int) bool { return offset(from+int64(i)) != c.before })
		c.at = (from + int64(seconds)) * 1000
	}
	return c
}

// modulo returns a remainder that is never negative.
func modulo(n, divisor int64) int64 {
	if n %= divisor; n < 0 {
		return n + divisor
	}
	return n
}
