package syncer

import (
	"errors"
	"sync/atomic"
	"time"

	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
)

// Class determines a job's priority, and which other jobs are flushed in the same batch (round).
type Class uint8

const (
	// Raft is the ensemble's log. It has priority because consensus waits for it, and everything
	// else waits for consensus.
	Raft Class = iota
	// Log is a partition's log.
	Log
	// Checkpoint is the class of background jobs that may be delayed. Such a job flushes many files
	// in sequence, so the class is batched separately and does not hold up flushes that clients are
	// waiting for.
	Checkpoint
	// Directory is the class of short jobs on the entries and checkpoint files of a log directory.
	// Such a job runs once for all partitions that have requested it. The class is batched
	// separately, so that it never waits for Checkpoint jobs.
	Directory
	// Behind is the class for the log of an out-of-sync replica, which writes a lot while it
	// catches up. No client waits for these flushes. They are batched separately and run one file
	// at a time, because they are large and would delay every other job in a shared batch.
	Behind
	classes
)

// ErrClosed is the result of a job submitted after Close.
var ErrClosed = errors.New("syncer closed")

// Job is something that can be flushed. Jobs are compared by pointer. If the same job is submitted
// several times while a batch of flushes (a round) runs, the next round flushes it once. If a job
// is submitted in classes that are batched separately, each of those batches flushes it once,
// possibly concurrently.
type Job interface {
	// Flush makes durable everything that was written before it was called.
	Flush() error
}

// Config configures a Syncer.
type Config struct {
	// Name is the device's log directory. It labels the metrics.
	Name string
	// ParallelMax is the number of files in one batch that are flushed concurrently. Concurrent
	// flushes overlap their latency, up to the device's capacity: 16 files on ext4 took 2.9 ms
	// sequentially and 1.3 ms in parallel. Default 4.
	ParallelMax int
	// WaitingMax bounds the number of queued flush requests. It is only a safeguard, because the
	// callers limit their own requests. Default 65536.
	WaitingMax int
	// Observer receives the metrics; nil discards them.
	Observer *observe.Observer
}

// Syncer schedules and runs the flushes of one device.
type Syncer struct {
	inbox *mailbox.Mailbox[message]
	owner *owner // the scheduling state; Close reads it only after the mailbox has stopped
}

type message struct {
	class Class
	job   Job
	done  func(error)
	round *round // if set, one worker of this batch of flushes has finished
	stop  bool   // reject all waiting and future submissions
}

// New starts the syncer of a device.
func New(rt mailbox.Runtime, cfg Config) *Syncer {
	if cfg.ParallelMax <= 0 {
		cfg.ParallelMax = 4
	}
	if cfg.WaitingMax <= 0 {
		cfg.WaitingMax = 1 << 16
	}
	if cfg.Observer == nil {
		cfg.Observer = observe.Discard()
	}
	o := &owner{
		rt: rt, cfg: cfg,
		flushes:  cfg.Observer.Metrics.Counter("cairn_syncer_flushes_total", "device", cfg.Name),
		rounds:   cfg.Observer.Metrics.Counter("cairn_syncer_rounds_total", "device", cfg.Name),
		behind:   cfg.Observer.Metrics.Counter("cairn_syncer_behind_flushes_total", "device", cfg.Name),
		requests: cfg.Observer.Metrics.Counter("cairn_syncer_requests_total", "device", cfg.Name),
		seconds:  cfg.Observer.Metrics.Histogram("cairn_syncer_round_seconds", "device", cfg.Name),
	}
	s := &Syncer{owner: o}
	s.inbox = mailbox.New(rt, "syncer "+cfg.Name, cfg.WaitingMax, o)
	o.inbox = s.inbox
	return s
}

// Submit asks for a flush that starts after this call. The done callback is called once, on one of
// the syncer's goroutines, and must do nothing but post a message. If the request is refused,
// Submit itself calls the callback with ErrFull or ErrClosed.
func (s *Syncer) Submit(class Class, job Job, done func(error)) {
	err := s.inbox.Send(message{class: class, job: job, done: done})
	switch {
	case err == nil:
	case errors.Is(err, mailbox.ErrClosed):
		done(ErrClosed)
	default:
		done(err)
	}
}

// FlushTime returns the moving average of the latency of Raft and Log flushes, or 0 before the
// first flush.
func (s *Syncer) FlushTime() time.Duration { return time.Duration(s.owner.flushTime.Load()) }

// RecordCommit adds a flush that did not run on the syncer to the metrics and to FlushTime. It is for
// a commit journal, whose one flush completes several requests.
func (s *Syncer) RecordCommit(requests int, took time.Duration) {
	o := s.owner
	o.requests.Add(requests)
	o.flushes.Inc()
	o.rounds.Inc()
	o.recordRound(took, 1)
}

// Close fails all waiting submissions with ErrClosed and waits for the flushes in progress to
// finish. After that the syncer touches no file. Close may be called more than once.
func (s *Syncer) Close() {
	s.inbox.Post(message{stop: true})
	s.inbox.Close()
	for _, r := range s.owner.running {
		if r != nil {
			r.finish()
		}
	}
}

