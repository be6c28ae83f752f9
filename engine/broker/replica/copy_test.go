package replica

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"cairn/engine/broker/partition"
	"cairn/engine/kafka/batch"
	"cairn/engine/storage/seglog"
	"cairn/platform/vfs"
)

// copied builds a response with batches of one record each, of the given epochs.
func copied(t *testing.T, requested Position, highWatermark int64, epochs ...int32) *CopyRequest {
	t.Helper()
	c := &CopyRequest{From: requested, FetchResponse: FetchResponse{HighWatermark: highWatermark}}
	for i, epoch := range epochs {
		b := batch.NewBuilder(batch.NewOptions())
		b.Append(1_700_000_000_000, nil, fmt.Appendf(nil, "1/%d", requested.Offset+int64(i)))
		raw, err := b.Build(nil)
		if err != nil {
			t.Fatal(err)
		}
		batch.Stamp(raw, requested.Offset+int64(i), epoch)
		c.Batches = append(c.Batches, raw...)
	}
	return c
}

// take hands a follower a response, and waits until it is taken.
func (g *rig) take(c *CopyRequest) error {
	g.t.Helper()
	done := 0
	c.Done = func(*CopyRequest) { done++ }
	g.r.Copy(c)
	if !g.sched.RunUntil(time.Second, func() bool { return done > 0 }) || done != 1 {
		g.t.Fatalf("done %d times", done)
	}
	return c.Err
}

// following is a partition that follows in epoch 5, and has two records of epoch 1 and one of epoch
// 3.
func following(t *testing.T) *rig {
	t.Helper()
	g := start(t, vfs.NewMem(), 1, testConfig())
	g.r.Resign(5)
	g.sched.RunFor(time.Second)
	if err := g.take(copied(t, g.r.View().Position(), 2, 1, 1, 3)); err != nil {
		t.Fatal(err)
	}
	g.sched.RunFor(time.Second)
	return g
}

// Nothing, in the first epoch, is something to vouch for: the leader takes a follower in by its
// word alone.
func TestAnEmptyFollowerReportsItsDurableOffset(t *testing.T) {
	g := start(t, vfs.NewMem(), 1, testConfig())
	empty := seglog.TopicPartition{Topic: "empty"}
	log, err := g.dir.Create(empty, seglog.ID{2}, testConfig().Log)
	if err != nil {
		t.Fatal(err)
	}
	if g.r, err = g.shards.Open(log, 0, testConfig()); err != nil {
		t.Fatal(err)
	}
	g.r.Resign(0)
	g.sched.RunFor(time.Second)
	if err := g.take(copied(t, g.r.View().Position(), 0)); err != nil || g.r.View().DurableOffset != 0 {
		t.Fatalf("%v, vouches for %d", err, g.r.View().DurableOffset)
	}
	if g.durable != 1 {
		t.Fatalf("it has told so %d times", g.durable)
	}
	if err := g.take(copied(t, g.r.View().Position(), 0)); err != nil || g.durable != 1 {
		t.Fatalf("%v, and the same again: %d times", err, g.durable)
	}
}

func TestAFollowerTakesWhatItAskedFor(t *testing.T) {
	g := following(t)
	requested := g.r.View().Position()
	if requested != (Position{Epoch: 5, Offset: 3, LastEpoch: 3}) {
		t.Fatalf("%+v", requested)
	}
	if v := g.r.View(); v.HighWatermark != 2 || v.DurableOffset != 3 || v.Leader {
		t.Fatalf("high watermark %d, vouches for %d, leads %v", v.HighWatermark, v.DurableOffset, v.Leader)
	}
	half := copied(t, requested, 2, 3, 5)
	half.Batches = half.Batches[:len(half.Batches)-1]
	if err := g.take(half); err != nil || g.r.View().End != 4 {
		t.Fatalf("%v, end %d", err, g.r.View().End)
	}
	if err := g.take(copied(t, requested, 9, 4)); err != nil || g.r.View().End != 4 || g.r.View().HighWatermark != 2 {
		t.Fatalf("an answer to an older question: %v, end %d, high watermark %d", err, g.r.View().End, g.r.View().HighWatermark)
	}
	g.close()
}

