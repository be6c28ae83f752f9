package sink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"cairn/engine/base/backoff"
	"cairn/engine/kafka/batch"
	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/services/connect/reader"
	"cairn/engine/services/connect/task"
	"cairn/engine/storage/hold"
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
	idleFetchWait   = time.Minute
	// A task that is ending has finishTimeout for the delivery in progress, and then lastCommitTimeout.
	finishTimeout     = 2 * time.Second
	lastCommitTimeout = 2 * time.Second
)

// runner is a running sink.
type runner struct {
	env      *task.Env
	target   Target
	catalog  *catalog
	input    *reader.Reader[*partition]
	status   status
	streamer batch.Streamer
	// running ends with the task's context, and finishing ends finishTimeout later.
	running, finishing context.Context

	topics  map[string]*topic
	changed map[string]*topic // the topics that differ from the stored state; nil if deleted
	started bool              // start.from has been applied
	lost    int64             // since the connector was created
	// restoring means that the positions are still those of a backup.
	restoring bool
	// sending means that this task needs sendingKey, and crashed that an earlier one has left it and is
	// not yet accounted for. interrupted means that the last delivery is incomplete.
	sending, crashed, interrupted bool

	refreshAt, commitAt time.Time
	uncommitted         int64 // records that are delivered
}

// Run delivers the selected topics to the target until the context ends.
func Run(ctx context.Context, env *task.Env, target Target) (err error) {
	r := &runner{
		env: env, target: target, topics: map[string]*topic{}, changed: map[string]*topic{},
		started: env.State.Get(startedKey) != nil, crashed: env.State.Get(sendingKey) != nil, restoring: env.State.Get(task.RestoredKey) != nil,
	}
	if r.catalog, err = openCatalog(env); err != nil {
		return err
	}
	defer r.catalog.client.Close()
	r.input = reader.New[*partition](reader.Config{Env: env, Client: r.catalog.client, Holder: env.Holder, Lineages: env.Lineages, Rewind: true})
	defer r.input.Stop()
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
	var group sync.WaitGroup
	defer group.Wait()
	defer stop()
	finishing, finish := context.WithCancel(context.WithoutCancel(ctx))
	r.running, r.finishing = running, finishing
	defer finish()
	env.Go(&group, func() {
		defer finish()
		if <-running.Done(); !errors.Is(context.Cause(running), task.ErrFenced) {
			backoff.Sleep(finishing, finishTimeout)
		}
	})
	env.Go(&group, func() { r.measureBacklog(running) })
	for err == nil {
		err = r.step(running)
	}
	if !errors.Is(err, task.ErrFenced) {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastCommitTimeout)
		defer cancel()
		r.sending = r.sending && (r.interrupted || len(r.postponed()) > 0)
		_ = r.commit(last) // a failure only causes duplicates
	}
	return err
}

