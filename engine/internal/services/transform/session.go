package transform

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/broker/batch"
	"cairn/engine/internal/hold"
	"cairn/engine/internal/services/connect/kafkaclient"
	"cairn/engine/internal/services/connect/task"
	"cairn/engine/internal/services/transform/child"
	"cairn/engine/internal/services/transform/models"
	"cairn/platform/heap"
)

const (
	// refreshInterval is how often a session looks for new partitions, and checks the creator's rights
	// while it writes nothing.
	refreshInterval = 10 * time.Second
	// idleInterval is how often idle windows are closed.
	idleInterval = time.Second
	// gatherDelay separates the fetches at the end of the input, so that each brings several records.
	gatherDelay = 100 * time.Millisecond
)

// session is one child and one producer, from the loading of a checkpoint to the first error.
type session struct {
	*runner
	ctx         context.Context
	identity    *identity
	input       *input
	child       *child.Process
	models      modelSet
	transaction *transaction
	owner       *kafkaclient.Client // has full access
	rules       map[string]*rules
	stateID     [16]byte

	// totals include the open transaction, and saved are those of the last checkpoint.
	totals, saved Totals
	writtenBytes  int64 // in the open transaction
	dirty         bool  // there is something to commit
	measured      int64 // totals.Read when the child's memory was last measured

	garbage  heap.Early
	streamer batch.Streamer
	batch    pending
	batchMax int
	nowMs    int64 // the time of the current call of the child
}

// run processes the input until an error occurs.
func (s *session) run() error {
	refresh, commit := time.NewTicker(refreshInterval), time.NewTimer(0)
	defer refresh.Stop()
	defer commit.Stop()
	_, err := s.refresh()
	for err == nil {
		if commit.Stop(); s.dirty {
			commit.Reset(s.nextCommit - s.now())
		}
		select {
		case f := <-s.input.fetched:
			err = s.accept(f)
		case <-commit.C:
		case <-refresh.C:
			if _, err = s.refresh(); err == nil {
				err = s.measure(false)
			}
		case <-s.ctx.Done():
			err = s.ctx.Err()
		}
		if err == nil {
			err = s.commitIfDue()
		}
	}
	return err
}

func (s *session) now() time.Duration { return s.env.Clock.Now().Mono }

// refresh checks the creator's rights and follows the input's leaders. It reports whether it has
// replaced the fetches.
func (s *session) refresh() (restarted bool, err error) {
	topics, err := s.identity.authorize(s.ctx, &s.spec)
	if err != nil {
		return false, err
	}
	source := topics[s.spec.From]
	if source.Err != nil || source.ID != s.input.id {
		return false, errRestart
	}
	s.status.set(noteLag, "")
	if lag := s.input.lag(); lag > lagNoteMin {
		s.status.set(noteLag, fmt.Sprintf("it is %d records behind its input", lag))
	}
	return s.input.follow(s.ctx, source), nil
}

// authorize checks the creator's rights before a write.
func (s *session) authorize(ctx context.Context) error {
	topics, err := s.identity.authorize(ctx, &s.spec)
	if err == nil && outputError(&s.spec, topics) != nil {
		return errRestart // the next session creates the topic as the creator
	}
	return err
}

// accept processes a fetch's response, and starts its next request.
func (s *session) accept(f *fetch) error {
	failure, behind, checked := f.err, false, false
	for i, result := range f.results {
		if result == nil {
			continue
		}
		p, err := f.partitions[i], kerr.ErrorForCode(result.ErrorCode)
		if errors.Is(err, kerr.OffsetOutOfRange) {
			err, behind = s.skipDeleted(p), true
			if err == nil {
				continue
			}
		}
		if err != nil {
			failure = fmt.Errorf("read %s-%d: %w", s.spec.From, p.index, err)
			continue
		}
		p.end = result.LastStableOffset
		if !checked && (len(result.RecordBatches) > 0 || p.waiting) {
			checked, err = true, s.refreshModels()
		}
		if err == nil {
			err = s.consume(p, result)
		}
		if err == nil && p.offset >= p.end {
			err = s.closeIdle(p, f.received)
		}
		if err != nil {
			return err
		}
		behind = behind || p.offset < p.end
	}
	s.env.Meters.BacklogRecords.Store(s.input.lag())
	if f.results = nil; behind {
		s.garbage.Collect()
	} else {
		f.buffer = nil // an idle transform keeps no buffer
	}
	return s.fetchAgain(f, failure, behind)
}

func (s *session) fetchAgain(f *fetch, failure error, behind bool) error {
	var delay time.Duration
	switch {
	case failure != nil:
		if f.failures++; f.failures > 3 {
			s.status.set(noteInput, "cannot read the input at the moment: "+failure.Error())
		}
		if restarted, err := s.refresh(); restarted || err != nil {
			s.status.set(noteInput, "")
			return err
		}
		delay = min(task.Backoff(f.failures), 2*time.Second)
	case f.failures > 0:
		f.failures = 0
		s.status.set(noteInput, "")
	case !behind:
		delay = gatherDelay
	}
	s.input.next(f, delay)
	return nil
}

