package topics

import (
	"errors"
	"math"
	"sync/atomic"
	"time"

	"cairn/engine/broker/partition"
	"cairn/engine/broker/replica"
	"cairn/engine/storage/compact"
	"cairn/engine/storage/seglog"
	"cairn/platform/clock"
	"cairn/platform/observe"
)

// compactStepBytes is how many bytes a compaction reads and writes in one step. Between steps, the
// Topics goroutine checks whether the compaction may continue.
const compactStepBytes = 1 << 20

// compactBackoffMin is the lower bound on log.cleaner.backoff.ms.
const compactBackoffMin = 100 * time.Millisecond

// compactRetry is the delay before the next scan after a compaction failed, for example because the
// disk was full or the log changed during the pass.
const compactRetry = time.Minute

// compactor compacts the logs of one log directory, one log at a time. Only the Topics goroutine
// accesses a compactor: blocking work runs on other goroutines, which send their results back as
// messages. A directory with no writes to compacted topics costs nothing.
type compactor struct {
	dir    *seglog.Dir
	scanAt time.Duration // when to search for a log that needs compaction; 0 for never
	busy   bool          // background work or a request to a replica is in flight
	job    *compaction
	resume time.Duration // when the throttled job resumes; 0 if it is not throttled
}

// compaction is the state of one compaction pass over one log.
type compaction struct {
	part  *part
	work  compact.Work
	pass  *compact.Pass
	begun clock.Now
	step  time.Duration // when the current step was spawned
	done  compact.Done  // progress before the current step

	replica *replica.Replica // the replica when the pass began; a repair closes it and opens another
	ready   *seglog.Rewrite
	over    bool

	cleaned    int64 // where the dirty part begins
	beyondHold bool  // the pass compacts unsent records; see holding.limitCompactions
}

// scanResult is the result of scanning the compacted logs of a directory.
type scanResult struct {
	best  *compaction
	ratio float64 // the highest dirty ratio
	waits bool
	bad   []*part // partitions that could not be read; errs holds their errors
	errs  []error
}

// compactMetrics are the equivalents of Kafka's log cleaner metrics.
type compactMetrics struct {
	passes, read, written, out, failures, recopied *observe.Counter
	ratio                                          atomic.Uint64 // float64 bits of the highest dirty ratio in the last scan
	uncleanable                                    atomic.Int64
}

func (o *owner) initCompaction() {
	m := o.deps.Observer.Metrics
	c := &o.compacted
	c.passes = m.Counter("cairn_log_compaction_passes_total")
	c.read = m.Counter("cairn_log_compaction_read_bytes_total")
	c.written = m.Counter("cairn_log_compaction_written_bytes_total")
	c.out = m.Counter("cairn_log_compaction_removed_records_total")
	c.failures = m.Counter("cairn_log_compaction_failures_total")
	c.recopied = m.Counter("cairn_replication_outdated_replicas_total")
	m.Gauge("cairn_log_compaction_dirty_ratio_max", func() float64 { return math.Float64frombits(c.ratio.Load()) })
	m.Gauge("cairn_log_compaction_uncleanable_partitions", func() float64 { return float64(c.uncleanable.Load()) })
	for _, dir := range o.deps.Dirs {
		o.compactors = append(o.compactors, &compactor{dir: dir})
	}
}

// compactSoon schedules a search of every log directory for logs that need compaction. It is called
// after a write or a change of settings.
func (o *owner) compactSoon() {
	settings := o.applied.BrokerSettings(o.cfg.BrokerID)
	if !settings.Bool("log.cleaner.enable") {
		return
	}
	for _, c := range o.compactors {
		if c.scanAt == 0 {
			c.scanAt = o.now.Mono + max(settings.Milliseconds("log.cleaner.backoff.ms"), compactBackoffMin)
		}
	}
}

// compactDue starts the scans and compaction steps that are due. It returns when the next scan or
// step is due, or 0 if none is scheduled.
func (o *owner) compactDue() (next time.Duration) {
	for _, c := range o.compactors {
		switch {
		case c.busy:
		case c.job != nil && c.resume <= o.now.Mono:
			o.compactStep(c)
		case c.job != nil:
			next = earlier(next, c.resume)
		case c.scanAt != 0 && c.scanAt <= o.now.Mono:
			c.scanAt = 0
			if o.compactScan(c); c.scanAt != 0 { // a backup has postponed the scan
				next = earlier(next, c.scanAt)
			}
		case c.scanAt != 0:
			next = earlier(next, c.scanAt)
		}
	}
	return next
}

