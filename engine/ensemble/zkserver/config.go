package zkserver

import (
	"crypto"
	"errors"
	"fmt"
	"io"
	"time"

	"cairn/engine/auth"
	"cairn/engine/auth/authority"
	"cairn/engine/auth/policy"
	"cairn/engine/base/limits"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/zkserver/zkadmin"
	"cairn/platform/clock"
	"cairn/platform/observe"
)

// Config configures the server. Unless stated otherwise, a zero field selects ZooKeeper's default.
type Config struct {
	// Limits bounds the request size (jute.maxbuffer), the number of connections, and each
	// connection's pending requests and unsent bytes. The zero value selects the limits for the
	// smallest supported memory size.
	Limits limits.ZooKeeper
	// HandshakeTimeout is how long a new connection may take to request a session or send a
	// four-letter word (zookeeper.nio.sessionlessCnxnTimeout). The default is 10 s.
	HandshakeTimeout time.Duration
	// TickTime is ZooKeeper's tickTime. A connection is closed when its client has sent nothing for
	// the session timeout plus TickTime. The default is 2 s.
	TickTime time.Duration
	// SlowRequests is the latency at which a request is logged as slow. 0 disables that logging.
	SlowRequests time.Duration
	// OutstandingMax is zookeeper.globalOutstandingLimit. While the server has more pending
	// requests than this, it does not read from connections that have a pending request. The
	// default is 1000.
	OutstandingMax int
	// LargeRequestThreshold and LargeRequestBytesMax are zookeeper.largeRequestThreshold and
	// zookeeper.largeRequestMaxBytes. Pending requests larger than the threshold may total at most
	// LargeRequestBytesMax (default 100 MiB). A request that exceeds this total closes its
	// connection. A threshold of 0 disables the limit.
	LargeRequestThreshold int
	LargeRequestBytesMax  int64
	// ConnectionThrottle limits the rate of session requests. The zero value disables it.
	ConnectionThrottle ConnectionThrottle
	// RequestThrottle limits the number of in-flight writes and syncs, and how long a request may
	// wait for that limit.
	RequestThrottle RequestThrottle
	// Digest is the hash for ids of the "digest" scheme; 0 means SHA-1. DigestDisabled disables the
	// scheme, so that clients that use it are rejected.
	Digest         crypto.Hash
	DigestDisabled bool
	// DigestOlder is a second hash algorithm for the "digest" scheme, so that ACLs written with a
	// previous algorithm keep working. Each login then yields two ids, one per algorithm. 0 means
	// none.
	DigestOlder crypto.Hash
	// SuperDigest identifies the super user, as user:base64(hash(user:password)). Empty means none.
	SuperDigest string
	// EnsembleNames lists the ensemble names that the "ensemble" auth scheme accepts. If it is nil,
	// that scheme is rejected as unknown, as ZooKeeper does when the scheme is not configured.
	EnsembleNames []string
	// EnforceAuthSchemes requires a client to authenticate with one of these schemes before it is
	// served. nil means that authentication is optional.
	EnforceAuthSchemes []string
	// SkipACL disables ACL checks for reads. The ACLs of writes are checked when the raft entry is
	// applied, and the ensemble's configuration has a separate setting for that.
	SkipACL bool
	// ReconfigEnabled allows reconfig requests. If it is false, they fail with ReconfigDisabled.
	ReconfigEnabled bool
	// UpgradeSessions is ZooKeeper's localSessionsUpgradingEnabled. If it is true, a local session
	// (one that only this server knows) becomes a global session when it creates an ephemeral
	// znode. If it is false, such a create fails with EphemeralOnLocalSession.
	UpgradeSessions bool
	// LinearizableReads makes every read wait for a raft read index, as if a sync preceded it. If
	// it is false, a lagging server may return stale data, as in ZooKeeper.
	LinearizableReads bool
	Security
	// Audit enables the audit log if it is not empty. Its value is the user name under which the
	// server's own actions are logged.
	Audit string
	// Admin holds the static information that four-letter words and admin commands report.
	Admin zkadmin.Config

	earlyReads bool // see WithEarlyReads
}

// RequestThrottle holds the settings of ZooKeeper's RequestThrottler. While a request is throttled,
// the server does not read from its connection. Only writes and syncs are throttled, because only
// they go through raft. A read waits only for earlier requests of its own session.
type RequestThrottle struct {
	// RequestsMax is the maximum number of in-flight writes and syncs
	// (zookeeper.request_throttle_max_requests). The limit derived from Config.Limits always
	// applies too. 0 means no additional limit.
	RequestsMax int
	// OpWaitMax is zookeeper.throttled_op_wait_time. A request that was throttled for longer fails
	// with ThrottledOp, unless it is a closeSession. 0 disables the limit.
	OpWaitMax time.Duration
	// StaleLatencyCheck is zookeeper.request_stale_latency_check. If it is set, a request that was
	// throttled for longer than its session timeout is dropped, and its connection is closed. A
	// throttled request whose connection has closed is always dropped. A closeSession is never
	// dropped.
	StaleLatencyCheck bool
}

