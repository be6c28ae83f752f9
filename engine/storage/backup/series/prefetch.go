package series

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"cairn/engine/storage/backup/objects"
)

// prefetchBytesMax limits the objects that are requested and not yet used, apart from the next one.
const prefetchBytesMax = 16 << 20

// prefetcher is a Store that knows in which order objects will probably be read, and requests the
// next ones in parallel. It does so only while the reader skips few of them, because a chain with
// merged links needs few of a series' indexes. Only one goroutine may read the queued objects.
type prefetcher struct {
	objects.Store
	ctx       context.Context
	requests  int
	bytesMax  int64           // of one object
	queue     []objects.Entry // with full names
	positions map[string]int  // in the queue

	last    int // the position of the previous read
	started map[int]chan fetched
	bytes   int64 // of the started requests
}

type fetched struct {
	data []byte
	err  error
}

// prefetching returns a view of the repository that prefetches. The caller must call stop.
func (r *Repository) prefetching(ctx context.Context, queue []objects.Entry, bytesMax int64) (_ *Repository, stop func()) {
	if r.Requests < 2 {
		return r, func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	p := &prefetcher{
		Store: r.Store, ctx: ctx, requests: r.Requests, bytesMax: bytesMax, queue: queue,
		positions: make(map[string]int, len(queue)), last: -r.Requests, started: map[int]chan fetched{},
	}
	for i, e := range queue {
		p.positions[e.Name] = i
	}
	view := *r
	view.Store = p
	return &view, func() {
		cancel()
		p.discardBefore(len(queue))
	}
}

func (r *Repository) prefetchingManifests(ctx context.Context, series string, numbers []int64) (_ *Repository, stop func()) {
	queue := make([]objects.Entry, len(numbers))
	for i, number := range numbers {
		queue[i].Name = manifestName(series, number)
	}
	return r.prefetching(ctx, queue, documentBytesMax)
}

// prefetchingIndexes lists the indexes, because a chain reveals only one at a time.
func (r *Repository) prefetchingIndexes(ctx context.Context, series string) (_ *Repository, stop func(), err error) {
	var listed map[Ref]objects.Entry
	if r.Requests > 1 {
		if listed, err = r.list(ctx, series, indexesFolder); err != nil {
			return nil, nil, err
		}
	}
	var queue []objects.Entry
	for _, ref := range newestFirst(listed) {
		queue = append(queue, objects.Entry{Name: ref.in(series, indexesFolder), Bytes: listed[ref].Bytes})
	}
	r, stop = r.prefetching(ctx, queue, documentBytesMax)
	return r, stop, nil
}

func newestFirst(listed map[Ref]objects.Entry) []Ref {
	return slices.SortedFunc(maps.Keys(listed), func(a, b Ref) int { return cmp.Compare(b, a) })
}

// Get implements objects.Store.
func (p *prefetcher) Get(ctx context.Context, name string, bytesMax int64) ([]byte, error) {
	i, queued := p.positions[name]
	if !queued {
		return p.Store.Get(ctx, name, bytesMax)
	}
	p.discardBefore(i)
	near := max(i-p.last, p.last-i) <= p.requests/2
	p.last = i
	p.start(i)
	for j := i + 1; near && j < min(i+p.requests, len(p.queue)) && len(p.started) < p.requests; j++ {
		if p.started[j] == nil && p.queue[j].Bytes > prefetchBytesMax-p.bytes {
			break
		}
		p.start(j)
	}
	result := p.take(i)
	return result.data, result.err
}

func (p *prefetcher) start(i int) {
	if p.started[i] != nil {
		return
	}
	done := make(chan fetched, 1)
	p.started[i], p.bytes = done, p.bytes+p.queue[i].Bytes
	go func() {
		data, err := p.Store.Get(p.ctx, p.queue[i].Name, p.bytesMax)
		done <- fetched{data, err}
	}()
}

func (p *prefetcher) take(i int) fetched {
	result := <-p.started[i]
	delete(p.started, i)
	p.bytes -= p.queue[i].Bytes
	return result
}

// discardBefore waits for the skipped requests. Canceling them would close their connections.
func (p *prefetcher) discardBefore(position int) {
	for i := range p.started {
		if i < position {
			p.take(i)
		}
	}
}

// readPacks passes the intact packs to use, and adds the others to the damage. It sorts the list.
func (r *Repository) readPacks(ctx context.Context, series string, packs []Ref, listed map[Ref]objects.Entry, damage *Damage, progress Progress, use func(Ref, []byte) error) error {
	slices.Sort(packs)
	var queue []objects.Entry
	var total, done, bytes int64
	sizeOf := func(ref Ref) int64 { return cmp.Or(max(listed[ref].Bytes, 0), packBytes) }
	for _, ref := range packs {
		if total += sizeOf(ref); ref.run() > 0 { // getHashed refuses the others
			queue = append(queue, objects.Entry{Name: ref.in(series, packsFolder), Bytes: sizeOf(ref)})
		}
	}
	r, stop := r.prefetching(ctx, queue, packBytesMax)
	defer stop()
	for _, ref := range packs {
		data, err := r.getHashed(ctx, series, packsFolder, ref, packBytesMax)
		if err == nil {
			err = use(ref, data)
		} else if errors.Is(err, objects.ErrDenied) && r.mayReadPacks(ctx, series, packs) {
			err = named(ref.in(series, packsFolder), errForbidden)
		}
		if err := damage.add(err); err != nil {
			return err
		}
		done, bytes = done+sizeOf(ref), bytes+int64(len(data))
		progress(bytes, float64(done)/float64(total))
	}
	return nil
}

// mayReadPacks reports whether the oldest or the newest pack can be read now. A denial then concerns
// single objects, such as those of a retired KMS key, and not the credentials.
func (r *Repository) mayReadPacks(ctx context.Context, series string, packs []Ref) bool {
	return slices.ContainsFunc([]Ref{packs[len(packs)-1], packs[0]}, func(ref Ref) bool {
		return ref.run() > 0 && r.Store.Probe(ctx, ref.in(series, packsFolder)) == nil
	})
}
