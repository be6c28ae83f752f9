package ensemble

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestLeaseOutlastsOnlyShortOutages(t *testing.T) {
	for _, c := range []struct {
		voters []uint64
		outage time.Duration
		want   []bool
	}{
		{[]uint64{1, 2, 3}, leaseTime - 1, []bool{true}},
		{[]uint64{1, 2, 3}, leaseTime + 1, []bool{true, false, true, false}},
		{[]uint64{2}, leaseTime + 1, []bool{true, false, true, false}},
		{[]uint64{1}, time.Hour, []bool{true}},
	} {
		synctest.Test(t, func(t *testing.T) {
			e := &Ensemble{cfg: Config{NodeID: 1}}
			e.status.Store(&Status{Voters: c.voters})
			var changes []bool
			e.OnLease(func(held bool) { changes = append(changes, held) })
			for range 2 {
				e.beginServing()
				e.endServing()
				time.Sleep(c.outage)
			}
			if e.HasLease() != c.want[len(c.want)-1] || !slices.Equal(changes, c.want) {
				t.Errorf("%+v: the changes are %v", c, changes)
			}
			late := true
			e.OnLease(func(held bool) { late = held })
			if late != e.HasLease() {
				t.Errorf("%+v: a late subscriber misses the expiry", c)
			}
		})
	}
}