// Deps holds the server's dependencies.
type Deps struct {
	Ensemble *ensemble.Ensemble
	Clock    clock.Clock
	Observer *observe.Observer
	// Random is the source of randomness for ConnectionThrottle. It may be nil if the throttle does
	// not drop connections at random.
	Random io.Reader
	// TLS configures TLS and client certificate authentication. nil disables TLS.
	TLS *authority.Policy
	// Users holds the cluster's user accounts. If it is nil, clients cannot log in to an account or
	// use SASL.
	Users *auth.Users
	// Policy is the cluster's security policy; nil means none.
	Policy *policy.Live
	// DirSizes returns the bytes used by snapshots and by the log, for the dirs and conf commands.
	// If it is nil, they report 0.
	DirSizes func() (snapshots, log int64)
	// OpenFiles returns the number of files that the process has open, and the maximum that it may
	// open. If OpenFiles is nil, both are reported as -1.
	OpenFiles func() (open, most int64)
}

const (
	handshakeTimeoutDefault = 10 * time.Second
	tickTimeDefault         = 2 * time.Second
	outstandingDefault      = 1000
	// largeRequestBytesDefault is the default of LargeRequestBytesMax.
	largeRequestBytesDefault = 100 << 20
	// handshakeBytesMax is the maximum size of a ConnectRequest, and so bounds the memory of a
	// client without a session. A normal request with a 16-byte password has at most 45 bytes.
	handshakeBytesMax = 1024
	// outboxSoft is the backpressure threshold: while a connection has more unsent bytes than this,
	// the server stops reading its requests.
	outboxSoft = 256 << 10
	// closeTimeout is how long the client of a closing connection has to receive the responses that
	// are still queued.
	closeTimeout = 2 * time.Second
	// sendTimeoutMin is the minimum write timeout. The write timeout is normally the session
	// timeout.
	sendTimeoutMin = 10 * time.Second
)

func (c Config) withDefaults() Config {
	if c.Limits == (limits.ZooKeeper{}) {
		c.Limits = limits.Derive(0).ZooKeeper
	}
	if c.HandshakeTimeout <= 0 {
		c.HandshakeTimeout = handshakeTimeoutDefault
	}
	if c.TickTime <= 0 {
		c.TickTime = tickTimeDefault
	}
	if c.Digest == 0 {
		c.Digest = crypto.SHA1
	}
	if c.OutstandingMax <= 0 {
		c.OutstandingMax = outstandingDefault
	}
	if c.LargeRequestBytesMax <= 0 {
		c.LargeRequestBytesMax = largeRequestBytesDefault
	}
	return c
}

func (c Config) validate(d Deps) error {
	switch t := &c.ConnectionThrottle; {
	case t.TokensMax > 0 && t.FreezeTime >= 0 && d.Random == nil:
		return errors.New("zkserver: Deps.Random is required for the connection throttle's random drops")
	case d.Ensemble == nil || d.Clock == nil || d.Observer == nil:
		return errors.New("zkserver: Deps.Ensemble, Deps.Clock and Deps.Observer are required")
	}
	return c.Check()
}

// Check returns the error that New would return for the configuration.
func (c Config) Check() error {
	c = c.withDefaults()
	t := &c.ConnectionThrottle
	switch {
	case t.TokensMax < 0 || t.TokensMax > 0 && (t.FillTime < time.Millisecond || t.FillCount < 1 || t.CreateWeight < 1 || t.RenewWeight < 1):
		return fmt.Errorf("zkserver: invalid connection throttle (tokens %d, refill %d every %v, session weights %d and %d): values must be positive, and the refill interval at least 1ms",
			t.TokensMax, t.FillCount, t.FillTime, t.CreateWeight, t.RenewWeight)
	case !c.Digest.Available():
		return fmt.Errorf("zkserver: digest algorithm %v is not available", c.Digest)
	case c.Limits.FrameBytesMax < handshakeBytesMax:
		return fmt.Errorf("zkserver: the request size limit (jute.maxbuffer) of %d bytes is below the minimum of 1024", c.Limits.FrameBytesMax)
	case c.Limits.OutboxBytesMax < c.Limits.FrameBytesMax:
		return fmt.Errorf("zkserver: the send buffer limit (%d bytes) is below the largest znode size (%d bytes)", c.Limits.OutboxBytesMax, c.Limits.FrameBytesMax)
	}
	return nil
}