// skipDeleted moves a position that is outside the log to the log's start.
func (s *session) skipDeleted(p *partition) error {
	start, err := s.input.lookup(s.ctx, []*partition{p}, kafkaclient.Earliest)
	if err != nil {
		return err
	}
	if lost := start[0] - p.offset; lost > 0 {
		s.totals.Lost += lost
		p.records += lost
		s.env.Log.Warn("records were deleted before a transform could read them", "topic", s.spec.From, "partition", p.index, "offsets", lost)
	} else {
		end, err := s.input.lookup(s.ctx, []*partition{p}, kafkaclient.Latest)
		if err != nil || end[0] >= p.offset {
			return errors.Join(err, kerr.OffsetOutOfRange)
		}
		// An unclean election has truncated the log. New records may have replaced any of the old ones.
		s.env.Log.Warn("the position is past the end of the partition; reading it from its start", "topic", s.spec.From, "partition", p.index, "offset", p.offset)
		delete(s.suspects, p.index)
		p.records = 0
	}
	p.offset, s.dirty = start[0], true
	return nil
}

// refreshModels loads the models that were replaced. It runs after each fetch, so that every record
// that was produced after an upload is scored by the new model.
func (s *session) refreshModels() error {
	if len(s.spec.Outline.Models()) == 0 {
		return nil
	}
	topics, err := s.owner.Metadata(s.ctx, []string{models.Topic})
	if err == nil {
		index := &kafkaclient.Lookup{
			Partition: kafkaclient.Partition{Topic: models.Topic, Index: models.IndexPartition},
			Broker:    topics[models.Topic].LeaderOf(models.IndexPartition).Broker, Timestamp: kafkaclient.Latest,
		}
		if s.owner.ListOffsets(s.ctx, []*kafkaclient.Lookup{index}, true); index.Err == nil && index.Offset == s.models.end {
			return nil
		}
	}
	if err = s.models.load(s.ctx, s.child, s.identity.caller()); errors.Is(err, models.ErrReplaced) {
		return errRestart
	}
	return err
}

func (s *session) commitIfDue() error {
	if !s.dirty || s.now() < s.nextCommit {
		return nil
	}
	return s.commit()
}

// commit adds the changed state and a checkpoint to the transaction, and commits it as soon as the
// interval allows. No batch may be pending.
func (s *session) commit() error {
	if !task.Sleep(s.ctx, max(s.nextCommit-s.now(), 0)) {
		return s.ctx.Err()
	}
	slow := time.AfterFunc(refreshInterval, func() {
		s.status.set(noteCommit, "a commit is waiting for the brokers; an output may lack replicas or disk space")
	})
	defer s.status.set(noteCommit, "")
	defer slow.Stop()
	if err := s.child.Changes(s.saveEntry); err != nil {
		return err
	}
	c := checkpoint{Topic: s.spec.From, TopicID: s.input.id[:], StateID: s.stateID[:], Totals: s.totals, TimeMs: s.env.Clock.Now().Wall.UnixMilli()}
	for _, p := range s.input.partitions {
		c.Offsets, c.Records = append(c.Offsets, p.offset), append(c.Records, p.records)
	}
	value, _ := json.Marshal(c) // it has only numbers and strings
	err := s.transaction.produce(s.ctx, &kgo.Record{Topic: s.stateTopic(), Key: []byte(checkpointKey), Value: value})
	if err == nil {
		err = s.transaction.commit(s.ctx)
	}
	if s.nextCommit = s.now() + s.spec.Interval; err != nil {
		return err
	}
	s.committed()
	return nil
}

func (s *session) saveEntry(partition int32, key, value []byte) error {
	return s.transaction.produce(s.ctx, &kgo.Record{Topic: s.stateTopic(), Key: entryKey(partition, key), Value: value})
}

// committed publishes what a commit has made durable.
func (s *session) committed() {
	for _, p := range s.input.partitions {
		p.committed = p.offset
		s.suspects.committed(p.index, p.offset)
	}
	m := s.env.Meters
	m.Records.Add(s.totals.Written - s.saved.Written)
	m.Bytes.Add(s.writtenBytes)
	m.DeadLetters.Add(s.totals.Errors - s.saved.Errors)
	m.Lost.Add(s.totals.Lost - s.saved.Lost)
	m.BacklogRecords.Store(s.input.lag())
	if s.totals.Lost > s.saved.Lost {
		s.status.set(noteLost, fmt.Sprintf("records were deleted before it could read them (%d in all); pause and resume it to clear this finding", s.totals.Lost))
	}
	if s.totals.Evicted > s.saved.Evicted {
		s.status.set(noteEvicted, "a step has more keys than its max_keys, and so evicts some; raise max_keys")
	}
	s.status.commit(s.totals)
	s.saved, s.writtenBytes, s.dirty = s.totals, 0, false
	s.keep()
}

// keep moves the retention hold to the committed offsets.
func (s *session) keep() {
	if !s.env.Config.Bool(HoldSetting) {
		return
	}
	positions := make([]hold.Position, len(s.input.partitions))
	for i, p := range s.input.partitions {
		positions[i] = hold.Position{Partition: hold.Partition{TopicID: s.input.id, Index: p.index}, Offset: p.committed, Records: p.records}
	}
	s.env.Holder.Keep(positions)
}
