package znode

import (
	"slices"
	"strings"

	"cairn/engine/ensemble/jute"
)

// session is a client's session or a server's own session. A server's session owns the ephemerals
// that announce the server to the cluster (see KindRegister).
type session struct {
	id          int64
	timeoutMs   int32
	serverID    uint64 // the server that the client is connected to, or that owns the session
	incarnation uint64 // identifies the process for a server's session; 0 for a client's
	ephemerals  map[nodeID]struct{}
}

// sessionBytes estimates the memory per session, and ephemeralBytes the additional memory per
// ephemeral.
const (
	sessionBytes   = 160
	ephemeralBytes = 24
)

// SessionInfo describes a session.
type SessionInfo struct {
	ID        int64
	TimeoutMs int32
	NodeID    uint64
	// Incarnation is 0 for a client's session. For a server's own session (see KindRegister), it is
	// a positive number that increases with each restart of the server. Such a session stays open
	// as long as the leader hears from the server.
	Incarnation uint64
	Ephemerals  int
}

// IsNode reports whether the session is a server's own session (see KindRegister) rather than a
// client's session.
func (s SessionInfo) IsNode() bool { return s.Incarnation != 0 }

func (s *session) info() SessionInfo {
	return SessionInfo{ID: s.id, TimeoutMs: s.timeoutMs, NodeID: s.serverID, Incarnation: s.incarnation, Ephemerals: len(s.ephemerals)}
}

// Session returns the open session with the given id.
func (t *Tree) Session(id int64) (SessionInfo, bool) {
	s := t.sessions[id]
	if s == nil {
		return SessionInfo{}, false
	}
	return s.info(), true
}

// SessionCount returns the number of open sessions, including the servers' own.
func (t *Tree) SessionCount() int { return len(t.sessions) }

// Sessions returns all open sessions in order of id.
func (t *Tree) Sessions() []SessionInfo {
	infos := make([]SessionInfo, 0, len(t.sessions))
	for _, id := range sortedKeys(t.sessions) {
		infos = append(infos, t.sessions[id].info())
	}
	return infos
}

// NodeSession returns a server's own session, which owns the ephemerals that announce the server to
// the cluster.
func (t *Tree) NodeSession(serverID uint64) (SessionInfo, bool) {
	id, ok := t.registrations[serverID]
	if !ok {
		return SessionInfo{}, false
	}
	return t.Session(id)
}

