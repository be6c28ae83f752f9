package activity

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

// Attempts reach three nodes at random. Together the nodes must know what one observer would.
func TestNodesTogetherSeeLockouts(t *testing.T) {
	k := Key{"till", "write to topic", "orders"}
	for seed := range uint64(300) {
		random, now := rand.New(rand.NewPCG(seed, 0)), time.Unix(1e9, 0)
		var logs [3]Log
		for i := range logs {
			logs[i].Start(func() time.Time { return now }, nil)
		}
		worked, refusals := false, 0
		for range 30 {
			now = now.Add(time.Duration(1+random.IntN(100)) * time.Second)
			allowed := random.IntN(4) == 0
			logs[random.IntN(3)].Record(k, "", allowed)
			refusals = min(refusals+1, RefusalsMax)
			if allowed {
				worked, refusals = true, 0
			}
			all := Entry{Key: k}
			for _, i := range random.Perm(3) {
				for _, e := range append(logs[i].Refusals(), logs[i].Find([]Key{k})...) {
					all = all.Merge(e)
				}
			}
			if len(all.Refused) != refusals || all.LockedOut(now) != (worked && refusals > 0) || all.LockedOut(now.Add(RefusalMemory)) {
				t.Fatalf("seed %d: %+v, want %d refusals and worked=%t", seed, all, refusals, worked)
			}
		}
	}
}

func TestFloodsDisplaceNoSuccess(t *testing.T) {
	var l Log
	now, k := time.Unix(1e9, 0), Key{"till", "write to topic", "orders"}
	l.Start(func() time.Time { return now }, []Entry{{Key: k, Worked: now.Add(-2 * idleMin).Unix()}})
	for i := range 3 * entriesMax {
		l.Record(Key{User: fmt.Sprint(i)}, "", false)
		l.Record(Key{User: "busy", Name: fmt.Sprint(i)}, "", true)
	}
	if len(l.Refusals()) != entriesMax || len(l.Successes()) != entriesPerUserMax+1 {
		t.Errorf("%d refusals and %d successes", len(l.Refusals()), len(l.Successes()))
	}
	now = now.Add(2 * idleMin)
	l.Record(Key{User: "busy", Name: "new"}, "", true)
	l.Record(k, "", false)
	if found := l.Find([]Key{k, {User: "busy", Name: "new"}}); len(found) != 2 || !found[0].LockedOut(now) {
		t.Errorf("found %+v", found)
	}
}
