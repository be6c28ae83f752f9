package zkserver

import (
	"maps"
	"net/netip"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/zkserver/zkadmin"
	"cairn/engine/ensemble/znode"
	"cairn/platform/observe"
)

// stats holds the server's Prometheus metrics, and the ZooKeeper statistics that four-letter words
// report and srst resets.
type stats struct {
	started        time.Duration
	received, sent atomic.Int64
	authFailed     atomic.Int64

	connectRequests, revalidated, rejected, dropped *observe.Counter
	bytesReceived, bytesSent, watchBytes            *observe.Counter
	largeRejected, throttledOps                     *observe.Counter
	staleDropped, throttleWaits                     *observe.Counter
	requests                                        map[jute.OpCode]*observe.Counter
	readSeconds, writeSeconds                       *observe.Histogram
	stages                                          [stages]*observe.Histogram // latency of each stage of a write
	sendSeconds                                     *observe.Histogram         // time to send responses to writes
	reads, writes, tokenDeficit                     *observe.Summary
	meters                                          meters

	mu        sync.Mutex // protects the fields below
	all       zkadmin.Latency
	responses zkadmin.Sizes
}

// lastOps maps every opcode that a client may send to the name that cons shows for it
// (FinalRequestProcessor).
var lastOps = map[jute.OpCode]string{
	jute.OpCreate: "CREA", jute.OpCreate2: "CREA", jute.OpCreateContainer: "CREA", jute.OpCreateTTL: "CREA",
	jute.OpDelete: "DELE", jute.OpExists: "EXIS", jute.OpGetData: "GETD", jute.OpSetData: "SETD", jute.OpGetACL: "GETA",
	jute.OpSetACL: "SETA", jute.OpGetChildren: "GETC", jute.OpGetChildren2: "GETC", jute.OpSync: "SYNC", jute.OpPing: "PING",
	jute.OpCheck: "CHEC", jute.OpMulti: "MULT", jute.OpMultiRead: "MLTR", jute.OpReconfig: "RECO", jute.OpCheckWatches: "CHKW",
	jute.OpRemoveWatches: "REMW", jute.OpSetWatches: "SETW", jute.OpSetWatches2: "STW2", jute.OpAddWatch: "ADDW",
	jute.OpGetEphemerals: "GETE", jute.OpGetAllChildrenNumber: "GETACN", jute.OpWhoAmI: "HOMI", jute.OpCloseSession: "CLOS",
	jute.OpAuth: "AUTH", jute.OpSASL: "SASL",
}

// metricRejected counts connections rejected by a connection limit or by the connection throttle.
const metricRejected = "cairn_zookeeper_connections_rejected_total"

func (s *stats) init(now time.Duration, m *observe.Metrics) {
	s.started = now
	s.responses = zkadmin.NoSizes()
	s.connectRequests = m.Counter("cairn_zookeeper_connect_requests_total")
	s.revalidated = m.Counter("cairn_zookeeper_session_reattach_requests_total")
	s.rejected = m.Counter(metricRejected)
	s.dropped = m.Counter("cairn_zookeeper_connections_dropped_total")
	s.bytesReceived = m.Counter("cairn_zookeeper_received_bytes_total")
	s.bytesSent = m.Counter("cairn_zookeeper_sent_bytes_total")
	s.watchBytes = m.Counter("cairn_zookeeper_watch_bytes_total")
	s.largeRejected = m.Counter("large_requests_rejected")
	s.throttledOps = m.Counter("throttled_ops")
	s.staleDropped = m.Counter("stale_requests_dropped")
	s.throttleWaits = m.Counter("request_throttle_wait_count")
	s.readSeconds = m.Histogram("cairn_zookeeper_request_seconds", "kind", "read")
	s.writeSeconds = m.Histogram("cairn_zookeeper_request_seconds", "kind", "write")
	for i := range s.stages {
		s.stages[i] = m.Histogram("cairn_zookeeper_write_stage_seconds", "stage", stageNames[i])
	}
	s.sendSeconds = m.Histogram("cairn_zookeeper_write_stage_seconds", "stage", "response_send")
	s.reads, s.writes = m.Summary("readlatency"), m.Summary("updatelatency")
	s.tokenDeficit = m.Summary("connection_token_deficit")
	s.meters = metersOf(m)
	s.requests = make(map[jute.OpCode]*observe.Counter, len(lastOps))
	for op := range lastOps {
		s.requests[op] = m.Counter("cairn_zookeeper_requests_total", "op", op.String())
	}
}

