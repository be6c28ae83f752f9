package uplink

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestCheckpointIsFlushedAndRecent(t *testing.T) {
	for seed := range uint64(100) {
		random, now := rand.New(rand.NewPCG(seed, 0)), time.Unix(0, 0)
		var f refill
		var times []time.Time // of each offset's delivery
		for offset := range int64(200) {
			now = now.Add(time.Duration(random.IntN(1<<random.IntN(9))) * time.Second)
			times = append(times, now)
			f.delivered(checkpoint{Offset: offset}, now)
			if at := f.Flushed.Offset; at > 0 && now.Sub(times[at-1]) < flushedAfter || now.Sub(times[at]) > 3*flushedAfter {
				t.Fatalf("seed %d: at offset %d, the checkpoint is %d", seed, offset, at)
			}
		}
	}
}
