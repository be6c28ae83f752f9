package broker

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"cairn/engine/auth"
	"cairn/engine/auth/acl"
	"cairn/engine/auth/authority"
	"cairn/engine/auth/oauth"
	"cairn/engine/auth/policy"
	"cairn/engine/base/feature"
	"cairn/engine/base/limits"
	"cairn/engine/broker/budget"
	"cairn/engine/broker/controller"
	"cairn/engine/broker/coordination"
	"cairn/engine/broker/fetcher"
	"cairn/engine/broker/forward"
	"cairn/engine/broker/kafkaserver"
	"cairn/engine/broker/listenerkeys"
	"cairn/engine/broker/logdirs"
	"cairn/engine/broker/peer"
	"cairn/engine/broker/registration"
	"cairn/engine/broker/replica"
	"cairn/engine/broker/rounds"
	"cairn/engine/broker/share/shareserver"
	"cairn/engine/broker/topics"
	"cairn/engine/broker/trim"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"
	"cairn/engine/storage/seglog"
	"cairn/platform/admission"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
	"cairn/platform/syncer"
	"cairn/platform/vfs"
)

// Config configures a Broker.
type Config struct {
	// ID is the broker id. ClusterID is proposed as the cluster's id if it has none yet.
	ID        int32
	ClusterID string
	// FlashLifeYears, if not 0, is proposed as the cairn.flash.life.years of a new cluster.
	FlashLifeYears int
	// Data is the node's data directory. Logs are stored under it unless the operator sets log
	// directories.
	Data string
	// Operator holds the operator's settings. If Strict is set, a setting that cairn cannot honour
	// is an error. Strict is false for a data directory created by an older release; such settings
	// are then only reported, because that release ignored them.
	Operator OperatorSettings
	Strict   bool
	Limits   limits.Limits
	CPUs     int
	// Host is the address at which other nodes reach this node. If the broker listens on all
	// interfaces, other brokers advertise Host to their clients.
	//
	// PeerHost returns the host to advertise for another broker. Its second argument is the local
	// address at which the client connected to this node. It may be nil.
	Host     string
	PeerHost func(broker int32, came string) string
	// FixedHost is kafkaserver.Config.FixedHost.
	FixedHost func(local string) string
	// SlowRequests is the threshold for logging a request as slow; 0 disables that log.
	SlowRequests time.Duration
	Adjust       Adjust
}

// OperatorSettings holds the operator's settings for the broker.
type OperatorSettings struct {
	Listen string
	// ListenChosen is true if the operator set Listen explicitly. Otherwise the listeners in
	// Settings take precedence over Listen.
	ListenChosen bool
	// ListenersImplied is settings.Startup.ListenersImplied.
	ListenersImplied bool
	// ListenersFromImage is settings.Startup.ListenersFromImage.
	ListenersFromImage bool
	// Secure requires TLS and authentication on Listen, unless Settings defines listeners.
	Secure bool
	// AdvertisedHost and AdvertisedPort are the address advertised to clients. If they are empty
	// and 0, each client is given the address to which it connected.
	AdvertisedHost string
	AdvertisedPort int32
	// Settings are the operator's broker settings, keyed by Kafka's names.
	Settings map[string]string

	ignored       []settings.IgnoredSetting // ignored settings; set by resolveSettings
	listenerSpecs []listenerSpec            // at least one; set by resolveSettings
}

// Adjust lets simulations modify the configuration of the broker's components. Nil functions are
// skipped.
type Adjust struct {
	Shards  func(*replica.ShardsConfig)
	Catalog func(*catalog.Base)
	Topics  func(*topics.Config)
	Budget  func(*budget.Budget)
	Dirs    func(*seglog.DirConfig)
	// ExpireInterval, if not 0, is the interval between checks for expired offsets and transactional IDs.
	ExpireInterval time.Duration
	// StaleCatalog injects a bug: the broker acts on metadata that may still be outdated.
	StaleCatalog bool
}

