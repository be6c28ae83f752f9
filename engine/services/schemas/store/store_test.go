package store

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"cairn/engine/ensemble/jute"
	"cairn/engine/servicekit/expiry"
)

func TestSuccessiveRestoresLeaveIDs(t *testing.T) {
	for seed := range uint64(50) {
		random, highest := rand.New(rand.NewPCG(seed, 0)), int32(0)
		for restores := 0; highest < math.MaxInt32; restores++ {
			g := chooseGap(highest, random.Int64N)
			exhausted := g.Through == math.MaxInt32
			if g.After != highest || (exhausted && restores < 600) || (!exhausted && int64(g.Through) < int64(highest)+gapMin) {
				t.Fatalf("seed %d: restore %d has the gap %v after %d", seed, restores, g, highest)
			}
			highest = g.Through
		}
	}
}

func TestRestoresOfOneBackupContinueFarApart(t *testing.T) {
	random, near := rand.New(rand.NewPCG(1, 0)), 0
	for range 100_000 {
		if a, b := chooseGap(7, random.Int64N).Through, chooseGap(7, random.Int64N).Through; max(a-b, b-a) < 100 {
			near++
		}
	}
	if near > 4 { // 0.6 are expected
		t.Errorf("%d of 100,000 pairs are within 100 IDs", near)
	}
}

func TestALossOutlastsAWrongClock(t *testing.T) {
	const day = 24 * time.Hour
	past, now := time.Unix(1, 0), expiry.Stamp{Time: time.Unix(1e9, 0), Trusted: true}
	for trusted, shownFor := range map[bool]time.Duration{false: 7 * day, true: time.Hour} {
		var w LossWatch
		l := Loss{First: 1, Last: 2, Stamp: expiry.Stamp{Time: past, Trusted: trusted}}
		if w.expired(l, day, now) || w.expired(l, day+shownFor-1, now) || !w.expired(l, day+shownFor, now) {
			t.Errorf("trusted %t: the loss is not shown for %v", trusted, shownFor)
		}
		if l.Last++; w.expired(l, 30*day, now) {
			t.Errorf("trusted %t: a further loss has expired at once", trusted)
		}
	}
	for age, open := range map[time.Duration]bool{6 * day: true, 8 * day: false} {
		released := stored{data: []byte(`{"first":1,"last":2}`), stat: jute.Stat{Mtime: now.Time.Add(-age).UnixMilli()}}
		if parseLoss(released, now).open() != open {
			t.Errorf("a loss of an earlier release, %v old: want open=%t", age, open)
		}
	}
}