// recordResponse records the latency and size of one response.
func (s *stats) recordResponse(q *request, now time.Duration, size int) {
	op, took := q.op, now-q.began
	s.sent.Add(1)
	if n := s.requests[op]; n != nil {
		n.Inc()
	}
	ms := took.Milliseconds()
	s.mu.Lock()
	s.all.Add(ms)
	s.responses.Add(size)
	s.mu.Unlock()
	if op.IsWrite() {
		s.writes.Add(ms)
		s.writeSeconds.Observe(took.Seconds())
		for i, d := range q.spent(now) {
			s.stages[i].Observe(d.Seconds())
		}
	} else {
		s.reads.Add(ms)
		s.readSeconds.Observe(took.Seconds())
	}
}

// Stats implements zkadmin.Source.
func (s *Server) Stats() zkadmin.Stats {
	e := s.deps.Ensemble
	status := e.Status()
	// e.Status() may be slightly stale, so ask for the current values of these two fields.
	status.Serving, status.ReadOnly = e.Serving(), e.ReadOnly()
	st := &s.stats
	out := zkadmin.Stats{
		Serving: status.Serving || status.ReadOnly, ReadOnly: status.ReadOnly, Mode: mode(&status),
		Received: st.received.Load(), Sent: st.sent.Load(), Outstanding: max(s.outstanding.Load(), 0),
		Zxid: status.Zxid, Ephemerals: status.Ephemerals,
		Sessions: status.Sessions, ProposalSizes: zkadmin.Sizes{Last: status.ProposalLast, Min: status.ProposalMin, Max: status.ProposalMax},
		Uptime: s.deps.Clock.Now().Mono - st.started, DirSizes: s.deps.DirSizes, OpenFiles: s.deps.OpenFiles, AuthFailed: st.authFailed.Load(),
		LastSnapshotZxid: status.Snapshot.Zxid, LastSnapshotTime: status.Snapshot.At,
		Counters: []zkadmin.Counter{
			{Name: "connection_request_count", Value: int64(st.connectRequests.Get())},
			{Name: "connection_revalidate_count", Value: int64(st.revalidated.Get())},
			{Name: "connection_rejected", Value: int64(st.rejected.Get())},
			{Name: "connection_drop_count", Value: int64(st.dropped.Get())},
			{Name: "bytes_received_count", Value: int64(st.bytesReceived.Get())},
			{Name: "response_bytes", Value: int64(st.bytesSent.Get())},
			{Name: "watch_bytes", Value: int64(st.watchBytes.Get())},
		},
	}
	// The ensemble's Status may be older than a response that the client has already seen, and its
	// sizes include the secret znodes. So read these values from the tree. That fails while the node
	// is not serving, and the commands then show no sizes.
	_ = s.view(func(t *znode.Tree, _ *ensemble.Watches) {
		out.Zxid, out.Ephemerals, out.Sessions = t.Zxid(), t.EphemeralsCount(), t.SessionCount()
		out.Nodes, out.DataBytes = t.VisibleSize()
	})
	out.DropProbability = s.dropProbability()
	out.Watches, out.LocalSessions = s.countWatches, e.LocalSessions()
	out.Metered, out.Summaries = st.meters.counters(), st.meters.summaries()
	if status.Several {
		out.Quorum = s.quorum(&status)
	}
	for _, d := range e.Digests() {
		out.Digests = append(out.Digests, zkadmin.Digest{Zxid: d.Zxid, Digest: d.Digest})
	}
	s.mu.Lock()
	out.Connections = len(s.conns)
	s.mu.Unlock()
	st.mu.Lock()
	defer st.mu.Unlock()
	out.Latency, out.ResponseSizes = st.all, st.responses
	return out
}

func (s *Server) countWatches() (n int) {
	// on error the server is not serving, and has no watches
	_ = s.view(func(_ *znode.Tree, w *ensemble.Watches) { n = w.Counts().Watches })
	return n
}

// mode returns ZooKeeper's name for this server's role.
func mode(s *ensemble.Status) string {
	switch {
	case s.ReadOnly:
		return "read-only"
	case !s.Several:
		return "standalone"
	case s.Role == "leader":
		return "leader"
	}
	for _, id := range s.Learners {
		if id == s.NodeID {
			return "observer"
		}
	}
	return "follower"
}

// ResetStats implements zkadmin.Source.
func (s *Server) ResetStats() {
	st := &s.stats
	st.received.Store(0)
	st.sent.Store(0)
	st.mu.Lock()
	defer st.mu.Unlock()
	st.all, st.responses = zkadmin.Latency{}, zkadmin.NoSizes()
	st.meters.reset()
}

