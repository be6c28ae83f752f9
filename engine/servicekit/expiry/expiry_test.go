package expiry

import (
	"testing"
	"time"
)

func TestAWrongClockExpiresNothing(t *testing.T) {
	const day = 24 * time.Hour
	at := func(days int, trusted bool) Stamp {
		return Stamp{time.Unix(0, 0).Add(time.Duration(days) * day), trusted}
	}
	for name, c := range map[string]struct {
		then, now Stamp
		observed  time.Duration
		expired   bool
	}{
		"six days":             {at(0, true), at(6, true), 6 * day, false},
		"seven with a restart": {at(0, true), at(7, true), day, true},
		"just switched on":     {at(0, true), at(30, true), time.Minute, false},
		"the clock was behind": {at(0, false), at(9000, true), day, false},
		"the clock is ahead":   {at(0, true), at(9000, false), day, false},
		"without a clock":      {at(9000, false), at(0, false), 7 * day, true},
	} {
		if c.then.Expired(c.observed, c.now) != c.expired {
			t.Errorf("%s: want expired = %v", name, c.expired)
		}
	}
}