// Ephemerals returns the sorted paths of a session's ephemerals that start with prefix. As in
// ZooKeeper, prefix is matched as a string, not by path components. A blank prefix or "/" matches
// all.
func (t *Tree) Ephemerals(session int64, prefix string) []string {
	s := t.sessions[session]
	if s == nil {
		return []string{}
	}
	if trimmed := strings.TrimSpace(prefix); trimmed == "" || trimmed == "/" {
		prefix = ""
	}
	paths := make([]string, 0, len(s.ephemerals))
	for id := range s.ephemerals {
		if path := t.path(id); strings.HasPrefix(path, prefix) {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return paths
}

// SessionIDOf derives a session id from the zxid and the server that create the session: 7 bits of
// the server id above 56 bits of the zxid. The id is positive, so it never collides with the
// markers for containers and TTL znodes (EphemeralType).
func SessionIDOf(zxid int64, serverID uint64) int64 {
	return zxid&(1<<56-1) | int64(serverID&0x7f)<<56
}

// LocalBit is set in the id of a session that was created as a local session. Such a session is
// known to only one server until it needs to own an ephemeral. The bit is clear in the session ids
// that the tree derives from zxids, because no zxid gets that large.
const LocalBit = 1 << 55

func (t *Tree) openSession(s *session) {
	t.sessions[s.id] = s
	if s.incarnation != 0 {
		t.registrations[s.serverID] = s.id
	}
	t.sessionSum += s.sum()
}

// dropSession removes a session. Its ephemerals must already be deleted.
func (t *Tree) dropSession(s *session) {
	delete(t.sessions, s.id)
	if s.incarnation != 0 && t.registrations[s.serverID] == s.id {
		delete(t.registrations, s.serverID)
	}
	t.sessionSum -= s.sum()
}

// createSession applies KindCreateSession.
func (x *txn) createSession() jute.Code {
	t, e := x.t, x.e
	if e.TimeoutMs <= 0 {
		return jute.BadArguments
	}
	s := &session{id: SessionIDOf(x.zxid, e.NodeID), timeoutMs: e.TimeoutMs, serverID: e.NodeID}
	if e.Session != 0 {
		if e.Session < 0 || e.Session&LocalBit == 0 {
			return jute.BadArguments
		}
		s.id, x.out.Session = e.Session, e.Session
		if old := t.sessions[s.id]; old != nil {
			return jute.OK // the local session was already upgraded
		}
	}
	if t.sessions[s.id] != nil {
		return jute.SystemError // only possible after 2^56 zxids
	}
	t.openSession(s)
	x.out.Session = s.id
	return jute.OK
}

// moveSession applies KindMoveSession. The session takes the timeout that the client requested when
// it reconnected. ZooKeeper does the same: a follower passes the new timeout to the leader with its
// next report of active sessions.
func (x *txn) moveSession() jute.Code {
	s := x.t.sessions[x.e.Session]
	if s == nil || s.incarnation != 0 {
		return jute.SessionExpired
	}
	x.t.sessionSum -= s.sum()
	s.serverID = x.e.NodeID
	if x.e.TimeoutMs > 0 {
		s.timeoutMs = x.e.TimeoutMs
	}
	x.t.sessionSum += s.sum()
	return jute.OK
}

// closeSession applies KindCloseSession and KindExpireSession. All ephemerals are deleted in this
// one transaction, in order of path (ZooKeeper uses hash set order).
func (x *txn) closeSession(id int64) jute.Code {
	s := x.t.sessions[id]
	if s == nil || s.incarnation != 0 {
		return jute.OK
	}
	if x.e.Kind == KindExpireSession && s.serverID != x.e.NodeID {
		return jute.SessionMoved
	}
	x.endSession(s)
	return jute.OK
}

func (x *txn) endSession(s *session) {
	for _, path := range x.t.Ephemerals(s.id, "") {
		x.deleteNode(path)
	}
	x.t.dropSession(s)
	x.out.Closed = append(x.out.Closed, s.id)
}

// expireNode applies KindExpireNode: it closes a silent server's own session, which deletes the
// ephemerals that announce the server to the cluster.
func (x *txn) expireNode() jute.Code {
	s := x.t.sessions[x.t.registrations[x.e.NodeID]]
	if s == nil || s.incarnation != x.e.Incarnation {
		return jute.SessionExpired
	}
	x.endSession(s)
	return jute.OK
}

// register applies KindRegister, which announces a server to the cluster, in one transaction. If
// the server has restarted (the entry has a new incarnation number), it closes the server's old
// session, deletes that session's ephemerals and opens a new session. It then applies the ops under
// the server's session.
func (x *txn) register() jute.Code {
	t, e := x.t, x.e
	if e.Incarnation == 0 || e.NodeID == 0 || !e.has(FlagInternal) {
		return jute.BadArguments
	}
	old := t.sessions[t.registrations[e.NodeID]]
	if old != nil && old.incarnation > e.Incarnation {
		return jute.BadVersion
	}
	before := t.totals
	t.begin()
	s := old
	if old == nil || old.incarnation != e.Incarnation {
		if old != nil {
			x.endSession(old)
		}
		s = &session{id: SessionIDOf(x.zxid, e.NodeID), timeoutMs: e.TimeoutMs, serverID: e.NodeID, incarnation: e.Incarnation}
		t.openSession(s)
	}
	x.owner = s.id
	if err := x.all(); err != jute.OK {
		if s != old {
			t.dropSession(s)
			if old != nil {
				t.openSession(old)
			}
		}
		t.rollback(before)
		x.out.Closed = nil
		return err
	}
	t.commit()
	x.out.Session = s.id
	return jute.OK
}