// owner is the actor that schedules the flushes. While one batch of flushes (a round) runs, it
// collects submissions for the next.
type owner struct {
	rt       mailbox.Runtime
	inbox    *mailbox.Mailbox[message]
	cfg      Config
	waiting  [classes][]submission
	index    map[waitKey]*[]func(error)
	running  [kinds]*round // the running batch of each kind, or nil
	raftOnly bool          // the last batch held only Raft jobs, although Log jobs were waiting
	closed   bool

	// Metrics. The rounds counter and the seconds histogram cover only batches of Raft and Log
	// jobs.
	flushes, rounds, behind, requests *observe.Counter
	seconds                           *observe.Histogram
	flushTime                         atomic.Int64 // moving average with weight 1/averageWindow
}

// averageWindow is roughly the number of flushes after which the moving average reflects a disk
// that has become slow.
const averageWindow = 16

// recordRound adds the duration of a batch of flushes to the histogram, and updates the moving
// average of the flush latency. serial is how many of the flushes ran one after the other. It is
// safe for concurrent use, but the average may then miss a sample.
func (o *owner) recordRound(took time.Duration, serial int) {
	o.seconds.Observe(took.Seconds())
	each, mean := int64(took)/int64(serial), o.flushTime.Load()
	if mean == 0 {
		mean = each
	}
	o.flushTime.Store(mean + (each-mean)/averageWindow)
}

// The kinds of flush batch (round). Batches of different kinds run concurrently.
const (
	foregroundRound = iota
	catchUpRound
	checkpointRound
	directoryRound
	kinds
)

// kind returns the kind of batch in which jobs of this class are flushed.
func (c Class) kind() int {
	switch c {
	case Behind:
		return catchUpRound
	case Checkpoint:
		return checkpointRound
	case Directory:
		return directoryRound
	}
	return foregroundRound
}

// waitKey identifies a job that is waiting to be flushed in one kind of batch.
type waitKey struct {
	job  Job
	kind int
}

// Step queues new submissions. It then starts a batch of flushes for each kind of batch that is not
// already running.
func (o *owner) Step(now clock.Now, batch []message) time.Duration {
	for _, m := range batch {
		if m.round != nil {
			m.round.left--
			if m.round.left == 0 {
				if r := m.round; r.kind == foregroundRound {
					o.recordRound(now.Mono-r.began, r.serial)
				}
				o.running[m.round.kind] = nil
			}
			continue
		}
		if m.stop {
			o.refuseAll()
			continue
		}
		if o.closed {
			m.done(ErrClosed)
			continue
		}
		o.requests.Inc()
		o.add(m)
	}
	for kind, r := range o.running {
		if r == nil {
			o.start(kind, now)
		}
	}
	return 0
}

func (o *owner) add(m message) {
	if o.index == nil {
		o.index = make(map[waitKey]*[]func(error))
	}
	at := waitKey{m.job, m.class.kind()}
	if waiters, ok := o.index[at]; ok {
		*waiters = append(*waiters, m.done)
		return
	}
	waiters := &[]func(error){m.done}
	o.index[at] = waiters
	o.waiting[m.class] = append(o.waiting[m.class], submission{m.job, waiters})
}

// refuseAll fails all waiting submissions with ErrClosed. Flushes in progress continue.
func (o *owner) refuseAll() {
	o.closed = true
	for c := range o.waiting {
		for _, g := range o.waiting[c] {
			for _, done := range *g.done {
				done(ErrClosed)
			}
		}
		o.waiting[c] = nil
	}
	o.index = nil
}

// start begins a batch of flushes with all jobs that are waiting for that kind of batch.
//
// Raft jobs get a batch to themselves, so that consensus does not wait for the partitions' files.
// If partition logs had to wait for such a batch, the next batch takes both Raft and Log jobs.
// Otherwise a busy raft log would starve the partitions.
func (o *owner) start(kind int, now clock.Now) {
	var jobs []submission
	take := func(classes ...Class) {
		for _, c := range classes {
			jobs = append(jobs, o.waiting[c]...)
			o.waiting[c] = nil
		}
	}
	lanesMax := o.cfg.ParallelMax
	switch others := len(o.waiting[Log]) > 0; {
	case kind == catchUpRound:
		take(Behind)
		lanesMax = 1
	case kind == checkpointRound:
		take(Checkpoint)
	case kind == directoryRound:
		take(Directory)
	case len(o.waiting[Raft]) > 0 && !(others && o.raftOnly):
		take(Raft)
		o.raftOnly = others
	default:
		take(Raft, Log)
		o.raftOnly = false
	}
	if len(jobs) == 0 {
		return
	}
	for _, g := range jobs {
		delete(o.index, waitKey{g.job, kind})
	}
	r := newRound(kind, jobs, lanesMax, now.Mono)
	o.running[kind] = r
	o.flushes.Add(len(jobs))
	switch kind {
	case foregroundRound:
		o.rounds.Inc()
	case catchUpRound:
		o.behind.Add(len(jobs))
	}
	for i := range r.lanes {
		o.rt.Spawn("flush", func() { r.flush(i) }, func() { o.inbox.Post(message{round: r}) })
	}
}
