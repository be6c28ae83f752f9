package series

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"cairn/engine/storage/backup/archive"
	"cairn/engine/storage/backup/objects"
)

// distant is a store that counts requests, and delays each one. Like S3, it lists and deletes up to
// 1,000 objects with one request.
type distant struct {
	*memory
	delay    time.Duration
	noBulk   bool
	requests atomic.Int64
}

func (d *distant) send(requests int) {
	d.requests.Add(int64(requests))
	time.Sleep(time.Duration(requests) * d.delay)
}

func (d *distant) Get(ctx context.Context, name string, bytesMax int64) ([]byte, error) {
	d.send(1)
	return d.memory.Get(ctx, name, bytesMax)
}

func (d *distant) List(ctx context.Context, folder string) ([]objects.Entry, error) {
	entries, err := d.memory.List(ctx, folder)
	d.send(1 + len(entries)/1000)
	return entries, err
}

func (d *distant) Delete(ctx context.Context, name string) error {
	d.send(1)
	return d.memory.Delete(ctx, name)
}

func (d *distant) DeleteAll(ctx context.Context, names []string) (err error) {
	if d.noBulk {
		return errors.ErrUnsupported
	}
	d.send(1 + len(names)/1000)
	for _, name := range names {
		err = errors.Join(err, d.memory.Delete(ctx, name))
	}
	return err
}

func TestUnchangedMetadataIsReused(t *testing.T) {
	s, random := newSite(t, 1), rand.NewChaCha8([32]byte{})
	for i := range 250 {
		s.own = append(s.own, archive.Znode{Path: fmt.Sprint("/cairn/mqtt-retained/", i), Data: make([]byte, 2000)})
		random.Read(s.own[i].Data)
	}
	upload := func() int {
		s.uploaded = 0
		s.run()
		return s.uploaded
	}
	first, idle := upload(), upload()
	s.own[100].Data[0]++
	s.own = s.own[1:]
	if changed := upload(); first < 500_000 || idle > 4000 || changed > first/5 {
		t.Errorf("the first run uploads %d bytes, an idle one %d, and one with two changes %d", first, idle, changed)
	}
	must(s.Prune(t.Context(), 1, 0, false))
	s.restore(0, 0)

	// 4e93a59a does not know the sections, and reads the packs as one stream.
	m := must(s.manifest(t.Context(), s.state.Series, 3))
	m.Sections = nil
	s.store.objects[manifestName(m.Series, 3)] = must(encodeManifest(m, "key"))
	s.restore(0, 0)
}

func TestSmallPartsAreRenewed(t *testing.T) {
	s := newSite(t, 1)
	s.own = []archive.Znode{{Path: "/cairn/mqtt-retained/large", Data: make([]byte, wholeBytesMax)}}
	s.runs(renewalRuns + 1)
	first, last := must(s.manifest(t.Context(), s.state.Series, 1)), must(s.manifest(t.Context(), s.state.Series, renewalRuns+1))
	for i, section := range last.Sections {
		if reused := last.Metadata[i] == first.Metadata[i]; reused != (section == "/cairn/mqtt-retained") {
			t.Errorf("%s: reused is %v", section, reused)
		}
	}
}

func TestMergesBoundTheChain(t *testing.T) {
	for compacted, want := range map[bool]int{false: 4 + 9, true: 1 + 9} {
		s := newSite(t, 2)
		s.mergeIndexes, s.compacted = 10, compacted
		s.runs(50)
		before := len(s.store.objects)
		if s.run(); len(s.store.objects) != before+2 {
			t.Errorf("an idle run adds %d objects", len(s.store.objects)-before)
		}
		store := &distant{memory: s.store, noBulk: compacted}
		s.Store, s.Requests = store, 4
		must(s.Prune(t.Context(), 1, 0, false))
		if !compacted && store.requests.Load() > 40 {
			t.Errorf("pruning takes %d requests", store.requests.Load())
		}
		if got := len(must(s.list(t.Context(), s.state.Series, indexesFolder))); got != want {
			t.Errorf("compacted=%v: %d indexes are left, want %d", compacted, got, want)
		}
		s.restore(0, 50)
	}
}

