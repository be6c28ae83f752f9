// Package expiry decides when an incident that nobody has acknowledged is no longer shown. It does no
// I/O, reads no clock and starts no goroutine.
package expiry

import (
	"time"

	"cairn/platform/clock"
)

const (
	// Retention is how long an incident is shown unless it is acknowledged.
	Retention = 7 * 24 * time.Hour
	// shownMin lets monitoring see an incident on a site that was switched off for a week after it.
	shownMin = time.Hour
)

// Stamp is a reading of the wall clock.
type Stamp struct {
	Time time.Time `json:"time"`
	// Trusted means that the clock was synchronised.
	Trusted bool `json:"trusted,omitempty"`
}

// StampOf returns the stamp for a reading of a node's clock.
func StampOf(now clock.Now, synchronised bool) Stamp {
	return Stamp{Time: now.Wall.UTC().Truncate(time.Second), Trusted: synchronised && now.Undisputed()}
}

// Expired reports whether an incident with this stamp is old enough to be closed. observed is how
// long this process has seen it unchanged. The wall clock counts only if it was synchronised at both
// times, because a machine without a hardware clock starts in the past, which is also when it
// discovers the losses of a power cut.
func (s Stamp) Expired(observed time.Duration, now Stamp) bool {
	byClock := s.Trusted && now.Trusted && now.Time.Sub(s.Time) >= Retention
	return observed >= Retention || (observed >= shownMin && byClock)
}
