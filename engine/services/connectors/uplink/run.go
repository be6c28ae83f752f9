package uplink

import (
	"cmp"
	"context"
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"cairn/engine/base/backoff"
	"cairn/engine/control/doctor"
	"cairn/engine/kafka/batch"
	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/servicekit/traffic"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/governor"
	"cairn/engine/services/connect/reader"
	"cairn/engine/services/connect/stored"
	"cairn/engine/services/connect/task"
	"cairn/engine/storage/hold"
	"cairn/platform/heap"
)

const (
	// restTime is how long the last acknowledgements wait for a plan with which to be written.
	restTime = 5 * time.Second
	// stateBytesPerLinger is how much state may be written for each linger.ms without a backlog.
	stateBytesPerLinger = 4 << 10
	lingersMax          = 10
	lastCommitTimeout   = 2 * time.Second
)

// runner is a running task.
type runner struct {
	*state
	env       *task.Env
	direction direction
	selection selection
	remote    *kafkaclient.Client
	source    *source
	target    targetCluster
	sender    *delivery.Sender
	builder   builder
	status    *status
	schemas   schemas
	gaps      gapDetector
	retention retentionChecker
	recheck   recheck

	// streams are those of the selected topics, by topic and partition.
	streams    []*stream
	notes      []task.Finding // from the last discovery
	discoverAt time.Time
	unsettled  int
	// restored is not nil until the state of a backup is adapted.
	restored *stored.Restore
	// seed is for the hashes of keys and records.
	seed maphash.Seed
	// pollDue means that the source probably has new records.
	pollDue bool
	polled  time.Time
	// urgent means that the state should be written without waiting for a plan.
	urgent bool

	link         link
	requestBytes int
	fetchBytes   int
	ceiling      ceiling
	turn         uint64
	tally        tally
	// lastRound is about how long the last successful round took. The next one gets that much more time.
	lastRound time.Duration

	garbage heap.Early

	linger linger
}

// tally is what the task has measured since it started.
type tally struct {
	// passed counts the source's stored bytes that are delivered or skipped, and offsets their offsets.
	passed, offsets int64
	// rate is the passed bytes per second while there is a backlog.
	rate              float64
	repeated          int64 // the part of PossiblyTwice that has an incident
	stateBytes        int   // of the last write
	active, committed time.Time
	restampedAt       time.Time
}

func run(ctx context.Context, env *task.Env, d direction) error {
	r, local, err := newRunner(env, d)
	if err != nil {
		return err
	}
	defer local.Close()
	defer r.remote.Close()
	if r.schemas.translator != nil {
		defer r.schemas.translator.Close()
	}
	ctx, cancel := context.WithCancel(ctx)
	var sampling sync.WaitGroup
	defer sampling.Wait()
	defer r.source.Stop()
	defer cancel()
	r.keep()
	r.publish()
	env.OnReport(r.status.report)
	env.Go(&sampling, func() { r.status.sample(ctx) })

	err = r.loop(ctx)
	if ctx.Err() == nil {
		return err
	}
	if r.account(); err == nil && (r.dirty || r.Usage.Bytes != r.link.saved) {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastCommitTimeout)
		defer cancel()
		_ = r.commit(last, 0) // without it, the next owner asks the target
	}
	return nil
}

