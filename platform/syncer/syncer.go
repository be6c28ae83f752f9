package syncer

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
)

// Class determines a job's priority and the kind of round that flushes it.
type Class uint8

const (
	// Raft is the ensemble's log. It has priority because consensus waits for it, and everything
	// else waits for consensus.
	Raft Class = iota
	// Log is a partition's log.
	Log
	// Checkpoint is background work that may be delayed. It flushes many files in sequence, so it
	// has separate rounds and does not hold up flushes that clients are waiting for.
	Checkpoint
	// Directory is short work on the entries and checkpoint files of a log directory, batched for
	// all partitions that request it. It has separate rounds, so that it never waits for
	// Checkpoint.
	Directory
	// Behind is the log of an out-of-sync replica, which writes a lot while it catches up. No
	// client waits for it. It has separate rounds, one file at a time, because its large flushes
	// would delay every other job in a shared round.
	Behind
	classes
)

// ErrClosed is the result of a job submitted after Close.
var ErrClosed = errors.New("syncer closed")

// Job is something that can be flushed. Jobs are compared by pointer. If the same job is submitted
// several times during a round, the next round flushes it once. A job submitted in classes that
// have separate rounds is flushed once in each round, possibly concurrently.
type Job interface {
	// Flush makes durable everything that was written before it was called.
	Flush() error
}

// Config configures a Syncer.
type Config struct {
	// Name is the device's log directory. It labels the metrics.
	Name string
	// ParallelMax is the number of files that a round flushes concurrently. Concurrent flushes
	// overlap their latency, up to the device's capacity: 16 files on ext4 took 2.9 ms sequentially
	// and 1.3 ms in parallel. Default 4.
	ParallelMax int
	// WaitingMax bounds the number of waiting submissions. It is a backstop, because the submitters
	// are bounded themselves. Default 65536.
	WaitingMax int
	// Observer receives the metrics; nil discards them.
	Observer *observe.Observer
}

// Syncer schedules and runs the flushes of one device.
type Syncer struct {
	box   *mailbox.Mailbox[message]
	owner *owner // Close reads its state only after the mailbox has stopped
}

type message struct {
	class Class
	job   Job
	done  func(error)
	round *round // if set, a lane of this round has finished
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
	s.box = mailbox.New(rt, "syncer "+cfg.Name, cfg.WaitingMax, o)
	o.box = s.box
	return s
}

// Submit asks for a flush that starts after this call. done is called once, on one of the syncer's
// goroutines, and must only post a message. If the submission is refused, Submit itself calls done
// with ErrFull or ErrClosed.
func (s *Syncer) Submit(class Class, job Job, done func(error)) {
	err := s.box.Send(message{class: class, job: job, done: done})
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

// Close fails all waiting submissions with ErrClosed and waits for the running rounds to finish.
// After that the syncer touches no file. Close may be called more than once.
func (s *Syncer) Close() {
	s.box.Post(message{stop: true})
	s.box.Close()
	for _, r := range s.owner.running {
		if r != nil {
			r.finish()
		}
	}
}

// owner is the syncer's mailbox owner. It collects submissions while a round runs.
type owner struct {
	rt       mailbox.Runtime
	box      *mailbox.Mailbox[message]
	cfg      Config
	waiting  [classes][]group
	index    map[waitKey]*[]func(error)
	running  [kinds]*round // one of each kind
	raftOnly bool          // the last round was Raft-only although Log jobs were waiting
	closed   bool

	// rounds and seconds cover only foreground (Raft and Log) rounds.
	flushes, rounds, behind, requests *observe.Counter
	seconds                           *observe.Histogram
	flushTime                         atomic.Int64 // moving average with weight 1/averageWindow
}

// averageWindow is roughly the number of flushes after which the moving average reflects a disk
// that has become slow.
const averageWindow = 16

// recordRound adds a round's duration to the histogram and to the moving average.
func (o *owner) recordRound(r *round, took time.Duration) {
	o.seconds.Observe(took.Seconds())
	inTurn := (len(r.groups) + len(r.lanes) - 1) / len(r.lanes)
	each, mean := int64(took)/int64(inTurn), o.flushTime.Load()
	if mean == 0 {
		mean = each
	}
	o.flushTime.Store(mean + (each-mean)/averageWindow)
}

// The kinds of round. Rounds of different kinds run concurrently.
const (
	foregroundRound = iota
	catchUpRound
	checkpointRound
	directoryRound
	kinds
)

// kind returns the kind of round that flushes the class.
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

// waitKey identifies a job that is waiting for a round of one kind.
type waitKey struct {
	job  Job
	kind int
}

// group is one job and the callbacks of all its submissions.
type group struct {
	job  Job
	done *[]func(error)
}

// round is a set of jobs that are flushed together, by several concurrent lanes.
type round struct {
	kind   int
	groups []group
	lanes  []lane
	left   int // lanes not yet reported finished; accessed only by the owner
	began  time.Duration
}

// lane flushes every len(lanes)-th job of a round. It is run by the goroutine spawned for it or by
// Close, whichever claims it first. Close cannot simply wait for the goroutine, because a Scheduler
// may not have started it yet.
type lane struct {
	taken atomic.Bool
	ended sync.WaitGroup
}

// Step queues new submissions, and starts a round of each kind that has none running.
func (o *owner) Step(now clock.Now, batch []message) time.Duration {
	for _, m := range batch {
		if m.round != nil {
			m.round.left--
			if m.round.left == 0 {
				if m.round.kind == foregroundRound {
					o.recordRound(m.round, now.Mono-m.round.began)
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
	o.waiting[m.class] = append(o.waiting[m.class], group{m.job, waiters})
}

// refuseAll fails all waiting submissions with ErrClosed. Running rounds continue.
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

// start begins a round with all jobs that are waiting for that kind of round.
//
// Raft jobs get a round to themselves, so that consensus does not wait for the partitions' files.
// If Log jobs were waiting at that time, the next round takes both classes. Otherwise a busy raft
// log would starve the partitions.
func (o *owner) start(kind int, now clock.Now) {
	var groups []group
	take := func(classes ...Class) {
		for _, c := range classes {
			groups = append(groups, o.waiting[c]...)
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
	if len(groups) == 0 {
		return
	}
	for _, g := range groups {
		delete(o.index, waitKey{g.job, kind})
	}
	lanes := min(len(groups), lanesMax)
	r := &round{kind: kind, groups: groups, lanes: make([]lane, lanes), left: lanes, began: now.Mono}
	for i := range r.lanes {
		r.lanes[i].ended.Add(1)
	}
	o.running[kind] = r
	o.flushes.Add(len(groups))
	switch kind {
	case foregroundRound:
		o.rounds.Inc()
	case catchUpRound:
		o.behind.Add(len(groups))
	}
	for i := range r.lanes {
		o.rt.Spawn("flush", func() { r.flush(i) }, func() { o.box.Post(message{round: r}) })
	}
}

// finish runs the lanes that have not started yet, and waits for all lanes to finish.
func (r *round) finish() {
	for i := range r.lanes {
		r.flush(i)
		r.lanes[i].ended.Wait()
	}
}

// flush runs a lane, unless another goroutine has taken it. It calls a job's done functions as soon
// as that job is flushed.
func (r *round) flush(i int) {
	l := &r.lanes[i]
	if !l.taken.CompareAndSwap(false, true) {
		return
	}
	defer l.ended.Done()
	for ; i < len(r.groups); i += len(r.lanes) {
		g := r.groups[i]
		err := g.job.Flush()
		for _, done := range *g.done {
			done(err)
		}
	}
}