func TestMergesStayWithinTheCredit(t *testing.T) {
	small := Position{Index: "x", Offset: 9, Links: 200, Bytes: 200 * smallLinkBytes / 2}
	with := func(change func(*Position)) Position {
		p := small
		change(&p)
		return p
	}
	s := State{Indexes: 200, Positions: map[Key]Position{
		"a": small, "b": small, "c": small,
		"cheap":         with(func(p *Position) { p.Mark.Bytes = p.Bytes - 1 }),
		"large links":   with(func(p *Position) { p.Bytes, p.Links = 3*smallLinkBytes, 2 }),
		"one link":      with(func(p *Position) { p.Bytes, p.Links = 1, 1 }),
		"expired":       with(func(p *Position) { p.Bytes, p.Start = 1, 5 }),
		"was compacted": with(func(p *Position) { p.Bytes, p.Mark = 1, noMark }),
	}}
	if got := fmt.Sprint(s.chooseMerges(nil)); got != "map[a:true cheap:true]" || s.Credit != small.Bytes-1 {
		t.Errorf("got %s, and a credit of %d", got, s.Credit)
	}
}

func TestDeleteSeries(t *testing.T) {
	s, ctx := newSite(t, 1), t.Context()
	s.runs(3)
	ended := s.state.Series
	s.Series = ended
	if _, err := s.DeleteSeries(ctx, false, false); !errors.Is(err, ErrMaybeInUse) {
		t.Errorf("the only series: %v", err)
	}
	s.state = NewState(hour(0))
	s.state.Next = 4 // for a later time
	s.runs(1)
	before := len(s.store.objects)
	if p := must(s.DeleteSeries(ctx, false, true)); p.Runs != 3 || len(s.store.objects) != before {
		t.Errorf("the dry run reports %+v", p)
	}
	if p := must(s.DeleteSeries(ctx, false, false)); len(must(s.store.List(ctx, ended))) > 0 || p.Runs+p.Objects != before-len(s.store.objects) {
		t.Errorf("the deletion reports %+v", p)
	}
	for _, s.Series = range []string{ended, "..", ""} {
		if _, err := s.DeleteSeries(ctx, true, false); !strings.Contains(fmt.Sprint(err), "has no series") {
			t.Errorf("%q: %v", s.Series, err)
		}
	}
	s.restore(0, 4)
}

// BenchmarkYear restores a year of hourly runs with 12 partitions, at 50 ms for each request. Without
// merges, the series has the objects that 4e93a59a writes. That release also reads sequentially, which
// is not awaited here, but calculated from the number of requests.
func BenchmarkYear(b *testing.B) {
	const runs, delay = 8760, 50 * time.Millisecond
	for _, c := range []struct {
		name         string
		mergeIndexes int
	}{{"merged", 0}, {"unmerged", math.MaxInt32}} {
		b.Run(c.name, func(b *testing.B) {
			s := newSite(b, 12)
			s.mergeIndexes = c.mergeIndexes
			s.runs(runs)
			sequential, parallel := &distant{memory: s.store}, &distant{memory: s.store, delay: delay}
			s.Store = sequential
			s.restore(0, runs)
			s.Store, s.Requests = parallel, 32
			for b.Loop() {
				s.restore(0, runs)
			}
			b.ReportMetric(float64(parallel.requests.Load())/float64(b.N), "requests")
			b.ReportMetric(float64(sequential.requests.Load())*delay.Seconds(), "sequential-s")
			b.ReportMetric(float64(s.uploaded)/1e6, "uploaded-MB")
			pruning := &distant{memory: s.store}
			s.Store = pruning
			must(s.Prune(b.Context(), 720, 0, false))
			b.ReportMetric(float64(pruning.requests.Load()), "prune-requests")
		})
	}
}