// A flipped bit may raise the leader epoch of a follower's last batch. The leader sees no divergence,
// and its next batch has a lower epoch.
func TestAFollowerRefetchesALastBatchWithARaisedEpoch(t *testing.T) {
	for name, c := range map[string]struct {
		more   []int32 // epochs of the batches that follow those of epochs 1, 1 and 3
		behind bool
		end    int64
		want   error
	}{
		"outside the ISR":           {behind: true, end: 2},
		"in the ISR":                {end: 3, want: batch.ErrCorrupt},
		"two batches in that epoch": {more: []int32{3}, behind: true, end: 4, want: batch.ErrCorrupt},
	} {
		t.Run(name, func(t *testing.T) {
			g := following(t)
			if err := g.take(copied(t, g.r.View().Position(), 2, c.more...)); err != nil {
				t.Fatal(err)
			}
			next := copied(t, g.r.View().Position(), 4, 1)
			next.Behind = c.behind
			if err := g.take(next); !errors.Is(err, c.want) || g.r.View().End != c.end {
				t.Fatalf("error %v, log end offset %d", err, g.r.View().End)
			}
			if c.want != nil {
				return
			}
			if err := g.take(copied(t, g.r.View().Position(), 4, 1, 1)); err != nil || g.r.View().End != 4 {
				t.Fatalf("the next fetch: error %v, log end offset %d", err, g.r.View().End)
			}
		})
	}
}

// What a leader cannot have is refused, and nothing of it is in the log.
func TestAFollowerTakesNothingDamaged(t *testing.T) {
	g := following(t)
	requested := g.r.View().Position()
	flipped := copied(t, requested, 3, 3, 3)
	flipped.Batches[len(flipped.Batches)-1] ^= 1
	old := requested
	old.Epoch = 4
	for name, c := range map[string]struct {
		req  *CopyRequest
		want error
	}{
		"a bit that fell over":         {flipped, batch.ErrCorrupt},
		"an epoch that goes back":      {copied(t, requested, 3, 3, 1), batch.ErrCorrupt},
		"an epoch above the leader's":  {copied(t, requested, 3, 6), batch.ErrCorrupt},
		"an answer of an older leader": {copied(t, old, 3, 3), partition.ErrFenced},
		"no common epoch":              {&CopyRequest{From: requested, FetchResponse: FetchResponse{Diverging: &partition.EpochEnd{Epoch: -1, End: -1}}}, partition.ErrNoCommonEpoch},
	} {
		if err := g.take(c.req); !errors.Is(err, c.want) {
			t.Errorf("%s: %v", name, err)
		}
		if v := g.r.View(); v.End != 3 || v.HighWatermark != 2 || v.Err != nil {
			t.Fatalf("%s: end %d, high watermark %d, %v", name, v.End, v.HighWatermark, v.Err)
		}
	}
	if err := g.take(copied(t, requested, 3, 3)); err != nil || g.r.View().End != 4 {
		t.Fatalf("%v, end %d", err, g.r.View().End)
	}
	g.close()
}

// A flush that began before the log was cut says nothing about what was copied since.
func TestAFlushOfBeforeATruncation(t *testing.T) {
	g := following(t)
	if err := g.take(&CopyRequest{From: g.r.View().Position(), FetchResponse: FetchResponse{Diverging: &partition.EpochEnd{Epoch: 1, End: 2}}}); err != nil {
		t.Fatal(err)
	}
	if v := g.r.View(); v.End != 2 || v.DurableOffset != -1 {
		t.Fatalf("end %d, vouches for %d", v.End, v.DurableOffset)
	}
	if err := g.take(copied(t, g.r.View().Position(), 2, 4, 4)); err != nil {
		t.Fatal(err)
	}
	g.r.shard.onFlushed(g.r, 3, nil)
	if v := g.r.View(); v.DurableOffset != 2 {
		t.Fatalf("vouches for %d after a flush of what was cut", v.DurableOffset)
	}
	g.sched.RunFor(time.Second)
	if v := g.r.View(); v.DurableOffset != 4 {
		t.Fatalf("vouches for %d in the end", v.DurableOffset)
	}
	g.close()
}

