package uplink

import (
	"fmt"
	"time"

	"cairn/platform/clock"
)

const (
	// skewTolerance is the difference between two clocks that is not worth a correction.
	skewTolerance = time.Minute
	setTimeAdvice = "if this site's time is wrong, correct it with `cairn cluster set-time`"
)

// skew relates this site's time to that of an uplink's target. The local clock alone cannot show
// that a record is old, because the same clock has usually stamped it. The target's log start
// offset is no substitute: DeleteRecords moves it just as retention does.
type skew struct {
	// behindMilli is how far this site is behind the target. It is 0 unless known.
	behindMilli int64
	known       bool
	requestedAt clock.Now
}

// newSkew takes the time that the target has just reported, or 0 if it has reported none.
func newSkew(now clock.Now, targetMilli int64) skew {
	if targetMilli < year1971 || targetMilli >= noBound {
		return skew{requestedAt: now}
	}
	return skew{targetMilli - now.UnixMilli(), true, now}
}

// stale reports whether to ask the target again, also after a step of the local time.
func (k skew) stale(now clock.Now) bool {
	elapsed := now.Mono - k.requestedAt.Mono
	stepped := now.Wall.Sub(k.requestedAt.Wall.Add(elapsed)).Abs() > skewTolerance
	return k.requestedAt.Mono == 0 || elapsed > lessonTime || stepped
}

// targetMilli returns the target's time, or the local time if the skew is unknown.
func (k skew) targetMilli(now clock.Now) int64 { return now.UnixMilli() + k.behindMilli }

func (k skew) large() bool { return max(k.behindMilli, -k.behindMilli) > skewTolerance.Milliseconds() }

func (k skew) String() string {
	if !k.large() {
		return "this site's time agrees with the target's"
	}
	return fmt.Sprintf("this site's time is %s the target's", lagText(k.behindMilli))
}

// advice returns what to do about wrong timestamps, given the remedy if the site's time is right.
func (k skew) advice(otherwise string) string {
	if k.large() {
		return fmt.Sprintf("%v; %s; otherwise %s", k, setTimeAdvice, otherwise)
	}
	return otherwise
}

// refusalText explains why a topic does not accept the original of a replaced timestamp.
func (k skew) refusalText(topic string, r replacedTimestamp, now clock.Now) string {
	reference := r.replacement // it comes from the limits that the target has stated, if any
	if k.known {
		reference = k.targetMilli(now)
	}
	which, setting := "their timestamps", "message.timestamp.before.max.ms or message.timestamp.after.max.ms"
	if reference > 0 {
		which, setting = fmt.Sprintf("timestamps about %s its time", lagText(reference-r.original)), "message.timestamp.before.max.ms"
		if r.original > reference {
			setting = "message.timestamp.after.max.ms"
		}
	}
	advice := k.advice(fmt.Sprintf("check the producers' clocks, or raise the topic's %s (message.timestamp.difference.max.ms before Kafka 3.6)", setting))
	if !k.known {
		advice = setTimeAdvice + "; otherwise " + advice
	}
	return fmt.Sprintf("target topic %s refuses %s, so the connector replaced them, and kept the originals in the header %s; %s", topic, which, timestampHeader, advice)
}

// lagText formats a difference between two times, such as "3 h ahead of".
func lagText(behindMilli int64) string {
	if behindMilli < 0 {
		return roughly(-behindMilli/1000) + " ahead of"
	}
	return roughly(behindMilli/1000) + " behind"
}
