package zkadmin

import (
	"fmt"
	"math"
	"net/netip"
	"time"

	"cairn/engine/ensemble/quorum"
	"cairn/platform/observe"
)

// Source supplies the server's state. It must be safe for concurrent use, and the caller owns the
// results.
type Source interface {
	// Stats returns the server's counters and sizes.
	Stats() Stats
	// Connections returns the open connections, in any order.
	Connections() []Connection
	// Sessions returns the live sessions with their ephemeral znodes, sorted by id.
	Sessions() []Session
	// Watches returns the watches of this server's connections.
	Watches() []Watch
	// ResetStats resets the server's counters. ResetConnectionStats resets the counters of every
	// connection.
	ResetStats()
	ResetConnectionStats()
	// Authorize checks whether the client with this Authorization header and address has all
	// permissions on the root znode. It returns 0 if so, and otherwise the HTTP status and reason
	// for the response.
	Authorize(header string, remote netip.Addr) (status int, reason string)
}

// Latency aggregates request latencies, in milliseconds.
type Latency struct {
	Min, Max   int64
	Sum, Count int64
}

// rounded rounds a mean to four decimals, as ZooKeeper's AvgMinMaxCounter does.
func rounded(mean float64) float64 { return math.Floor(mean*10000+0.5) / 10000 }

// Add counts one request.
func (l *Latency) Add(ms int64) {
	if l.Count == 0 || ms < l.Min {
		l.Min = ms
	}
	l.Max = max(l.Max, ms)
	l.Sum += ms
	l.Count++
}

// Average returns the mean, rounded to four decimals, or 0 if no request was counted.
func (l *Latency) Average() float64 {
	if l.Count == 0 {
		return 0
	}
	return rounded(float64(l.Sum) / float64(l.Count))
}

// Sizes holds the last, smallest and largest of a series of sizes in bytes (BufferStats). All are
// -1 before the first Add.
type Sizes struct {
	Last int `json:"last_buffer_size"`
	Min  int `json:"min_buffer_size"`
	Max  int `json:"max_buffer_size"`
}

// NoSizes returns the initial value of Sizes.
func NoSizes() Sizes { return Sizes{Last: -1, Min: -1, Max: -1} }

// Add counts one size.
func (s *Sizes) Add(n int) {
	if s.Min == -1 || n < s.Min {
		s.Min = n
	}
	s.Max = max(s.Max, n)
	s.Last = n
}

// Stats holds a server's counters. Durations are measured by this process's clock.
type Stats struct {
	// Serving is false while the node is starting or has no quorum. Most four-letter words then
	// report only that the server is not serving.
	Serving  bool
	ReadOnly bool
	// Mode is standalone, leader, follower, observer or read-only.
	Mode string
	// Latency of all requests.
	Latency Latency
	// Received and Sent count packets.
	Received, Sent int64
	Connections    int
	Outstanding    int64
	Zxid           int64
	Nodes          int
	// Watches counts the watches. It is a function so that it runs only when the count is shown,
	// because counting takes the ensemble's locks and any client may send srvr. If it is nil, the
	// count is 0.
	Watches    func() int
	Ephemerals int
	DataBytes  int64
	// Sessions counts the global sessions, and LocalSessions this server's local sessions.
	Sessions      int
	LocalSessions int
	ResponseSizes Sizes
	// ProposalSizes is shown only by the leader of a multi-server ensemble.
	ProposalSizes Sizes
	Uptime        time.Duration
	AuthFailed    int64
	// DropProbability is the current probability that the connection throttle drops a session
	// request at random.
	DropProbability float64
	// DirSizes returns the bytes used by snapshots and by the log. OpenFiles returns the process's
	// number of open files and its limit. Both access the file system, so they are called only when
	// their values are shown. A nil DirSizes is shown as 0, and a nil OpenFiles as -1.
	DirSizes, OpenFiles func() (int64, int64)
	// Counters, Metered and Summaries hold further metrics, named as in ZooKeeper's ServerMetrics.
	// mntr shows all three. WriteMetrics writes only Counters, because the node's Prometheus
	// endpoint already exports the other two under the same names.
	Counters, Metered []Counter
	Summaries         []Summary
	// LastSnapshotZxid and LastSnapshotTime describe the newest snapshot. A zero time means that
	// there is none.
	LastSnapshotZxid int64
	LastSnapshotTime time.Time
	// Quorum is this server's view of its ensemble; nil for a standalone server.
	Quorum *Quorum
	// Digests are the newest checksums of the tree, each with its zxid, oldest first.
	Digests []Digest
}

// Counter is one counter of ServerMetrics.
type Counter struct {
	Name  string
	Value int64
}

// Summary is one summary of ServerMetrics.
type Summary struct {
	Name string
	observe.Span
}

// Quorum is a server's view of its ensemble.
type Quorum struct {
	// Leader is the leader's server id, or 0 if no leader is known.
	Leader int64
	// Voters is the number of voting servers.
	Voters int
	// Learners lists the other servers, sorted by id. It is nil unless this server is the leader.
	Learners []Learner
	// PendingSyncs is the number of syncs waiting on this server.
	PendingSyncs int
	// LeaderUptime is how long this server has been the leader, or 0 if it is not the leader.
	LeaderUptime time.Duration
	// Servers returns the ensemble's configuration. It parses the configuration's text, so it is
	// called only when the servers are shown.
	Servers func() quorum.Config
}

