package transform

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/base/backoff"
	"cairn/engine/kafka/batch"
	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/services/connect/reader"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/transform/child"
	"cairn/engine/services/connectors/transform/models"
	"cairn/engine/services/connectors/transform/steps"
	"cairn/engine/storage/hold"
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
	schemas     schemaSet
	transaction *transaction
	owner       *kafkaclient.Client // has full access
	rules       map[string]*rules
	stateID     [16]byte
	stepsID     string
	tails       tails

	// totals include the open transaction, and saved are those of the last checkpoint.
	totals, saved Totals
	// counts are those of the open transaction, except that Harm is a total.
	counts       steps.Counts
	writtenBytes int64         // in the open transaction
	dirty        bool          // there is something to commit
	measured     int64         // totals.Read when the child's memory was last measured
	repeated     int64         // the records that a restore may repeat
	nextRefresh  time.Duration // on the monotonic clock
	cadence      cadence

	garbage  heap.Early
	streamer batch.Streamer
	batch    pending
	batchMax int
	nowMs    int64 // the time of the current call of the child
}

// run processes the input until an error occurs.
func (s *session) run() error {
	timer := time.NewTimer(0)
	defer timer.Stop()
	err := s.refresh()
	for err == nil {
		wake := s.nextRefresh
		if s.dirty {
			wake = min(wake, s.commitDue())
		}
		timer.Reset(wake - s.now())
		select {
		case w := <-s.input.Woken:
			err = s.accept(w)
		case <-timer.C:
		case <-s.ctx.Done():
			err = s.ctx.Err()
		}
		if err == nil && s.now() >= s.nextRefresh {
			if err = s.refresh(); err == nil {
				err = s.measure(false)
			}
		}
		if err == nil {
			err = s.commitIfDue()
		}
	}
	return err
}

func (s *session) now() time.Duration { return s.env.Clock.Now().Mono }

