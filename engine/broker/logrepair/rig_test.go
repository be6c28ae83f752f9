package logrepair

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/broker/partition"
	"cairn/engine/kafka/batch"
	"cairn/engine/storage/damage"
	"cairn/engine/storage/seglog"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/syncer"
	"cairn/platform/vfs"
)

var (
	testTP = seglog.TopicPartition{Topic: "orders", Partition: 0}
	testID = seglog.ID{1, 2, 3}
	now    = clock.NewVirtual(time.UnixMilli(1_700_000_000_000)).Now()
)

// history is a partition's batches, with transactions of three producers and changes of leader.
type history struct {
	batches [][]byte
	aborted map[int64]bool // offsets of records in aborted transactions
}

func newHistory(seed uint64, n int) *history {
	r, h := rand.New(rand.NewPCG(seed, 0)), &history{aborted: map[int64]bool{}}
	open := map[int64][]int64{}
	next, epoch := int64(0), int32(1)
	add := func(b []byte, err error) {
		if err != nil {
			panic(err)
		}
		batch.Stamp(b, next, epoch)
		h.batches, next = append(h.batches, b), headerOf(b).NextOffset()
	}
	end := func(opts batch.Options) {
		kind := batch.ControlType(r.IntN(2))
		for _, offset := range open[opts.ProducerID] {
			h.aborted[offset] = kind == batch.Abort
		}
		delete(open, opts.ProducerID)
		add(batch.BuildMarker(nil, opts, now.UnixMilli(), batch.Marker{Type: kind}))
	}
	for i := range n {
		if r.IntN(12) == 0 {
			epoch += 1 + r.Int32N(2)
		}
		opts := batch.NewOptions()
		if producer := r.Int64N(5); producer < 3 {
			opts.ProducerID, opts.ProducerEpoch, opts.BaseSequence, opts.Transactional = producer, 0, int32(next), true
		}
		if open[opts.ProducerID] != nil && r.IntN(2) == 0 {
			end(opts)
			continue
		}
		b := batch.NewBuilder(opts)
		for j := range 1 + r.Int64N(3) {
			b.Append(now.UnixMilli()+int64(i)+r.Int64N(5), []byte("key"), fmt.Append(nil, "value at ", next+j, strings.Repeat(".", r.IntN(40))))
			if opts.Transactional {
				open[opts.ProducerID] = append(open[opts.ProducerID], next+j)
			}
		}
		add(b.Build(nil))
	}
	for producer := range int64(3) {
		if opts := batch.NewOptions(); open[producer] != nil {
			opts.ProducerID, opts.ProducerEpoch = producer, 0
			end(opts)
		}
	}
	return h
}

func headerOf(b []byte) *batch.Header {
	h, err := batch.Parse(b)
	if err != nil {
		panic(err)
	}
	return &h
}

// committed are the offsets that a consumer of committed records is to get, from start on.
func (h *history) committed(start int64) (offsets []int64) {
	for _, b := range h.batches {
		head := headerOf(b)
		for offset := head.BaseOffset; offset < head.NextOffset() && !head.Attributes.Control(); offset++ {
			if !h.aborted[offset] && offset >= start {
				offsets = append(offsets, offset)
			}
		}
	}
	return offsets
}

// node is one replica on a disk of its own. It repairs itself as package topics has it done.
type node struct {
	t     testing.TB
	id    int32
	mem   *vfs.Mem
	fs    vfs.FS
	cfg   seglog.Config
	sched *mailbox.Scheduler
	dir   *seglog.Dir
	log   *seglog.Log

	peers            []*node
	away, outdated   bool
	leaderEpoch      int32  // Peer.LeaderEpoch
	onRead           func() // before another node reads from this one
	internal, accept bool
	outcomes         []Outcome
}

