// Package store keeps the registry's state in its topic. Every node reads the whole topic, and any
// node may write:
//
//  1. It reads up to the high watermark, and plans records from that state.
//  2. The partition's leader appends them only if the log still ends at that offset.
//  3. If it does not, the node starts again.
//
// So each change is planned from all earlier ones, also when the leader changes, and no ID is given
// twice. There is no election of a primary, and no lease that depends on time.
//
// The package starts no goroutine: the topic is read by the requests that need it.
package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"cairn/engine/api"
	"cairn/engine/base/backoff"
	"cairn/engine/control/metastore"
	"cairn/engine/format/schemafmt"
	"cairn/engine/kafka/catalog"
	"cairn/engine/servicekit/host"
	"cairn/engine/servicekit/lookup"
	"cairn/engine/servicekit/records"
	"cairn/engine/services/schemas/subjects"
	"cairn/platform/clock"
	"cairn/platform/heap"
)

const (
	// operationTimeout limits the retries of one call.
	operationTimeout = 12 * time.Second
	// staleWait is how long Recent tries to reach the leader.
	staleWait = 2 * time.Second
	// cacheAge is how long Cached trusts the state.
	cacheAge = 10 * time.Second
	// largeLoadBytes is the growth of the state from which the garbage of one read is released at once.
	largeLoadBytes = 2 << 20
	// collectRecords is collectEvery for reading. Garbage between the schemas would fragment the heap.
	collectRecords = 128
)

// Config configures a Store.
type Config struct {
	NodeID int32
	// Enabled allows changes. Otherwise the store never writes, and keeps no connection.
	Enabled bool
	// BytesMax limits the state for changes that add to it. Twice as much can still be loaded.
	BytesMax int64
}

// Deps are the dependencies of a Store.
type Deps struct {
	Host    *host.Host
	Tree    *metastore.Store
	Catalog func() *catalog.Snapshot
	// Sync waits until Catalog is current.
	Sync func(context.Context) error
	// HighWatermark returns the end of the topic if this node is its leader.
	HighWatermark func(*catalog.Topic) (int64, bool)
	Clock         clock.Clock
	Log           *slog.Logger
	// ClockSynchronised reports whether the wall clock is reliable.
	ClockSynchronised func() bool
}

// view is the state at one offset.
type view struct {
	subjects.State
	topic  catalog.UUID // zero if the topic does not exist
	offset int64
	writer int32 // the node that wrote the last record, or 0 if another registry did
}

// Store is one node's copy of the registry. It is safe for concurrent use.
type Store struct {
	cfg  Config
	deps Deps
	log  *topicLog

	current   atomic.Pointer[view] // nil until the topic has been read to its end
	checkedAt atomic.Int64         // when that last happened, on the monotonic clock
	rounds    atomic.Int64         // the number of reads that have begun
	unpolled  atomic.Int32         // the new IDs since the last RecordIssued
	yielding  atomic.Bool          // another node keeps losing the race to append
	created   atomic.Bool          // this node has created the topic, and not written yet

	writing   chan struct{} // held during a change; reading may be taken inside it
	changes   int           // protected by writing
	reading   chan struct{} // protects the fields below
	loading   view
	loadedAt  time.Duration // when loading began, or last reached the end
	completed int64         // the last successful round
}

// New returns a store that has read nothing yet.
func New(cfg Config, deps Deps) *Store {
	s := &Store{cfg: cfg, deps: deps, log: &topicLog{node: cfg.NodeID, deps: deps}, reading: make(chan struct{}, 1), writing: make(chan struct{}, 1)}
	if cfg.Enabled {
		deps.Host.Handle(yieldQuery, s.yield)
	}
	return s
}

// Close closes the store's connections.
func (s *Store) Close() { s.log.disconnect() }

// Enabled returns Config.Enabled.
func (s *Store) Enabled() bool { return s.cfg.Enabled }

// Exists reports whether this node knows the topic.
func (s *Store) Exists() bool { return s.log.topic() != nil }

// TopicID returns zero unless the topic exists.
func (s *Store) TopicID() catalog.UUID {
	if t := s.log.topic(); t != nil {
		return t.ID
	}
	return catalog.UUID{}
}

// Cached returns the state without any request, or nil if it may belong to a deleted topic. The
// state is fresh if it was current a few seconds ago. An enabled store is polled, so its state is as
// fresh as a request could make it.
func (s *Store) Cached() (state *subjects.State, fresh bool) {
	v, t := s.current.Load(), s.log.topic()
	if v == nil || t == nil || t.ID != v.topic {
		return nil, false
	}
	return &v.State, s.cfg.Enabled || s.deps.Clock.Now().Mono-time.Duration(s.checkedAt.Load()) < cacheAge
}

