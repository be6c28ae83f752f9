package store

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"cairn/engine/api"
	"cairn/engine/base/backoff"
	"cairn/engine/kafka/catalog"
	"cairn/engine/services/schemas/subjects"
	"cairn/platform/heap"
)

// The leader's own node sees each append first, and so would win every race while it has requests. A
// node that has lost lossesMax times asks the winner to wait for yieldPause before its next change.
const (
	yieldQuery = "schemas.yield"
	yieldPause = 100 * time.Millisecond
	lossesMax  = 8
)

// collectEvery is the number of changes between two looks at the heap. Parsing leaves 100 KB of
// garbage for a small schema, so a bulk import would otherwise double the memory of its schemas.
const collectEvery = 8

// Plan returns the records of a change, or none if there is nothing to do. It may be called again
// with a later state. Its errors must wrap a *subjects.Error.
type Plan func(*subjects.State) ([]subjects.Record, error)

// change is a call of Store.Change.
type change struct {
	plan    Plan
	state   *subjects.State // from which records and err were planned
	records []subjects.Record
	err     error
	losses  int
	unknown bool // an append has failed, but may have reached the log
}

func (c *change) replan(state *subjects.State) (writes bool) {
	if state != c.state {
		c.state = state
		c.records, c.err = c.plan(state)
	}
	return c.err == nil && len(c.records) > 0
}

// Change appends a plan's records atomically, and returns the resulting state once they are
// acknowledged. After an error with the code subjects.Unavailable, they may still take effect.
func (s *Store) Change(ctx context.Context, plan Plan) (*subjects.State, error) {
	if !s.cfg.Enabled {
		return nil, ErrDisabled
	}
	ctx, cancel := context.WithTimeout(ctx, operationTimeout)
	defer cancel()
	state, err := s.Recent(ctx)
	if err != nil {
		return nil, err
	}
	c := &change{plan: plan}
	if !c.replan(state) && c.err == nil {
		return state, nil // producers that register a known schema need no quorum
	}
	select {
	case s.writing <- struct{}{}:
		defer func() { <-s.writing }()
	case <-ctx.Done():
		return nil, subjects.Unavailable.Errorf("The schema registry timed out waiting for earlier changes")
	}
	if s.yielding.Swap(false) {
		backoff.Sleep(ctx, yieldPause)
	}
	err = retry(ctx, operationTimeout, func(ctx context.Context) error { return s.attempt(ctx, c) })
	if err != nil && c.unknown {
		err = subjects.Unavailable.Errorf("The change may or may not have taken effect. %v", err)
	}
	if s.changes++; s.changes%collectEvery == 0 {
		new(heap.Early).Collect() // the count limits the rate, in place of the interval of one Early
	}
	return c.state, err
}

// ErrDisabled is the error of a change on a node without the registry.
var ErrDisabled error = &subjects.Error{
	Code: subjects.NotPermitted, Message: "The schema registry is disabled on this node: start the node with --schema-registry-listen :8081",
}

func (s *Store) attempt(ctx context.Context, c *change) error {
	if err := s.confirm(ctx); err != nil {
		return err
	}
	issued, err := s.Issued()
	if err != nil {
		return err
	}
	v := s.current.Load()
	skipped, err := s.skipped(ctx, issued)
	if err != nil {
		return err
	}
	if !c.replan(v.Reserving(max(issued, skipped))) {
		return c.err
	}
	after := v.State
	for _, r := range c.records {
		if err := after.Apply(r); err != nil {
			return err
		}
	}
	if after.Bytes > max(v.Bytes, s.cfg.BytesMax) {
		return subjects.NotPermitted.Errorf("The schemas have reached this node's limit of %d MiB: delete subjects permanently (`cairn doctor` names the largest), or give the nodes more --memory", s.cfg.BytesMax>>20)
	}
	t, err := s.prepare(ctx, v)
	if err != nil {
		return err
	}
	switch err := s.log.write(ctx, t, v.offset, c.records); {
	case errors.Is(err, errOvertaken):
		if c.losses++; c.losses%lossesMax == 0 && v.writer != s.cfg.NodeID {
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			_ = s.deps.Host.Query(ctx, v.writer, yieldQuery, nil, new(bool)) // it only improves fairness
		}
		return err
	case err != nil:
		c.unknown = true
		return err
	}
	c.state = &after
	s.created.Store(false)
	if issued > v.HighestID() { // the append has proved that v was the latest state
		_ = s.RecordLoss(ctx, v.HighestID()+1, issued) // the change itself has succeeded
	}
	if after.HighestID() > issued && s.unpolled.Add(1) <= promptRecordsMax {
		_ = s.raiseIssued(ctx, after.HighestID()) // otherwise the next poll records it
	}
	_ = s.refresh(ctx) // for Cached; the change is complete in any case
	return nil
}

// prepare returns the topic to which the view belongs, once it is safe to write there.
func (s *Store) prepare(ctx context.Context, v *view) (*catalog.Topic, error) {
	if err := s.CheckWritable(ctx); err != nil {
		return nil, err
	}
	t := s.log.topic()
	if t == nil {
		if err := s.log.create(ctx); err != nil {
			return nil, err
		}
		s.created.Store(true)
	}
	if t == nil || t.ID != v.topic {
		return nil, errOvertaken
	}
	return t, s.log.adopt(ctx, t)
}

// CheckWritable returns a *subjects.Error if another registry rules out changes.
// Any other error means that this is not known.
func (s *Store) CheckWritable(ctx context.Context) error {
	// A group does not name its topic. So it counts only if cairn was not the last to write.
	if v := s.current.Load(); v == nil || v.writer != 0 || !s.Exists() || v.offset == 0 && s.created.Load() {
		return nil
	}
	group, err := s.log.otherRegistry(ctx)
	if group != "" {
		return subjects.NotPermitted.Errorf("The schema registry is read-only, because another registry (group %.200q) uses topic %s: stop that registry first", group, api.SchemasTopic)
	}
	return err
}

func (s *Store) yield(json.RawMessage) (any, error) {
	s.yielding.Store(true)
	return true, nil
}
