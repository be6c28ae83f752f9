package seglog

import (
	"errors"
	"slices"
	"testing"
	"time"

	"cairn/engine/kafka/batch"
	"cairn/platform/vfs"
)

// txnLog is a log on a device of 64 MiB that counts its open transactions.
type txnLog struct {
	*rig
	mem  *vfs.Mem
	l    *Log
	open int
}

func newTxnLog(t *testing.T) *txnLog {
	x := &txnLog{mem: vfs.NewMem()}
	x.mem.SetCapacity(1, 64<<20)
	x.rig = withReserve(t, x.mem, 1)
	x.cfg.SegmentBytes, x.cfg.SegmentAge, x.cfg.UnflushedBytesMax = 1<<20, time.Hour, 1<<30
	x.l = x.create()
	x.l.ReserveMarkers(func() int { return x.open })
	return x
}

func (x *txnLog) options(offset int64) batch.Options {
	o := batch.NewOptions()
	o.BaseOffset, o.LeaderEpoch, o.ProducerID, o.ProducerEpoch, o.BaseSequence, o.Transactional = offset, 1, 7, 0, 0, true
	return o
}

func (x *txnLog) record(offset int64, size int) []byte {
	b := batch.NewBuilder(x.options(offset))
	b.Append(x.clk.Now().UnixMilli(), nil, make([]byte, size))
	raw, err := b.Build(nil)
	if err != nil {
		x.t.Fatal(err)
	}
	return raw
}

func (x *txnLog) marker(offset int64) []byte {
	raw, err := batch.BuildMarker(nil, x.options(offset), x.clk.Now().UnixMilli(), batch.Marker{Type: batch.Commit})
	if err != nil {
		x.t.Fatal(err)
	}
	return raw
}

func (x *txnLog) end() int64 { return x.l.View().EndOffset() }

func (x *txnLog) begin(n int) {
	x.t.Helper()
	for range n {
		if _, err := x.l.Append(x.clk.Now(), x.record(x.end(), 10)); err != nil {
			x.t.Fatal(err)
		}
		x.open++
	}
}

func (x *txnLog) endAll() {
	x.t.Helper()
	for ; x.open > 0; x.open-- {
		if _, err := x.l.Append(x.clk.Now(), x.marker(x.end())); err != nil {
			x.t.Fatalf("%d transactions cannot end: %v", x.open, err)
		}
	}
	x.mustFlush(x.l)
}

// Another process takes every block, the ballast too. Markers have their space all the same: after
// the log was idle, after a restart, when a roll is due, and when records have tried to take it.
func TestMarkersHaveSpaceOnAFullDevice(t *testing.T) {
	for name, before := range map[string]func(x *txnLog){
		"in use": func(*txnLog) {},
		"idle": func(x *txnLog) {
			if err := x.l.Rest(); err != nil {
				x.t.Fatal(err)
			}
		},
		"restarted": func(x *txnLog) {
			x.stop(x.l)
			cfg := x.cfg
			x.rig = withReserve(t, x.mem, 2)
			x.cfg = cfg
			x.l = x.rig.open()
			x.l.ReserveMarkers(func() int { return x.open })
		},
	} {
		t.Run(name, func(t *testing.T) {
			x := newTxnLog(t)
			x.begin(300)
			before(x)
			for x.dir.ballast.Release(0) {
			}
			stuff(t, x.mem)
			x.dir.allowance.Store(1 << 20) // the directory has not noticed yet
			var err error
			for i := 0; err == nil && i < 1000; i++ {
				_, err = x.l.Append(x.clk.Now(), makeBatch(x.end(), 1, 1, 100, x.clk.Now().UnixMilli(), 1))
			}
			if !errors.Is(err, ErrFull) {
				t.Fatalf("records on a full device: %v", err)
			}
			x.clk.Advance(2 * time.Hour)
			x.endAll()
		})
	}
}

// Where nothing could be preallocated, markers get ballast that offset commits cannot use up.
func TestMarkersFallBackOnTheBallast(t *testing.T) {
	x := newTxnLog(t)
	x.l.ReserveMarkers(nil)
	x.begin(1)
	if err := x.l.Rest(); err != nil {
		t.Fatal(err)
	}
	vital := x.cfg
	vital.Vital = true
	offsets, err := x.dir.Create(TopicPartition{"offsets", 0}, ID{7}, vital)
	if err != nil {
		t.Fatal(err)
	}
	stuff(t, x.mem)
	commitAll := func() (commits int) {
		for range 1000 {
			if _, err := offsets.Append(x.clk.Now(), makeBatch(offsets.View().EndOffset(), 1, 1, 1000, 1, 1)); err == nil {
				commits++
			}
		}
		return commits
	}
	if commits := commitAll(); commits < 100 || commits == 1000 {
		t.Fatalf("%d of 1000 commits", commits)
	}
	x.open = 100
	x.endAll()
	if commits := commitAll(); commits > 0 {
		t.Errorf("%d commits in the markers' space", commits)
	}
	if err := x.checkpoint(); err != nil {
		t.Errorf("a checkpoint after all that: %v", err)
	}
}

// A follower in the ISR copies the records that stand before a marker into the reserve, up to a
// limit. Any follower takes the markers at the start of a response.
func TestAFullFollowerReachesTheMarker(t *testing.T) {
	x := newTxnLog(t)
	x.begin(1)
	stuff(t, x.mem)
	x.dir.allowance.Store(0)
	if _, err := x.l.Append(x.clk.Now(), x.record(x.end(), 10_000)); !errors.Is(err, ErrFull) {
		t.Fatalf("a follower that is not in sync: %v", err)
	}
	copied := 0
	for range 100 { // a try that finds no block releases ballast for the next
		if _, err := x.l.AppendInSync(x.clk.Now(), x.record(x.end(), 10_000)); err == nil {
			copied++
		}
	}
	if copied < 10 || copied > 13 || !x.dir.Full() {
		t.Errorf("%d records of 10 kB in an eighth of 1 MiB; full: %v", copied, x.dir.Full())
	}
	marker := x.marker(x.end())
	if n := x.l.Portion(append(marker, x.record(x.end()+1, 10_000)...), x.clk.Now()); n != len(marker) {
		t.Errorf("a portion of %d bytes, and the marker has %d", n, len(marker))
	}
	x.endAll()
}

// Recovery scans old segments without their CRCs, and one bit separates an abort from a commit.
func TestADamagedCommitMarkerMayBeAnAbort(t *testing.T) {
	x := newTxnLog(t)
	commit := x.marker(0)
	mayAbort := func(raw []byte) bool {
		r := newBatchReader(nil, 0, int64(len(raw)), raw)
		r.bufLen = len(raw)
		if ok, err := r.next(); !ok {
			t.Fatal(err)
		}
		return r.mayAbort()
	}
	if mayAbort(commit) {
		t.Error("an intact commit marker counts as an abort")
	}
	for bit := batch.HeaderSize * 8; bit < len(commit)*8; bit++ {
		damaged := slices.Clone(commit)
		damaged[bit/8] ^= 1 << (bit % 8)
		if !mayAbort(damaged) {
			t.Errorf("a marker with bit %d flipped counts as a commit", bit)
		}
	}
}
