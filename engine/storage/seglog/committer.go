package seglog

import (
	"slices"
	"time"

	"cairn/engine/storage/journal"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
)

const (
	// journalAgeMax is how long a journal file is written before its logs are synced, even if the file
	// is not full. It bounds how long an idle log keeps its segment open.
	journalAgeMax = time.Hour
	// restFactor is the pause after a background task, as a multiple of the task's duration.
	// Background writes thus take a third of the device's time, and commits get the rest.
	restFactor = 2
	// restMax bounds that pause, so that dirty pages do not pile up after a long task.
	restMax = time.Second
	// taskRetry is the pause after a background task that could not run, as on a full disk.
	taskRetry = 10 * time.Second
)

type commitMessageKind uint8

const (
	requested       commitMessageKind = iota // a log waits for a commit
	grew                                     // a waiting log has more records
	committed                                // the commit has ended
	wanted                                   // the journal should be started
	switched                                 // a file is full, and needs a journal checkpoint
	switchDue                                // the logs should no longer depend on the current file
	taskEnded                                // the background task has ended
	intervalSet                              // cairn.commit.interval.ms has changed
	wearIntervalSet                          // the node has chosen another interval
	wearLimitSet                             // the longest interval that the node may choose has changed
	roundsSet                                // the node takes part in rounds of replication
	closing
)

type commitMessage struct {
	kind        commitMessageKind
	failed      bool
	accompanied bool // see logJournal
	request     flushRequest
	bytes       int64
	records     int64
	interval    time.Duration
	gathered    func(time.Duration) time.Duration
	result      *commitResult
	tasks       []task // the journal checkpoint to do, or the task that must run again
}

// committer is the event loop that times a journal's commits and its background tasks. It does no
// I/O itself, and takes no locks.
type committer struct {
	j      *Journal
	rt     mailbox.Runtime
	closed bool

	wearInterval, wearLimit time.Duration                     // see Journal.SetWearInterval
	gathered                func(time.Duration) time.Duration // see Journal.SetRounds; may be nil

	pacer      journal.Pacer
	waiting    []flushRequest
	committing bool
	began      time.Duration // start of the commit in flight

	tasks     []task // starting the journal, and journal checkpoints; these run in order
	behind    []*Log // logs that are due for write-behind, which runs if there is no other task
	task      task   // the latest task
	running   int    // goroutines of the current task
	taskBegan time.Duration
	restUntil time.Duration
	urgent    bool          // the current file is half full, so a journal checkpoint must not rest
	switchAt  time.Duration // when the current file reaches journalAgeMax; 0 if it is empty
}

// Step handles the messages, and starts the commit and the task that are due.
func (c *committer) Step(now clock.Now, batch []commitMessage) time.Duration {
	for i := range batch {
		c.handle(now.Mono, &batch[i])
	}
	if c.closed {
		refuse(c.waiting)
		c.waiting = nil
		return 0
	}
	c.pacer.WearInterval = min(c.wearInterval, c.wearLimit)
	interval := max(c.pacer.Interval, c.pacer.WearInterval)
	c.j.interval.Store(int64(interval))
	c.j.slow.Store(c.pacer.Slow())
	c.j.pacing.Store(c.pacer.Slow() || interval > 0)
	if c.switchAt != 0 && now.Mono >= c.switchAt {
		c.switchAt, c.tasks = 0, append(c.tasks, task{kind: switchTask}, task{kind: pointsTask})
	}
	return earliest(c.startCommit(now.Mono), c.startTask(now.Mono), c.switchAt)
}

// earliest returns the earliest of the times that are not 0, or 0.
func earliest(times ...time.Duration) (first time.Duration) {
	for _, t := range times {
		if t != 0 && (first == 0 || t < first) {
			first = t
		}
	}
	return first
}