// Deps holds the dependencies of a Broker.
type Deps struct {
	Runtime  mailbox.Runtime
	Clock    clock.Clock
	FS       vfs.FS
	Observer *observe.Observer
	Random   io.Reader
	Listen   func(network, address string) (net.Listener, error)
	Logins   *admission.Budget // nil means no limit
	// Dial connects to the issuers of OAuth tokens. If it is nil, net.Dialer is used.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Syncer flushes the device of the data directory.
	Syncer *syncer.Syncer
	// Tree is the replicated znode tree. Follows is called after the catalog subscribes to Tree.
	Tree    catalog.Tree
	Follows func()
	// ReadZnode returns the data of a znode, or nil.
	ReadZnode func(path string) ([]byte, error)
	// Serving reports whether the ensemble has a quorum. Quorum describes the ensemble's members.
	Serving func() bool
	Quorum  func(done func(kafkaserver.Quorum, error))
	// ReachedAt is as in controller.Deps.
	ReachedAt func() time.Duration
	// RolledBack is as in registration.Deps.
	RolledBack func() bool
	// Resign, if set, gives up the ensemble's leadership. It must not block.
	Resign func(done func())
	// TimeoutFactor, if set, multiplies the timeout of replication while nodes are slow.
	TimeoutFactor func() int
	// GoodClock reports whether the wall clock is trustworthy enough for time-based retention.
	// KeptClock reports whether the clock is kept synchronized, so that it can be used to validate
	// producers' timestamps.
	GoodClock, KeptClock func(clock.Now) bool
	// EarliestTime is authority.Policy.Earliest.
	EarliestTime func() time.Time
	// Peers connects to the other brokers; it is nil on a standalone node.
	Peers *peer.Peers
	// Users holds the accounts that clients authenticate as.
	Users *auth.Users
	// Policy is the cluster's security policy; nil means none.
	Policy *policy.Live
	// IsOperator reports whether the client of a loopback connection may open the node's Unix socket.
	// If it is nil, every such client may.
	IsOperator func(client, server netip.AddrPort) bool
	// Tokens stores the delegation tokens.
	Tokens auth.Tree
	// Certificates supplies the default certificates for TLS listeners.
	Certificates Certificates
	// Removed, if set, reports whether an offline broker was permanently removed from the cluster.
	Removed func(broker int32) bool
	// Features returns the latest snapshot of the members and their features. It must not block. If
	// it is nil, the registered brokers are taken for all members.
	Features func() feature.Nodes
	// UpdateKept, if not nil, is closed once the running version can no longer be rolled back. The
	// commit journal is not used before, because the previous version may be unable to replay it.
	UpdateKept <-chan struct{}
}

// ListenError reports that a listener could not be opened.
type ListenError struct {
	Address string
	Err     error
}

// Error returns the address and the cause.
func (e *ListenError) Error() string { return fmt.Sprintf("listen on %s: %v", e.Address, e.Err) }

// Unwrap returns the cause.
func (e *ListenError) Unwrap() error { return e.Err }

// Broker is a running broker.
type Broker struct {
	cfg          Config
	deps         Deps
	closers      []closer // in startup order; Close runs them in reverse
	incarnation  catalog.UUID
	catalog      *catalog.Catalog
	controller   *controller.Controller
	router       *forward.Router
	shards       *replica.Shards
	dirs         *logdirs.Set
	registration *registration.Registration
	topics       *topics.Topics
	care         topics.Care
	fetcher      *fetcher.Fetcher // nil on a standalone node
	rounds       *rounds.Rounds   // nil on a standalone node
	trim         *trim.Trim
	coordinators *coordination.Coordinators
	shares       *shareserver.Server
	private      privateWatch
	server       *kafkaserver.Server
	stores       []*listenerkeys.Stores // of the TLS listeners
	issuers      []*oauth.Issuer        // of the listeners with OAUTHBEARER
	authorizer   *acl.Config            // nil if no authorizer is configured

	running context.Context    // canceled when the broker stops, to end all waits
	stop    context.CancelFunc // cancels running
	settled func()             // called once startup has finished; set by Begin before metadata updates arrive
	seen    bool               // the metadata has listed this run of the broker; used only by the raft apply goroutine
}

type closer struct {
	name  string
	close func() error
}

// onClose registers a function for Close to run. Close runs them in reverse order.
func (b *Broker) onClose(name string, f func() error) { b.closers = append(b.closers, closer{name, f}) }

// Open opens the broker's components from the bottom up: the metadata cache, then the logs, then
// the listeners. The broker leads no partition before Begin. If Open fails, it closes everything
// that it opened.
func Open(cfg Config, deps Deps) (*Broker, error) {
	b := &Broker{cfg: cfg, deps: deps}
	b.running, b.stop = context.WithCancel(context.Background())
	_, _ = rand.Read(b.incarnation[:]) // never fails
	for _, step := range []func() error{b.resolveSettings, b.openCatalog, b.openCoordinators, b.openFetcher, b.openLogs, b.openRounds, b.openShares, b.openServer, b.startShareChecks} {
		if err := step(); err != nil {
			return nil, errors.Join(err, b.Close())
		}
	}
	if deps.Peers != nil {
		deps.Peers.Serve(b.handlers())
	}
	return b, nil
}