// step does what is due, and then waits for records and delivers them.
func (r *runner) step(ctx context.Context) error {
	if !time.Now().Before(r.refreshAt) {
		r.refreshAt = time.Now().Add(refreshInterval)
		r.noteRead(r.refresh(ctx))
	}
	if !time.Now().Before(r.commitAt) {
		if err := r.commit(r.finishing); err != nil {
			return err
		}
	}
	if err := r.retryPostponed(ctx); err != nil {
		return err
	}
	if repeated, err := r.repeatPlanned(ctx); repeated || err != nil {
		return err
	}
	r.watch(ctx, 0)
	wake := r.refreshAt
	if len(r.changed) > 0 && r.commitAt.Before(wake) {
		wake = r.commitAt
	}
	timer := time.NewTimer(time.Until(wake))
	defer timer.Stop()
	select {
	case w := <-r.input.Woken:
		return r.drain(ctx, r.input.Finish(w))
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// noteRead records the result of a request to this cluster. All such errors are worth a retry.
func (r *runner) noteRead(err error) {
	if soon := time.Now().Add(retryInterval); err != nil && soon.Before(r.refreshAt) {
		r.refreshAt = soon
	}
	r.status.change(func(s *status) { s.readErr = err })
}

// refresh follows changes of topics and leaders, and repairs the positions.
func (r *runner) refresh(ctx context.Context) error {
	found, err := r.catalog.topics(ctx)
	if err != nil {
		return err
	}
	missing := r.catalog.missing(found)
	r.status.change(func(s *status) { s.missing, s.noTopics = missing, len(found) == 0 })
	if len(missing) > 0 || len(found) == 0 {
		r.refreshAt = time.Now().Add(2 * retryInterval)
	}
	err = r.adopt(ctx, found)
	if r.restoring {
		if err := r.restore(ctx); err != nil {
			return err
		}
	}
	for name, t := range r.topics {
		if l := found[name]; l == nil || l.ID != t.id {
			err = cmp.Or(err, r.retire(ctx, t))
		}
	}
	err = cmp.Or(err, r.adopt(ctx, found)) // again, for the topics that were restored or recreated
	err = cmp.Or(err, r.repair(ctx))
	if r.started = r.started || err == nil; r.crashed {
		r.countCrash(ctx)
	}
	return err
}

// adopt adds new topics and partitions, and gives all partitions their leaders.
func (r *runner) adopt(ctx context.Context, found map[string]*kafkaclient.Topic) (err error) {
	for name, l := range found {
		if r.topics[name] == nil {
			err = cmp.Or(err, r.addTopic(ctx, l))
		}
	}
	for name, t := range r.topics {
		l := found[name]
		if l != nil && l.ID == t.id {
			r.env.Meters.UseTopic(name)
			t.grow(len(l.Leaders))
		} else {
			l = nil
		}
		for _, p := range t.partitions {
			if p.Follow(l); p.At.Offset < 0 && !r.started && r.env.Config.String(startSetting) == "latest" {
				p.At = reader.At(reader.Latest)
			}
		}
	}
	return err
}

// addTopic begins a new topic, or continues a restored one. That gets a new stream too, because new
// records take the offsets that its backup lacks.
func (r *runner) addTopic(ctx context.Context, l *kafkaclient.Topic) error {
	continued, err := r.input.Continue(ctx, l)
	if err != nil {
		return err
	}
	t := newTopic(l.Name, l.ID)
	r.topics[l.Name] = t
	if continued != nil {
		t.grow(len(continued.Offsets))
		for i, offset := range continued.Offsets {
			t.partitions[i].At = reader.At(offset)
		}
		r.countLoss(t, -min(continued.Recovered, r.lost))
	}
	return nil
}

func (r *runner) repair(ctx context.Context) (err error) {
	for _, res := range r.input.Repair(ctx, r.partitions()) {
		p := res.Partition
		if err = cmp.Or(err, res.Err); res.Err != nil {
			continue
		}
		if w := p.postponed; w != nil && (res.Rewound || p.At.Offset != w.from) {
			p.postponed, p.delivering = nil, 0
		}
		if res.Rewound {
			p.plan(p.At)
			p.topic.renewStream()
		}
		p.plan(p.planned) // retention may have passed it
		r.countLoss(p.topic, res.Lost.Records)
	}
	return err
}

// retire drops the state of a topic that the metadata lacks, unless the metadata is stale.
func (r *runner) retire(ctx context.Context, t *topic) error {
	harm, err := r.input.Retire(ctx, t.name, t.partitions, nil)
	if err != nil {
		return err
	}
	r.env.Log.Info("a topic was deleted; a new topic of that name is read from its start, unless it is restored", "topic", t.name)
	delete(r.topics, t.name)
	r.countLoss(t, harm.Lost.Records)
	r.changed[t.name] = nil
	return nil
}

func (r *runner) countLoss(t *topic, records int64) {
	r.touch(t, 0)
	r.lost += records
	r.status.change(func(s *status) { s.lost = r.lost })
}

// touch schedules a commit of a topic's positions.
func (r *runner) touch(t *topic, within time.Duration) {
	if due := time.Now().Add(within); len(r.changed) == 0 || due.Before(r.commitAt) {
		r.commitAt = due
	}
	r.changed[t.name] = t
}

func (r *runner) commit(ctx context.Context) error {
	put := map[string][]byte{}
	for key, set := range map[string]bool{startedKey: r.started, sendingKey: r.sending || r.crashed, task.RestoredKey: r.restoring} {
		if stored := r.env.State.Get(key) != nil; set && !stored {
			put[key] = []byte{1}
		} else if stored && !set {
			put[key] = nil
		}
	}
	if len(r.changed)+len(put) == 0 {
		return nil
	}
	if r.lost > 0 {
		put[lostKey] = strconv.AppendInt(nil, r.lost, 10)
	}
	for name, t := range r.changed {
		if put[topicPrefix+name] = nil; t != nil {
			put[topicPrefix+name] = t.encode()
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
func (r *runner) keep() {
	var positions []hold.Position
	for _, p := range r.partitions() {
		if held := p.Held(); held.Offset != hold.Unseen {
			held.Planned = p.planned.Offset
			positions = append(positions, held)
		}
	}
	r.env.Holder.Keep(positions)
}

// partitions returns the partitions of the selected topics.
func (r *runner) partitions() []*partition {
	return partitionsOf(slices.Collect(maps.Values(r.topics)))
}