func (c *committer) handle(now time.Duration, m *commitMessage) {
	switch m.kind {
	case requested:
		if c.gathered != nil && c.pacer.Slow() {
			c.pacer.Gather(c.gathered(now))
		}
		c.waiting = append(c.waiting, m.request)
		c.pacer.Requested(now, m.accompanied)
		fallthrough
	case grew:
		c.pacer.Appended(now, journal.Partition(m.request.log.tp), m.records, m.bytes)
	case committed:
		c.onCommitted(now, m.result)
	case wanted:
		c.tasks = append(c.tasks, task{kind: startTask})
	case switched:
		c.tasks, c.switchAt, c.urgent = slices.Concat(m.tasks, c.tasks), 0, false
	case switchDue:
		if c.switchAt != 0 {
			c.switchAt = now
		}
	case taskEnded:
		c.onTaskEnded(now, m)
	case intervalSet:
		c.pacer.Interval = m.interval
	case wearIntervalSet:
		c.wearInterval = m.interval
	case wearLimitSet:
		c.wearLimit = m.interval
	case roundsSet:
		c.gathered = m.gathered
	case closing:
		c.closed = true
	}
}

// startCommit starts a commit if one is due. Otherwise it returns the time at which it will be.
func (c *committer) startCommit(now time.Duration) time.Duration {
	if c.committing || len(c.waiting) == 0 {
		return 0
	}
	if due := c.pacer.Due(); due > now {
		return due
	}
	requests, slow, result := c.waiting, c.pacer.Slow(), &commitResult{}
	c.waiting, c.committing, c.began = nil, true, now
	if c.pacer.Began(now) {
		c.j.backoffs.Inc()
	}
	c.rt.Spawn("flush", func() { *result = c.j.commit(requests, slow) }, func() {
		c.j.post(commitMessage{kind: committed, result: result})
	})
	return 0
}

func (c *committer) onCommitted(now time.Duration, r *commitResult) {
	c.committing, c.urgent = false, r.halfFull
	c.pacer.Ended(now, r.entries)
	c.behind = append(c.behind, r.due...)
	if len(r.left) > 0 {
		c.waiting = slices.Concat(r.left, c.waiting)
		c.pacer.Arrived(now, journal.FrameBytesMax) // these requests have waited their turn already
	}
	if r.entries == 0 {
		return
	}
	c.j.d.syncer.RecordCommit(r.entries, now-c.began)
	if c.switchAt == 0 {
		c.switchAt = now + journalAgeMax
	}
}

// startTask starts the next background task if it is due. Otherwise it returns the time at which it
// will be.
func (c *committer) startTask(now time.Duration) time.Duration {
	switch {
	case c.running > 0 || len(c.tasks)+len(c.behind) == 0 || c.j.d.Failed() != nil:
		return 0
	case now < c.restUntil:
		return c.restUntil
	case len(c.tasks) > 0:
		c.task, c.tasks = c.tasks[0], c.tasks[1:]
	default:
		c.task, c.behind = task{kind: writeBehindTask, logs: []journaledLog{{log: c.behind[0]}}}, c.behind[1:]
	}
	if len(c.tasks)+len(c.behind) == 0 {
		c.tasks, c.behind = nil, nil // the arrays still refer to logs, which may be closed
	}
	if c.task.kind != syncTask { // a group's write-back and its syncs share one rest
		c.taskBegan = now
	}
	for _, part := range c.task.parts() {
		ended := commitMessage{kind: taskEnded}
		c.running++
		c.rt.Spawn("write back", func() {
			finished, err := c.j.run(part)
			if ended.failed = err != nil; !finished {
				ended.tasks = []task{part}
			}
		}, func() { c.j.post(ended) })
	}
	c.task.logs = nil
	return 0
}

func (c *committer) onTaskEnded(now time.Duration, m *commitMessage) {
	c.running--
	c.tasks = slices.Insert(c.tasks, 0, m.tasks...)
	switch kind := c.task.kind; {
	case m.failed:
		c.restUntil = now + taskRetry
	case c.pacer.Slow() && (kind == writeBehindTask || kind == syncTask && !c.urgent):
		c.restUntil = now + min(restFactor*(now-c.taskBegan), restMax)
	}
}