// Close hands over partition leadership, finishes the requests in flight, and stops the components
// in reverse startup order. It returns the errors of components that did not stop cleanly.
func (b *Broker) Close() error {
	var errs []error
	for _, c := range slices.Backward(b.closers) {
		if err := c.close(); err != nil {
			errs = append(errs, fmt.Errorf("stop %s: %w", c.name, err))
		}
	}
	b.closers = nil
	b.stop()
	return errors.Join(errs...)
}

func (b *Broker) openCatalog() error {
	base := catalog.Base{BrokerID: b.cfg.ID, Static: settings.NewStatic(b.defaults(), b.operator())}
	if b.cfg.Adjust.Catalog != nil {
		b.cfg.Adjust.Catalog(&base)
	}
	b.catalog = catalog.New(base,
		func(p catalog.Problem) {
			b.deps.Observer.Log.Error("cannot parse znode", "path", p.Path, "error", p.Err)
		})
	b.catalog.OnChange(func(_, after *catalog.Snapshot) { b.follow(after); b.private.notify() })
	b.openMetrics()
	b.router = &forward.Router{Self: b.cfg.ID, Catalog: b.catalog, Peers: b.deps.Peers, CheckKeyStores: b.checkKeyStores}
	b.controller = controller.New(
		controller.Config{
			BrokerID: b.cfg.ID, Incarnation: b.incarnation, ClusterID: b.cfg.ClusterID, PartitionsMax: b.cfg.Limits.Storage.PartitionsMax,
			FlashLifeYears: b.cfg.FlashLifeYears,
		},
		controller.Deps{
			Runtime: b.deps.Runtime, Tree: b.deps.Tree, Catalog: b.catalog, Brokers: brokers{b}, Random: b.deps.Random, Observer: b.deps.Observer,
			Ensure: b.router.EnsureTopic, Removed: b.deps.Removed, Features: b.deps.Features, ReachedAt: b.deps.ReachedAt,
		})
	b.router.Local = b.controller
	b.onClose("controller", func() error { b.controller.Close(); return nil })
	return nil
}

// defaults returns the default settings that depend on the hardware. The segment size scales with
// the disk, so that a small SD card holds several segments.
func (b *Broker) defaults() map[string]string {
	segment := int64(1 << 30)
	if u, err := b.deps.FS.Usage(b.cfg.Data); err == nil {
		segment = min(segment, max(int64(u.Total/64)&^(1<<20-1), 16<<20))
	}
	return map[string]string{
		"log.segment.bytes": fmt.Sprint(segment),
	}
}

// operator returns the operator's settings, with log.dirs set to the effective log directories.
func (b *Broker) operator() map[string]string {
	s := maps.Clone(b.cfg.Operator.Settings)
	if dirs, err := b.logDirPaths(); err == nil { // on an error, openLogs fails the startup
		s["log.dirs"] = strings.Join(dirs, ",")
	}
	return s
}

func (b *Broker) openLogs() error {
	paths, err := b.logDirPaths()
	if err != nil {
		return err
	}
	b.dirs = b.newDirs()
	b.registration = b.newRegistration()
	if err := b.dirs.Open(paths, b.onClose); err != nil {
		return err
	}
	b.dirs.FollowCommitInterval(b.catalog)
	shards := replica.ShardsConfig{
		BrokerID: b.cfg.ID, Count: max(b.cfg.CPUs, 1), QueueMax: b.cfg.Limits.Storage.ShardQueueMax,
		StageBytesMax: b.cfg.Limits.Storage.StageBytesMax, WaitersMax: b.cfg.Limits.Storage.WaitersMax, KeyIndex: limits.KeyIndexOf(b.cfg.Limits.Memory),
	}
	if b.cfg.Adjust.Shards != nil {
		b.cfg.Adjust.Shards(&shards)
	}
	b.shards = replica.NewShards(shards, b.replicaDeps())
	b.onClose("shards", func() error { b.shards.Close(); return nil })
	cfg := topics.Config{
		BrokerID: b.cfg.ID, Incarnation: b.incarnation, PartitionsMax: b.cfg.Limits.Storage.PartitionsMax, Log: seglog.DefaultConfig(),
		ProducersMax: b.cfg.Limits.Storage.ProducersMax, CompactMapBytesMax: b.cfg.Limits.Storage.CompactMapBytesMax,
		OpenBatchBytesMax: b.cfg.Limits.Storage.OpenBatchBytesMax, Repair: true,
		RetentionInterval: b.catalog.Current().Settings.Milliseconds("log.retention.check.interval.ms"),
	}
	if b.cfg.Adjust.Topics != nil {
		b.cfg.Adjust.Topics(&cfg)
	}
	b.topics = topics.New(cfg, topics.Deps{
		Runtime: b.deps.Runtime, Observer: b.deps.Observer, Catalog: b.catalog, Dirs: b.dirs.Opened(), Shards: b.shards,
		GoodClock: b.deps.GoodClock, Led: b.led, Follow: b.followPartition, Offline: b.registration.SetOffline, Opened: b.registration.Register,
		Care: &b.care, ReadIntact: b.readIntact, LossSettled: b.registration.UpdateAsync,
		Space: b.registration.SetSpace, Tree: b.deps.Tree, LogSizes: brokers{b}.logSizes,
		Contest: brokers{b}.contest, SendFlushed: brokers{b}.sendFlushed, RolledBack: b.registration.MarkRolledBack,
	})
	b.onClose("topics", b.topics.Close)
	return nil
}

