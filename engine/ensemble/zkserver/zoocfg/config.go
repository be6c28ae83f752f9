package zoocfg

import (
	"crypto"
	"time"

	"cairn/engine/ensemble/quorum"
)

// Config is the combined content of a zoo.cfg, its myid file and the JVM flags. Fields that are not
// configured have ZooKeeper 3.9.5's defaults. Config is plain data. The only type that it uses from
// another engine package is quorum.Server.
type Config struct {
	// File is the name of the configuration file. Text is its content with passwords masked, which
	// the initial_configuration command shows.
	File string
	Text string

	// DataDir holds myid and all of cairn's data. DataLogDir is ZooKeeper's transaction log
	// directory, which cairn does not write to.
	DataDir    string
	DataLogDir string

	Clients
	Ensemble
	Access
	Security
	Requests
	Upkeep

	// MetricsProvider is the provider's class name. Metrics holds the other metricsProvider.* keys,
	// without the prefix.
	MetricsProvider string
	Metrics         Properties
	// MetricsAddress is the host:port on which PrometheusMetricsProvider serves /metrics. It is
	// empty for other providers.
	MetricsAddress string

	// Admin configures the AdminServer.
	Admin Admin
	// FourLetterWords is 4lw.commands.whitelist. It always includes srvr, and "*" means all words.
	FourLetterWords []string

	// Properties holds all system properties: the -D flags, and every key of the file that
	// QuorumPeerConfig has no field for, prefixed with "zookeeper.". Unknown keys are included.
	Properties Properties
	// Warnings holds log messages about values that were corrected or look like mistakes.
	Warnings []string
	// Ignored lists the configured settings that cairn ignores.
	Ignored []IgnoredSetting
}

// Clients holds the settings for client listeners and sessions.
type Clients struct {
	// ClientAddress is the plaintext listener's host:port. An empty host means all interfaces, and
	// an empty address means no listener.
	ClientAddress string
	// SecureClientAddress is the TLS listener's address, in the same format as ClientAddress.
	SecureClientAddress string
	// ListenBacklog is clientPortListenBacklog; -1 leaves it to the operating system.
	ListenBacklog int
	// MaxClientConnections is maxClientCnxns, the connection limit per client address. The default
	// is 60, and 0 means unlimited.
	MaxClientConnections int
	// MaxConnections is zookeeper.maxCnxns, the total connection limit. 0 means unlimited.
	MaxConnections int
	// HandshakeTimeout is zookeeper.nio.sessionlessCnxnTimeout.
	HandshakeTimeout time.Duration

	// TickTime is the unit of session expiry.
	TickTime time.Duration
	// MinSessionTimeout and MaxSessionTimeout bound the negotiated session timeout. The defaults
	// are 2 and 20 ticks.
	MinSessionTimeout time.Duration
	MaxSessionTimeout time.Duration
	// LocalSessions and UpgradeSessions are localSessionsEnabled and localSessionsUpgradingEnabled.
	LocalSessions   bool
	UpgradeSessions bool
}

// Ensemble holds the server list and the quorum settings.
type Ensemble struct {
	// ServerID is the number in myid, or -1 when there is no such file.
	ServerID int64
	// Servers holds the server.N lines, including observers, sorted by N.
	Servers []Server
	// ListenOnAllIPs is quorumListenOnAllIPs: listen for other servers on all interfaces, not only
	// on the address in this server's line.
	ListenOnAllIPs bool
	// InitLimit and SyncLimit are in ticks. A standalone server does not need them.
	InitLimit int
	SyncLimit int
	// Observer is true if this server is configured as an observer (peerType=observer).
	Observer          bool
	StandaloneEnabled bool
	ReconfigEnabled   bool
	// ReadOnlyMode is readonlymode.enabled: without a quorum, the server still serves clients that
	// accept a read-only connection.
	ReadOnlyMode bool
}

// Access holds the authentication scheme and ACL settings.
type Access struct {
	// SuperDigest is user:base64(hash(user:password)) of the super user, or empty.
	SuperDigest string
	// Digest is the hash for ids of the digest scheme, by default SHA-1. DigestDisabled disables
	// that scheme.
	Digest         crypto.Hash
	DigestDisabled bool
	// EnsembleNames is zookeeper.ensembleAuthName, split at commas: the names that the "ensemble"
	// auth scheme accepts.
	EnsembleNames []string
	// SkipACL is zookeeper.skipACL=yes, which disables ACL checks.
	SkipACL bool
	// EnforceAuthSchemes requires a client to authenticate with one of these schemes before it is
	// served. Empty means that authentication is optional.
	EnforceAuthSchemes []string
}

