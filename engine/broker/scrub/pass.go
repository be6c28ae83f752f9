package scrub

import (
	"context"
	"errors"
	"slices"
	"time"

	"cairn/engine/broker/logrepair"
	"cairn/engine/broker/partition"
	"cairn/engine/broker/replica"
	"cairn/engine/broker/topics"
	"cairn/engine/storage/damage"
	"cairn/engine/storage/seglog"
)

const (
	// stepBytes is how much the scrub reads between pauses. An fsync may have to wait for one such
	// read.
	stepBytes = 128 << 10
	// filesBytes is the number of bytes that counts against the scrub's rate limit for reading the
	// small metadata files of a partition or segment.
	filesBytes = 16 << 10
	// restFactor is the minimum ratio of pause time to read time, regardless of the rate limit. It
	// keeps the scrub from using a slow or busy disk for more than a quarter of the time.
	restFactor = 3
	// requestedSpeedup multiplies the rate limit when an admin has requested the pass.
	requestedSpeedup = 2
	// pauseMin is the shortest pause that is worth a timer.
	pauseMin = 2 * time.Millisecond
	// repairsMax bounds how often one segment is repaired and verified again. Each of its files
	// may need a repair of its own.
	repairsMax = 6
	// retryPause is how long a pass waits before it retries a repair that has not succeeded.
	retryPause = time.Second
)

// pass is one run of the scrub over the node's files.
type pass struct {
	*Scrubber
	plan      *schedule
	request   Request
	requested bool
	stepped   time.Duration // when the current read step began
	owed      time.Duration // accumulated pause time that is still below pauseMin
	saved     time.Duration // when the resume position was last saved
}

func newPass(s *Scrubber, plan *schedule, wanted *Request) *pass {
	now := s.deps.Clock.Now().Mono
	p := &pass{Scrubber: s, plan: plan, requested: wanted != nil, stepped: now, saved: now}
	if wanted != nil {
		p.request = *wanted
	}
	return p
}

// whole reports whether the pass covers all files. Only such a pass updates the schedule.
func (p *pass) whole() bool { return p.request.Topic == "" }

// run performs the pass. It returns an error only if ctx is done.
func (p *pass) run(ctx context.Context) error {
	if p.request.AcceptLoss {
		return p.acceptLoss(ctx)
	}
	from := position{}
	if p.whole() && !p.requested && p.plan.Resume != nil {
		from = *p.plan.Resume
	}
	log := p.deps.Observer.Log
	log.Info("scrub started", "topic", p.request.Topic, "requested", p.requested, "resumed", from != position{})
	err := p.ownFiles(ctx)
	if err == nil && p.deps.Kafka != nil {
		err = p.logs(ctx, from)
	}
	if err == nil {
		status := p.Status()
		log.Info("scrub completed", "bytes", status.Bytes, "skipped_partitions", status.Skipped)
	}
	if err == nil && p.whole() {
		now := p.deps.Clock.Now()
		p.plan.Completed, p.plan.completed, p.plan.Resume = now.Wall.UTC().Truncate(time.Second), now.Mono, nil
		p.passes.Inc()
	}
	if p.whole() {
		p.save()
	}
	return err
}

func (p *pass) save() {
	p.saved = p.deps.Clock.Now().Mono
	if err := p.plan.save(p.deps.FS, p.deps.Data); err != nil {
		p.deps.Observer.Log.Warn("the scrub's position was not saved; a restart repeats some of its work", "error", err)
	}
}

// reached notes how far the scrub has come, so that it can resume there after a restart. The offset
// identifies the partition's first segment that is not verified yet.
func (p *pass) reached(tp seglog.TopicPartition, offset int64) {
	if !p.whole() {
		return
	}
	p.plan.Resume = &position{tp.Topic, tp.Partition, offset}
	if p.deps.Clock.Now().Mono-p.saved >= saveInterval {
		p.save()
	}
}