// A node that led without a record, and follows now, may copy records of an older epoch than it led
// in.
func TestAnEpochWithoutRecordsIsForgotten(t *testing.T) {
	g := following(t)
	g.lead(6)
	g.r.Resign(7)
	g.sched.RunFor(time.Second)
	if err := g.take(copied(t, g.r.View().Position(), 2, 4, 4)); err != nil {
		t.Fatal(err)
	}
	if p := g.r.View().Position(); p != (Position{Epoch: 7, Offset: 5, LastEpoch: 4}) {
		t.Fatalf("%+v", p)
	}
	g.close()
}

// copyAll hands a follower batches in one answer, one record each.
func (g *rig) copyAll(raws ...[]byte) {
	g.t.Helper()
	requested := g.r.View().Position()
	c := &CopyRequest{From: requested, FetchResponse: FetchResponse{HighWatermark: requested.Offset + int64(len(raws))}}
	for i, raw := range raws {
		batch.Stamp(raw, requested.Offset+int64(i), 3)
		c.Batches = append(c.Batches, raw...)
	}
	if err := g.take(c); err != nil {
		g.t.Fatal(err)
	}
	g.sched.RunFor(time.Second)
}

// One answer may have the end of a transaction and the producer's next: they are noted in the log's
// order.
func TestAFollowerCopiesTwoTransactions(t *testing.T) {
	g := following(t)
	g.copyAll(txnBatch(t, 7, 0), marker(t, 7, batch.Commit), txnBatch(t, 7, 1)) // 3 4 | 5 is open
	if v := g.r.View(); v.HighWatermark != 6 || v.LastStable != 5 {
		t.Errorf("high watermark %d, last stable offset %d: the second transaction is open", v.HighWatermark, v.LastStable)
	}
	g.copyAll(marker(t, 7, batch.Abort)) // 6
	if rows, err := g.r.View().Log.Aborted(0, 7); err != nil || len(rows) != 1 || rows[0].FirstOffset != 5 {
		t.Errorf("aborted %+v, %v, want the transaction at 5", rows, err)
	}
	g.close()
}

// So it may where the producer's epoch has risen in between.
func TestAFollowerKeepsAProducersNewEpoch(t *testing.T) {
	g := following(t)
	g.copyAll(txnBatch(t, 7, 0), marker(t, 7, batch.Abort), txnBatchIn(t, 7, 1, 0), txnBatchIn(t, 7, 1, 1))
	if p := g.r.own.state.Producers.Get(7); p.Epoch != 1 || p.LastSequence() != 1 || p.TxnFirstOffset != 5 {
		t.Errorf("the producer is %+v", *p)
	}
	g.lead(6)
	g.raw(txnBatchIn(t, 7, 1, 2))
	zombie := &sent{}
	zombie.AppendRequest = AppendRequest{Batch: txnBatch(t, 7, 1), Acks: -1, ExpectedEpoch: Any, Done: func(*AppendRequest) { zombie.responded++ }}
	g.r.Append(context.Background(), &zombie.AppendRequest)
	if g.wait(zombie); !errors.Is(zombie.Err, partition.ErrInvalidProducerEpoch) {
		t.Errorf("a batch of the old epoch: %v", zombie.Err)
	}
	g.close()
}

// A leader whose log begins beyond the follower's end: the follower starts anew there, and follows
// its start later.
func TestAFollowerThatIsTooFarBehindStartsAnew(t *testing.T) {
	g := following(t)
	if err := g.take(&CopyRequest{From: g.r.View().Position(), FetchResponse: FetchResponse{Beyond: true, LogStart: 100}}); err != nil {
		t.Fatal(err)
	}
	p := g.r.View().Position()
	if p != (Position{Epoch: 5, Offset: 100, LastEpoch: -1}) {
		t.Fatalf("%+v", p)
	}
	more := copied(t, p, 102, 4, 4)
	more.LogStart = 101
	if err := g.take(more); err != nil {
		t.Fatal(err)
	}
	g.sched.RunFor(time.Second)
	if err := g.take(&CopyRequest{From: g.r.View().Position(), FetchResponse: FetchResponse{HighWatermark: 102, LogStart: 101}}); err != nil {
		t.Fatal(err)
	}
	if v := g.r.View(); v.Start != 101 || v.End != 102 || v.HighWatermark != 102 {
		t.Fatalf("start %d, end %d, high watermark %d", v.Start, v.End, v.HighWatermark)
	}
	g.close()
}