// Requests holds the settings for request features, sizes and throttling.
type Requests struct {
	// ExtendedTypes allows TTL znodes. Emulate353TTL requests ZooKeeper 3.5.3's encoding of a TTL
	// in the ephemeralOwner field.
	ExtendedTypes bool
	Emulate353TTL bool
	// EnforceQuota rejects writes that exceed a hard quota.
	EnforceQuota bool
	// LinearizableReads is cairn.linearizableReads, a key specific to cairn. It makes every read
	// wait for a raft read index.
	LinearizableReads bool
	// FrameBytesMax is jute.maxbuffer.
	FrameBytesMax int
	// OutstandingMax is zookeeper.globalOutstandingLimit, the number of pending requests above
	// which the server stops reading from clients.
	OutstandingMax int
	// LargeRequestThreshold is the size in bytes above which a request counts as large; -1 disables
	// the limit. LargeRequestBytesMax limits the total size of the pending large requests.
	LargeRequestThreshold int
	LargeRequestBytesMax  int
	// ConnectionThrottle limits the rate of session requests. RequestThrottle determines how
	// throttled requests are handled.
	ConnectionThrottle ConnectionThrottle
	RequestThrottle    RequestThrottle
	// FlushDelay is zookeeper.flushDelay, the longest time that a write waits to share a flush with
	// others. A negative value means no delay. 0 means not configured, so the ensemble's default
	// applies.
	FlushDelay time.Duration
}

// Upkeep holds the settings for background maintenance: snapshots, purging, and the deletion of
// container and TTL znodes.
type Upkeep struct {
	// SnapshotEvery is zookeeper.snapCount: entries between snapshots.
	SnapshotEvery int
	// SnapshotsRetained is autopurge.snapRetainCount, which is at least 3. PurgeInterval is
	// autopurge.purgeInterval, in hours; 0 means never.
	SnapshotsRetained int
	PurgeInterval     int
	// These fields are the znode.container.* properties:
	//
	//   - ContainerCheckInterval is the interval between checks for expired container and TTL
	//     znodes.
	//   - ContainerPerMinuteMax is the maximum number of deletions per minute.
	//   - ContainerNeverUsed is the lifetime of a container that never had a child; 0 means
	//     forever.
	ContainerCheckInterval time.Duration
	ContainerPerMinuteMax  int
	ContainerNeverUsed     time.Duration
	// DataDirAutoCreate is zookeeper.datadir.autocreate: whether missing directories are created.
	DataDirAutoCreate bool
}

// Admin holds the AdminServer settings.
type Admin struct {
	// Enabled is admin.enableServer.
	Enabled bool
	// Address is host:port of the HTTP listener.
	Address string
	// CommandURL is the URL path prefix of the commands, by default "/commands".
	CommandURL string
	// IdleTimeout is admin.idleTimeout, the time after which ZooKeeper closes an idle HTTP
	// connection.
	IdleTimeout time.Duration
}

// Server is one server.N line.
type Server = quorum.Server

// The nonzero defaults of ZooKeeper 3.9.5, and related constants.
const (
	tickTimeDefault             = 3000
	clientConnectionsDefault    = 60
	snapshotsRetainedMin        = 3
	frameBytesDefault           = 0xfffff
	outstandingDefault          = 1000
	largeRequestBytesDefault    = 100 << 20
	sessionlessTimeoutDefault   = 10_000
	snapCountDefault            = 100_000
	containerCheckDefault       = 60_000
	containerPerMinuteDefault   = 10_000
	adminPortDefault            = 8080
	metricsPortDefault          = 7000
	adminIdleDefault            = 30_000
	metricsProviderDefault      = "org.apache.zookeeper.metrics.impl.DefaultMetricsProvider"
	metricsProviderPrometheus   = "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider"
	serverIDUnset               = -1
	sessionTimeoutTicksMin      = 2
	sessionTimeoutTicksMax      = 20
	frameBytesLeast             = 1024
	propertyPrefix              = "zookeeper."
	wordSrvr, wordIsro, wordAll = "srvr", "isro", "*"
)

// Standalone reports whether ZooKeeper would run this configuration in standalone mode.
func (c *Config) Standalone() bool {
	voters := 0
	for _, s := range c.Servers {
		if !s.Observer {
			voters++
		}
	}
	return c.StandaloneEnabled && voters <= 1
}
