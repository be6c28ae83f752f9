package auditor

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/base/limits"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
	"cairn/engine/servicekit/localtopic"
	"cairn/engine/servicekit/records"
	"cairn/engine/services/audit"
)

const (
	// frontierHeader holds the hashes of a checkpoint's Tree.Frontier, from which a verifier can
	// continue without the earlier records.
	frontierHeader = "cairn.audit.subtrees"
	// publishTimeout limits the wait for the topic of the checkpoints.
	publishTimeout = 15 * time.Second
)

// errConflict means that another node has stored a checkpoint or the key first.
var errConflict = errors.New("another node has signed the partition at the same time")

// job is the signing of one partition.
type job struct {
	partition
	// published is the last checkpoint that is known to be in the topic. A checkpoint that is not new is
	// published again if it is another one, unless onRequest is set.
	published string
	onRequest bool

	before stored
	after  audit.State // is stored if err is nil
	end    int64       // the last stable offset
	err    error
	// unpublished says why the checkpoint, though stored, is not in the topic.
	unpublished error
}

func (j *job) isNew() bool { return j.err == nil && j.after.Checkpoint != j.before.Checkpoint }

// Sign makes the checkpoints of some partitions cover all records that were committed before the
// call. It writes nothing for a partition without new records.
func (a *Auditor) Sign(ctx context.Context, topic string, indexes []int32) error {
	ends := map[int32]int64{} // as first seen, so that a busy producer cannot keep this loop going
	for len(indexes) > 0 {
		if err := a.store.Sync(ctx); err != nil {
			return err
		}
		t := a.deps.Catalog().Topic(topic)
		if !Audited(t) {
			return ErrNotAudited
		}
		var jobs []*job
		for _, index := range indexes[:min(len(indexes), limits.AuditWritePartitionsMax)] {
			jobs = append(jobs, &job{partition: partition{topic, t.ID, index}, onRequest: true})
		}
		indexes = slices.Clone(indexes[len(jobs):])
		a.run(ctx, jobs)
		for _, j := range jobs {
			if _, seen := ends[j.index]; !seen && j.err == nil {
				ends[j.index] = j.end
			}
			switch {
			case errors.Is(j.err, errConflict), errors.Is(j.err, audit.ErrExpired), j.err == nil && j.after.Offset < ends[j.index]:
				indexes = append(indexes, j.index)
			case j.err != nil:
				return j.err
			}
		}
	}
	return nil
}

// run signs partitions, stores their checkpoints in one transaction, and publishes them.
func (a *Auditor) run(ctx context.Context, jobs []*job) {
	err := acquire(ctx, a.signing)
	if err == nil {
		defer func() { <-a.signing }()
		err = a.deps.Kafka(ctx, func(client *kgo.Client) error { return a.signAll(ctx, client, jobs) })
	}
	if errors.Is(err, catalog.ErrBadVersion) || errors.Is(err, catalog.ErrNodeExists) || errors.Is(err, catalog.ErrNoNode) {
		err = errConflict
	}
	for _, j := range jobs {
		if j.err == nil {
			j.err = err
		}
	}
}

func (a *Auditor) signAll(ctx context.Context, client *kgo.Client, jobs []*job) error {
	s := a.deps.Catalog()
	if s.Restoring {
		return fmt.Errorf("a restore is in progress: %w", kerr.BrokerNotAvailable)
	}
	signer, err := a.signer(ctx)
	if err != nil {
		return err
	}
	step := audit.Step{Subtrees: limits.AuditSubtrees(auditedPartitions(s)), Bytes: limits.AuditStepBytes, Signer: signer}
	var ops []jute.Op
	var t *records.Topic
	for _, j := range jobs {
		if t == nil || t.Name != j.topic {
			if t, j.err = openTopic(ctx, client, j.topic); j.err != nil {
				t = nil
				continue
			}
		}
		if j.err = a.advance(ctx, t, j, step); j.isNew() {
			ops = append(ops, j.ops(step.Subtrees)...)
		}
	}
	if len(ops) > 0 {
		if err := a.write(ctx, ops...); err != nil {
			return err
		}
	}
	for _, j := range jobs {
		if j.isNew() {
			a.checkpoints.Add(1)
			a.report(j)
		}
	}
	a.publish(ctx, client, jobs)
	return nil
}

func auditedPartitions(s *catalog.Snapshot) (n int) {
	for t := range s.Topics() {
		if Audited(t) {
			n += len(t.Partitions)
		}
	}
	return n
}