func earlier(a, b time.Duration) time.Duration {
	if a == 0 {
		return b
	}
	return min(a, b)
}

// compactScan searches the directory for the log that most needs compaction.
func (o *owner) compactScan(c *compactor) {
	if c.dir.Failed() != nil {
		return
	}
	var all []*compaction
	for _, p := range o.sorted() {
		if p.phase != phaseOpen || !p.topic.Settings.Compact || p.uncleanable {
			continue
		}
		if v := p.replica.View(); v.Err == nil && v.Log.Dir() == c.dir {
			all = append(all, o.compactionOf(p, v))
		}
	}
	if len(all) == 0 {
		o.compacted.ratio.Store(0)
		return
	}
	// Check this after the views were taken, so that no pass sees a record that is newer than a pause.
	if o.deps.Care.backups.Load() > 0 {
		o.compactSoon()
		return
	}
	o.holding.limitCompactions(c.dir, all)
	c.busy = true
	found := &scanResult{}
	o.deps.Runtime.Spawn("scan compacted logs", func() { found.run(all) },
		func() { o.inbox.Post(message{kind: msgCompactScanned, compactor: c, scanResult: found}) })
}

func (o *owner) compactionOf(p *part, v *replica.View) *compaction {
	t, settings := p.topic.Settings, o.applied.BrokerSettings(o.cfg.BrokerID)
	s := compact.Settings{
		SegmentBytes: p.config.Log.SegmentBytes, IndexBytes: p.config.Log.IndexBytes, IndexInterval: p.config.Log.IndexInterval,
		DeleteRetention: t.DeleteRetention, LagMin: t.MinCompactionLag, LagMax: t.MaxCompactionLag, DirtyRatioMin: t.MinCleanableRatio,
	}
	if s.LagMax == math.MaxInt64 {
		s.LagMax = -1
	}
	if s.LagMin > 0 {
		s.LagMin += o.now.Grace(s.LagMin)
	}
	good := o.deps.GoodClock != nil && o.deps.GoodClock(o.now)
	return &compaction{part: p, replica: p.replica, begun: o.now, cleaned: v.Log.Cleaned(), work: compact.Work{
		View: v.Log, Settings: s, Now: compact.Time{Ms: o.now.UnixMilli(), Good: good}, GraceMs: o.now.Grace(s.DeleteRetention).Milliseconds(), Age: o.now.Age,
		KeepPurgeable: p.copiers.hold(o.now.Mono, settings.Milliseconds("log.cleaner.backoff.ms"), p.replica.BeingCopied()),
		Look:          compact.Look{Limit: v.LastStable}, // scanResult.run fills in the other fields
		Bounds: compact.Bounds{
			MapBytesMax:  min(o.cfg.CompactMapBytesMax, settings.Int("log.cleaner.dedupe.buffer.size")),
			MapLoad:      settings.Real("log.cleaner.io.buffer.load.factor"),
			OpenBytesMax: o.cfg.OpenBatchBytesMax,
		},
	}}
}

// run examines the logs and selects the one that most needs compaction. It runs outside the Topics
// goroutine.
func (l *scanResult) run(all []*compaction) {
	for _, x := range all {
		w := &x.work
		look, err := compact.Examine(w.View, x.cleaned, w.Look.Limit, w.Settings, w.Now)
		if err != nil {
			l.bad, l.errs = append(l.bad, x.part), append(l.errs, err)
			continue
		}
		w.Look = look
		l.ratio = max(l.ratio, look.Ratio())
		l.waits = l.waits || look.Waits
		if look.Due(w.Settings) && (l.best == nil || l.best.before(x)) {
			l.best = x
		}
	}
}

// before reports whether compaction y has priority over x. A log that has exceeded
// max.compaction.lag.ms comes first; otherwise the log with the higher dirty ratio does.
func (x *compaction) before(y *compaction) bool {
	a, b := x.work.Look, y.work.Look
	if a.Overdue != b.Overdue {
		return b.Overdue
	}
	return b.Ratio() > a.Ratio()
}

