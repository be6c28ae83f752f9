package sink

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"cairn/engine/broker/batch"
	"cairn/engine/internal/hold"
	"cairn/engine/internal/services/connect/task"
)

const (
	// Deliveries are committed after commitInterval, or earlier if they have commitRecords records. A
	// crash repeats what is not committed.
	commitInterval = 5 * time.Second
	commitRecords  = 1000
	// refreshInterval is how often the sink looks for new topics, partitions and leaders. While a
	// named topic is missing or a read fails, retryInterval applies.
	refreshInterval = 5 * time.Second
	retryInterval   = 500 * time.Millisecond
	// lastCommitTimeout limits the commit of a task that is ending.
	lastCommitTimeout = 2 * time.Second
)

// reader is a running sink.
type reader struct {
	env      *task.Env
	target   Target
	catalog  *catalog
	status   status
	streamer batch.Streamer
	group    sync.WaitGroup

	topics  map[string]*topic
	changed map[string]bool // the topics that differ from the stored state
	started bool            // start.from has been applied
	lost    int64           // since the connector was created

	fetches   map[int32]*fetch // by leader
	completed chan *fetch

	refreshAt, commitAt time.Time
	uncommitted         int // records that are delivered
}

// Run delivers the selected topics to the target until the context ends.
func Run(ctx context.Context, env *task.Env, target Target) (err error) {
	r := &reader{
		env: env, target: target, topics: map[string]*topic{}, changed: map[string]bool{},
		fetches: map[int32]*fetch{}, completed: make(chan *fetch), started: env.State.Get(startedKey) != nil,
	}
	if r.catalog, err = openCatalog(env); err != nil {
		return err
	}
	stored, err := loadTopics(env.State)
	if err != nil {
		return err
	}
	for _, t := range stored {
		if r.catalog.matcher.Matches(t.name) { // the other positions wait until they are selected again
			r.topics[t.name] = t
		}
	}
	r.lost, _ = strconv.ParseInt(string(env.State.Get(lostKey)), 10, 64) // 0 if absent
	r.status.lost = r.lost
	r.keep()
	env.OnReport(r.report)

	running, stop := context.WithCancel(ctx)
	defer r.group.Wait()
	defer stop()
	env.Go(&r.group, func() { r.measureBacklog(running) })
	for err == nil {
		err = r.step(running)
	}
	if !errors.Is(err, task.ErrFenced) {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastCommitTimeout)
		defer cancel()
		_ = r.commit(last) // a failure only causes duplicates
	}
	return err
}

