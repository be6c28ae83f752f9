package keyindex

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/kafka/batch"
	"cairn/engine/storage/seglog"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
	"cairn/platform/syncer"
	"cairn/platform/vfs"
)

var (
	tiny = limits.KeyIndex{RunRecords: 6, RunLogBytes: 1 << 20, TableBytes: 4096, HeadBytes: 1024, FilterBytes: 200}
	tp   = seglog.TopicPartition{Topic: "t"}
)

const partitionDir = "/data/t-0"

// record is a record of the model.
type record struct {
	offset, timeMs int64
	key, id        string
}

// rig is a log with its index, driven by a seeded scheduler, and a model of the log.
type rig struct {
	t     testing.TB
	rng   *rand.Rand
	sched *mailbox.Scheduler
	fs    vfs.FS
	dir   *seglog.Dir
	log   *seglog.Log
	pool  *Pool
	x     *Index
	epoch int32
	model []record
}

// openRig opens the log that a file system has, or creates it. The model is read from the log.
func openRig(t testing.TB, fs vfs.FS, seed uint64, l limits.KeyIndex) *rig {
	t.Helper()
	g := &rig{t: t, fs: fs, rng: rand.New(rand.NewPCG(seed, 1)), sched: mailbox.NewScheduler(seed, clock.NewVirtual(time.Unix(1_700_000_000, 0)))}
	var err error
	g.dir, err = seglog.OpenDir(seglog.DirConfig{Path: "/data", ClusterID: "c", NodeID: 1, Limits: limits.Derive(0).Storage},
		seglog.Deps{FS: fs, Syncer: syncer.New(g.sched, syncer.Config{Name: "d"}), Random: rand.NewChaCha8([32]byte{byte(seed)})})
	g.must(err)
	cfg := seglog.DefaultConfig()
	cfg.SegmentBytes, cfg.PreallocateStep = 2048, 1024
	if g.log, err = g.dir.Open(tp, cfg); errors.Is(err, seglog.ErrNotExist) {
		g.log, err = g.dir.Create(tp, seglog.ID{1}, cfg)
		g.must(err)
		g.appendBatch(g.build(batch.None, nil, record{key: "first"}))
		g.sync()
	}
	g.must(err)
	g.epoch = g.log.View().LatestEpoch() + 1
	g.readModel()
	g.pool = NewPool(l, g.sched, observe.Discard())
	g.x = g.pool.Open(tp, g.log.TopicID(), g.snapshot())
	return g
}

func (g *rig) must(err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
}

func (g *rig) snapshot() Log { return Log{View: g.log.View(), Stable: g.log.View().EndOffset()} }

func (g *rig) settle() { g.sched.RunFor(time.Second) }

// sync makes the log durable.
func (g *rig) sync() {
	done := false
	g.log.Flush(false, func(int64, error) { done = true })
	g.sched.RunUntil(time.Minute, func() bool { return done })
}

// eachBatch calls f for the batches of the log.
func (g *rig) eachBatch(f func(h *batch.Header, whole []byte)) {
	v := g.log.View()
	for next := v.StartOffset(); next < v.EndOffset(); {
		span, err := v.Read(next, 1<<20, v.EndOffset(), true)
		g.must(err)
		raw := make([]byte, span.Length)
		_, err = span.File.ReadAt(raw, span.Position)
		span.Release()
		g.must(err)
		for scan := batch.Scan(raw); scan.Next(); next = scan.Header().NextOffset() {
			f(scan.Header(), scan.Bytes())
		}
	}
}

func (g *rig) readModel() {
	g.model = nil
	var streamer batch.Streamer
	g.eachBatch(func(h *batch.Header, whole []byte) {
		g.must(streamer.Walk(h, whole, 1<<20, func(r *batch.Record, _ int) error {
			if offset := h.BaseOffset + int64(r.OffsetDelta); offset >= g.log.View().StartOffset() {
				g.model = append(g.model, record{offset, r.Timestamp(h), string(r.Key), string(r.Headers()[0].Value)})
			}
			return nil
		}))
	})
}

// build returns a batch for the end of the log. after holds the cairn-after headers, if any.
func (g *rig) build(codec batch.Codec, after []string, records ...record) []byte {
	opts := batch.NewOptions()
	opts.Codec, opts.BaseOffset, opts.LeaderEpoch = codec, g.log.View().EndOffset(), g.epoch
	b := batch.NewBuilder(opts)
	for i, r := range records {
		headers := []batch.HeaderField{{Key: headerID, Value: []byte(r.id)}}
		if after != nil {
			headers = append(headers, batch.HeaderField{Key: headerAfter, Value: []byte(after[i])})
		}
		b.Append(r.timeMs, []byte(r.key), nil, headers...)
	}
	raw, err := b.Build(nil)
	g.must(err)
	return raw
}

func (g *rig) appendBatch(raw []byte) {
	_, err := g.log.Append(g.sched.Clock().Now(), raw)
	g.must(err)
}

func (g *rig) appended(records []record) {
	for i, r := range records {
		r.offset = g.log.View().EndOffset() - int64(len(records)-i)
		g.model = append(g.model, r)
	}
	g.x.Publish(g.snapshot())
}

const rigKeys = 60