// onCompactScanned starts compacting the log that the scan selected, if any.
func (o *owner) onCompactScanned(c *compactor, l *scanResult) {
	c.busy = false
	o.compacted.ratio.Store(math.Float64bits(l.ratio))
	for i, p := range l.bad {
		o.compactFailed(c, p, l.errs[i])
	}
	if l.best == nil {
		if l.waits {
			o.compactSoon()
		}
		return
	}
	if o.stopping != nil {
		return
	}
	p := l.best.part
	if l.best.replicaClosed() {
		o.compactSoon()
		return
	}
	c.job, c.busy = l.best, true
	// Read the producer state only after the snapshot of the log was taken, so that the producer
	// state covers every batch in that snapshot. Compaction keeps each producer's last batch, and
	// with older producer state it could misjudge which batch that is.
	p.replica.PostProducers(func(all *partition.Producers, err error) {
		m := message{kind: msgCompactProducers, compactor: c, err: err}
		if err == nil {
			m.producers = lastOf(all)
		}
		o.inbox.Post(m)
	})
}

// lastOf copies each producer's last offset and epoch for compaction.
func lastOf(all *partition.Producers) map[int64]compact.Last {
	out := make(map[int64]compact.Last, all.Len())
	all.All(func(p *partition.Producer) { out[p.ID] = compact.Last{Offset: p.LastOffset(), Epoch: p.Epoch} })
	return out
}

func (o *owner) onCompactProducers(c *compactor, producers map[int64]compact.Last, err error) {
	c.busy = false
	if err != nil {
		o.compactEnd(c, err)
		return
	}
	c.job.work.Producers = producers
	c.job.pass = compact.NewPass(c.job.work)
	o.compactStep(c)
}

// compactStep runs the next step of the current compaction on another goroutine.
func (o *owner) compactStep(c *compactor) {
	x := c.job
	if o.compactCanceled(x) {
		o.compactEnd(c, errCompactionCanceled)
		return
	}
	budget := int64(compactStepBytes)
	if rate := o.compactRate(); rate < 4*compactStepBytes {
		budget = max(int64(rate/4), 1)
	}
	c.busy, c.resume, x.step, x.done = true, 0, o.now.Mono, x.pass.Done()
	var err error
	o.deps.Runtime.Spawn("compact "+x.part.describe(), func() { x.ready, x.over, err = x.pass.Advance(budget) },
		func() { o.inbox.Post(message{kind: msgCompacted, compactor: c, err: err}) })
}

// errCompactionCanceled means that the partition should no longer be compacted.
var errCompactionCanceled = errors.New("partition is closed, held, or no longer has the compact cleanup policy")

// replicaClosed reports whether the replica was closed, for example for a repair, since the
// compaction began.
func (x *compaction) replicaClosed() bool { return x.part.replica != x.replica }

func (o *owner) compactCanceled(x *compaction) bool {
	return o.stopping != nil || o.parts[x.part.tp] != x.part || x.part.phase != phaseOpen || x.replicaClosed() ||
		!x.part.topic.Settings.Compact || o.holding.overtakes(x)
}

// compactRate is log.cleaner.io.max.bytes.per.second.
func (o *owner) compactRate() float64 {
	return max(o.applied.BrokerSettings(o.cfg.BrokerID).Real("log.cleaner.io.max.bytes.per.second"), 1)
}

func (o *owner) onCompacted(c *compactor, err error) {
	x := c.job
	c.busy = false
	done := x.pass.Done()
	o.compacted.read.Add(int(done.Read - x.done.Read))
	o.compacted.written.Add(int(done.Written - x.done.Written))
	wait := float64(done.Read+done.Written-x.done.Read-x.done.Written) / o.compactRate()
	c.resume = x.step + time.Duration(min(wait, 3600)*float64(time.Second))
	if o.deps.Care.Cool.Load() {
		c.resume = max(c.resume, o.now.Mono+coolIdleFactor*(o.now.Mono-x.step))
	}
	switch {
	case err != nil:
		o.compactEnd(c, err)
	case x.replicaClosed(), o.holding.overtakes(x):
		o.compactEnd(c, errCompactionCanceled)
	case x.ready != nil:
		c.busy = true
		x.part.replica.ReplacePurged(x.ready, x.pass.Purged(), func(err error) {
			o.inbox.Post(message{kind: msgCompactReplaced, compactor: c, err: err})
		})
	case x.over:
		c.busy = true
		x.part.replica.Compacted(x.work.View, x.cleanedTo(), func(err error) { o.inbox.Post(message{kind: msgCompactOver, compactor: c, err: err}) })
	}
}