// Learner is another server as the leader sees it.
type Learner struct {
	Server int64
	// Votes marks a voter, and Observer a configured observer. A server that is neither will become
	// a voter once it has caught up with the log.
	Votes, Observer bool
	// Active means that the leader has heard from the server recently. Synced means that the server
	// has also caught up.
	Active, Synced bool
}

// count returns the number of learners that satisfy a predicate.
func (q *Quorum) count(match func(l *Learner) bool) (n int) {
	for i := range q.Learners {
		if match(&q.Learners[i]) {
			n++
		}
	}
	return n
}

// Digest is the checksum of the whole tree after the given zxid was applied.
type Digest struct {
	Zxid    int64
	Digest  uint64
	Version int
}

// Connection is one client connection.
type Connection struct {
	Remote netip.AddrPort
	// Reading is false while the server has paused reading from the connection. Writing is true
	// while responses are waiting to be sent.
	Reading, Writing bool
	Outstanding      int64
	Received, Sent   int64
	// SessionID is 0 before the handshake is over.
	SessionID      int64
	LastOperation  string
	Established    time.Time
	SessionTimeout time.Duration
	// LastCxid is the xid of the client's last request, or -1 before the first request.
	LastCxid     int64
	LastZxid     int64
	LastResponse int64 // in milliseconds on the server's monotonic clock
	LastLatency  int64
	Latency      Latency
	// Expires is when the connection will be closed if the client sends nothing more.
	Expires time.Time
}

// Session is one live session.
type Session struct {
	ID int64
	// Timeout is the negotiated session timeout.
	Timeout time.Duration
	// Local marks a local session, which only this server knows.
	Local bool
	// Expires is the tick at which the session expires if its client sends nothing more. It is only
	// an estimate if the client is connected to another server.
	Expires time.Time
	// Ephemerals lists the paths of the session's ephemeral znodes.
	Ephemerals []string
}

// Watch is one session's watch on one path. A connection without a session has no watches.
type Watch struct {
	SessionID int64
	Path      string
}

// Config holds the information that stays constant while the server runs.
type Config struct {
	// Version is the version that srvr, stat, mntr and envi print: x.y.z, then a revision without
	// spaces. Clients such as kazoo parse the three numbers and adapt their behavior.
	Version string
	// Built is the program's build time. It is shown as MM/DD/YYYY HH:MM GMT, the format of
	// ZooKeeper before 3.7, because clients match it against a pattern.
	Built time.Time
	// Words lists the enabled four-letter words. "*" enables all, and srvr is always enabled.
	Words []string
	// The settings that the conf command shows. A port of -1 means that there is no such listener.
	ClientPort, SecureClientPort         int
	DataDir, DataLogDir                  string
	TickTime                             time.Duration
	MaxClientConnections                 int
	MinSessionTimeout, MaxSessionTimeout time.Duration
	ListenBacklog                        int
	ServerID                             int64
	// ClientAddress is this server's client address as host:port. It is used if this server's
	// server.N line has no client address.
	ClientAddress string
	// InitLimit and SyncLimit, in ticks, are shown by conf in a multi-server ensemble.
	// LocalSessions means that new sessions are local, and makes dump list them separately.
	InitLimit, SyncLimit int
	LocalSessions        bool
	// InitialConfiguration is the text of the configuration file, for icfg.
	InitialConfiguration string
	// Properties are the system properties, for sysp. Passwords must not be among them.
	Properties map[string]string
	// Environment holds the lines that envi prints after zookeeper.version, in order.
	Environment []Pair
	// CommandURL is the URL path under which the admin commands are served. The index page uses it
	// for its links.
	CommandURL string
	// Dumper implements the snapshot and restore commands. nil disables them.
	Dumper Dumper
}

// Pair is a name with a value.
type Pair struct{ Name, Value string }

// fullVersion mirrors Version.getFullVersion, with the date format of ZooKeeper before 3.7.
func (c *Config) fullVersion() string {
	return c.Version + ", built on " + c.Built.UTC().Format("01/02/2006 15:04") + " GMT"
}

// javaDate formats a time like java.util.Date.toString.
func javaDate(t time.Time) string { return t.UTC().Format("Mon Jan 02 15:04:05 UTC 2006") }

// remote formats the address like Java's InetSocketAddress.toString without a host name.
func (c *Connection) remote() string { return "/" + c.Remote.String() }

// interest returns the connection's state as the interest set of a Java NIO selection key, which
// cons shows: 1 for reading, plus 4 for writing.
func (c *Connection) interest() int {
	n := 0
	if c.Reading {
		n |= 1
	}
	if c.Writing {
		n |= 4
	}
	return n
}

func (s *Stats) dirSizes() (data, log int64) {
	if s.DirSizes == nil {
		return 0, 0
	}
	return s.DirSizes()
}

func (s *Stats) openFiles() (open, most int64) {
	if s.OpenFiles == nil {
		return -1, -1
	}
	return s.OpenFiles()
}

func (s *Stats) countWatches() int {
	if s.Watches == nil {
		return 0
	}
	return s.Watches()
}

func hex(id int64) string { return fmt.Sprintf("0x%x", uint64(id)) }
