package auditor

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/kafka/catalog"
	"cairn/engine/services/audit"
)

const (
	// pollInterval is how often the worker compares the offsets of its partitions, in memory.
	pollInterval = time.Second
	// retryInterval is the delay after a partition could not be signed or published.
	retryInterval = 5 * time.Second
)

// progress is what the worker remembers of a partition that this node leads.
type progress struct {
	epoch int32 // the leader epoch of the last successful job, or -1
	// offset, start, trimmed and previous are those of the last state that the worker has seen.
	offset, start, trimmed int64
	previous               *audit.Link
	published              string // the last checkpoint that the worker has published
	behind                 bool   // the last job has not reached the end of the log
	unsigned               int64  // offsets

	err             error
	failed, retryAt time.Duration // when err began, and when to try again
}

// work is the worker goroutine. It ends when the Auditor closes, or when no audited topic is left.
func (a *Auditor) work() {
	select {
	case <-a.deps.Ready:
	case <-a.ctx.Done():
		return
	}
	poll := time.NewTicker(pollInterval)
	defer poll.Stop()
	var seen *catalog.Snapshot
	var audited []*catalog.Topic
	var nextRound time.Duration
	var key []byte
	for tidy := false; ; {
		if s := a.deps.Catalog(); s != seen {
			seen, tidy = s, false
			audited = slices.DeleteFunc(slices.Collect(s.Topics()), func(t *catalog.Topic) bool { return !Audited(t) })
		}
		if a.deps.Ensemble.Serving() && !seen.Restoring {
			tidy = tidy || a.upkeep(seen, audited)
			if len(audited) == 0 && tidy && a.retire() {
				return
			}
			if current, err := a.store.Read(audit.KeyPath); err == nil && !bytes.Equal(current, key) {
				if key != nil {
					a.setLed(nil) // all partitions are due
				}
				key = current
			}
			if now := a.deps.Clock.Now().Mono; a.round(audited, now, now >= nextRound) {
				nextRound = now + limits.AuditInterval
			}
		}
		select {
		case <-a.changed:
			tidy = false
		case <-poll.C:
		case <-a.ctx.Done():
			return
		}
	}
}

// retire marks the worker as ended, unless something has changed since its last look at the tree.
func (a *Auditor) retire() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.working, a.led = len(a.changed) > 0, nil
	return !a.working
}

// round signs the partitions that are due. New records make a partition due only if periodic is true,
// and round reports whether there were any. So a node's partitions share their writes.
func (a *Auditor) round(audited []*catalog.Topic, now time.Duration, periodic bool) (used bool) {
	led := map[partition]progress{}
	epochs := map[partition]int32{}
	var jobs []*job
	for _, t := range audited {
		for index := range int32(len(t.Partitions)) {
			p := partition{t.Name, t.ID, index}
			l, ok := a.leading(p)
			if !ok {
				continue
			}
			was, known := a.led[p] // only this goroutine writes the map
			if !known {
				was.epoch = -1
			}
			was.unsigned = max(l.stable-was.offset, 0)
			led[p], epochs[p] = was, l.epoch
			urgent := was.err != nil || was.epoch != l.epoch || was.behind || was.unsigned >= limits.AuditUnsignedMax ||
				max(l.start, min(l.expired, l.stable)) > was.start
			if now >= was.retryAt && (urgent || periodic && was.unsigned > 0) {
				jobs, used = append(jobs, &job{partition: p, published: was.published}), used || !urgent
			}
		}
	}
	a.setLed(led)
	for some := range slices.Chunk(jobs, limits.AuditWritePartitionsMax) {
		a.run(a.ctx, some)
		led = maps.Clone(led)
		for _, j := range some {
			led[j.partition] = a.record(j, led[j.partition], epochs[j.partition])
		}
		a.setLed(led)
	}
	return used
}

func (a *Auditor) setLed(led map[partition]progress) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.led = led
}

// record returns a partition's progress after a job.
func (a *Auditor) record(j *job, p progress, epoch int32) progress {
	if s := &j.after; j.err == nil {
		p.epoch, p.offset, p.start, p.trimmed, p.previous = epoch, s.Offset, s.StartOffset, s.Trimmed, s.Previous
		p.behind, p.unsigned = s.Offset < j.end, max(j.end-s.Offset, 0)
		if j.unpublished == nil {
			p.published = s.Checkpoint
		}
	}
	now, err := a.deps.Clock.Now().Mono, cmp.Or(j.err, j.unpublished)
	if err != nil && p.err == nil {
		p.failed = now
	}
	if p.err, p.retryAt = err, 0; err != nil && !errors.Is(err, errConflict) {
		p.retryAt = now + retryInterval
	}
	return p
}

// leadership describes a partition that this node leads.
type leadership struct {
	epoch              int32
	start, stable, end int64
	// expired is the offset below which retention waits to delete the records, or 0.
	expired int64
}

// leading returns false unless this node leads the partition, in the catalog's latest leader epoch.
func (a *Auditor) leading(p partition) (l leadership, ok bool) {
	s := a.deps.Catalog()
	t := s.TopicByID(p.id)
	if t == nil || t.Partition(p.index) == nil || s.LeaderOf(t.Partition(p.index)) != a.deps.NodeID {
		return l, false
	}
	r, err := a.deps.Replicas.Lookup(p.topic, p.index)
	if err != nil {
		return l, false
	}
	v := r.View()
	l = leadership{v.LeaderEpoch, v.Start, v.LastStable, v.End, a.deps.Replicas.Expired(p.id, p.index)}
	return l, v.Err == nil && v.Leader && v.LeaderEpoch == t.Partition(p.index).LeaderEpoch
}