func (b *Broker) openServer() error {
	deps := kafkaserver.Deps{
		Clock: b.deps.Clock, Observer: b.deps.Observer, Listen: b.deps.Listen, Logins: b.deps.Logins,
		Catalog: b.catalog, Replicas: kafkaserver.LocalReplicas(b.topics), Policy: b.deps.Policy, IsOperator: b.deps.IsOperator,
		PolicyTLS:   authority.Lenient{Policy: authority.Optional(b.deps.Certificates.Own, b.deps.Certificates.Authority, b.deps.Users)},
		ProducerIDs: b.coordinators.ProducerIDs, Transactions: b.coordinators, CheckHanging: b.coordinators.CheckHangingOn, AutoCreator: b.controller,
		LogDirs: b.dirs, Groups: b.coordinators.Groups, Controller: b.router, ACLs: b.router, Configs: b.catalog,
		Settings: b.settings, SessionID: b.sessionID, GoodClock: b.deps.KeptClock, Recent: b.deps.Tree.ReadIndex, AwaitLeader: b.topics.AwaitLeader,
		Serving: b.deps.Serving, Quorum: b.deps.Quorum, Users: b.deps.Users, PauseCompaction: b.care.PauseCompaction,
		Shares:         b.shares.Serve,
		Rounds:         b.rounds,
		AnchorHolds:    b.topics.AnchorHolds,
		Holds:          b.topics.Holds,
		AwaitsFuller:   b.topics.AwaitsFuller,
		Refuses:        b.topics.Refuses,
		TrackProducers: func() kafkaserver.ConnectedProducers { return b.coordinators.Budget.Connections.Open() },
	}
	if b.deps.Peers != nil {
		b.trim = &trim.Trim{Deps: trim.Deps{
			Self: b.cfg.ID, Clock: b.deps.Clock, Catalog: b.catalog.Current, Recent: b.deps.Tree.ReadIndex, Lookup: b.topics.Lookup,
			Registered: b.Registered, Running: b.running, Peers: b.deps.Peers,
		}}
		deps.AwaitStarts = b.trim.Await
	}
	set := b.catalog.Current().Settings
	b.openDelegations(set)
	listeners, err := b.listeners()
	if err != nil {
		return err
	}
	server, err := kafkaserver.New(
		kafkaserver.Config{
			BrokerID: b.cfg.ID, Limits: b.cfg.Limits.Kafka, PeerHost: b.cfg.PeerHost, FixedHost: b.cfg.FixedHost, SlowRequests: b.cfg.SlowRequests,
			Listeners: listeners, Authorizer: b.authorizer,
			LoginAgain:       set.Milliseconds("connections.max.reauth.ms"),
			LoginFailedDelay: set.Milliseconds("connection.failed.authentication.delay.ms"),
		}, deps)
	if err != nil {
		return err
	}
	b.server = server // requests may need it at once
	if err := server.Start(); err != nil {
		return &ListenError{b.cfg.Operator.failedAddress(err), err}
	}
	b.onClose("kafka server", func() error {
		ctx, cancel := context.WithTimeout(context.Background(), stopTime)
		defer cancel()
		b.coordinators.Groups.Drain() // pending JoinGroup requests would delay the shutdown
		server.Stop(ctx)
		return nil
	})
	b.onClose("partition leadership", func() error { b.registration.Leave(); return nil })
	b.onClose("requests to other brokers", func() error { b.stop(); return nil })
	return nil
}