func (o *owner) onCompactReplaced(c *compactor, err error) {
	c.busy = false
	if err != nil {
		o.compactEnd(c, err)
		return
	}
	c.job.pass.Replaced()
}

// onCompactOver is called when a compaction has processed the whole log. It updates the metrics and
// requests a checkpoint.
func (o *owner) onCompactOver(c *compactor, err error) {
	x := c.job
	c.busy = false
	if err == nil {
		done := x.pass.Done()
		o.compacted.passes.Inc()
		o.compacted.out.Add(int(done.RecordsSeen - done.RecordsOut))
		o.deps.Observer.Log.Info("log compacted", "topic", x.part.tp.Topic, "partition", x.part.tp.Partition, "from", x.work.Look.Dirty,
			"to", x.pass.CleanedTo(), "read_bytes", done.Read, "written_bytes", done.Written, "records", done.RecordsOut,
			"removed_records", done.RecordsSeen-done.RecordsOut, "took", o.now.Mono-x.begun.Mono)
		c.dir.Checkpoint(nil)
	}
	o.compactEnd(c, err)
}

// compactEnd ends the current compaction, successful or not. After an error, it removes the
// compaction's temporary files on another goroutine.
func (o *owner) compactEnd(c *compactor, err error) {
	x := c.job
	c.job, c.resume = nil, 0
	if err == nil {
		c.scanAt = max(o.now.Mono, 1) // another log may be due
		return
	}
	o.compactFailed(c, x.part, err)
	if x.pass == nil {
		return
	}
	c.busy = true
	var abortErr error
	o.deps.Runtime.Spawn("abort compaction", func() { abortErr = x.pass.Abort() },
		func() { o.inbox.Post(message{kind: msgCompactAborted, compactor: c, err: abortErr}) })
}

func (o *owner) onCompactAborted(c *compactor, err error) {
	c.busy = false
	if err != nil && !errors.Is(err, seglog.ErrFailed) && !errors.Is(err, seglog.ErrClosed) {
		o.deps.Observer.Log.Warn("cannot remove the temporary files of an aborted compaction; they are removed at the next start", "directory", c.dir.Path(), "error", err)
	}
}

// compactFailed handles a compaction error. If the log was closed or changed, or the disk is full,
// compaction is retried later. Any other error marks the partition uncleanable until its settings
// change or the node restarts (LogCleanerManager.markPartitionUncleanable).
func (o *owner) compactFailed(c *compactor, p *part, err error) {
	switch {
	case errors.Is(err, errCompactionCanceled), errors.Is(err, seglog.ErrClosed), errors.Is(err, replica.ErrClosed), errors.Is(err, seglog.ErrFailed):
		o.compactSoon() // other logs may be due
		return
	case errors.Is(err, seglog.ErrOutOfRange), o.cfg.Repair && errors.Is(err, seglog.ErrCorrupt) && !p.waitsForRepair():
		c.scanAt = o.now.Mono + compactRetry
		return
	}
	o.compacted.failures.Inc()
	c.scanAt = o.now.Mono + compactRetry
	if lacks := seglog.Lacked(err); lacks != "" {
		o.deps.Observer.Log.Warn("not enough "+string(lacks)+" to compact a log; will retry", "topic", p.tp.Topic, "partition", p.tp.Partition, "error", err)
		return
	}
	o.markUncleanable(p, true)
	o.deps.Observer.Log.Error("log compaction failed; the partition is not compacted until its topic's settings change or the node restarts",
		"topic", p.tp.Topic, "partition", p.tp.Partition, "error", err)
}

func (o *owner) markUncleanable(p *part, is bool) {
	if p.uncleanable == is {
		return
	}
	p.uncleanable = is
	if is {
		o.compacted.uncleanable.Add(1)
	} else {
		o.compacted.uncleanable.Add(-1)
	}
}

// compactStop aborts all running compactions and reports whether they have all ended.
func (o *owner) compactStop() (over bool) {
	over = true
	for _, c := range o.compactors {
		c.scanAt = 0
		if !c.busy && c.job != nil {
			o.compactEnd(c, errCompactionCanceled)
		}
		over = over && !c.busy
	}
	return over
}
