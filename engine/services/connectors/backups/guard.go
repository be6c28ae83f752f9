package backups

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/base/backoff"
	"cairn/engine/storage/backup/objects"
)

// A request is stalled while fewer than stallBytes move in each stallInterval. That is half of the
// lowest max.bytes.per.second.
const (
	stallInterval = 5 * time.Second
	stallBytes    = 250
)

// guardedStore keeps the requests to a store within the allowance, and counts them for watch.
type guardedStore struct {
	store     objects.Store
	allowance *allowance

	begun, ended, succeeded atomic.Int64
	lastPut                 atomic.Int64 // the size of the last upload
}

func (g *guardedStore) do(ctx context.Context, bytes int, request func() error) error {
	if err := g.allowance.admit(ctx, bytes); err != nil {
		return err
	}
	g.begun.Add(1)
	defer g.ended.Add(1)
	err := request()
	if err == nil {
		g.succeeded.Add(1)
	}
	return err
}

// Put implements objects.Store.
func (g *guardedStore) Put(ctx context.Context, name string, data []byte) error {
	g.lastPut.Store(int64(len(data)))
	return g.do(ctx, len(data), func() error { return g.store.Put(ctx, name, data) })
}

// Get implements objects.Store.
func (g *guardedStore) Get(ctx context.Context, name string, bytesMax int64) (data []byte, err error) {
	err = g.do(ctx, 0, func() error {
		data, err = g.store.Get(ctx, name, bytesMax)
		return err
	})
	return data, err
}

// Probe implements objects.Store.
func (g *guardedStore) Probe(ctx context.Context, name string) error {
	return g.do(ctx, 0, func() error { return g.store.Probe(ctx, name) })
}

// List implements objects.Store.
func (g *guardedStore) List(ctx context.Context, folder string) (entries []objects.Entry, err error) {
	err = g.do(ctx, 0, func() error {
		entries, err = g.store.List(ctx, folder)
		return err
	})
	return entries, err
}

// Delete implements objects.Store.
func (g *guardedStore) Delete(ctx context.Context, name string) error {
	return g.do(ctx, 0, func() error { return g.store.Delete(ctx, name) })
}

// watch updates status.stalled until stop is called. It only reports: a request's timeout is long,
// because a target may be slow to respond.
func (s *scheduler) watch(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	s.env.Go(&watching, func() {
		var stalled time.Duration
		for {
			// A timeout is no progress: record needs the length of the stall that it ends.
			ended, succeeded, progress := s.store.ended.Load(), s.store.succeeded.Load(), s.target.progress()
			waiting := s.store.begun.Load() > ended
			if !backoff.Sleep(ctx, stallInterval) {
				return
			}
			stalled += stallInterval
			if !waiting || s.store.succeeded.Load() != succeeded || s.target.progress()-progress >= stallBytes {
				stalled = 0
			}
			s.update(func(st *status) { st.stalled = stalled })
		}
	})
	return func() {
		cancel()
		watching.Wait()
		s.update(func(st *status) { st.stalled = 0 })
	}
}

func (s *scheduler) stalled() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status.stalled
}