// refresh checks the creator's rights, follows the input's leaders, and repairs the positions.
func (s *session) refresh() error {
	s.nextRefresh = s.now() + refreshInterval
	topics, err := s.identity.authorize(s.ctx, &s.spec)
	if err != nil {
		return err
	}
	source := topics[s.spec.From]
	if source.Err != nil || source.ID != s.input.id {
		return errRestart
	}
	if err := s.spec.checkInput(len(source.Leaders)); err != nil {
		return task.Permanent(err)
	}
	s.status.set(noteLag, "")
	if lag := s.input.lag(); lag > lagNoteMin {
		s.status.set(noteLag, fmt.Sprintf("it is %d records behind its input", lag))
	}
	s.verifyOutputs(topics)
	s.input.follow(source)
	_ = s.repair() // the other partitions continue, and reportInput shows it
	if err := s.planGrowth(source); err != nil {
		return err
	}
	s.reportInput()
	s.watch(0)
	return nil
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
func (s *session) accept(w *reader.Watch[*partition]) (err error) {
	if err := s.noticeGrowth(); err != nil {
		return err
	}
	delay, behind, checked := gatherDelay, false, false
	for _, res := range s.input.Finish(w) {
		p := res.Partition
		if res.Err != nil {
			delay = max(delay, s.readFailed(p, fmt.Errorf("read %s: %w", p, res.Err)))
		}
		if res.Response == nil {
			continue
		}
		if p.failures = 0; !checked && (len(res.Response.RecordBatches) > 0 || p.waiting) {
			checked, err = true, cmp.Or(s.refreshModels(), s.confirmSchemas())
		}
		if err == nil {
			err = s.consume(&res)
		}
		if err == nil && p.At.Offset >= p.Latest {
			err = s.closeIdle(p, w.Received)
		}
		if err != nil {
			return err
		}
		behind = behind || p.At.Offset < p.Latest
	}
	s.env.Meters.BacklogRecords.Store(s.input.lag())
	if s.reportInput(); behind {
		s.garbage.Collect()
		delay, s.cadence.backlog = 0, true
	} else {
		s.input.Release() // an idle transform keeps no buffer
	}
	s.watch(delay)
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

func (s *session) commitDue() time.Duration {
	earliest := s.nextCommit
	if s.env.SharesCommits(IntervalSetting) {
		earliest = s.cadence.share(earliest)
	}
	return s.cadence.due(earliest, s.totals.Read-s.saved.Read, s.transaction.open)
}

func (s *session) commitIfDue() error {
	if !s.dirty || s.now() < s.commitDue() {
		return nil
	}
	return s.commit()
}

// commit adds the changed state and a checkpoint to the transaction, and commits it as soon as the
// interval allows. No batch may be pending.
func (s *session) commit() error {
	if !backoff.Sleep(s.ctx, max(s.nextCommit-s.now(), 0)) {
		return s.ctx.Err()
	}
	slow := time.AfterFunc(refreshInterval, func() {
		s.status.set(noteCommit, "a commit is waiting for the brokers; an output may lack replicas or disk space")
	})
	defer s.status.set(noteCommit, "")
	defer slow.Stop()
	if err := s.trackOutputs(); err != nil {
		return err
	}
	if err := s.child.Changes(s.saveEntry); err != nil {
		return err
	}
	summary, err := s.child.Summarize(missingRecordsMin)
	if err != nil {
		return err
	}
	c := checkpoint{
		Topic: s.spec.From, TopicID: s.input.id[:], StateID: s.stateID[:], Totals: s.totals, TimeMs: s.env.Clock.Now().Wall.UnixMilli(),
		Harm: s.counts.Harm, Checksum: &summary.Checksum, Survey: summary.Survey, Open: summary.Open,
		Ordered: s.input.growth.ordered, KeysMove: s.input.growth.keysMove, Tails: s.tails,
		Steps: s.stepsID, FormerDefaults: s.env.FormerDefaults,
	}
	for _, p := range s.input.partitions {
		c.Offsets, c.Records, c.Proofs = append(c.Offsets, p.At.Offset), append(c.Records, p.At.Records), append(c.Proofs, p.Proof())
		if p.unconfirmed {
			c.Unconfirmed = append(c.Unconfirmed, p.index)
		}
	}
	value, _ := json.Marshal(c) // it has only numbers and strings
	err = s.transaction.produce(s.ctx, &kgo.Record{Topic: s.stateTopic(), Key: []byte(checkpointKey), Value: value, Timestamp: s.env.Clock.Now().Wall})
	if err == nil {
		err = s.transaction.commit(s.ctx)
	}
	if s.nextCommit = s.now() + s.spec.Interval; err != nil {
		return err
	}
	s.cadence.onCommit(s.env.Clock.Now(), s.spec.Interval)
	s.status.setSummary(summary)
	s.committed()
	return nil
}

func (s *session) saveEntry(partition int32, key, value []byte) error {
	return s.transaction.produce(s.ctx, &kgo.Record{Topic: s.stateTopic(), Key: entryKey(partition, key), Value: value, Timestamp: s.env.Clock.Now().Wall})
}

// committed publishes what a commit has made durable.
func (s *session) committed() {
	for _, p := range s.input.partitions {
		p.committed = p.At.Offset
		s.suspects.committed(p.index, p.At.Offset)
	}
	m := s.env.Meters
	m.Records.Add(s.totals.Written - s.saved.Written)
	m.Bytes.Add(s.writtenBytes)
	m.DeadLetters.Add(s.totals.Errors - s.saved.Errors)
	m.BacklogRecords.Store(s.input.lag())
	s.settle()
	s.status.commit(s.totals)
	s.saved, s.writtenBytes, s.dirty = s.totals, 0, false
	s.earlierBroken = false
	s.keep()
}

// keep moves the retention hold to the positions, which must be committed.
func (s *session) keep() {
	if !s.env.Config.Bool(HoldSetting) {
		return
	}
	positions := make([]hold.Position, len(s.input.partitions))
	for i, p := range s.input.partitions {
		positions[i] = p.Held()
	}
	s.env.Holder.Keep(positions)
}