func newRunner(env *task.Env, d direction) (r *runner, local *kafkaclient.Client, err error) {
	c := env.Config
	r = &runner{env: env, direction: d, pollDue: true, requestBytes: requestBytesFirst, status: newStatus(env), seed: maphash.MakeSeed()}
	if r.state, err = loadState(env.State); err != nil {
		return nil, nil, task.Permanent(err)
	}
	if r.selection, err = newSelection(c); err != nil {
		return nil, nil, task.Permanent(err)
	}
	if r.schemas.translator, err = newTranslator(env, d); err != nil {
		return nil, nil, err
	}
	if local, r.remote, err = clients(env); err != nil {
		return nil, nil, err
	}
	r.source = &source{fetchBytes: 256 << 10, budget: governor.Ample, failed: r.sourceFailed, stashes: map[*stream]bool{}}
	input := reader.Config{Env: env, Client: local, Holder: env.Holder, Lineages: env.Lineages}
	r.target.Cluster = &delivery.Cluster{Client: r.remote, ByID: d == up, Idempotent: c.Bool("enable.idempotence"), Connections: int(c.Int("max.connections"))}
	if d == down {
		input, r.source.fetchBytes, r.target.Client = reader.Config{Env: env, Client: r.remote, Metered: true}, 1<<20, local
	}
	r.source.Reader = reader.New[*stream](input)
	if rate := c.Int("max.bytes.per.second"); rate > 0 {
		perRequest := int(min(rate*int64(requestTime/time.Second), 1<<30))
		r.requestBytes = max(min(r.requestBytes, perRequest), requestBytesMin)
		if d == down {
			r.source.fetchBytes = min(r.source.fetchBytes, perRequest)
		}
	}
	r.fetchBytes = r.source.fetchBytes
	r.loadRestore()
	r.sender = delivery.NewSender(r.target.Cluster, r.Ledger)
	r.builder = builder{codec: batch.Zstd, recordBytesMax: int(c.Int("max.record.bytes"))}
	switch c.String("compression.type") {
	case "gzip":
		r.builder.codec = batch.Gzip
	case "none":
		r.builder.codec = batch.None
	}
	r.link = link{counter: traffic.NewCounter(&env.Meters.NetworkBytes), saved: r.Usage.Bytes}
	r.gaps = gapDetector{
		direction: d, target: r.target, sender: r.sender,
		streams: func() []*stream { return r.streams }, touch: r.touch, unassign: r.unassign, unalignRestored: r.unalignRestored, incident: r.incident,
		addDeficit: r.addDeficit, config: c, hasAllowance: func() bool { r.account(); return r.allowance() != 0 },
	}
	r.retention = retentionChecker{
		direction: d, target: r.target.Client, link: &r.link,
		clock: env.Clock, incident: env.Incident,
	}
	r.tally.repeated = r.PossiblyTwice - r.Unreported
	for _, t := range r.sortedTopics() {
		if r.selection.matcher.Matches(t.name) {
			r.streams = append(r.streams, t.streams...)
		}
	}
	return r, local, nil
}

func clients(env *task.Env) (local, remote *kafkaclient.Client, err error) {
	like, err := env.Kafka()
	if err != nil {
		return nil, nil, err
	}
	defer like.Close()
	remote, err = remoteClient(env)
	return kafkaclient.Local(like), remote, err
}

// loop returns nil when the context ends between two writes of the state.
func (r *runner) loop(ctx context.Context) error {
	for ctx.Err() == nil {
		began, passed := time.Now(), r.tally.passed
		progress, err := r.round(ctx)
		if err != nil {
			return err
		}
		if r.sender.Cloned {
			r.sender.Cloned = false
			r.incident(task.Incident{Code: codeCloned, Effect: task.Repeated,
				Text: "another copy of this cluster's disk has run this connector, so records from before the copy can arrive twice; if both copies stay in use, give each its own site"})
		}
		again := progress && slices.ContainsFunc(r.streams, (*stream).hasWork)
		if rate := float64(r.tally.passed-passed) / time.Since(began).Seconds(); again && rate > 0 {
			r.tally.rate = (cmp.Or(r.tally.rate, rate)*3 + rate) / 4
		}
		if progress {
			r.tally.active = time.Now()
		}
		if err := r.rest(ctx); err != nil {
			return err
		}
		r.publish()
		if r.pollDue = r.pollDue || again; !again {
			r.wait(ctx)
		}
	}
	return nil
}

// round does all the work that is due, and reports whether it has achieved something. Its error ends
// the task.
func (r *runner) round(ctx context.Context) (progress bool, err error) {
	r.account()
	if r.direction == up { // this cluster's topics are followed even while the link is down
		r.follow(ctx)
		r.recheckCluster(ctx)
		if err := r.rest(ctx); err != nil {
			return false, err
		}
	}
	if r.allowance() == 0 {
		return false, nil
	}
	if !r.link.up {
		if err := r.connect(ctx); err != nil || !r.link.up {
			return false, err
		}
	}
	if r.direction == down {
		r.follow(ctx)
		r.source.fetchBytes = r.ceiling.limit(r.fetchBytes)
	}
	if r.pollDue || slices.ContainsFunc(r.streams, (*stream).hasWork) {
		r.source.budget = budget(r.env.Memory.Share())
	}
	if r.pollDue {
		r.pollDue, r.polled = false, time.Now()
		r.source.poll(ctx, r.byUrgency((*stream).readable))
	}
	if r.direction == down {
		r.checkTargets(ctx)
	}
	if r.restored == nil {
		r.recheckTopics(ctx)
		r.gaps.verifyTargets(ctx)
	}
	r.publish()
	return r.transfer(ctx)
}