func newNode(t testing.TB, id int32, batches [][]byte) *node {
	n := &node{t: t, id: id, leaderEpoch: -1, cfg: seglog.DefaultConfig()}
	n.cfg.SegmentBytes, n.cfg.IndexInterval, n.cfg.SegmentAge, n.cfg.PreallocateStep = 1500+200*int64(id), 200, 0, 0
	n.boot(vfs.NewMem())
	var err error
	n.log, err = n.dir.Create(testTP, testID, n.cfg)
	n.must(err)
	var producers partition.Producers
	n.log.KeepState(func(int64) []byte { return producers.MarshalSnapshot(nil) })
	for _, b := range batches {
		_, err := n.log.Append(now, b)
		n.must(err)
		n.note(&producers, headerOf(b), b)
	}
	n.flush()
	n.log.SetHighWatermark(n.log.View().EndOffset())
	return n
}

func newNodes(t testing.TB, count int32, h *history) (all []*node) {
	for id := range count {
		all = append(all, newNode(t, id+1, h.batches))
	}
	return connect(all...)
}

func connect(all ...*node) []*node {
	for _, n := range all {
		n.peers = slices.DeleteFunc(slices.Clone(all), func(other *node) bool { return other == n })
	}
	return all
}

func (n *node) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatalf("node %d: %v", n.id, err)
	}
}

// note does for a batch what the replica's owner does.
func (n *node) note(producers *partition.Producers, h *batch.Header, whole []byte) {
	if !h.Attributes.Control() {
		producers.Appended(h)
	} else if marker, err := batch.ReadMarker(h, whole); err == nil {
		if row, ok := producers.Marked(h, marker.Type == batch.Commit, 0); ok {
			n.must(n.log.AppendAborted(seglog.AbortedTxn(row)))
		}
	}
}

func (n *node) boot(mem *vfs.Mem) { n.bootOn(mem, mem) }

func (n *node) bootOn(mem *vfs.Mem, fs vfs.FS) {
	n.mem, n.fs, n.log = mem, fs, nil
	n.sched = mailbox.NewScheduler(1, clock.NewVirtual(now.Wall))
	storage := limits.Derive(256 << 20).Storage
	storage.ReserveBytes = 0
	var err error
	n.dir, err = seglog.OpenDir(
		seglog.DirConfig{Path: "/data", NodeID: n.id, Limits: storage, OnCorrupt: func(seglog.TopicPartition, *seglog.CorruptionError) {}},
		seglog.Deps{FS: fs, Syncer: syncer.New(n.sched, syncer.Config{Name: "test"}), Random: rand.NewChaCha8([32]byte{})})
	n.must(err)
}

func (n *node) await(start func(done func(error))) {
	over := false
	start(func(err error) { n.must(err); over = true })
	if !n.sched.RunUntil(time.Minute, func() bool { return over }) {
		n.t.Fatal("no response")
	}
}

func (n *node) flush() {
	n.await(func(done func(error)) { n.log.Flush(false, func(_ int64, err error) { done(err) }) })
}

func (n *node) checkpoint() { n.await(n.dir.Checkpoint) }

// stop stops the node cleanly.
func (n *node) stop() {
	n.must(n.log.Close())
	n.must(n.dir.Close())
	n.log = nil
}

// files are the files that have at least one byte.
func (n *node) files() []vfs.Info {
	all, err := vfs.Files(n.mem, "/data")
	n.must(err)
	return slices.DeleteFunc(all, func(f vfs.Info) bool { return f.Size == 0 })
}

// place finds the file and the position of the batch that begins at an offset.
func (n *node) place(offset int64) (name string, position int64) {
	for _, f := range n.files() {
		if !strings.HasSuffix(f.Name, ".log") {
			continue
		}
		b, err := vfs.ReadFile(n.mem, f.Name, 1<<20)
		n.must(err)
		for s := batch.Scan(b); s.Next(); {
			if s.Header().BaseOffset == offset {
				return f.Name, int64(s.Position())
			}
		}
	}
	n.t.Fatalf("node %d has no batch at offset %d", n.id, offset)
	return "", 0
}

