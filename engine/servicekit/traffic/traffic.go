// Package traffic counts and limits the bytes that a service exchanges with a remote system, per
// second and per calendar month. Links and scheduled backups share its settings. It starts no
// goroutine, and stores nothing: the caller keeps the Usage.
package traffic

import (
	"sync/atomic"
	"time"

	"cairn/engine/servicekit/settings"
)

// The names of the settings.
const (
	RateSetting  = "max.bytes.per.second"
	MonthSetting = "max.bytes.per.month"
)

// Settings returns the limits on traffic.
func Settings() []settings.Setting {
	return []settings.Setting{
		{Name: RateSetting, Kind: settings.Bytes, Min: 100, Doc: "Limits the bytes sent and received on the link."},
		{Name: MonthSetting, Kind: settings.Bytes, Min: 10_000, Doc: "Stops copying for the rest of the calendar month (UTC) once this many bytes are sent and received."},
	}
}

// SaveDue reports whether the bytes that are not in the stored Usage are worth a write. They are
// the most that a crash can take off the month's count. A limit of 0 means none.
func SaveDue(limit, unsaved int64) bool {
	const unsavedMax = 1 << 20
	return limit > 0 && unsaved >= min(limit/100, unsavedMax)
}

// Usage counts a link's bytes in the current calendar month. The clock may be wrong in any way, and
// may be corrected later. That must not renew the allowance again and again, nor withhold it
// forever.
type Usage struct {
	// Month counts the months since the year 0. It is 0 until the clock has been plausible.
	Month int   `json:"month,omitempty"`
	Bytes int64 `json:"bytes,omitempty"`
	// Seconds is how long the task has run since Bytes was reset.
	Seconds int64 `json:"seconds,omitempty"`
	// Left is the month that the clock has left last, and LeftBytes is what was reset then.
	Left      int   `json:"left,omitempty"`
	LeftBytes int64 `json:"left_bytes,omitempty"`
}

// advance applies the wall clock, and the time that has really passed.
func (u Usage) advance(wall time.Time, seconds int64) Usage {
	const yearMin, monthSeconds = 2026, 31 * 24 * 3600
	wall = wall.UTC()
	u.Seconds += seconds
	switch month := wall.Year()*12 + int(wall.Month()) - 1; {
	case wall.Year() < yearMin || month == u.Month:
		if u.Seconds > monthSeconds { // the clock is missing or stands still
			u.Bytes, u.Seconds, u.LeftBytes = 0, 0, 0
		}
	case u.Month == 0:
		u.Month = month
	case month == u.Left || month < u.Month:
		if month == u.Left { // the previous change was a mistake
			u.Bytes += u.LeftBytes
		}
		u.Month, u.Left, u.LeftBytes = month, u.Month, 0
	default:
		u = Usage{Month: month, Left: u.Month, LeftBytes: u.Bytes}
	}
	return u
}

// Counter adds the growth of a Meter's bytes to a Usage.
type Counter struct {
	bytes *atomic.Int64
	// counted and countedAt say up to which byte and time the usage is counted.
	counted   int64
	countedAt time.Time
}

// NewCounter counts from now on.
func NewCounter(bytes *atomic.Int64) Counter { return Counter{bytes, bytes.Load(), time.Now()} }

// Update returns the usage after the bytes and the time since the last call.
func (c *Counter) Update(u Usage, wall time.Time) Usage {
	passed, total := time.Since(c.countedAt).Truncate(time.Second), c.bytes.Load()
	u = u.advance(wall, int64(passed.Seconds()))
	u.Bytes += total - c.counted
	c.counted, c.countedAt = total, c.countedAt.Add(passed)
	return u
}
