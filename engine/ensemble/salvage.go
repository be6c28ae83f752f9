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
	"cairn/engine/storage/damage"
	"cairn/platform/vfs"
)

// If Open finds corruption that local files cannot repair, the node opens a temporary empty log and
// takes no part in raft: it neither votes nor acknowledges entries. It polls the other servers in
// turn, and leaves its corrupt log unchanged until one of two things happens:
//
//   - The other servers have supplied the missing entries (raftlog.Salvage). This needs no quorum,
//     and works even if their logs are corrupt too. The node keeps its raft id, its vote and all
//     its entries.
//   - Another server has been the leader for a while, which proves that a quorum without this node
//     has every committed entry. The node moves its log out of the way and rejoins with a new raft
//     id.
//
// In both cases the ensemble stops with ErrRejoin and is reopened.
const (
	// salvageDir holds the temporary empty log that is open while the real log is corrupt.
	// salvageReports is a file in that directory, which passes repair reports to the next Open.
	salvageDir, salvageReports = "salvage", "reports.json"
	// salvagePause is the initial backoff while this node repairs a corrupt log. It applies after
	// all servers were asked for the missing entries and none returned any. The backoff doubles up
	// to salvagePauseMax, because each request makes a server read its log.
	salvagePause, salvagePauseMax = 250 * time.Millisecond, 8 * time.Second
	// ledTicks is the number of heartbeats for which another server must stay the leader before
	// this node gives up its corrupt log and rejoins. This is long enough to prove that the leader
	// has a quorum. A leader without a quorum stops claiming to lead within two doubled election
	// timeouts (see isolated).
	ledTicks = 6 * electionTicks
)

// salvager handles a corrupt log: it fetches the missing entries from other servers, or waits for a
// leader and rejoins as a new member. It runs on the raft loop, which is otherwise idle.
type salvager struct {
	*loop
	cause   error
	salvage *raftlog.Salvage // nil if other nodes' entries cannot repair the log

	inFlight bool
	round    []uint64 // servers still to be asked before the next backoff
	received []byte   // the data received so far from the server being asked
	nextAt   time.Duration
	pause    time.Duration
	ledSince map[uint64]time.Duration
}

// openSalvaging returns a salvager, which repairs a corrupt log with the help of other servers. If
// there is no other server, it returns an error that tells the operator what to do.
func (e *Ensemble) openSalvaging(corrupt *corruptLog, disk *membership.Disk) (*salvager, error) {
	if e.deps.Request == nil || !disk.HasOthers(e.cfg.NodeID, e.cfg.Servers) {
		return nil, fmt.Errorf("%w; no other node has a copy. Restore the data directory from a file backup, or move %s away and "+
			"run `cairn restore` with a cairn backup; in that case the node starts without its topics", corrupt, e.cfg.Dir)
	}
	s := &salvager{cause: corrupt.cause, salvage: corrupt.salvage, pause: salvagePause, ledSince: map[uint64]time.Duration{}}
	if disk.Servers == "" || disk.Ensemble == "" {
		// Without the member list and the ensemble id, this node cannot verify that entries come
		// from its own ensemble. It can only wait for a leader and rejoin.
		s.salvage = nil
	}
	e.salvaging = true
	e.report(s.describe(damage.Waiting, "this node stays out of the cluster until other nodes supply the lost entries or elect a leader: "+
		"start all nodes. If they are already running, run `cairn cluster recover` on a node whose log is intact"))
	return s, nil
}

func (s *salvager) describe(state damage.State, detail string) damage.Report {
	var at *raftlog.CorruptError
	errors.As(s.cause, &at)
	r := at.Report()
	r.State, r.Detail = state, detail
	return r
}

// poll polls the next server, if a poll is due. It asks whether that server is the leader and, if
// entries can repair the corrupt log, for the missing entries.
func (s *salvager) poll() {
	if s.inFlight || s.now.Mono < s.nextAt {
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
	s.inFlight = true
	e := s.e
	e.deps.Request(s.round[0], s.members.SalvageRequest(want), func(b []byte, err error) {
		e.onLoop(func(o *owner) { o.do(s.onResponse(b, err)) })
	})
}

func (s *salvager) onResponse(b []byte, err error) membership.Action {
	s.inFlight = false
	server := s.round[0]
	var a membership.Response
	if err != nil || json.Unmarshal(b, &a) != nil {
		a = membership.Response{}
	}
	if s.take(server, &a) {
		if _, missing := s.salvage.Missing(); missing {
			return membership.Action{} // request the rest from the same server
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
			// Do not back off. Either the polls request no entries and are cheap, or a leader was
			// seen and this node will soon rejoin.
			s.pause = 2 * salvagePause
		}
		s.nextAt, s.pause = s.now.Mono+s.pause, min(2*s.pause, salvagePauseMax)
	}
	return membership.Action{}
}

// take consumes the log entries that another server sent to repair this node's log, and reports
// whether they were usable.
func (s *salvager) take(server uint64, a *membership.Response) bool {
	total := len(s.received) + len(a.Entries)
	if s.salvage == nil || len(a.Entries) == 0 || a.Ensemble != s.members.Ensemble() || total > a.EntriesBytes || a.EntriesBytes > 2*MessageBytesMax(s.e.cfg.Limits) {
		return false
	}
	if s.received = append(s.received, a.Entries...); total < a.EntriesBytes {
		return true
	}
	err := s.salvage.Supply(s.received)
	if s.received = nil; err != nil {
		s.e.deps.Observer.Log.Warn("cannot use the log entries received from another node", "node", server, "error", err)
		return false
	}
	s.pause = salvagePause
	return true
}

func (s *salvager) commit() membership.Action {
	const source = "entries of other nodes"
	reports, err := s.salvage.Commit(source)
	if err != nil {
		s.e.deps.Observer.Log.Error("cannot write the rebuilt log; this node will rejoin once the other nodes have a leader", "error", err)
		s.salvage = nil
		return membership.Action{}
	}
	if len(reports) == 0 { // only a snapshot was corrupt, and the log itself had no gap
		reports = append(reports, s.describe(damage.Repaired, "a snapshot was corrupt, so the log was extended backwards with "+source))
	}
	s.leaveReports(reports...)
	return membership.Action{End: fmt.Errorf("%w: its log was rebuilt from %s", ErrRejoin, source)}
}

// leaveReports saves the repair reports in a file, so that the next Open can log them. Errors are
// ignored, because the repair does not depend on the reports.
func (s *salvager) leaveReports(reports ...damage.Report) {
	if b, err := json.Marshal(reports); err == nil {
		_ = vfs.WriteFile(s.e.deps.FS, path.Join(s.e.cfg.Dir, salvageDir, salvageReports), b)
	}
}

// finishSalvage logs the reports of a log repair that completed before this Open, and removes the
// repair's temporary directory.
func (e *Ensemble) finishSalvage() error {
	dir := path.Join(e.cfg.Dir, salvageDir)
	var reports []damage.Report
	if b, err := vfs.ReadFile(e.deps.FS, path.Join(dir, salvageReports), 1<<20); err == nil && json.Unmarshal(b, &reports) == nil {
		e.report(slices.DeleteFunc(reports, func(r damage.Report) bool { return r.State != damage.Repaired })...)
	}
	return vfs.RemoveAll(e.deps.FS, dir)
}