func (r *runner) follow(ctx context.Context) {
	if !time.Now().Before(r.discoverAt) {
		if err := r.discover(ctx); err != nil {
			r.notes, r.link.up = []task.Finding{{Code: codeTopicNotCopied, BadAfter: doctor.Transient, Text: err.Error()}}, r.link.up && r.direction == up
			r.scheduleDiscovery(false)
			return
		}
	}
	r.repair(ctx)
	r.surveySchemas(ctx)
	for _, t := range r.topics {
		r.endTurns(t)
	}
}

func (s *stream) waiting() bool {
	return !s.retryAt.IsZero() && time.Now().Before(s.retryAt) || s.refill != nil && s.refill.blocked
}

// readable reports whether the stream has a position that its leader can serve, and whether it
// is its turn.
func (s *stream) readable() bool {
	return s.topic.meta != nil && s.Readable() && !s.waiting() && s.turnEnd() > 0
}

// behind reports whether records are known to follow the cursor.
func (s *stream) behind() bool { return s.next != nil || s.stash != nil || s.cursor().Offset < s.end }

func (s *stream) hasWork() bool {
	if s.flight != nil {
		return !s.waiting()
	}
	return (s.readable() && (s.behind() || s.unaligned())) || s.needsRepair()
}

// wait returns when there may be work.
func (r *runner) wait(ctx context.Context) {
	if exhausted := r.allowance() == 0; exhausted || r.link.failures > 0 {
		r.source.Stop()
		pause := backoff.Delay(r.link.failures - 1)
		if exhausted {
			pause = restTime
		}
		backoff.Sleep(ctx, pause)
		return
	}
	now := time.Now()
	until, idle := r.discoverAt, []*stream(nil)
	earlier := func(t time.Time) {
		if t.Before(until) {
			until = t
		}
	}
	for _, s := range r.streams {
		switch {
		case s.waiting():
			earlier(s.retryAt)
		case s.hasWork():
			earlier(now.Add(time.Second / 4))
		case s.readable():
			idle = append(idle, s)
		}
	}
	if r.dirty {
		earlier(r.tally.active.Add(restTime))
	}
	if !r.link.up {
		earlier(now)
	}
	if !r.source.startWatches(ctx, idle) {
		earlier(r.polled.Add(pollTime))
		r.pollDue = r.pollDue || !until.Before(r.polled.Add(pollTime))
	}
	timer := time.NewTimer(max(until.Sub(now), backoff.Delay(0)))
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	case w := <-r.source.Woken:
		pause := backoff.Delay(0) // in case the broker does not wait
		if r.source.finishWatch(w) {
			r.pollDue = true
			pause = r.linger.next(r.env, r.source, r.tally.stateBytes)
			r.publish()
		}
		backoff.Sleep(ctx, pause)
	}
}

// rest writes the state that no plan has taken along, and frees the buffers of an idle task.
func (r *runner) rest(ctx context.Context) error {
	r.account()
	limit, idle := r.env.Config.Int(traffic.MonthSetting), time.Since(r.tally.active) >= restTime
	if idle {
		r.builder.release()
		r.source.release()
	}
	unsaved := traffic.SaveDue(limit, r.Usage.Bytes-r.link.saved)
	if ctx.Err() == nil && (r.urgent || unsaved || r.dirty && idle) {
		return r.commit(ctx, 0)
	}
	return nil
}

// commit writes the state. The usage in it includes the bytes that are about to be sent.
func (r *runner) commit(ctx context.Context, sending int) (err error) {
	r.account()
	r.Ledger, r.Unreported = r.sender.Ledger, r.sender.PossiblyTwice-r.tally.repeated
	sums := r.totals
	if r.direction == up {
		sums.Usage.Bytes += int64(sending)
	}
	if r.tally.stateBytes, err = r.state.commit(ctx, r.env.State, sums); err != nil {
		return err
	}
	if r.restored == nil && r.env.State.Get(task.RestoredKey) != nil {
		if err := r.env.State.Commit(ctx, task.Change{Put: map[string][]byte{task.RestoredKey: nil}}); err != nil {
			return err
		}
	}
	r.urgent, r.link.saved, r.tally.committed = false, sums.Usage.Bytes, time.Now()
	r.keep()
	return nil
}

// keep lets retention delete what the stored state no longer needs.
func (r *runner) keep() {
	if r.direction == down {
		return
	}
	positions := make([]hold.Position, len(r.streams))
	for i, s := range r.streams {
		positions[i] = s.held()
	}
	r.env.Holder.Keep(positions)
	r.status.kept(r.tally.passed)
}