// stopTime is how long shutdown waits for requests in flight.
const stopTime = 3 * time.Second

// Begin activates the broker. Call it once the replicated tree is up to date. Then:
//
//  1. The metadata cache (the catalog) subscribes to the tree.
//  2. Package topics opens the partitions assigned to this broker.
//  3. The broker registers, and the controller elects leaders.
//  4. The done callback is called once the broker leads all partitions that it should lead.
func (b *Broker) Begin(done func()) {
	b.settled = done
	b.dirs.WatchSpace()
	b.topics.FollowHolds(b.deps.Tree)
	b.catalog.Follow(b.deps.Tree)
	b.deps.Follows()
	b.server.Begin()
	if b.cfg.Adjust.StaleCatalog {
		b.topics.Start()
	}
	b.deps.Tree.ReadIndex(func(err error) {
		switch {
		case err == nil:
			b.topics.Start()
		case !errors.Is(err, catalog.ErrClosed): // ErrClosed: the node stopped during startup
			b.deps.Observer.Log.Error("broker cannot start", "error", err)
		}
	})
}

// follow handles a change of the cluster metadata. Once the metadata has the cluster id and lists
// this run of the broker, follow schedules the startup callback that was passed to Broker.Begin.
func (b *Broker) follow(s *catalog.Snapshot) {
	b.registration.Follow(s)
	if b.seen || s.ClusterID == "" {
		return
	}
	if r := s.Broker(b.cfg.ID); r != nil && r.Incarnation == b.incarnation {
		b.seen = true
		b.topics.Settled(b.settled)
	}
}

func (b *Broker) settings() kafkaserver.Settings {
	s := b.catalog.Current().Settings
	return kafkaserver.Settings{
		AutoCreateTopics: s.Bool("auto.create.topics.enable"),
		ConnectionsIdle:  s.Milliseconds("connections.max.idle.ms"),
		FetchMaxBytes:    int(s.Int("fetch.max.bytes")),
		RackAware:        s.Text("replica.selector.class") == settings.RackAwareSelector,
	}
}

func (b *Broker) sessionID() int32 {
	var v [4]byte
	_, _ = rand.Read(v[:]) // never fails
	return int32(binary.BigEndian.Uint32(v[:])%math.MaxInt32) + 1
}

// ServeLocal serves Kafka requests on a connection to the node's Unix socket, and then closes it.
func (b *Broker) ServeLocal(c net.Conn) { b.server.ServeLocal(c) }

// ServerOf returns the broker's server for Kafka clients.
func ServerOf(b *Broker) *kafkaserver.Server { return b.server }

// TopicsOf returns the broker's partitions, and its connection to other brokers (Deps.Peers).
func TopicsOf(b *Broker) (*topics.Topics, *peer.Peers) { return b.topics, b.deps.Peers }

// OpenListener describes an open listener.
type OpenListener struct {
	settings.Listener
	Address net.Addr
	// RequiresLogin is true if the listener requires authentication, by SASL or mTLS.
	RequiresLogin bool
	Port          policy.Port
}

// Listeners returns the open listeners, in the order in which they are configured.
func (b *Broker) Listeners() (list []OpenListener) {
	for _, d := range b.cfg.Operator.listenerSpecs {
		configured, _ := d.TLSOf(b.cfg.Operator.Settings) // validated by Open
		list = append(list, OpenListener{d.Listener, b.server.Address(d.Name), d.Login() || d.TLS() && configured.Clients == tls.RequireAnyClientCert, d.port})
	}
	return list
}

// Catalog returns the broker's current snapshot of the cluster metadata.
func (b *Broker) Catalog() *catalog.Snapshot { return b.catalog.Current() }

// Care returns the switches that throttle the broker's background work under resource pressure.
func (b *Broker) Care() *topics.Care { return &b.care }

// Connections returns the number of open Kafka connections.
func (b *Broker) Connections() int { return int(kafkaserver.OpenConnections(b.server)) }

// ControlRebalance pauses or resumes the controller's automatic rebalancing of replicas.
func (b *Broker) ControlRebalance(q controller.RebalanceControl, done func(error)) {
	b.router.ControlRebalance(q, done)
}

// RebalanceStatus passes the status of automatic rebalancing to the done callback.
func (b *Broker) RebalanceStatus(done func(controller.RebalanceStatus, error)) {
	b.router.RebalanceStatus(done)
}
