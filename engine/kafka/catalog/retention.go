package catalog

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// Retention holds a broker's defaults for the settings that delete data by age or size. They come
// from the broker's own configuration, so brokers may disagree.
type Retention struct {
	// Ms and Bytes are retention.ms and retention.bytes. -1 means no limit.
	Ms    int64 `json:"ms"`
	Bytes int64 `json:"bytes"`
	// Keep is true if cleanup.policy lacks delete.
	Keep bool `json:"keep,omitempty"`
	// Offsets and Transactions are how long unused group offsets and transactional ids are kept.
	Offsets      time.Duration `json:"offsets_ns,omitempty"`
	Transactions time.Duration `json:"transactions_ns,omitempty"`
}

// OwnRetention returns this broker's defaults.
func (s *Snapshot) OwnRetention() Retention {
	t := s.Settings.Topic(nil)
	r := Retention{Ms: -1, Bytes: max(t.RetentionBytes, -1), Keep: !t.Delete}
	r.Offsets = time.Duration(min(s.Settings.Int("offsets.retention.minutes"), math.MaxInt64/int64(time.Minute))) * time.Minute
	r.Transactions = s.Settings.Milliseconds("transactional.id.expiration.ms")
	if t.Retention >= 0 {
		r.Ms = t.Retention.Milliseconds()
	}
	return r
}

// Age returns Ms as a duration. It is negative if there is no limit.
func (r Retention) Age() time.Duration {
	return time.Duration(min(r.Ms, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
}

// Agreed returns the defaults that a broker with the defaults r applies, given those of the other
// brokers. It deletes only what both it and a majority of all brokers would delete, so that one node's
// configuration cannot empty the replicas on the others.
func (r Retention) Agreed(others []Retention) Retention {
	all := append(slices.Clip(others), r)
	agreed := func(limit func(Retention) int64) int64 {
		// As an unsigned number, -1 is the highest limit.
		slices.SortFunc(all, func(a, b Retention) int { return cmp.Compare(uint64(limit(a)), uint64(limit(b))) })
		return int64(max(uint64(limit(r)), uint64(limit(all[len(all)/2]))))
	}
	keeping := 0
	for _, one := range all {
		if one.Keep {
			keeping++
		}
	}
	return Retention{
		Ms: agreed(func(one Retention) int64 { return one.Ms }), Bytes: agreed(func(one Retention) int64 { return one.Bytes }),
		Keep:         r.Keep || 2*keeping >= len(all),
		Offsets:      time.Duration(agreed(func(one Retention) int64 { return int64(one.Offsets) })),
		Transactions: time.Duration(agreed(func(one Retention) int64 { return int64(one.Transactions) })),
	}
}

// RetentionOfOthers returns the defaults of the registered brokers other than the given one.
func (s *Snapshot) RetentionOfOthers(broker int32) (others []Retention) {
	for b := range s.Brokers() {
		if b.ID != broker && b.Retention != nil {
			others = append(others, *b.Retention)
		}
	}
	return others
}