func (a *Auditor) write(ctx context.Context, ops ...jute.Op) error {
	ctx, cancel := context.WithTimeout(ctx, metastore.RequestTimeout)
	defer cancel()
	return a.store.Write(ctx, ops...)
}

// advance computes a job's next state.
func (a *Auditor) advance(ctx context.Context, t *records.Topic, j *job, step audit.Step) (err error) {
	if j.before, err = a.load(j.name()); err != nil {
		return err
	}
	// The state is read first. The catalog then knows the leader from which its records came, so a
	// deposed leader's shorter log does not count as truncated.
	log := audit.Log{TopicID: j.id}
	if l, ok := a.leading(j.partition); ok {
		log.Expired, log.Truncated = l.expired, l.end < j.before.Offset
	}
	r, err := t.Bounds(ctx, j.index)
	if err != nil {
		return err
	}
	log.Start, log.End, log.Read, j.end = r.Start, r.End, a.reader(ctx, t, j.index, r.End), r.End
	// The random part distinguishes the origins of one partition.
	step.Origin = fmt.Sprintf("cairn/%s/%d/%s/%s", j.topic, j.index, j.id, strings.ToLower(rand.Text()[:10]))
	step.Now = a.deps.Clock.Now().Wall
	if j.after, err = j.before.Advance(log, step); err != nil {
		return err
	}
	if t.ID() != j.id { // t has refused to read from any other topic
		return errConflict
	}
	return nil
}

// ops returns the operations that store a job's state, unless another node has stored one first.
func (j *job) ops(subtrees int) (ops []jute.Op) {
	head, stable := j.after.Encode(subtrees)
	if j.before.version < 0 {
		ops = create(audit.Heads, j.name(), head)
	} else {
		ops = []jute.Op{{Type: jute.OpSetData, Path: audit.Heads + "/" + j.name(), Data: head, Version: j.before.version}}
	}
	if j.before.version < 0 || !bytes.Equal(stable, j.before.subtrees) {
		ops = append(ops, metastore.Upsert(audit.Subtrees+"/"+j.name(), stable)...)
	}
	return ops
}

func create(parent, name string, data []byte) []jute.Op {
	return []jute.Op{{Type: znode.OpEnsure, Path: parent}, {Type: jute.OpCreate2, Path: parent + "/" + name, Data: data, ACL: metastore.OpenACL}}
}

// report logs what a new checkpoint says about missing records.
func (a *Auditor) report(j *job) {
	log := a.deps.Log.With("topic", j.topic, "partition", j.index)
	switch previous := j.after.Previous; {
	case j.after.Origin == j.before.Origin && j.after.Trimmed > j.before.Trimmed:
		log.Warn("audited records were deleted other than by retention; the audit trail now starts later", "start_offset", j.after.StartOffset)
	case j.after.Origin == j.before.Origin || previous == nil:
	case previous.Reason == audit.Restored:
		log.Info("the audit trail continues under a new origin after a restore", "origin", j.after.Origin)
	default:
		log.Error("the log no longer matches its audit trail; a new trail begins", "reason", previous.Reason, "origin", j.after.Origin, "last_checkpoint", j.before.Checkpoint)
	}
}

// publish writes stored checkpoints to their topic.
func (a *Auditor) publish(ctx context.Context, client *kgo.Client, jobs []*job) {
	jobs = slices.DeleteFunc(slices.Clone(jobs), func(j *job) bool {
		return j.err != nil || !j.isNew() && (j.onRequest || j.after.Checkpoint == j.published)
	})
	if len(jobs) == 0 {
		return
	}
	var all []*kgo.Record
	for _, j := range jobs {
		var hashes []string
		for _, s := range j.after.Tree.Frontier() {
			hashes = append(hashes, s.Hash.String())
		}
		all = append(all, &kgo.Record{
			Topic: CheckpointTopic, Key: []byte(j.name()), Value: []byte(j.after.Checkpoint), Timestamp: a.deps.Clock.Now().Wall,
			Headers: []kgo.RecordHeader{{Key: frontierHeader, Value: []byte(strings.Join(hashes, " "))}},
		})
	}
	ctx, cancel := context.WithTimeout(ctx, publishTimeout)
	defer cancel()
	row := catalog.RulesOf(CheckpointTopic)
	_, err := localtopic.Ensure(ctx, client, CheckpointTopic, row.Partitions, row.Settings)
	if err == nil {
		err = localtopic.Produce(ctx, client, all...)
	}
	for _, j := range jobs {
		j.unpublished = err
	}
}
