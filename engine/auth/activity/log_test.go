package activity

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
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
					if e.Key == k {
						all = all.Merge(e)
					}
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

func TestLockoutWithEverNewNames(t *testing.T) {
	var l Log
	now, prefix := time.Unix(1e9, 0), "plant/"
	l.Start(func() time.Time { return now }, nil)
	l.SetCheck("write", func(e Entry) bool { return strings.HasPrefix(e.Example, prefix) })
	lockedOut := func(name string) bool {
		now = now.Add(time.Second)
		l.Record(Key{"dev", "write", name}, "", strings.HasPrefix(name, prefix))
		return slices.ContainsFunc(l.Refusals(), func(e Entry) bool { return e.LockedOut(now) && l.Revoked(e) })
	}
	for i := range 2 * entriesPerUserMax {
		if lockedOut(fmt.Sprint("plant/", i)) || lockedOut("office") {
			t.Fatal("a right that the user never had counts")
		}
	}
	for _, prefix = range []string{"plnt/", "plant/1"} {
		if got := lockedOut("plant/new"); got != (prefix == "plnt/") {
			t.Errorf("with the right to %s, locked out is %t", prefix, got)
		}
	}
}