// Recent returns the state that the topic's leader has, or the last known state if there is no
// leader. On a node that is cut off, the result can therefore lack the latest changes.
func (s *Store) Recent(ctx context.Context) (*subjects.State, error) {
	if cached, _ := s.Cached(); cached == nil {
		return s.Latest(ctx)
	}
	err := retry(ctx, staleWait, s.refresh)
	if cached, _ := s.Cached(); cached != nil {
		return cached, nil
	} else if err != nil {
		return nil, err
	}
	return s.Latest(ctx)
}

// Latest returns a state with every change that was acknowledged before the call.
func (s *Store) Latest(ctx context.Context) (*subjects.State, error) {
	if err := retry(ctx, operationTimeout, s.confirm); err != nil {
		return nil, err
	}
	return &s.current.Load().State, nil
}

// confirm is like refresh, but first makes sure that this node knows the current leader.
func (s *Store) confirm(ctx context.Context) error {
	if err := s.deps.Sync(ctx); err != nil {
		return fmt.Errorf("no quorum: %w", err)
	}
	return s.refresh(ctx)
}

// refresh reads the topic to its end. Callers that wait for the same read share the next one.
func (s *Store) refresh(ctx context.Context) error {
	arrived := s.rounds.Load()
	select {
	case s.reading <- struct{}{}:
		defer func() { <-s.reading }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if s.completed > arrived {
		return nil
	}
	if !s.cfg.Enabled {
		defer s.log.disconnect()
	}
	round, before := s.rounds.Add(1), s.loading.Bytes
	if err := s.load(ctx); err != nil {
		return err
	}
	if s.loading.Bytes-before > largeLoadBytes {
		heap.Settle()
	}
	if v := s.current.Load(); v == nil || *v != s.loading {
		s.current.Store(new(s.loading))
	}
	s.completed, s.loadedAt = round, s.deps.Clock.Now().Mono
	s.checkedAt.Store(int64(s.loadedAt))
	return nil
}

func (s *Store) load(ctx context.Context) error {
	t := s.log.topic()
	switch {
	case s.deps.Catalog().Restoring:
		return subjects.Unavailable.Errorf("The schema registry is unavailable until `cairn restore` has completed")
	case t == nil:
		s.loading = view{}
		return nil
	case len(t.Partitions) != 1:
		return subjects.Unavailable.Errorf("Topic %s has %d partitions, and a schema registry needs exactly one", t.Name, len(t.Partitions))
	}
	end, err := s.log.end(ctx, t)
	if err != nil {
		return err
	}
	now := s.deps.Clock.Now().Mono
	missedTombstones := end > s.loading.offset && now-s.loadedAt > max(t.Settings.DeleteRetention, time.Minute)
	if t.ID != s.loading.topic || end < s.loading.offset || missedTombstones {
		s.loading, s.loadedAt = view{topic: t.ID}, now
	}
	if err := s.log.read(ctx, t, s.loading.offset, end, s.apply); err != nil {
		return err
	}
	s.loading.offset = end
	return nil
}

func (s *Store) apply(r *records.Record) error {
	switch {
	case r.Unreadable != "": // skipping it could give its ID to another schema
		return subjects.Unavailable.Errorf("The record at offset %d of topic %s cannot be read: %s", r.Offset, api.SchemasTopic, r.Unreadable)
	case s.loading.Bytes > 2*s.cfg.BytesMax:
		return subjects.Unavailable.Errorf("The schemas need more than %d MiB: give this node more --memory", 2*s.cfg.BytesMax>>20)
	}
	if r.Offset%collectRecords == collectRecords-1 {
		new(heap.Early).Collect()
	}
	const loggedMax = 10
	redefined := s.loading.Redefined()
	copied := schemafmt.FindHeader(r.Headers, lookup.CopyHeader) != nil
	if err := s.loading.Apply(subjects.Record{Key: r.Key, Value: r.Value, Copied: copied}); err != nil && s.loading.Skipped <= loggedMax {
		s.deps.Log.Warn("the schema registry skips a record", "topic", api.SchemasTopic, "offset", r.Offset, "error", err)
	}
	if id := s.loading.Redefined(); id != 0 && id != redefined {
		s.deps.Log.Warn("a record has replaced the schema of an ID", "topic", api.SchemasTopic, "offset", r.Offset, "id", id)
	}
	s.loading.offset, s.loading.writer = r.Offset+1, writerOf(r)
	return nil
}

// retry calls f until it succeeds or returns a *subjects.Error. Its own error is always of that type.
func retry(ctx context.Context, timeout time.Duration, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var cause error
	for {
		err := f(ctx)
		if err == nil || subjects.CodeOf(err) != 0 {
			return err
		}
		if ctx.Err() == nil {
			cause = err
		}
		pause := 100 * time.Millisecond
		if errors.Is(err, errOvertaken) {
			pause = 20 * time.Millisecond
		}
		if errors.Is(err, host.ErrClosed) || !backoff.Sleep(ctx, rand.N(pause)) {
			return subjects.Unavailable.Errorf("The schema registry cannot use topic %s: %v", api.SchemasTopic, cmp.Or(cause, err))
		}
	}
}