func (g *rig) randomKey() string { return fmt.Sprint("key ", g.rng.IntN(1+g.rng.IntN(rigKeys))) }

func (g *rig) randomRecords(n int) []record {
	records := make([]record, n)
	for i := range records {
		records[i] = record{timeMs: g.rng.Int64N(1000), key: g.randomKey(), id: fmt.Sprint(g.rng.Uint64())}
	}
	return records
}

// follow appends a batch as a follower does, without telling the index its records.
func (g *rig) follow(n int) {
	records := g.randomRecords(n)
	g.appendBatch(g.build([]batch.Codec{batch.None, batch.Snappy}[g.rng.IntN(2)], nil, records...))
	g.appended(records)
}

func (g *rig) headOf(key string) string {
	for _, r := range slices.Backward(g.model) {
		if r.key == key {
			return r.id
		}
	}
	return ""
}

// lead appends a batch as a leader does. One in four has a wrong condition.
func (g *rig) lead() {
	g.t.Helper()
	records := g.randomRecords(1 + g.rng.IntN(4))
	after, own := make([]string, len(records)), map[string]string{}
	for i, r := range records {
		if after[i] = own[r.key]; after[i] == "" {
			after[i] = g.headOf(r.key)
		}
		own[r.key] = r.id
	}
	wrong := -1
	if i := g.rng.IntN(4 * len(records)); i < len(records) {
		candidates := []string{"", "never"}
		for _, r := range g.model {
			if r.key == records[i].key {
				candidates = append(candidates, r.id)
			}
		}
		if stale := candidates[max(len(candidates)-1-g.rng.IntN(4), 0)]; stale != after[i] {
			after[i], wrong = stale, i
		}
	}
	raw := g.build(batch.None, after, records...)
	h, _ := batch.Parse(raw)
	c, err := ReadConditions(&h, raw[batch.HeaderSize:])
	g.must(err)
	err = g.admit(c, h.BaseOffset)
	var guilty *batch.RecordError
	if wrong >= 0 && errors.As(err, &guilty) && errors.Is(err, ErrRejected) && guilty.Index == wrong {
		return
	}
	if wrong >= 0 || err != nil {
		g.t.Fatalf("%+v after %q, of which %d is wrong: %v", records, after, wrong, err)
	}
	g.x.Add(c, &h, -1)
	g.appendBatch(raw)
	g.appended(records)
}

// admit checks a batch as a shard does.
func (g *rig) admit(c *Conditions, offset int64) error {
	return g.retry(func(wake func()) error {
		err := g.x.Check(c, offset)
		if err == ErrWait {
			g.x.Await([]*Conditions{c}, offset, wake)
		}
		return err
	})
}

// retry repeats an operation while it waits for the index, or the index is unavailable.
func (g *rig) retry(try func(wake func()) error) (err error) {
	for range 100 {
		woken := false
		switch err = try(func() { woken = true }); {
		case err == ErrWait:
			if !g.sched.RunUntil(time.Minute, func() bool { return woken }) {
				g.t.Fatal("a waiter was never woken")
			}
		case errors.Is(err, ErrUnavailable):
			g.sched.RunFor(retryInterval)
		default:
			return err
		}
	}
	return err
}

func (g *rig) check(key string, q Query) {
	g.t.Helper()
	var got, want []int64
	q.Key = KeyOf([]byte(key))
	g.must(g.retry(func(wake func()) (err error) {
		got, err = g.x.TryFind(q, wake)
		return err
	}))
	for _, r := range g.model {
		if r.key == key && r.offset >= q.From && r.offset < q.Before && r.timeMs <= q.AtMs {
			want = append(want, r.offset)
		}
	}
	if q.Newest {
		slices.Reverse(want)
	}
	if want = want[:min(len(want), q.Limit)]; !slices.Equal(got, want) {
		g.t.Fatalf("%s, %+v: got %v, want %v", key, q, got, want)
	}
}

func everything() Query {
	return Query{Before: math.MaxInt64, AtMs: math.MaxInt64, Limit: limits.KeyOffsetsMax}
}

func (g *rig) checkAll() {
	g.t.Helper()
	for n := range rigKeys + 1 {
		g.check(fmt.Sprint("key ", n), everything())
	}
}

func (g *rig) indexFiles() (files []vfs.Info) {
	all, err := g.fs.List(partitionDir)
	g.must(err)
	return slices.DeleteFunc(all, func(f vfs.Info) bool { return !strings.HasPrefix(f.Name, filePrefix) })
}

// finish checks the index against the model, and that it leaves no file and no memory behind.
func (g *rig) finish() {
	g.t.Helper()
	g.checkAll()
	g.settle()
	if files := g.indexFiles(); len(files) != len(g.x.runs) {
		g.t.Fatalf("%d runs have the files %v", len(g.x.runs), files)
	}
	if g.x.Close(false); g.pool.Memory() != 0 {
		g.t.Fatalf("%d bytes of memory are left", g.pool.Memory())
	}
}

// reopen closes the index alone, and opens it again after f.
func (g *rig) reopen(f func()) {
	g.x.Close(false)
	f()
	g.x = g.pool.Open(tp, g.log.TopicID(), g.snapshot())
}