// open returns the currently open connections.
func (s *Server) open() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make([]*conn, 0, len(s.conns))
	for _, c := range s.conns {
		all = append(all, c)
	}
	return all
}

// ResetConnectionStats implements zkadmin.Source.
func (s *Server) ResetConnectionStats() {
	for _, c := range s.open() {
		c.mu.Lock()
		c.tally = tally{lastOp: c.tally.lastOp, lastContact: c.tally.lastContact, lastCxid: -1}
		c.mu.Unlock()
	}
}

// Connections implements zkadmin.Source.
func (s *Server) Connections() []zkadmin.Connection {
	conns := s.open()
	all := make([]zkadmin.Connection, 0, len(conns))
	now := s.deps.Clock.Now()
	for _, c := range conns {
		all = append(all, c.describe(now.Wall, now.Mono, s.cfg.TickTime))
	}
	return all
}

func (c *conn) describe(wall time.Time, mono, tick time.Duration) zkadmin.Connection {
	c.mu.Lock()
	defer c.mu.Unlock()
	allowed := time.Duration(c.timeout.Load())
	if allowed == 0 {
		allowed = c.s.cfg.HandshakeTimeout
	}
	lastOp := "NA"
	if c.tally.sent > 0 && lastOps[c.tally.lastOp] != "" {
		lastOp = lastOps[c.tally.lastOp]
	}
	return zkadmin.Connection{
		Remote: netip.AddrPortFrom(c.remote.Addr(), c.remote.Port()), Reading: !c.paused, Writing: c.sender || len(c.out) > 0,
		Outstanding: int64(c.queue.len()), Received: c.tally.received, Sent: c.tally.sent, SessionID: c.session.Load(),
		LastOperation: lastOp, Established: c.established, SessionTimeout: time.Duration(c.timeout.Load()),
		LastCxid: c.tally.lastCxid, LastZxid: c.lastZxid, LastResponse: c.tally.lastResponse.Milliseconds(),
		LastLatency: c.tally.lastLatency, Latency: c.tally.latency,
		Expires: wall.Add(c.tally.lastContact + allowed - mono).Truncate(tick).Add(tick),
	}
}

// Sessions implements zkadmin.Source. The sessions are sorted by id. The expiry time is exact only
// for sessions that are connected to this server.
func (s *Server) Sessions() []zkadmin.Session {
	expires := map[int64]time.Time{}
	own := map[int64]zkadmin.Session{} // local sessions
	for _, c := range s.Connections() {
		if c.SessionID != 0 {
			expires[c.SessionID] = c.Expires
		}
		if ensemble.IsLocal(c.SessionID) {
			own[c.SessionID] = zkadmin.Session{ID: c.SessionID, Expires: c.Expires, Timeout: c.SessionTimeout, Local: true}
		}
	}
	now := s.deps.Clock.Now().Wall
	var all []zkadmin.Session
	// on error the server is not serving, and lists no global sessions
	_ = s.view(func(t *znode.Tree, _ *ensemble.Watches) {
		for _, info := range t.Sessions() {
			at, known := expires[info.ID]
			if !known {
				at = now.Add(time.Duration(info.TimeoutMs) * time.Millisecond).Truncate(s.cfg.TickTime).Add(s.cfg.TickTime)
			}
			delete(own, info.ID)
			all = append(all, zkadmin.Session{ID: info.ID, Expires: at, Ephemerals: slices.DeleteFunc(t.Ephemerals(info.ID, ""), s.conceals),
				Timeout: time.Duration(info.TimeoutMs) * time.Millisecond})
		}
	})
	all = append(all, slices.Collect(maps.Values(own))...)
	// sort.Slice keeps the binary smaller: slices.SortFunc adds about 20 KB for a large struct.
	sort.Slice(all, func(i, j int) bool { return all[i].ID < all[j].ID })
	return all
}

// conceals reports whether a path must be hidden from four-letter words and admin commands, which
// are unauthenticated.
func (s *Server) conceals(path string) bool {
	return znode.Hidden(path, znode.Access{Barred: s.members.Load()})
}

// Watches implements zkadmin.Source.
func (s *Server) Watches() []zkadmin.Watch {
	var all []zkadmin.Watch
	// on error the server is not serving, and has no watches
	_ = s.view(func(_ *znode.Tree, w *ensemble.Watches) {
		w.Each(func(out ensemble.Outbox, path string) bool {
			if c, ok := out.(*conn); ok && !s.conceals(path) {
				all = append(all, zkadmin.Watch{SessionID: c.session.Load(), Path: path})
			}
			return true
		})
	})
	return all
}
