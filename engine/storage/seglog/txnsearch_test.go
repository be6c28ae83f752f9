package seglog

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"cairn/engine/kafka/batch"
	"cairn/platform/vfs"
)

// aborter appends transactions of one batch each, and knows the rows that they should have.
type aborter struct {
	r    *rig
	l    *Log
	open []AbortedTxn // oldest first
	rows []AbortedTxn
}

func newAborter(t testing.TB, fs vfs.FS, segmentBytes int64) *aborter {
	r := mustRig(t, fs)
	r.cfg.SegmentBytes, r.cfg.IndexInterval, r.cfg.UnflushedBytesMax = segmentBytes, 1000, 1<<40
	return &aborter{r: r, l: r.create()}
}

func (a *aborter) append(producer int64) int64 {
	opts := batch.NewOptions()
	opts.BaseOffset, opts.LeaderEpoch, opts.ProducerID = a.l.View().EndOffset(), 1, producer
	b := batch.NewBuilder(opts)
	b.Append(1, nil, nil)
	raw, err := b.Build(nil)
	if err == nil {
		_, err = a.l.Append(a.r.clk.Now(), raw)
	}
	if err != nil {
		a.r.t.Fatal(err)
	}
	return opts.BaseOffset
}

func (a *aborter) begin() {
	producer := a.l.View().EndOffset() + 1000
	a.open = append(a.open, AbortedTxn{ProducerID: producer, FirstOffset: a.append(producer)})
}

func (a *aborter) abort(i int) {
	row := a.open[i]
	a.open = slices.Delete(a.open, i, i+1)
	row.LastOffset = a.append(row.ProducerID)
	if row.LastStableOffset = row.LastOffset + 1; len(a.open) > 0 {
		row.LastStableOffset = a.open[0].FirstOffset
	}
	a.rows = append(a.rows, row)
	if err := a.l.AppendAborted(row); err != nil {
		a.r.t.Fatal(err)
	}
}

// short appends n transactions that are aborted at once.
func (a *aborter) short(n int) {
	for range n {
		a.begin()
		a.abort(len(a.open) - 1)
	}
}

func (a *aborter) overlapping(from, to int64) []AbortedTxn {
	return slices.DeleteFunc(slices.Clone(a.rows), func(x AbortedTxn) bool { return x.LastOffset < from || x.FirstOffset >= to })
}

// check reads at an offset and compares the list with the batches that came.
func (a *aborter) check(offset int64, maxBytes int) (listed int) {
	t, v := a.r.t, a.l.View()
	span, got, err := v.ReadCommitted(offset, maxBytes, v.EndOffset(), true)
	if err != nil {
		t.Fatal(err)
	}
	defer span.Release()
	b := make([]byte, span.Length)
	if err := readFull(span.File, b, span.Position); err != nil {
		t.Fatal(err)
	}
	var last batch.Header
	for scan := batch.Scan(b); scan.Next(); {
		last = *scan.Header()
	}
	if last.Length == 0 {
		t.Fatalf("no whole batch in %d bytes at offset %d", span.Length, offset)
	}
	want := a.overlapping(offset, last.NextOffset())
	own := slices.DeleteFunc(slices.Clone(want), func(x AbortedTxn) bool { return x.ProducerID != last.ProducerID })
	if !slices.Equal(got, want) && (last.BaseOffset != offset || !slices.Equal(got, own)) {
		t.Fatalf("offsets %d to %d: %d aborted transactions, want %d", offset, last.LastOffset(), len(got), len(want))
	}
	return len(got)
}