// wait calls start and blocks until the done callback is called or ctx is cancelled.
func wait(ctx context.Context, start func(done func())) error {
	over := make(chan struct{})
	start(func() { close(over) })
	select {
	case <-over:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// count adds verified bytes to the progress.
func (p *pass) count(bytes int64) {
	p.verified.Add(int(bytes))
	p.update(func(s *Status) {
		s.Bytes += bytes
		s.BytesTotal = max(s.BytesTotal, s.Bytes)
	})
}

// pace pauses after a read of the given size, to enforce the rate limit.
func (p *pass) pace(ctx context.Context, bytes int64) error {
	rate := float64(max(p.settings().BytesPerSecond, 1))
	if p.requested {
		rate *= requestedSpeedup
	}
	p.owed += rest(p.deps.Clock.Now().Mono-p.stepped, bytes, rate)
	if p.owed >= pauseMin {
		timer := time.NewTimer(p.owed)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-ctx.Done():
		}
		p.owed = 0
	}
	p.stepped = p.deps.Clock.Now().Mono
	return ctx.Err()
}

// restMax caps the pause that restFactor requires after a slow read. Without the cap, a read during
// which the whole machine stalled would cause a very long pause.
const restMax = 10 * time.Second

// rest returns how long to pause after a read, given the read's duration and size, and the rate
// limit in bytes per second.
func rest(took time.Duration, bytes int64, rate float64) time.Duration {
	return max(time.Duration(float64(bytes)/rate*float64(time.Second))-took, min(restFactor*took, restMax))
}

func (p *pass) ownFiles(ctx context.Context) error {
	p.update(func(s *Status) { s.BytesTotal = 0 })
	if !p.whole() {
		return nil
	}
	result := make(chan damage.Result, 1)
	err := wait(ctx, func(done func()) { p.deps.VerifyOwn(func(r damage.Result) { result <- r; done() }) })
	if err == nil {
		p.count((<-result).Bytes)
	}
	return err
}

// partitions returns the open partitions that the pass must verify, sorted by name and starting at
// the given position. It also returns their total size.
func (p *pass) partitions(from position) (list []seglog.TopicPartition, bytes int64) {
	p.deps.Kafka.Topics.All(func(r *replica.Replica) {
		tp := r.TopicPartition()
		if (p.whole() || tp.Topic == p.request.Topic) && tp.Compare(seglog.TopicPartition{Topic: from.Topic, Partition: from.Partition}) >= 0 {
			list, bytes = append(list, tp), bytes+r.View().Log.Size()
		}
	})
	slices.SortFunc(list, seglog.TopicPartition.Compare)
	return list, bytes
}

func (p *pass) logs(ctx context.Context, from position) error {
	k := p.deps.Kafka
	selection := topics.Selection{Topic: p.request.Topic, Partition: -1}
	if err := wait(ctx, func(done func()) { k.Topics.RetryRepairs(selection, false, done) }); err != nil {
		return err
	}
	for _, dir := range k.Dirs {
		rewritten, err := dir.Integrity.VerifyFiles()
		k.Topics.Rewritten(seglog.TopicPartition{}, rewritten)
		if err != nil {
			p.deps.Observer.Log.Warn("the scrub cannot verify a log directory", "directory", dir.Path(), "error", err)
		}
	}
	list, bytes := p.partitions(from)
	offline := k.Topics.CountOffline(selection)
	// A fetch or a compaction may just have found damage. That partition is back after its repair.
	for left := repairsMax; offline > 0 && left > 0; left-- {
		if err := wait(ctx, func(done func()) { k.Topics.AwaitRepairs(selection, done) }); err != nil {
			return err
		}
		list, bytes = p.partitions(from)
		offline = k.Topics.CountOffline(selection)
	}
	p.update(func(s *Status) { s.BytesTotal, s.Skipped = s.Bytes+bytes, offline })
	p.stepped = p.deps.Clock.Now().Mono
	for _, tp := range list {
		offset := int64(0)
		if tp.Topic == from.Topic && tp.Partition == from.Partition {
			offset = from.Offset
		}
		err := p.partition(ctx, tp, offset)
		if errors.Is(err, seglog.ErrCorrupt) && p.repairedLater(ctx, tp) {
			err = p.partition(ctx, tp, offset)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil && !errors.Is(err, topics.ErrUnknown) {
			p.update(func(s *Status) { s.Skipped++ })
			p.deps.Observer.Log.Warn("the scrub could not verify a partition completely", "topic", tp.Topic, "partition", tp.Partition, "error", err)
		}
	}
	p.update(func(s *Status) { s.BytesTotal = s.Bytes })
	return nil
}

// repairedLater retries a partition's unfinished repairs after a pause, and reports whether none is
// left. All nodes scrub at once, so a repair can fail because its source is being repaired too.
func (p *pass) repairedLater(ctx context.Context, tp seglog.TopicPartition) bool {
	t := p.deps.Kafka.Topics
	p.owed += retryPause
	if p.pace(ctx, 0) != nil || wait(ctx, func(done func()) { t.RetryRepairs(topics.Selection(tp), false, done) }) != nil {
		return false
	}
	p.stepped = p.deps.Clock.Now().Mono
	return !slices.ContainsFunc(t.Damage(), func(r damage.Report) bool {
		return r.Partition == tp.String() && !r.Repaired() && r.State != damage.Lost
	})
}

// partition verifies a partition's small files, and its segments from the given offset on. It
// continues past damage that cannot be repaired, and returns the first such error.
func (p *pass) partition(ctx context.Context, tp seglog.TopicPartition, offset int64) error {
	p.reached(tp, offset)
	end := int64(0) // initial log end offset; stopping there keeps a growing log from prolonging the pass
	first := p.attempt(ctx, tp, func(v seglog.View) error {
		end = v.EndOffset()
		return p.smallFiles(ctx, tp, v)
	})
	for last := false; !last && offset <= end && ctx.Err() == nil; p.reached(tp, offset) {
		next := offset
		err := p.attempt(ctx, tp, func(v seglog.View) (err error) {
			next, last = v.SegmentEnd(offset)
			return p.segment(ctx, v, offset)
		})
		if first == nil {
			first = err
		}
		if next <= offset || ctx.Err() != nil {
			break
		}
		offset = next
	}
	if first != nil {
		return first
	}
	return p.keyIndex(ctx, tp)
}

// keyIndex verifies a partition's key index, if it has one. The index rebuilds corrupt files itself.
func (p *pass) keyIndex(ctx context.Context, tp seglog.TopicPartition) error {
	if r, err := p.deps.Kafka.Topics.Lookup(tp.Topic, tp.Partition); err == nil {
		if index := r.View().Keys; index != nil {
			return index.Verify(func(bytes int64) error { return p.pace(ctx, bytes) })
		}
	}
	return nil
}

// attempt calls verify with a snapshot of the partition's log. If verify finds damage or the log
// has changed, attempt waits for any repair and retries with a new snapshot.
func (p *pass) attempt(ctx context.Context, tp seglog.TopicPartition, verify func(seglog.View) error) error {
	t := p.deps.Kafka.Topics
	var err, before error
	for range repairsMax {
		var r *replica.Replica
		if r, err = t.Lookup(tp.Topic, tp.Partition); err == nil {
			err = verify(r.View().Log)
		}
		if err == nil || ctx.Err() != nil || errors.Is(err, seglog.ErrFailed) || errors.Is(err, seglog.ErrCorrupt) && before != nil && before.Error() == err.Error() {
			break
		}
		before = err
		if err := wait(ctx, func(done func()) { t.AwaitRepairs(topics.Selection(tp), done) }); err != nil {
			return err
		}
		p.stepped = p.deps.Clock.Now().Mono
	}
	return err
}

func (p *pass) smallFiles(ctx context.Context, tp seglog.TopicPartition, v seglog.View) error {
	t := p.deps.Kafka.Topics
	rewritten, read, err := v.VerifyFiles(partition.ValidSnapshot)
	t.Rewritten(tp, rewritten)
	if err != nil {
		return err
	}
	if losses, err := v.Dir().Integrity.Losses(tp); err == nil {
		t.LossesChanged(tp, losses)
	}
	return p.pace(ctx, read+filesBytes)
}

func (p *pass) segment(ctx context.Context, v seglog.View, offset int64) error {
	check, err := v.CheckSegment(offset)
	if err != nil {
		return err
	}
	defer check.Close()
	for done := false; !done && err == nil; {
		var read int64
		read, done, err = check.Step(stepBytes)
		if p.count(read); err == nil {
			err = p.pace(ctx, max(read, filesBytes))
		}
	}
	return err
}

// acceptLoss makes the topic's waiting repairs discard the damaged records, and acknowledges the
// topic's recorded data losses.
func (p *pass) acceptLoss(ctx context.Context) error {
	t := p.deps.Kafka.Topics
	selection := topics.Selection{Topic: p.request.Topic, Partition: -1}
	if err := wait(ctx, func(done func()) { t.RetryRepairs(selection, true, done) }); err != nil {
		return err
	}
	accepted := append(t.AcceptJournalLoss(p.request.Topic), t.AcceptDiverged(p.request.Topic)...)
	list, _ := p.partitions(position{})
	for _, tp := range list {
		r, err := t.Lookup(tp.Topic, tp.Partition)
		if err != nil {
			continue // the partition has been deleted in the meantime
		}
		dir := r.View().Log.Dir()
		losses, err := dir.Integrity.Losses(tp)
		for i, loss := range losses {
			if loss.Acknowledged {
				continue
			}
			if loss.Acknowledged = true; dir.Integrity.RecordLoss(tp, loss) == nil { // on error, the loss stays unacknowledged
				losses[i], accepted = loss, append(accepted, logrepair.LossReport(tp, loss))
			}
		}
		if err == nil {
			t.LossesChanged(tp, losses)
		}
	}
	accepted, _ = mostUrgent(accepted)
	p.update(func(s *Status) { s.Accepted, s.BytesTotal = accepted, 0 })
	return nil
}