// step does what is due, and then waits for records and delivers them.
func (r *reader) step(ctx context.Context) error {
	if !time.Now().Before(r.refreshAt) {
		r.refreshAt = time.Now().Add(refreshInterval)
		r.noteRead(r.refresh(ctx))
	}
	if !time.Now().Before(r.commitAt) {
		if err := r.commit(ctx); err != nil {
			return err
		}
	}
	if repeated, err := r.repeatPlanned(ctx); repeated || err != nil {
		return err
	}
	r.startFetches(ctx)
	wake := r.refreshAt
	if len(r.changed) > 0 && r.commitAt.Before(wake) {
		wake = r.commitAt
	}
	timer := time.NewTimer(time.Until(wake))
	defer timer.Stop()
	select {
	case f := <-r.completed:
		return r.drain(ctx, f)
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// noteRead records the result of a request to this cluster. All such errors are worth a retry.
func (r *reader) noteRead(err error) {
	if soon := time.Now().Add(retryInterval); err != nil && soon.Before(r.refreshAt) {
		r.refreshAt = soon
	}
	r.status.change(func(s *status) { s.readErr = err })
}

// refresh follows changes of topics and leaders, and gives new partitions a position.
func (r *reader) refresh(ctx context.Context) error {
	found, err := r.catalog.topics(ctx)
	if err != nil {
		return err
	}
	missing := r.catalog.missing(found)
	r.status.change(func(s *status) { s.missing, s.noTopics = missing, len(found) == 0 })
	if len(missing) > 0 || len(found) == 0 {
		r.refreshAt = time.Now().Add(2 * retryInterval)
	}
	var errs []error
	for name, t := range r.topics {
		if l, ok := found[name]; !ok || l.id != t.id() {
			errs = append(errs, r.forgetIfDeleted(ctx, t))
		}
	}
	for name, l := range found {
		if r.topics[name] == nil {
			r.topics[name] = newTopic(name, l.id)
		}
		if t := r.topics[name]; t.id() == l.id {
			r.env.Meters.UseTopic(name)
			errs = append(errs, r.follow(ctx, t, l))
		}
	}
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	r.started = true
	return nil
}

func (r *reader) follow(ctx context.Context, t *topic, l layout) (failure error) {
	t.grow(len(l.leaders))
	for i, leader := range l.leaders {
		p := t.Partitions[i]
		if p.leader = leader; p.Offset != unknown {
			continue
		}
		if err := r.begin(ctx, p); err != nil {
			failure = fmt.Errorf("find the start of %s-%d: %w", t.name, i, err)
		}
	}
	return failure
}

// begin gives a partition its first position.
func (r *reader) begin(ctx context.Context, p *partition) error {
	if r.started || r.env.Config.String(startSetting) != "latest" {
		return r.resume(ctx, p, p.position())
	}
	end, err := r.catalog.end(ctx, p)
	if err == nil {
		p.Offset = end
		r.touch(p.topic, 0)
	}
	return err
}

// resume moves a partition to the first record that still exists at or after a position.
func (r *reader) resume(ctx context.Context, p *partition, from hold.Position) error {
	next, lost, err := r.env.Holder.Resume(ctx, from)
	if err != nil || lost.Deleted { // refresh deals with a deleted topic
		return err
	}
	p.Offset, p.Records, p.Planned, p.fetched = next.Offset, next.Records, 0, nil
	r.countLoss(p.topic, lost.Records)
	return nil
}

// forgetIfDeleted drops the state of a topic that the metadata lacks, unless the metadata is stale.
func (r *reader) forgetIfDeleted(ctx context.Context, t *topic) error {
	var total int64
	for _, p := range t.Partitions {
		p.leader = -1
	}
	for _, p := range t.Partitions {
		_, lost, err := r.env.Holder.Resume(ctx, p.position())
		if err != nil || !lost.Deleted {
			return err
		}
		total += lost.Records
	}
	r.env.Log.Info("a topic was deleted; a new topic of that name is read from its start", "topic", t.name)
	delete(r.topics, t.name)
	r.countLoss(t, total)
	return nil
}

func (r *reader) countLoss(t *topic, records int64) {
	r.touch(t, 0)
	if records == 0 {
		return
	}
	r.env.Log.Warn("records were deleted before the connector could send them", "topic", t.name, "records", records)
	r.env.Meters.Lost.Add(records)
	r.lost += records
	r.status.change(func(s *status) { s.lost, s.lostRecently = r.lost, s.lostRecently+records })
}

// touch schedules a commit of a topic's positions.
func (r *reader) touch(t *topic, within time.Duration) {
	if due := time.Now().Add(within); len(r.changed) == 0 || due.Before(r.commitAt) {
		r.commitAt = due
	}
	r.changed[t.name] = true
}

func (r *reader) commit(ctx context.Context) error {
	put := map[string][]byte{}
	if r.started && r.env.State.Get(startedKey) == nil {
		put[startedKey] = []byte{1}
	}
	if len(r.changed)+len(put) == 0 {
		return nil
	}
	if r.lost > 0 {
		put[lostKey] = strconv.AppendInt(nil, r.lost, 10)
	}
	for name := range r.changed {
		if put[topicPrefix+name] = nil; r.topics[name] != nil {
			put[topicPrefix+name] = r.topics[name].encode()
		}
	}
	if err := r.env.State.Commit(ctx, task.Change{Put: put}); err != nil {
		return fmt.Errorf("store the positions: %w", err)
	}
	clear(r.changed)
	r.uncommitted = 0
	r.keep()
	return nil
}

// keep lets retention delete what is before the stored positions.
func (r *reader) keep() {
	var positions []hold.Position
	for _, t := range r.topics {
		positions = t.appendPositions(positions)
	}
	r.env.Holder.Keep(positions)
}

// readable returns the partitions that have a position and a leader, in a fixed order.
func (r *reader) readable() (all []*partition) {
	for _, name := range slices.Sorted(maps.Keys(r.topics)) {
		for _, p := range r.topics[name].Partitions {
			if p.Offset != unknown && p.leader >= 0 {
				all = append(all, p)
			}
		}
	}
	return all
}