// Whatever the mix of short and long transactions, rolls and truncations, a read lists exactly the
// aborts that overlap its batches.
func TestReadCommittedListsTheAbortsOfItsBatches(t *testing.T) {
	for seed := range uint64(6) {
		rng := rand.New(rand.NewPCG(seed, 1))
		a := newAborter(t, vfs.NewMem(), []int64{30 << 10, 200 << 10, 1 << 30}[seed%3])
		for range 120 {
			switch n := rng.IntN(20); {
			case n < 5:
				a.begin()
			case n < 9 && len(a.open) > 0:
				a.abort(rng.IntN(len(a.open)))
			case n == 9 && len(a.rows) > 400:
				cut := a.rows[len(a.rows)-1-rng.IntN(400)].LastOffset
				if err := a.l.Truncate(cut); err != nil {
					t.Fatal(err)
				}
				a.open = slices.DeleteFunc(append(a.open, a.overlapping(cut, cut)...), func(x AbortedTxn) bool { return x.FirstOffset >= cut })
				slices.SortFunc(a.open, func(x, y AbortedTxn) int { return int(x.FirstOffset - y.FirstOffset) })
				a.rows = slices.DeleteFunc(a.rows, func(x AbortedTxn) bool { return x.LastOffset >= cut })
			default:
				a.short(1 + rng.IntN(400))
			}
			if end := a.l.View().EndOffset(); end > 0 {
				a.check(rng.Int64N(end), 1<<rng.IntN(18))
			}
		}
	}
}

// countingFS counts the bytes that are read.
type countingFS struct {
	vfs.FS
	read *int
}

type countingFile struct {
	vfs.File
	read *int
}

func (c countingFS) Open(name string, mode vfs.Mode) (vfs.File, error) {
	f, err := c.FS.Open(name, mode)
	if err != nil {
		return nil, err
	}
	return countingFile{f, c.read}, nil
}

func (c countingFile) ReadAt(b []byte, at int64) (int, error) {
	*c.read += len(b)
	return c.File.ReadAt(b, at)
}

// A read costs a few blocks, also where one transaction spans all the aborts.
func TestReadCommittedSearches(t *testing.T) {
	for _, segmentBytes := range []int64{100 << 10, 1 << 30} {
		read := 0
		a := newAborter(t, countingFS{vfs.NewMem(), &read}, segmentBytes)
		a.begin()
		a.short(20_000)
		a.abort(0)
		a.check(0, 1000) // fills the summaries
		for _, offset := range []int64{0, 20_000, 39_990} {
			read = 0
			if a.check(offset, 1000); read > 8*chunkSize {
				t.Errorf("segments of %d bytes: %d bytes were read for offset %d", segmentBytes, read, offset)
			}
		}
	}
}

// More aborts than a response may list shorten the read, down to one batch, and never fail it.
func TestReadCommittedIsShortenedAtTheLimit(t *testing.T) {
	a := newAborter(t, vfs.NewMem(), 1<<30)
	a.r.dir.cfg.Limits.AbortedMax = 10
	a.short(100)
	for range 30 {
		a.begin()
	}
	for range 30 {
		a.abort(0)
	}
	for offset := range a.l.View().EndOffset() {
		if n := a.check(offset, 1<<20); n < 1 || n > 10 {
			t.Fatalf("%d aborted transactions at offset %d", n, offset)
		}
	}
}

// The aborts of a segment that is gone are unknown, which is not the same as none.
func TestAbortsOfADeletedSegment(t *testing.T) {
	a := newAborter(t, vfs.NewMem(), 1000)
	a.short(50)
	old := a.l.View()
	if err := a.l.Truncate(0); err != nil {
		t.Fatal(err)
	}
	if rows, err := old.Aborted(0, 10); !errors.Is(err, ErrOutOfRange) {
		t.Errorf("%d rows: %v", len(rows), err)
	}
}

// What was learned of a transaction index does not outlive a change to its rows.
func TestTheSummaryFollowsARebuiltIndex(t *testing.T) {
	a := newAborter(t, vfs.NewMem(), 1<<30)
	a.begin()
	a.short(1000)
	a.check(0, 1000) // no block has the open transaction
	if err := a.l.ResetAborted(0); err != nil {
		t.Fatal(err)
	}
	a.rows[500].FirstOffset = 0 // as if the row had been wrong
	for _, row := range a.rows {
		if err := a.l.AppendAborted(row); err != nil {
			t.Fatal(err)
		}
	}
	a.check(0, 1000)
}

func TestFirstAbortIsFoundAfterAReadWithoutAnIndex(t *testing.T) {
	a := newAborter(t, vfs.NewMem(), 1<<30)
	a.begin()
	for _, want := range []int{0, 1} {
		if rows, err := a.l.View().Aborted(0, 1); err != nil || len(rows) != want {
			t.Fatalf("%d aborted transactions, want %d: %v", len(rows), want, err)
		}
		if want == 0 {
			a.abort(0)
		}
	}
}
