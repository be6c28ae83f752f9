package uplink

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// A topic grows several times, and all of its partitions go to one target partition.
func TestTurnsPutTheNewestValueLast(t *testing.T) {
	type record struct {
		key           uint64
		serial, stamp int64
	}
	for seed := range uint64(1000) {
		r := rand.New(rand.NewPCG(seed, 0))
		logs, want, wrongClock := make([][]record, 1+r.IntN(3)), map[uint64]int64{}, seed%4 == 0
		for serial := range int64(200) {
			if r.IntN(70) == 0 {
				logs = slices.Concat(logs, make([][]record, 1+r.IntN(3)))
			}
			next := record{r.Uint64N(30), serial, serial}
			if wrongClock {
				next.stamp = r.Int64N(200)
			}
			p := int(next.key) % len(logs)
			logs[p], want[next.key] = append(logs[p], next), serial
		}
		keys, backlogs := keyIndex{spans: map[uint64][]span{}}, []turn(nil)
		for p, log := range logs {
			backlogs = append(backlogs, turn{int32(p), int64(len(log))})
			for offset, e := range log {
				keys.add(e.key, int32(p), mark{int64(offset), e.stamp})
			}
		}
		fences, _ := keys.fences(1)
		turns, ignored := schedule(backlogs, fences)
		got, at, sent := map[uint64]int64{}, map[int32]int64{}, 0
		for _, turn := range turns {
			for _, e := range logs[turn.partition][at[turn.partition]:turn.end] {
				got[e.key], sent = e.serial, sent+1
			}
			at[turn.partition] = turn.end
		}
		if sent != 200 || !wrongClock && (ignored > 0 || !maps.Equal(got, want)) {
			t.Fatalf("seed %d: %d records sent, %d fences ignored\n got %v\nwant %v", seed, sent, ignored, got, want)
		}
	}
}

func TestMovesUpAgreesWithThePartitioner(t *testing.T) {
	for before := 1; before < 9; before++ {
		for now := before + 1; now < 20; now++ {
			for hash := range before * now {
				if from, to := int32(hash%before), int32(hash%now); to < from && movesUp([]turn{{to, 1}, {from, 1}}, before, now) {
					t.Fatalf("from %d to %d partitions, a key moves from %d to %d", before, now, from, to)
				}
			}
		}
	}
}

func TestCeilingAvoidsALimitAndOutlivesItBriefly(t *testing.T) {
	var c ceiling
	failures := 0
	for range 5000 {
		if size := c.limit(requestBytesMax); size > 100_000 {
			c.lower(size)
			failures++
		} else {
			c.succeeded()
		}
	}
	for range 5000 {
		c.succeeded()
	}
	if size := c.limit(requestBytesMax); failures > 20 || size != requestBytesMax {
		t.Errorf("%d requests have failed, and the size ends at %d", failures, size)
	}
}
