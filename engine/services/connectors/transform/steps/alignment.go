package steps

import (
	"cmp"
	"fmt"
	"time"

	"cairn/engine/format/timefield"
)

const (
	hourMillis = 3600 * 1000
	// monthMillis is the length of the longest month.
	monthMillis = 31 * 24 * hourMillis
	// sizeMonthsMax corresponds to the limit on durations.
	sizeMonthsMax = 12
)

// alignment makes windows follow the clock of a time zone. Without one, windows are multiples of
// their size since 1970.
type alignment struct {
	grid   timefield.Grid
	zone   *time.Location
	layout string
	// recent has the latest results of grid, usually those of a record and of its watermark. Each
	// stage has its own copy of the alignment.
	recent [2]timefield.Interval
}

// parseSize returns a window's size. For months, the milliseconds are those of the longest ones.
func parseSize(s *settings) (millis int64, _ timefield.Length) {
	text, _ := s.get("size").(string)
	if length, err := timefield.ParseLength(text); err == nil && length.Months() > 0 {
		if length.Months() > sizeMonthsMax {
			s.fail("size", "must be at most %dmo, not %s", sizeMonthsMax, text)
		}
		return int64(length.Months()) * monthMillis, length
	}
	millis = s.duration("size", 1, 1)
	return millis, timefield.LengthOf(time.Duration(millis) * time.Millisecond)
}

// align applies the settings day_start and time_zone.
func (c *windowConfig) align(s *settings, length timefield.Length, o options) {
	text := s.text("day_start", "")
	onlyByZone := text == "" && length.Months() == 0
	c.formerlyUTC = onlyByZone && c.times.zone != "" && c.time != nil
	if (onlyByZone && c.times.zone == "") || (c.formerlyUTC && o.formerDefaults) {
		return
	}
	dayStart, err := timefield.ParseDayStart(cmp.Or(text, "00:00"))
	if err != nil {
		s.fail("day_start", "%v", err)
	}
	grid, err := timefield.NewGrid(length, c.times.location, dayStart)
	if err != nil {
		s.fail("size", "%v", err)
		return
	}
	c.aligned = &alignment{grid: grid, zone: c.times.location, layout: fmt.Sprintf(" aligned %d %d", length.Months(), dayStart.Milliseconds())}
	if c.times.location != time.UTC && hourMillis%c.size != 0 {
		c.stretch = min(c.size, hourMillis)
	}
}

// window returns the window that contains a time.
func (g tumbling) window(t int64) timefield.Interval {
	a := g.aligned
	switch {
	case a == nil:
		start := floorTo(t, g.size)
		return timefield.Interval{Start: start, End: start + g.size}
	case a.recent[0].Contains(t):
	case a.recent[1].Contains(t):
		a.recent[0], a.recent[1] = a.recent[1], a.recent[0]
	default:
		a.recent[0], a.recent[1] = a.grid.At(t), a.recent[0]
	}
	return a.recent[0]
}

// formatBound returns the start or end of a window, with the offset of the zone that it follows.
func (g tumbling) formatBound(t int64) string {
	if g.aligned != nil {
		local := time.UnixMilli(t).In(g.aligned.zone)
		if _, offset := local.Zone(); offset%60 == 0 { // RFC 3339 has no seconds in an offset
			return local.Format(time.RFC3339Nano)
		}
	}
	return formatTime(t)
}

// ignoresZone reports whether the windows of ParseFormer differ at a time from those that follow
// time_zone.
func (c *windowConfig) ignoresZone(t int64) bool {
	if !c.formerlyUTC {
		return false
	}
	grid, err := timefield.NewGrid(timefield.LengthOf(time.Duration(c.size)*time.Millisecond), c.times.location, 0)
	return err == nil && grid.At(t) != tumbling{size: c.size}.window(t)
}

// IgnoredZones returns a warning for each window step that does not follow its time_zone at the
// given time, if the transform runs with the defaults of ParseFormer.
func (d *Definition) IgnoredZones(t int64) (warnings []string) {
	for _, s := range d.steps {
		if c, ok := s.config.(*windowConfig); ok && c.ignoresZone(t) {
			warnings = append(warnings, fmt.Sprintf(`%s: the windows are aligned to UTC, and time_zone applies only to the field in time; `+
				`to make them follow %s, add day_start = "00:00"`, s.title, c.times.location))
		}
	}
	return warnings
}
