package uplink

import (
	"math"
	"strings"
	"testing"
	"time"

	"cairn/platform/clock"
)

func TestSkewGoesStale(t *testing.T) {
	for _, c := range []struct {
		elapsed, step time.Duration
		want          bool
	}{{59 * time.Minute, time.Second, false}, {61 * time.Minute, 0, true}, {0, time.Hour, true}, {0, -time.Hour, true}} {
		for _, targetMilli := range []int64{0, 3e12} {
			local := clock.NewVirtual(time.UnixMilli(2e12))
			k := newSkew(local.Now(), targetMilli)
			local.Advance(c.elapsed)
			local.JumpWall(c.step)
			if k.stale(local.Now()) != c.want {
				t.Errorf("%+v fails with the target's time %d", c, targetMilli)
			}
		}
	}
}

func TestRefusalText(t *testing.T) {
	const site, off = int64(2e12), 5 * hourMilli
	now := clock.Now{Mono: 1, Wall: time.UnixMilli(site)}
	for name, c := range map[string]struct {
		targetMilli  int64
		timestamp    replacedTimestamp
		lag, setting string
		setTime      bool
	}{
		"site ahead":     {site - off, replacedTimestamp{site, -1}, "5 h ahead of its", "after", true},
		"site behind":    {site + off, replacedTimestamp{site, -1}, "5 h behind its", "before", true},
		"producer ahead": {site, replacedTimestamp{site + off, site}, "5 h ahead of its", "after", false},
		"stated limits":  {0, replacedTimestamp{site, site - off}, "5 h ahead of its", "after", true},
		"absurd time":    {math.MaxInt64, replacedTimestamp{site, -1}, "their timestamps", "before", true},
	} {
		text := newSkew(now, c.targetMilli).refusalText("t", c.timestamp, now)
		if !strings.Contains(text, c.lag) || !strings.Contains(text, c.setting+".max.ms") || strings.Contains(text, "set-time") != c.setTime {
			t.Errorf("%s: %s", name, text)
		}
	}
}
