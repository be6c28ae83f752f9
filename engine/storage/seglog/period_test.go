package seglog

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"cairn/engine/kafka/batch"
	"cairn/platform/vfs"
)

const hourMs = 3600_000

// timedLog is a log, and the timestamps that a full scan of it would find.
type timedLog struct {
	*rig
	mem   *vfs.Mem
	l     *Log
	rand  *rand.Rand
	epoch int32
	now   int64
	times []int64 // by offset
	// truncated has, by epoch, the times before the truncation that ended the epoch.
	truncated [][]int64
}

func newTimedLog(t *testing.T, seed uint64) *timedLog {
	g := &timedLog{mem: vfs.NewMem(), rand: rand.New(rand.NewPCG(seed, 0)), now: 1000 * hourMs}
	g.use(mustRig(t, g.mem))
	g.l = g.create()
	g.mustFlush(g.l)
	return g
}

func (g *timedLog) use(r *rig) {
	g.rig = r
	g.cfg.SegmentBytes, g.cfg.IndexInterval, g.cfg.UnflushedBytesMax = 700<<10, 4096, 1<<30
}

func (g *timedLog) must(err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
}

// append appends a batch of about 4 KiB, in which some records are late or have absurd timestamps.
// Only if noted is true does the index learn its timestamps. Otherwise its header may lie.
func (g *timedLog) append(noted bool) {
	opts := batch.NewOptions()
	opts.BaseOffset, opts.LeaderEpoch, opts.Codec = int64(len(g.times)), g.epoch, []batch.Codec{batch.None, batch.Snappy}[g.rand.IntN(2)]
	builder, value := batch.NewBuilder(opts), make([]byte, 1000)
	var times batch.Times
	for range 1 + g.rand.IntN(7) {
		g.now += g.rand.Int64N(hourMs / 10)
		at := g.now
		if g.rand.IntN(30) == 0 {
			at = []int64{g.rand.Int64N(g.now), g.now - 50*hourMs, batch.NoTimestamp, 1 << 60}[g.rand.IntN(4)]
		}
		_, _ = rand.NewChaCha8([32]byte{byte(at), byte(at >> 8)}).Read(value)
		builder.Append(at, nil, value)
		times.Add(batch.TimeSpan{First: at, Last: at})
		g.times = append(g.times, at)
	}
	b, err := builder.Build(nil)
	g.must(err)
	if !noted {
		times = batch.Times{}
		batch.StampMaxTimestamp(b, g.now-g.rand.Int64N(100*hourMs))
	}
	if g.rand.IntN(20) == 0 {
		batch.StampLogAppendTime(b, g.now)
		copy(g.times[opts.BaseOffset:], slices.Repeat([]int64{g.now}, len(g.times)-int(opts.BaseOffset)))
	}
	_, err = g.l.Append(g.clk.Now(), b)
	g.must(err)
	g.l.View().NoteTimes(b, &times)
}

// search returns the offsets that searches find, and whether they have read batches. If impatient is
// true, each search stops as early as it may.
func (g *timedLog) search(span batch.TimeSpan, start, end int64, impatient bool) (found map[int64]bool, read bool) {
	found = map[int64]bool{}
	for start < end {
		q := PeriodSearch{Times: span, Semaphore: make(chan struct{}, 1), Expired: func() bool { return impatient }}
		previous := start
		next := q.Run(g.t.Context(), g.l.View(), start, end, func(from, to int64) {
			if from < previous || to <= from || to > end {
				g.t.Fatalf("found %d to %d after %d, in a search up to %d", from, to, previous, end)
			}
			for previous = from; previous < to; previous++ {
				found[previous] = true
			}
		})
		if next <= start || next < previous {
			g.t.Fatalf("a search from %d has found offsets up to %d, and stopped at %d", start, previous, next)
		}
		start, read = next, read || q.buf != nil
	}
	return found, read
}

func (g *timedLog) check() {
	if len(g.times) == 0 {
		return
	}
	at, start, end := g.times[g.rand.IntN(len(g.times))], int64(0), int64(len(g.times))+1
	span := batch.TimeSpan{First: at - g.rand.Int64N(hourMs), Last: at + g.rand.Int64N(2)*hourMs}
	if g.rand.IntN(3) == 0 {
		start = g.rand.Int64N(end)
		end = start + g.rand.Int64N(end-start+1)
	}
	found, _ := g.search(span, start, end, g.rand.IntN(3) == 0)
	for offset := start; offset < end; offset++ {
		unknown := offset < g.l.View().StartOffset() || offset >= int64(len(g.times))
		if !found[offset] && (unknown || (g.times[offset] >= span.First && g.times[offset] <= span.Last)) {
			g.t.Fatalf("a search for %v from %d to %d misses offset %d", span, start, end, offset)
		}
	}
}

// indexFiles returns the contents of the period index's files by name.
func (g *timedLog) indexFiles() map[string][]byte {
	infos, err := g.mem.List(g.l.path)
	g.must(err)
	files := map[string][]byte{}
	for _, info := range infos {
		if name := g.l.path + "/" + info.Name; strings.HasSuffix(name, suffixBlocks) {
			files[name], err = vfs.ReadFile(g.mem, name, 1<<20)
			g.must(err)
		}
	}
	return files
}

func (g *timedLog) restart(crash bool) {
	if crash {
		g.mem = g.mem.Crash(g.rand)
	} else {
		g.stop(g.l)
	}
	g.use(restartOn(g.t, g.mem, 1))
	g.l = g.open()
	v := g.l.View()
	if last := v.epochs.at(v.EndOffset() - 1); last >= 0 && last < g.epoch { // a crash can undo a truncation
		g.times = slices.Clone(g.truncated[last])
	}
	g.times = g.times[:v.EndOffset()]
}

