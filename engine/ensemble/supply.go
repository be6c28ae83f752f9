package ensemble

import (
	"encoding/json"
	"sync"

	"cairn/engine/ensemble/membership"
	"cairn/engine/ensemble/raftlog"
)

// supplyPieceBytes is the maximum amount of log data in one response to a server that is repairing
// its log. Encoded as base64, the data must fit the 64 KiB limit for responses between nodes.
const supplyPieceBytes = 32 << 10

// supplier responds to servers that request entries for their corrupt logs; see salvage.go. It reads
// the files rather than raft's memory, so it also works while this node's own log is corrupt.
type supplier struct {
	mu     sync.Mutex // serializes reads of the log; protects the fields below
	before raftlog.EntryID
	// the encoded entries that precede the entry identified by the before field; cached until all
	// of them are sent
	entries []byte
}

// supply responds to a server that is repairing its corrupt log: it adds the next chunk of the
// requested log entries to the response. It reads the log on a background goroutine.
func (e *Ensemble) supply(want membership.EntriesRequest, response []byte, reply func([]byte)) {
	e.deps.Runtime.Spawn("supply", func() {
		var a membership.Response
		if json.Unmarshal(response, &a) != nil {
			return
		}
		a.Servers = ""
		a.Entries, a.EntriesBytes = e.supplier.piece(e, want)
		response, _ = json.Marshal(a) // cannot fail: numbers and strings only
	}, func() { reply(response) })
}

func (s *supplier) piece(e *Ensemble, want membership.EntriesRequest) (piece []byte, total int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if before := (raftlog.EntryID{Index: want.Index, Term: want.Term}); s.entries == nil || s.before != before {
		var err error
		s.before = before
		if s.entries, err = raftlog.Predecessors(e.deps.FS, e.cfg.Dir, before); err != nil {
			e.deps.Observer.Log.Warn("cannot read the entries that another node requested to repair its log", "error", err)
		}
	}
	total = len(s.entries)
	from := min(max(want.Skip, 0), total)
	piece = s.entries[from:min(from+supplyPieceBytes, total)]
	if from+len(piece) == total {
		s.entries = nil
	}
	return piece, total
}
