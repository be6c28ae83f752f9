package replica

import (
	"testing"
	"time"

	"cairn/engine/broker/partition"
	"cairn/platform/vfs"
)

func TestReplicatedTopicsAreFlushedWithin30Seconds(t *testing.T) {
	for _, pause := range []time.Duration{time.Second, 7 * time.Second, 29 * time.Second, 100 * time.Second} {
		cfg := testConfig()
		cfg.Durability, cfg.Log.SegmentBytes = partition.Replicated, 1<<20
		g := start(t, vfs.NewMem(), 1, cfg)
		var sentAt []time.Duration
		flushes, flushed := 0, int64(0)
		for now := time.Duration(0); now < 4*time.Minute; now += time.Second {
			if now%pause == 0 && now < 3*time.Minute {
				g.wait(g.send(7, int32(len(sentAt)), 1, -1))
				sentAt = append(sentAt, now)
			}
			g.sched.RunFor(time.Second)
			if end := g.r.own.log.FlushedEnd(); end > flushed {
				flushes, flushed = flushes+1, end
			}
			if int(flushed) < len(sentAt) && now-sentAt[flushed] > 30*time.Second {
				t.Fatalf("a record every %v: the record from %v is unflushed at %v", pause, sentAt[flushed], now)
			}
		}
		if flushes > 7 {
			t.Errorf("a record every %v: %d flushes in 3 minutes", pause, flushes)
		}
		g.close()
	}
}

func TestAnAppendCanRequireAFlushOfAReplicatedTopic(t *testing.T) {
	cfg := testConfig()
	cfg.Durability, cfg.Log.SegmentBytes = partition.Replicated, 1<<20
	g := start(t, vfs.NewMem(), 1, cfg)
	defer g.close()
	for seq, flush := range []bool{false, true, false, true} {
		done, flushed := false, false
		a := &AppendRequest{Batch: records(t, 7, int32(seq), 1), Acks: -1, ExpectedEpoch: Any, Flush: flush}
		a.Done = func(*AppendRequest) { done, flushed = true, g.r.own.log.FlushedEnd() > int64(seq) }
		g.r.Append(t.Context(), a)
		if !g.sched.RunUntil(time.Second, func() bool { return done }) || a.Err != nil || flushed != flush {
			t.Fatalf("append %d: done %v, flushed %v, error %v", seq, done, flushed, a.Err)
		}
	}
}
