package ensemble

import "time"

const (
	// writersMax is how many recently active sessions are tracked. Tracking more is unnecessary,
	// because 16 concurrent writers already show that batching is worthwhile.
	writersMax = 16
	// writerWindow is how long a session counts as active after its last write. A batch may wait
	// for the next write of an active session.
	writerWindow = 10 * time.Millisecond
	// gatherEntriesMax and gatherBytesMax are the sizes at which a batch is sent without further
	// waiting.
	gatherEntriesMax, gatherBytesMax = 256, 256 << 10
	// If futileMax batches in a row have waited without getting a write from another session, the
	// next futilePause batches are sent without waiting.
	futileMax, futilePause = 3, 32
	// flushWaitMax is how long after its start a flush of the leader holds back the next batch. If the
	// leader's disk is slower, the followers can commit the batch without it.
	flushWaitMax = 10 * time.Millisecond
)

// gathering implements group commit with a bounded delay, like ZooKeeper's flushDelay (0 by default
// there) and PostgreSQL's commit_delay and commit_siblings. A flush costs the device and the CPU
// about the same for one write as for a hundred.
//
// On the leader, the writes of a batch share one log append, its replication messages, and one
// flush on every voter. On a follower, they share one message to the leader, and the leader does
// not delay them again.
//
// While the disk is idle, a batch waits only if some recently active session has no write in it. A
// single client therefore does not wait, and neither does a batch that contains all active sessions.
// This type does no I/O; the raft loop calls it.
type gathering struct {
	delay   time.Duration // maximum wait; 0 disables waiting
	writers [writersMax]writer
	began   time.Duration // arrival time of the batch's first write
	entries int
	bytes   int
	urgent  bool // the batch contains a write that must not wait
	waits   bool // the batch has started to wait
	joined  bool // another session joined the batch while it waited
	futile  int  // consecutive batches that waited in vain for another session
	pause   int  // remaining batches to send without waiting
}

type writer struct {
	session int64 // 0 if the slot is unused
	at      time.Duration
	here    bool // the session has a write in the current batch
}

// add records a write in the current batch. Session 0 marks an internal write, which must not wait.
// The waited argument is the time that the write has already spent in a batch on another node.
func (g *gathering) add(now, waited time.Duration, session int64, bytes int) {
	if g.entries == 0 {
		g.began = now - waited
	}
	g.entries++
	g.bytes += bytes
	if session == 0 {
		g.urgent = true
		return
	}
	to := &g.writers[0]
	for i := range g.writers {
		w := &g.writers[i]
		if w.session == session {
			to = w
			break
		}
		if to.session != 0 && (w.session == 0 || w.at < to.at) {
			to = w
		}
	}
	g.joined = g.joined || g.waits && !(to.session == session && to.here)
	*to = writer{session: session, at: now, here: true}
}

// until returns the time at which the batch should be sent. If the batch must not wait, the result
// is the current time. Otherwise it is the end of the maximum delay, or the earlier time after
// which no further write is expected.
func (g *gathering) until(now time.Duration) time.Duration {
	if !g.mayWait() || g.pause > 0 {
		return now
	}
	end := min(g.began+g.delay, g.expected())
	if end <= now {
		return now
	}
	g.waits = true
	return end
}

// untilFlushed replaces until while the leader flushes its log. The batch could only join the next
// flush anyway, so replicating it write by write would cost messages and gain nothing.
func (g *gathering) untilFlushed(now, flushBegan time.Duration) time.Duration {
	if end := flushBegan + flushWaitMax; g.mayWait() && now < end {
		return end
	}
	return g.until(now)
}

func (g *gathering) mayWait() bool {
	return g.delay > 0 && !g.urgent && g.entries < gatherEntriesMax && g.bytes < gatherBytesMax
}

// expected returns the latest time at which a write is still expected from any recently active
// session that has no write in the batch.
func (g *gathering) expected() (until time.Duration) {
	for i := range g.writers {
		if w := &g.writers[i]; w.session != 0 && !w.here {
			until = max(until, w.at+writerWindow)
		}
	}
	return until
}

// startBatch starts a new batch after the previous one was sent or dropped.
func (g *gathering) startBatch() {
	switch {
	case g.pause > 0:
		g.pause--
	case !g.waits:
	case g.joined:
		g.futile = 0
	case g.futile < futileMax-1:
		g.futile++
	// Waiting has repeatedly brought no further writes, so the clients are probably waiting for
	// each other. Stop waiting for a while, then try again.
	default:
		g.pause = futilePause
	}
	g.entries, g.bytes = 0, 0
	g.waits, g.joined, g.urgent = false, false, false
	for i := range g.writers {
		g.writers[i].here = false
	}
}
