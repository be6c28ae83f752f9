package ensemble

import (
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"cairn/engine/ensemble/membership"
	"cairn/engine/ensemble/raftlog"
	"cairn/engine/internal/damage"
	"cairn/platform/vfs"
)

// A node whose log is corrupt at the start, beyond what its own disk can repair, opens an empty
// scratch log and takes no part in raft: it neither votes nor acknowledges. It asks the other
// servers in turn, and changes nothing in its log until one of two things happens:
//
//   - They have supplied the missing entries (raftlog.Salvage). That needs no quorum, and servers with
//     corrupt logs supply each other. The node keeps its raft id, its vote and all its entries.
//   - One of them has led for a while, so a quorum without this node holds all that is committed. The
//     node sets its log aside and rejoins under a new raft id.
//
// Either way the ensemble ends with ErrRejoin, and is opened again.
const (
	// salvageDir holds the scratch log, and salvageReports in it the reports for the next Open.
	salvageDir, salvageReports = "salvage", "reports.json"
	// salvagePause is the first pause after a round that brought no entries. It doubles up to
	// salvagePauseMax, since each request makes a server read its log.
	salvagePause, salvagePauseMax = 250 * time.Millisecond, 8 * time.Second
	// ledTicks is for how many heartbeats a server must lead. A leader that has no quorum without this
	// node steps down within two election timeouts, which are twice as long on a slow network.
	ledTicks = 6 * electionTicks
)

// salvager is that procedure. It runs on the loop, which has nothing else to do.
type salvager struct {
	*loop
	cause   error
	salvage *raftlog.Salvage // nil if entries cannot help

	asking   bool
	round    []uint64 // the servers that are still to be asked in this round
	received []byte   // the pieces that round[0] has sent
	nextAt   time.Duration
	pause    time.Duration
	ledSince map[uint64]time.Duration
}

// openSalvaging prepares that procedure for a log that is corrupt, or says what an admin must do.
func (e *Ensemble) openSalvaging(corrupt *corruptLog, disk *membership.Disk) (*salvager, error) {
	if e.deps.Ask == nil || !disk.HasOthers(e.cfg.Box, e.cfg.Servers) {
		return nil, fmt.Errorf("%w; no other node has a copy. Restore the data directory from a copy of it, or move %s away and "+
			"run `cairn restore` with a backup: the node then starts without its topics", corrupt, e.cfg.Dir)
	}
	s := &salvager{cause: corrupt.cause, salvage: corrupt.salvage, pause: salvagePause, ledSince: map[uint64]time.Duration{}}
	if disk.Servers == "" || disk.Ensemble == "" {
		s.salvage = nil // the node cannot tell which servers to trust with entries
	}
	e.salvaging = true
	e.report(s.describe(damage.Waiting, "this node takes no part in the ensemble until other nodes supply the lost entries or elect a leader: "+
		"start all nodes. If they are running, use `cairn cluster recover` on one whose log is intact"))
	return s, nil
}

func (s *salvager) describe(state damage.State, detail string) damage.Report {
	var at *raftlog.CorruptError
	errors.As(s.cause, &at)
	r := at.Report()
	r.State, r.Detail = state, detail
	return r
}

// ask sends the next request when it is due.
func (s *salvager) ask() {
	if s.asking || s.now.Mono < s.nextAt {
		return
	}
	if len(s.round) == 0 {
		s.round = s.members.Others()
	}
	var want *membership.EntriesRequest
	if s.salvage != nil {
		first, _ := s.salvage.Missing()
		want = &membership.EntriesRequest{Index: first.Index, Term: first.Term, Skip: len(s.received)}
	}
	s.asking = true
	e := s.e
	e.deps.Ask(s.round[0], s.members.SalvageQuestion(want), func(b []byte, err error) {
		e.onLoop(func(o *owner) { o.do(s.answered(b, err)) })
	})
}

func (s *salvager) answered(b []byte, err error) membership.Action {
	s.asking = false
	server := s.round[0]
	var a membership.Answer
	if err != nil || json.Unmarshal(b, &a) != nil {
		a = membership.Answer{}
	}
	if s.take(server, &a) {
		if _, missing := s.salvage.Missing(); missing {
			return membership.Action{} // the same server is asked for more
		}
		return s.commit()
	}
	since, led := s.ledSince[server]
	switch {
	case !s.members.LeadsOwnEnsemble(&a):
		delete(s.ledSince, server)
	case !led:
		s.ledSince[server] = s.now.Mono
	case s.now.Mono-since >= ledTicks*s.e.cfg.HeartbeatInterval:
		s.leaveReports(s.describe(damage.Repaired, fmt.Sprintf("the log was moved to %s, and the node has rejoined with a copy from the leader",
			path.Join(s.e.cfg.Dir, membership.AsideDir))))
		return s.members.RejoinCorrupt(s.cause)
	}
	if s.round, s.received = s.round[1:], nil; len(s.round) == 0 {
		if s.salvage == nil || len(s.ledSince) > 0 {
			s.pause = 2 * salvagePause // no log is read, or the end is near
		}
		s.nextAt, s.pause = s.now.Mono+s.pause, min(2*s.pause, salvagePauseMax)
	}
	return membership.Action{}
}

// take uses the entries in a response, and reports whether it had any that were of use.
func (s *salvager) take(server uint64, a *membership.Answer) bool {
	total := len(s.received) + len(a.Entries)
	if s.salvage == nil || len(a.Entries) == 0 || a.Ensemble != s.members.Ensemble() || total > a.EntriesBytes || a.EntriesBytes > 2*MessageBytesMax(s.e.cfg.Limits) {
		return false
	}
	if s.received = append(s.received, a.Entries...); total < a.EntriesBytes {
		return true
	}
	err := s.salvage.Supply(s.received)
	if s.received = nil; err != nil {
		s.e.deps.Observer.Log.Warn("entries from another node are not used", "server", server, "error", err)
		return false
	}
	s.pause = salvagePause
	return true
}

func (s *salvager) commit() membership.Action {
	const source = "entries of other nodes"
	reports, err := s.salvage.Commit(source)
	if err != nil {
		s.e.deps.Observer.Log.Error("the rebuilt log cannot be written; this node rejoins once the others have a leader", "error", err)
		s.salvage = nil
		return membership.Action{}
	}
	if len(reports) == 0 { // the log had no gap, and a snapshot was corrupt
		reports = append(reports, s.describe(damage.Repaired, "the log was extended with "+source))
	}
	s.leaveReports(reports...)
	return membership.Action{End: fmt.Errorf("%w: its log was rebuilt from %s", ErrRejoin, source)}
}

// leaveReports writes the reports for the next Open to show. The repair does not depend on that.
func (s *salvager) leaveReports(reports ...damage.Report) {
	if b, err := json.Marshal(reports); err == nil {
		_ = vfs.WriteFile(s.e.deps.FS, path.Join(s.e.cfg.Dir, salvageDir, salvageReports), b)
	}
}

// finishSalvage shows the reports that a salvager has left, and removes its directory.
func (e *Ensemble) finishSalvage() error {
	dir := path.Join(e.cfg.Dir, salvageDir)
	var reports []damage.Report
	if b, err := vfs.ReadFile(e.deps.FS, path.Join(dir, salvageReports), 1<<20); err == nil && json.Unmarshal(b, &reports) == nil {
		e.report(slices.DeleteFunc(reports, func(r damage.Report) bool { return r.State != damage.Repaired })...)
	}
	return vfs.RemoveAll(e.deps.FS, dir)
}
