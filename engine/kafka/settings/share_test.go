package settings

import (
	"strconv"
	"testing"
	"time"
)

// Settings: group.share.min.delivery.count.limit, group.share.max.delivery.count.limit,
// group.share.min.heartbeat.interval.ms, group.share.max.heartbeat.interval.ms,
// group.share.min.partition.max.record.locks, group.share.max.partition.max.record.locks,
// group.share.min.record.lock.duration.ms, group.share.max.record.lock.duration.ms,
// group.share.min.session.timeout.ms, group.share.max.session.timeout.ms.
func TestBoundsOfShareGroups(t *testing.T) {
	for name, only := range map[string]int{
		"delivery.count.limit": 5, "heartbeat.interval.ms": 7000, "partition.max.record.locks": 2000, "record.lock.duration.ms": 30000, "session.timeout.ms": 50000,
	} {
		b := NewBroker(NewStatic(nil, map[string]string{"group.share.min." + name: strconv.Itoa(only), "group.share.max." + name: strconv.Itoa(only)}), nil, nil)
		for value := only - 1; value <= only+1; value++ {
			if err := b.ValidateGroup(map[string]string{"share." + name: strconv.Itoa(value)}); (err == nil) != (value == only) {
				t.Errorf("share.%s=%d: %v", name, value, err)
			}
		}
	}
}

func TestLookback(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"latest": 0, "by_duration:P1DT2H3M4.5S": 26*time.Hour + 184500*time.Millisecond, "by_duration:pt1m": time.Minute,
		"by_duration:P99999999999999999999D": 100 * 365 * 24 * time.Hour,
	} {
		if got := lookback(text); got != want {
			t.Errorf("%s: %v, want %v", text, got, want)
		}
	}
}