// A follower whose log begins behind the end of its leader's, as after deletions and an unclean
// election, cuts its log there, and goes on: its state and its log begin where they were cut, also
// after a start.
func TestAFollowerIsCutBelowItsStart(t *testing.T) {
	fs := vfs.NewMem()
	g := start(t, fs, 1, testConfig())
	g.r.Resign(5)
	g.sched.RunFor(time.Second)
	if err := g.take(copied(t, g.r.View().Position(), 6, 1, 1, 1, 1, 1, 1)); err != nil {
		t.Fatal(err)
	}
	g.sched.RunFor(time.Second)
	if err := g.take(&CopyRequest{From: g.r.View().Position(), FetchResponse: FetchResponse{HighWatermark: 6, LogStart: 4}}); err != nil {
		t.Fatal(err)
	}
	if v := g.r.View(); v.Start != 4 || v.End != 6 || v.HighWatermark != 6 {
		t.Fatalf("start %d, end %d, high watermark %d", v.Start, v.End, v.HighWatermark)
	}
	g.r.Resign(6) // the leader of epoch 6 has two records of epoch 1
	g.sched.RunFor(time.Second)
	cut := &CopyRequest{From: g.r.View().Position(), FetchResponse: FetchResponse{HighWatermark: 2, Diverging: &partition.EpochEnd{Epoch: 1, End: 2}}}
	if err := g.take(cut); err != nil {
		t.Fatal(err)
	}
	begins := func(v *View, end int64) {
		t.Helper()
		if v.Err != nil || v.Start != 2 || v.Log.StartOffset() != 2 || v.End != end || v.Log.EndOffset() != end {
			t.Fatalf("start %d, end %d; of the log %d, %d; %v", v.Start, v.End, v.Log.StartOffset(), v.Log.EndOffset(), v.Err)
		}
	}
	begins(g.r.View(), 2)
	if err := g.take(copied(t, g.r.View().Position(), 3, 6)); err != nil {
		t.Fatal(err)
	}
	g.sched.RunFor(time.Second)
	if begins(g.r.View(), 3); g.r.View().DurableOffset != 3 {
		t.Fatalf("vouches for %d", g.r.View().DurableOffset)
	}
	g.close()
	g = start(t, fs, 2, testConfig())
	begins(g.r.View(), 3)
	g.close()
}

func TestALeaderAnswersFollowers(t *testing.T) {
	g := following(t)
	g.lead(6)
	v := g.r.View()
	at := func(epoch int32, offset int64, last int32) Position {
		return Position{Epoch: epoch, Offset: offset, LastEpoch: last}
	}
	for name, c := range map[string]struct {
		p       Position
		want    error
		diverge *partition.EpochEnd
		beyond  bool
		bytes   bool
	}{
		"older epoch":                      {p: at(5, 0, -1), want: partition.ErrFenced},
		"newer epoch":                      {p: at(7, 0, -1), want: partition.ErrUnknownEpoch},
		"no epoch yet":                     {p: at(-1, 0, -1), want: partition.ErrFenced},
		"from the beginning":               {p: at(6, 0, -1), bytes: true},
		"the end":                          {p: at(6, 3, 3)},
		"longer in an older epoch":         {p: at(6, 3, 1), diverge: &partition.EpochEnd{Epoch: 1, End: 2}},
		"an epoch that is not here":        {p: at(6, 3, 2), diverge: &partition.EpochEnd{Epoch: 1, End: 2}},
		"beyond the end":                   {p: at(6, 9, 3), diverge: &partition.EpochEnd{Epoch: 3, End: 3}},
		"beyond the end without a record":  {p: at(6, 9, -1), beyond: true},
		"behind, with all epochs the same": {p: at(6, 1, 1), bytes: true},
	} {
		a, err := v.ServeFollower(c.p, 1<<20, true)
		if !errors.Is(err, c.want) || (a.Diverging == nil) != (c.diverge == nil) || a.Diverging != nil && *a.Diverging != *c.diverge ||
			a.Beyond != c.beyond || (a.Span.Length > 0) != c.bytes {
			t.Errorf("%s: %+v, %v", name, a, err)
		}
		a.Span.Release()
	}
	g.close()
}