// garble inverts one bit in each of some bytes of the batch at an offset, from a byte of it on.
func (n *node) garble(offset, from, count int64) {
	name, position := n.place(offset)
	for at := from; at < from+count; at++ {
		n.must(n.mem.FlipBit(name, position+at, 2))
	}
}

func (n *node) open() error {
	if _, err := n.dir.Integrity.RestoreTopicID(testTP, testID, true); err != nil {
		return err
	}
	log, err := n.dir.Open(testTP, n.cfg)
	if err == nil && log.Recovery().AbortedUnchecked {
		if err = errors.Join(log.Close(), RebuildAborted(n.dir, testTP, n.cfg, nil)); err == nil {
			log, err = n.dir.Open(testTP, n.cfg)
		}
	}
	if err != nil {
		return err
	}
	n.log = log
	var producers partition.Producers
	from := log.View().FirstOffset()
	if at, blob, ok, _ := log.ProducerState(log.View().EndOffset()); ok && at >= from && producers.UnmarshalSnapshot(blob) == nil {
		from = at
	}
	if err := log.ResetAborted(from); err != nil {
		return err
	}
	return log.View().Scan(from, log.View().EndOffset(), func(h *batch.Header, control []byte) error {
		n.note(&producers, h, control)
		return nil
	})
}

// scrub verifies all files, and returns the first damage. rewritten counts small files.
func (n *node) scrub() (rewritten int, err error) {
	ofDir, err := n.dir.Integrity.VerifyFiles()
	if err != nil {
		return 0, err
	}
	v := n.log.View()
	ofLog, _, err := v.VerifyFiles(partition.ValidSnapshot)
	for offset, last := int64(0), false; !last && err == nil; offset, last = v.SegmentEnd(offset) {
		var check *seglog.SegmentCheck
		if check, err = v.CheckSegment(offset); err != nil {
			break
		}
		for done := false; !done && err == nil; {
			_, done, err = check.Step(500)
		}
		check.Close()
	}
	return len(ofDir) + len(ofLog), err
}

func (n *node) repair(cause *seglog.CorruptionError) (Outcome, error) {
	if n.log != nil {
		if err := n.log.Close(); err != nil {
			return Outcome{}, err
		}
		n.log = nil
	}
	req := Request{Dir: n.dir, Partition: testTP, TopicID: testID, Config: n.cfg, File: cause.File, Internal: n.internal, AcceptLoss: n.accept}
	for _, p := range n.peers {
		req.Peers = append(req.Peers, Peer{ID: p.id, LeaderEpoch: p.leaderEpoch, Read: func(offset int64) (seglog.Intact, error) {
			if p.onRead != nil {
				p.onRead()
			}
			if p.away {
				return seglog.Intact{}, errors.New("away")
			}
			if p.outdated {
				return seglog.Intact{}, ErrOutdated
			}
			return p.dir.Integrity.ReadIntact(testTP, testID, offset, 300)
		}})
	}
	return Repair(req)
}

// healBy opens the log and repairs it until look finds no damage, or a repair has to leave some.
func (n *node) healBy(look func() error) error {
	var err error
	var cause *seglog.CorruptionError
	for range 30 {
		if n.log == nil && err == nil {
			err = n.open()
		}
		if err == nil {
			err = look()
		}
		if !errors.As(err, &cause) {
			return err
		}
		var out Outcome
		if out, err = n.repair(cause); err == nil {
			if n.outcomes = append(n.outcomes, out); out.State == damage.Waiting || out.State == damage.Unrepairable {
				return nil
			}
		}
	}
	return fmt.Errorf("the repairs of %w do not end", cause)
}

func (n *node) heal() {
	n.t.Helper()
	n.must(n.healBy(func() error { _, err := n.scrub(); return err }))
}