func (g *timedLog) step() {
	v := g.l.View()
	inLog := v.StartOffset() + g.rand.Int64N(v.EndOffset()-v.StartOffset()+1)
	switch n := g.rand.IntN(14); n {
	case 0, 1:
		g.restart(n == 0)
	case 2: // the files from before a truncation come back, as a copy of the directory could make them
		stale := g.indexFiles()
		g.must(g.l.Truncate(inLog))
		g.truncated = append(g.truncated, slices.Clone(g.times))
		g.times, g.epoch = g.times[:g.l.View().EndOffset()], g.epoch+1
		for name, b := range stale {
			g.must(vfs.WriteFile(g.mem, name, b))
		}
	case 3:
		for name, b := range g.indexFiles() {
			if len(b) > 0 {
				b[len(b)*2/3] ^= 0x10
				g.must(errors.Join(g.mem.Remove(name), vfs.WriteFile(g.mem, name, b[:len(b)*5/6])))
			}
		}
	case 4:
		g.mustFlush(g.l)
		g.must(g.l.AdvanceStart(v.StartOffset()+(inLog-v.StartOffset())/4, func(error) {}))
		g.must(g.checkpoint())
	case 5:
		g.must(g.l.Roll(g.clk.Now()))
	default:
		for range 1 + g.rand.IntN(1<<g.rand.IntN(9)) {
			g.append(n > 8 || (n == 8 && g.rand.IntN(4) > 0))
		}
	}
}

func TestPeriodSearchFindsWhatAFullScanFinds(t *testing.T) {
	t.Parallel()
	seeds := uint64(300)
	if testing.Short() {
		seeds = 12
	}
	for seed := range seeds {
		g := newTimedLog(t, seed)
		for range 30 {
			g.step()
			for range g.rand.IntN(4) {
				g.check()
			}
		}
	}
}

func TestPeriodIndexIsBuiltOnceAndSurvivesRestarts(t *testing.T) {
	t.Parallel()
	for _, noted := range []bool{true, false} {
		g := newTimedLog(t, 1)
		for range 600 {
			g.append(noted)
		}
		g.must(g.l.Roll(g.clk.Now()))
		expect := func(when string, wantRead bool) {
			t.Helper()
			at := 1000*hourMs + (g.now-1000*hourMs)*4/5
			found, read := g.search(batch.TimeSpan{First: at, Last: at + hourMs}, 0, int64(len(g.times)), false)
			if read != wantRead || len(found) == 0 || len(found) > len(g.times)/20 {
				t.Errorf("noted=%v, %s: read=%v, and found %d of %d offsets", noted, when, read, len(found), len(g.times))
			}
		}
		expect("at first", !noted)
		expect("again", false)
		g.restart(false)
		expect("after a restart", false)
		for name := range g.indexFiles() {
			g.must(g.mem.Remove(name))
		}
		g.restart(false)
		expect("without the files", true)
		g.restart(false)
		expect("after the rebuild", false)
	}
}

// A power cut can keep the index of records that it loses. Other records then take their offsets.
func TestPeriodIndexForgetsRecordsThatACrashHasLost(t *testing.T) {
	g := newTimedLog(t, 1)
	g.append(true)
	g.mustFlush(g.l)
	for range 150 {
		g.append(true)
	}
	stale := g.indexFiles()
	g.mem = g.mem.CrashStrict()
	for name, b := range stale {
		g.must(vfs.WriteFile(g.mem, name, b))
	}
	g.restart(true)
	if len(stale) != 1 || len(g.times) > 7 || len(g.indexFiles()) > 0 {
		t.Errorf("with %d records left, %d of %d files remain", len(g.times), len(g.indexFiles()), len(stale))
	}
}

func TestABatchThatCannotBeDecodedMayHoldAnyPeriod(t *testing.T) {
	g := newTimedLog(t, 1)
	b := makeBatch(0, 0, 2, 100, g.now, 3)
	clear(b[batch.HeaderSize:])
	batch.StampMaxTimestamp(b, g.now) // makes the CRC match
	_, err := g.l.Append(g.clk.Now(), b)
	g.must(err)
	if found, _ := g.search(batch.TimeSpan{First: 1, Last: 2}, 0, 2, false); len(found) != 2 {
		t.Errorf("found %v", found)
	}
}

func TestPeriodIndexOfLargeBatchesIsWrittenEveryTwoMiB(t *testing.T) {
	g := newTimedLog(t, 1)
	g.stop(g.l)
	g.use(restartOn(t, g.mem, 1))
	g.cfg.SegmentBytes = 8 << 20
	g.l = g.open()
	for offset := range int64(24) {
		g.now += hourMs
		b := makeBatch(offset, 0, 1, 128<<10, g.now, 0)
		_, err := g.l.Append(g.clk.Now(), b)
		g.must(err)
		var times batch.Times
		times.Add(batch.TimeSpan{First: g.now, Last: g.now})
		g.l.View().NoteTimes(b, &times)
		g.times = append(g.times, g.now)
		if written := len(g.indexFiles()) > 0; written != (len(g.times) >= 16) {
			t.Fatalf("after %d batches of 128 KiB, written=%v", len(g.times), written)
		}
	}
	g.mustFlush(g.l)
	g.restart(true)
	for range 50 {
		g.check()
	}
}
