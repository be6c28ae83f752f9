package compact

import (
	"testing"
	"time"
)

func TestCompactionLagsEndAtTheMillisecond(t *testing.T) {
	r := mustRig(t)
	r.must(put("a", "1"))
	r.roll()
	written := r.model.records[0].timestamp
	for _, c := range []struct {
		lagMin, lagMax time.Duration
		age            Time
		limit          int64
		overdue        bool
	}{
		{time.Second, -1, Time{999, true}, 0, false},
		{time.Second, -1, Time{1000, true}, 1, false},
		{time.Second, -1, Time{1000, false}, 0, false},
		{0, time.Second, Time{1000, true}, 1, false},
		{0, time.Second, Time{1001, true}, 1, true},
		{0, time.Second, Time{1001, false}, 1, false},
		{0, 0, Time{1, true}, 1, true},
	} {
		look, err := Examine(r.log.View(), -1, 1, Settings{LagMin: c.lagMin, LagMax: c.lagMax}, Time{written + c.age.Ms, c.age.Good})
		if err != nil || look.Dirty != 0 || look.Limit != c.limit || look.Overdue != c.overdue {
			t.Errorf("got %+v and %v, want %+v", look, err, c)
		}
	}
}
