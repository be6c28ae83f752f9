package kafkaserver

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Support for full backups. The node that runs a backup or a restore is a Kafka client of every
// broker, on the same kind of connection as a client of the Unix socket.

// A backup sends an instruction to a broker as the first state filter of a ListTransactions request.
// A release that does not support the instruction reports it as an unknown filter.
const (
	// BackupSync responds once the broker's cluster metadata is up to date.
	BackupSync = "cairn.Sync"
	// BackupPauseCompaction keeps the broker from starting a compaction until the connection closes.
	// Compaction could remove a record that the backup needs, in favour of a record that is too new
	// to be in the backup.
	BackupPauseCompaction = "cairn.PauseCompaction"
	// BackupPauseCommits makes new transaction commits wait until BackupResumeCommits, the end of
	// the connection, or CommitPauseMax. It fails with CONCURRENT_TRANSACTIONS while earlier commit
	// requests are in flight. Otherwise it lists the transactions that match the remaining filters.
	BackupPauseCommits = "cairn.PauseCommits"
	// BackupResumeCommits ends the pause. It fails with REQUEST_TIMED_OUT if the pause has already
	// ended.
	BackupResumeCommits = "cairn.ResumeCommits"
)

// CommitPauseMax is the longest time for which a backup delays transaction commits. It is well below
// the request timeout of Kafka's clients.
const CommitPauseMax = 10 * time.Second

// followBackupInstruction carries out the instruction in a ListTransactions request, if there is
// one, and removes the instruction from the request. It returns true if it has taken over the
// response.
func (s *Server) followBackupInstruction(r *request, req *kmsg.ListTransactionsRequest) bool {
	if !r.privileges.has(runBackups) || len(req.StateFilters) == 0 {
		return false
	}
	resp := kmsg.NewPtrListTransactionsResponse()
	switch req.StateFilters[0] {
	case BackupSync:
		if s.deps.Recent != nil {
			s.awaitRecentForBackup(r, resp)
		}
	case BackupPauseCompaction:
		s.backups.pauseCompaction(r.conn, s.deps.PauseCompaction)
	case BackupPauseCommits:
		if s.backups.pauseCommits(r.conn) {
			req.StateFilters = slices.Delete(req.StateFilters, 0, 1)
			return false
		}
		resp.ErrorCode = kerr.ConcurrentTransactions.Code
	case BackupResumeCommits:
		if !s.backups.resumeCommits(r.conn) {
			resp.ErrorCode = kerr.RequestTimedOut.Code
		}
	default:
		return false
	}
	r.respond(resp)
	return true
}

// awaitRecentForBackup blocks until the cluster metadata is up to date, or sets an error in resp.
func (s *Server) awaitRecentForBackup(r *request, resp *kmsg.ListTransactionsResponse) {
	ctx, cancel := context.WithTimeout(r.context(), leaderWaitMax)
	defer cancel()
	resp.ErrorCode = s.codeOf(awaitCall(ctx, s.deps.Recent))
}

// backupPauses holds what running backups have paused on this broker. The zero value has paused
// nothing.
type backupPauses struct {
	mu         sync.Mutex       // protects the fields below; nothing that blocks is called while it is held
	compaction map[*conn]bool   // the connections that have paused compaction
	commits    map[*conn]func() // the connections that have paused commits, with a function that stops the pause's timeout
	resumed    chan struct{}    // closed when the last pause of commits ends; nil if commits are not paused
	committing int              // commit requests in flight
}

// pauseCompaction calls pause once per connection, and undoes that when the connection closes.
func (b *backupPauses) pauseCompaction(c *conn, pause func() (resume func())) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.compaction[c] || pause == nil {
		return
	}
	if b.compaction == nil {
		b.compaction = map[*conn]bool{}
	}
	b.compaction[c] = true
	resume := pause()
	context.AfterFunc(c.ctx, func() {
		resume()
		b.mu.Lock()
		defer b.mu.Unlock()
		delete(b.compaction, c)
	})
}

// pauseCommits pauses commits on behalf of a connection, unless that connection already has. It
// reports whether all earlier commit requests have been answered.
func (b *backupPauses) pauseCommits(c *conn) (idle bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.resumed == nil {
		b.resumed = make(chan struct{})
		b.commits = map[*conn]func(){}
	}
	if b.commits[c] == nil {
		ctx, cancel := context.WithTimeout(c.ctx, CommitPauseMax)
		stop := context.AfterFunc(ctx, func() { b.resumeCommits(c) })
		b.commits[c] = func() {
			stop()
			cancel()
		}
	}
	return b.committing == 0
}

// resumeCommits ends a connection's pause, and reports whether that pause was still in effect.
func (b *backupPauses) resumeCommits(c *conn) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	stop := b.commits[c]
	if stop == nil {
		return false
	}
	stop()
	delete(b.commits, c)
	if len(b.commits) == 0 {
		close(b.resumed)
		b.resumed = nil
	}
	return true
}

// beginCommit waits while commits are paused, and then counts a commit request as in flight until
// endCommit. It returns false if ctx ends first.
func (b *backupPauses) beginCommit(ctx context.Context) bool {
	for {
		b.mu.Lock()
		resumed := b.resumed
		if resumed == nil {
			b.committing++
			b.mu.Unlock()
			return true
		}
		b.mu.Unlock()
		select {
		case <-resumed:
		case <-ctx.Done():
			return false
		}
	}
}

func (b *backupPauses) endCommit() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.committing--
}
