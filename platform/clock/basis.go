package clock

import (
	"math"
	"time"
)

// Basis qualifies a reading of the cluster's time. It is immutable. A reading without a Basis is
// taken at face value.
type Basis struct {
	// Provisional means that the node has not yet compared its clock with those of other nodes.
	Provisional bool
	// Known means that the time is a real date, by which data may be deleted.
	Known bool
	// Disputed means that this machine's clock, even if synchronised, does not confirm the time.
	Disputed bool
	// PreferSystem means that this machine's clock is the better one for validating credentials.
	PreferSystem bool
	// SystemAhead is how far this machine's clock is ahead of the cluster's time.
	SystemAhead time.Duration
	// Steps are the forward steps that do not count as age, oldest first.
	Steps []Step
	// ProducerLag describes the slowest clock with which a producer may have stamped records, and
	// SystemLag describes this machine's clock, which stamps files.
	ProducerLag, SystemLag Lag
}

// Step is a forward step of the cluster's time that does not add to the age of the timestamps
// between From and the step. All fields are milliseconds.
type Step struct {
	// From is the earliest timestamp concerned, or Always.
	From int64 `json:"from"`
	// End is the time just after the step, and By is the step's size.
	End int64 `json:"end"`
	By  int64 `json:"by"`
}

// Always is the Step.From of a step that concerns every earlier timestamp.
const Always = math.MinInt64

// Lag says that a clock was up to By milliseconds behind, until the Unix millisecond Until.
type Lag struct {
	By    int64 `json:"by"`
	Until int64 `json:"until"`
}

// lagSlack allows for the interval at which lags are measured, and for producers' delays.
const lagSlack = int64(5 * time.Minute / time.Millisecond)

// Millis converts milliseconds to a duration. It saturates instead of overflowing.
func Millis(ms int64) time.Duration {
	const limit = math.MaxInt64 / int64(time.Millisecond)
	return time.Duration(min(max(ms, -limit), limit)) * time.Millisecond
}

// Provisional reports whether Wall may still be corrected by the first comparison with other nodes.
func (n Now) Provisional() bool { return n.Basis != nil && n.Basis.Provisional }

// Known reports whether data may be deleted by its age.
func (n Now) Known() bool { return n.Basis == nil || n.Basis.Known }

// Undisputed reports whether Wall may be treated as synchronised if this machine's clock is.
func (n Now) Undisputed() bool { return n.Basis == nil || !n.Basis.Disputed }

// System returns the time of this machine's clock.
func (n Now) System() time.Time {
	if n.Basis == nil {
		return n.Wall
	}
	return n.Wall.Add(n.Basis.SystemAhead)
}

// ForCredentials returns the time against which certificates and tokens are validated. Their dates
// come from outside the cluster, so a time that is held back must not be used.
func (n Now) ForCredentials() time.Time {
	if n.Basis != nil && n.Basis.PreferSystem {
		return n.System()
	}
	return n.Wall
}

// Grace returns how much must be added to a retention time, so that Basis.Steps do not count as
// age. Data has expired if its timestamp is more than keep plus Grace(keep) before Wall.
func (n Now) Grace(keep time.Duration) time.Duration {
	if n.Basis == nil || keep < 0 {
		return 0
	}
	nominal := n.UnixMilli() - keep.Milliseconds()
	cutoff := nominal
	for i := len(n.Basis.Steps) - 1; i >= 0; i-- {
		if s := n.Basis.Steps[i]; cutoff < s.End {
			cutoff = max(cutoff-s.By, min(cutoff, s.From))
		}
	}
	return min(Millis(nominal-cutoff), math.MaxInt64-keep)
}

// FileTime converts a file's modification time, in Unix milliseconds of this machine's clock, to the
// cluster's time. The clock's error at that moment is not recorded, so the result is the latest
// possible time that is not in the future.
func (n Now) FileTime(modified int64) int64 {
	b := n.Basis
	if b == nil {
		return modified
	}
	limit := n.UnixMilli() + lagSlack
	latest := modified
	if at := modified - b.SystemAhead.Milliseconds(); at <= limit && (at > latest || latest > limit) {
		latest = at
	}
	if at := modified + b.SystemLag.By; at <= min(limit, b.SystemLag.Until+lagSlack) {
		latest = max(latest, at)
	}
	return latest
}

// LatestStamp returns the latest time at which a producer may have stamped a record, given that some
// clocks are known to have been behind. The record was written at written. All are Unix milliseconds.
func (n Now) LatestStamp(timestamp, written int64) int64 {
	if n.Basis == nil || n.Basis.ProducerLag.By == 0 || timestamp >= written {
		return timestamp
	}
	lag := n.Basis.ProducerLag
	return max(timestamp, min(written, timestamp+lag.By+lagSlack, lag.Until+lagSlack))
}