// consume returns the offsets that a consumer of committed records gets, as Kafka's client decides it.
func (n *node) consume() (offsets []int64, err error) {
	v := n.log.View()
	for next := v.StartOffset(); next < v.EndOffset(); {
		span, rows, err := v.ReadCommitted(next, 400, v.EndOffset(), true)
		if err != nil {
			return nil, err
		}
		b, before := readSpan(span), next
		aborting := map[int64]bool{}
		for s := batch.Scan(b); s.Next(); {
			h := s.Header()
			if err := batch.VerifyCRC(s.Bytes()); err != nil {
				return nil, fmt.Errorf("a damaged batch is served at offset %d", next)
			}
			rows = slices.DeleteFunc(rows, func(row seglog.AbortedTxn) bool {
				aborting[row.ProducerID] = aborting[row.ProducerID] || row.FirstOffset <= h.LastOffset()
				return row.FirstOffset <= h.LastOffset()
			})
			if marker, err := batch.ReadMarker(h, s.Bytes()); err == nil && marker.Type == batch.Abort {
				delete(aborting, h.ProducerID)
			}
			if !h.Attributes.Control() && !(h.Attributes.Transactional() && aborting[h.ProducerID]) {
				n.must(batch.Walk(h, s.Bytes()[batch.HeaderSize:], func(r *batch.Record) error {
					offset := h.BaseOffset + int64(r.OffsetDelta)
					if want := fmt.Sprint("value at ", offset); strings.TrimRight(string(r.Value), ".") != want {
						return fmt.Errorf("%q is served at offset %d", r.Value, offset)
					}
					if offset >= next {
						offsets = append(offsets, offset)
					}
					return nil
				}))
			}
			next = max(next, h.NextOffset())
		}
		if next == before {
			return nil, fmt.Errorf("a consumer stalls at offset %d", next)
		}
	}
	return offsets, nil
}

func readSpan(span seglog.Span) []byte {
	defer span.Release()
	b := make([]byte, span.Length)
	if span.Length > 0 {
		_, _ = span.File.ReadAt(b, span.Position)
	}
	return b
}

// content is the bytes of all segments.
func (n *node) content() (all []byte) {
	for _, f := range n.files() {
		if strings.HasSuffix(f.Name, ".log") {
			b, err := vfs.ReadFile(n.mem, f.Name, 1<<20)
			n.must(err)
			all = append(all, b...)
		}
	}
	return all
}

// isWhole checks that the node has the whole history, and that a scrub finds nothing.
func (n *node) isWhole(h *history, start int64, context string) {
	n.t.Helper()
	if rewritten, err := n.scrub(); rewritten > 0 || err != nil {
		n.t.Fatalf("%s: node %d: a second scrub rewrites %d files: %v", context, n.id, rewritten, err)
	}
	v := n.log.View()
	want, got := bytes.Join(h.batches, nil), n.content()
	deleted := 0 // bytes; the leader epochs of deleted batches are recorded nowhere else
	for _, b := range h.batches {
		if headerOf(b).LastOffset() < start {
			deleted += len(b)
		}
	}
	if len(got) != len(want) || !bytes.Equal(got[deleted:], want[deleted:]) || v.StartOffset() != start || n.log.TopicID() != testID {
		n.t.Fatalf("%s: node %d has other batches, or begins at %d; repairs: %+v", context, n.id, v.StartOffset(), n.outcomes)
	}
	for _, b := range h.batches {
		if head := headerOf(b); head.LastOffset() >= start && v.EpochFor(head.LastOffset()) != head.LeaderEpoch {
			n.t.Fatalf("%s: node %d has epoch %d at offset %d", context, n.id, v.EpochFor(head.LastOffset()), head.LastOffset())
		}
	}
	if got, err := n.consume(); err != nil || !slices.Equal(got, h.committed(start)) {
		n.t.Fatalf("%s: node %d serves %v, %v; want %v", context, n.id, got, err, h.committed(start))
	}
}
