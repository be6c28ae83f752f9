package uplink

import (
	"testing"
	"time"

	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/reader"
	"cairn/engine/services/connect/task"
	"cairn/platform/clock"
)

func TestLingerWithATargetLife(t *testing.T) {
	kind := task.Type{Name: "uplink", Settings: []settings.Setting{{Name: "linger.ms", Kind: settings.Duration, Default: "1000"}}}
	for name, tc := range map[string]struct {
		direction direction
		linger    string
		shares    bool
	}{"uplink": {up, "", true}, "with its own linger": {up, "1000", false}, "downlink": {down, "", false}} {
		config, err := kind.Parse(map[string]string{task.TypeSetting: kind.Name, "linger.ms": tc.linger}, true)
		if err != nil {
			t.Fatal(err)
		}
		now, s := clock.NewVirtual(time.Unix(1000, 0)), &stream{}
		var l linger
		src := &source{Reader: &reader.Reader[*stream]{}, stashes: map[*stream]bool{s: true}}
		src.Metered = tc.direction == down
		env := &task.Env{Config: config, Clock: now, HasTargetLife: func() bool { return true }}
		s.stash = []byte("the first record")
		first := l.next(env, src, 0)
		now.Advance(first)
		want := map[bool]time.Duration{true: 5 * time.Second, false: time.Second}[tc.shares]
		if second := l.next(env, src, 0); first != time.Second || second != want || (s.stash == nil) != tc.shares {
			t.Errorf("%s: lingers for %v and %v, and keeps the stash %q", name, first, second, s.stash)
		}
	}
}
