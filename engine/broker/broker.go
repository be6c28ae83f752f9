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
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"cairn/engine/access"
	"cairn/engine/access/acl"
	"cairn/engine/access/authority"
	"cairn/engine/broker/catalog"
	"cairn/engine/broker/controller"
	"cairn/engine/broker/coordinator"
	"cairn/engine/broker/fetcher"
	"cairn/engine/broker/internal/listenerkeys"
	"cairn/engine/broker/kafkaserver"
	"cairn/engine/broker/peer"
	"cairn/engine/broker/replica"
	"cairn/engine/broker/seglog"
	"cairn/engine/broker/settings"
	"cairn/engine/broker/topics"
	"cairn/engine/broker/trim"
	"cairn/engine/internal/auth/oauth"
	"cairn/engine/internal/auth/policy"
	"cairn/engine/internal/storage/budget"
	"cairn/engine/limits"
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
	// Data is the node's data directory. Logs are stored under it unless the operator sets log
	// directories.
	Data string
	// Asked holds the operator's settings. If Strict is set, a setting that cairn cannot honour is
	// an error. Strict is false for a data directory created by an older release; such settings are
	// then only reported, because that release ignored them.
	Asked  Asked
	Strict bool
	Limits limits.Limits
	CPUs   int
	// Host is the address at which other nodes reach this node. If the broker listens on all
	// interfaces, other brokers advertise Host to their clients.
	//
	// PeerHost returns the host to advertise for another broker. Its second argument is the local
	// address at which the client connected to this node. It may be nil.
	Host     string
	PeerHost func(broker int32, came string) string
	// SlowRequests is the threshold for logging a request as slow; 0 disables that log.
	SlowRequests time.Duration
	Adjust       Adjust
}

// Asked holds the operator's settings for the broker.
type Asked struct {
	Listen string
	// ListenChosen is true if the operator set Listen explicitly. Otherwise the listeners in
	// Settings take precedence over Listen.
	ListenChosen bool
	// Secure requires TLS and authentication on Listen, unless Settings defines listeners.
	Secure bool
	// AdvertisedHost and AdvertisedPort are the address advertised to clients. If they are empty
	// and 0, each client is given the address to which it connected.
	AdvertisedHost string
	AdvertisedPort int32
	// Settings are the operator's broker settings, keyed by Kafka's names.
	Settings map[string]string

	ignored       []settings.Unkept // ignored settings; set by resolveSettings
	listenerSpecs []listenerSpec    // at least one; set by resolveSettings
}

// Adjust lets simulations modify the configuration of the broker's components. Nil functions are
// skipped.
type Adjust struct {
	Shards  func(*replica.ShardsConfig)
	Catalog func(*catalog.Base)
	Topics  func(*topics.Config)
	Budget  func(*budget.Budget)
	Dirs    func(*seglog.DirConfig)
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
	// Syncer flushes the device of the data directory.
	Syncer *syncer.Syncer
	// Tree is the replicated znode tree. Follows is called after the catalog subscribes to Tree.
	Tree    catalog.Tree
	Follows func()
	// Serving reports whether the ensemble has a quorum. Quorum describes the ensemble's members.
	Serving func() bool
	Quorum  func(done func(kafkaserver.Quorum, error))
	// TimeoutFactor, if set, multiplies the timeout of replication while nodes are slow.
	TimeoutFactor func() int
	// GoodClock reports whether the wall clock is trustworthy enough for time-based retention.
	// KeptClock reports whether the clock is kept synchronized, so that it can be used to validate
	// producers' timestamps.
	GoodClock, KeptClock func(clock.Now) bool
	// Peers connects to the other brokers; it is nil on a standalone node.
	Peers *peer.Peers
	// Users holds the accounts that clients authenticate as.
	Users *access.Users
	// Policy is the cluster's security policy; nil means none.
	Policy *policy.Live
	// Tokens stores the delegation tokens.
	Tokens access.Tree
	// Certificates supplies the default certificates for TLS listeners.
	Certificates Certificates
	// Removed, if set, reports whether an offline broker was permanently removed from the cluster.
	Removed func(broker int32) bool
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
	shards       *replica.Shards
	dirs         []logDir
	syncers      map[uint64]*syncer.Syncer // by device
	topics       *topics.Topics
	care         topics.Care
	fetcher      *fetcher.Fetcher // nil on a standalone node
	trim         *trim.Trim
	clientState  clientState
	groups       *coordinator.Coordinator
	producerIDs  *controller.ProducerIDs
	transactions transactions
	server       *kafkaserver.Server
	stores       []*listenerkeys.Stores // of the TLS listeners
	issuers      []*oauth.Issuer        // of the listeners with OAUTHBEARER
	authorizer   *acl.Config            // nil if no authorizer is configured

	writeRegistration func(catalog.Registration, func(error))  // Tree.Register; tests replace it to inject failures
	readIndex         func(func(error))                        // Tree.ReadIndex
	brokerEpoch       atomic.Int64                             // epoch of this broker's registration; 0 if unregistered
	running           context.Context                          // canceled when the broker stops, to end all waits
	stop              context.CancelFunc                       // cancels running
	stopping          atomic.Bool                              // shutting down: do not register again
	updating          atomic.Bool                              // updateRegistration has a write in flight
	fullChecks        atomic.Uint32                            // calls of fullSoon; only the latest repeats
	usedTenths        atomic.Int32                             // disk usage of the logs, from 0 to 10, as reported to the cluster
	interrupted       atomic.Pointer[error]                    // see Interrupted
	offline           atomic.Pointer[map[catalog.UUID][]int32] // offline partitions, as last reported by package topics
	settled           func()                                   // called once startup has finished; set by Begin before metadata updates arrive
	seen              bool                                     // the metadata has listed this run of the broker; used only by the raft apply goroutine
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
	b := &Broker{cfg: cfg, deps: deps, writeRegistration: deps.Tree.Register, readIndex: deps.Tree.ReadIndex}
	b.running, b.stop = context.WithCancel(context.Background())
	_, _ = rand.Read(b.incarnation[:]) // never fails
	for _, step := range []func() error{b.resolveSettings, b.openCatalog, b.openGroups, b.openTransactions, b.openFetcher, b.openLogs, b.openServer} {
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
	b.catalog.OnChange(func(_, after *catalog.Snapshot) { b.follow(after) })
	b.openMetrics()
	b.controller = controller.New(
		controller.Config{
			BrokerID: b.cfg.ID, Incarnation: b.incarnation, ClusterID: b.cfg.ClusterID, PartitionsMax: b.cfg.Limits.Storage.PartitionsMax,
		},
		controller.Deps{
			Runtime: b.deps.Runtime, Tree: b.deps.Tree, Catalog: b.catalog, Brokers: brokers{b}, Random: b.deps.Random, Observer: b.deps.Observer,
			Ensure: b.ensureTopic, Removed: b.deps.Removed,
		})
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
	s := maps.Clone(b.cfg.Asked.Settings)
	if dirs, err := b.logDirPaths(); err == nil { // on an error, openDirs fails the startup
		s["log.dirs"] = strings.Join(dirs, ",")
	}
	return s
}

func (b *Broker) openLogs() error {
	if err := b.openDirs(); err != nil {
		return err
	}
	followCommitInterval(b)
	shards := replica.ShardsConfig{
		Count: max(b.cfg.CPUs, 1), QueueMax: b.cfg.Limits.Storage.ShardQueueMax,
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
		Runtime: b.deps.Runtime, Observer: b.deps.Observer, Catalog: b.catalog, Dirs: b.opened(), Shards: b.shards,
		GoodClock: b.deps.GoodClock, Led: b.led, Follow: b.followPartition, Offline: b.partitionsOffline, Opened: b.register,
		Care: &b.care, ReadIntact: intactBatches{b}.read, LossSettled: b.updateRegistrationAsync,
	})
	b.onClose("topics", b.topics.Close)
	return nil
}

func (b *Broker) sweepDue() {
	if t := b.topics; t != nil {
		t.SweepDue()
	}
}

func (b *Broker) openServer() error {
	deps := kafkaserver.Deps{
		Clock: b.deps.Clock, Observer: b.deps.Observer, Listen: b.deps.Listen, Logins: b.deps.Logins,
		Catalog: b.catalog, Replicas: kafkaserver.LocalReplicas(b.topics), Policy: b.deps.Policy,
		PolicyTLS:   authority.Lenient{Policy: authority.Optional(b.deps.Certificates.Own, b.deps.Certificates.Authority, b.deps.Users)},
		ProducerIDs: b.producerIDs, Transactions: b.transactions, CheckHanging: b.transactions.checkHanging, AutoCreator: b.controller,
		LogDirs: local{b}, Groups: b.groups, Controller: forwarding{b}, ACLs: forwarding{b}, Configs: b.catalog,
		Settings: b.settings, SessionID: b.sessionID, GoodClock: b.deps.KeptClock, Recent: b.readIndex, AwaitLeader: b.topics.AwaitLeader,
		Serving: b.deps.Serving, Quorum: b.deps.Quorum, Users: b.deps.Users, TrackProducers: b.clientState.track, PauseCompaction: b.care.PauseCompaction,
	}
	if b.deps.Peers != nil {
		b.trim = &trim.Trim{Deps: trim.Deps{
			Self: b.cfg.ID, Clock: b.deps.Clock, Catalog: b.catalog.Current, Recent: b.readIndex, Lookup: b.topics.Lookup,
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
			BrokerID: b.cfg.ID, Limits: b.cfg.Limits.Kafka, PeerHost: b.cfg.PeerHost, SlowRequests: b.cfg.SlowRequests,
			Listeners: listeners, Authorizer: b.authorizer,
			LoginAgain:       set.Milliseconds("connections.max.reauth.ms"),
			LoginFailedDelay: set.Milliseconds("connection.failed.authentication.delay.ms"),
		}, deps)
	if err != nil {
		return err
	}
	if err := server.Start(); err != nil {
		return &ListenError{b.cfg.Asked.failedAddress(err), err}
	}
	b.server = server
	b.onClose("kafka server", func() error {
		ctx, cancel := context.WithTimeout(context.Background(), stopTime)
		defer cancel()
		b.groups.Drain() // pending JoinGroup requests would delay the shutdown
		server.Stop(ctx)
		return nil
	})
	b.onClose("partition leadership", func() error { b.leave(); return nil })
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
	b.watchSpace()
	b.topics.FollowHolds(b.deps.Tree)
	b.catalog.Follow(b.deps.Tree)
	b.deps.Follows()
	b.server.Begin()
	if b.cfg.Adjust.StaleCatalog {
		b.topics.Start()
	}
	b.readIndex(func(err error) {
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
	b.watchRegistration(s)
	if b.outdated(s.Broker(b.cfg.ID)) {
		b.updateRegistrationAsync() // for example, a log directory failed while the broker was registering
	}
	if b.seen || s.ClusterID == "" {
		return
	}
	if r := s.Broker(b.cfg.ID); r != nil && r.Incarnation == b.incarnation {
		b.seen = true
		b.topics.Settled(b.settled)
	}
}

// registerRetryInterval is the delay before the broker tries again to register itself. It must keep
// trying: a lost quorum may return, and a controller is idle until its own broker has registered.
const registerRetryInterval = 200 * time.Millisecond

// register writes the znode that announces this broker to the cluster. The logs must be open,
// because the controller then reads their leader epochs in order to assign higher epochs.
func (b *Broker) register() {
	b.measureSpace()
	broker := &catalog.Broker{
		ID: b.cfg.ID, Incarnation: b.incarnation, Memory: b.cfg.Limits.Memory, Started: b.deps.Clock.Now().Wall,
		CleanStop: b.cleanStop(), Rack: b.catalog.Current().Settings.Text("broker.rack"),
		Endpoints: b.endpoints(), Features: b.deps.features(),
		LogDirs: b.logDirs(), UsedTenths: int(b.usedTenths.Load()), Offline: b.offlineNow(), Shortage: shortageOf(b),
	}
	b.writeRegistration(broker.Registration(), func(err error) {
		if errors.Is(err, catalog.ErrClosed) {
			return
		} else if err != nil {
			b.deps.Observer.Log.Warn("broker registration failed; will retry", "error", err)
		}
		// Retry if the broker has no epoch yet, whatever err is. A write that failed may still have
		// been applied, and a written registration may expire before this node's metadata shows it.
		time.AfterFunc(registerRetryInterval, func() {
			if b.brokerEpoch.Load() == 0 && !b.stopping.Load() {
				b.register()
			}
		})
	})
}

// endpoints returns the addresses that other brokers advertise for this broker.
func (b *Broker) endpoints() (list []catalog.Endpoint) {
	for _, l := range b.cfg.Asked.listenerSpecs {
		host, port := hostPort(b.server.Address(l.Name))
		if ip := net.ParseIP(host); ip == nil || ip.IsUnspecified() {
			// Wildcard listener: other brokers advertise the configured host. This broker itself
			// advertises the address to which each client connected.
			host = b.cfg.Host
		}
		if l.AdvertisedHost != "" {
			host = l.AdvertisedHost
		}
		if l.AdvertisedPort != 0 {
			port = int(l.AdvertisedPort)
		}
		list = append(list, catalog.Endpoint{Listener: l.Name, Security: l.Protocol, Host: host, Port: int32(port)})
	}
	return list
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

// hostPort splits a listener's address.
func hostPort(a net.Addr) (string, int) {
	if t, ok := a.(*net.TCPAddr); ok {
		return t.IP.String(), t.Port
	}
	return "", 0
}

// ServeLocal serves Kafka requests on a connection to the node's Unix socket, and then closes it.
func (b *Broker) ServeLocal(c net.Conn) { b.server.ServeLocal(c) }

// ServerOf returns the broker's server for Kafka clients.
func ServerOf(b *Broker) *kafkaserver.Server { return b.server }

// TopicsOf returns the broker's partitions, and its connection to other brokers (Deps.Peers).
func TopicsOf(b *Broker) (*topics.Topics, *peer.Peers) { return b.topics, b.deps.Peers }

// Door describes an open listener.
type Door struct {
	settings.Listener
	Address net.Addr
	// Asks is true if the listener requires authentication, by SASL or mTLS.
	Asks bool
}

// Doors returns the open listeners, in the order in which they are configured.
func (b *Broker) Doors() (list []Door) {
	for _, d := range b.cfg.Asked.listenerSpecs {
		asked, _ := d.TLSOf(b.cfg.Asked.Settings) // validated by Open
		list = append(list, Door{d.Listener, b.server.Address(d.Name), d.Login() || d.TLS() && asked.Clients == tls.RequireAnyClientCert})
	}
	return list
}

// Registered reports whether the cluster metadata lists the current run of this broker as online.
func (b *Broker) Registered() bool { return b.brokerEpoch.Load() != 0 }

// Catalog returns the broker's current snapshot of the cluster metadata.
func (b *Broker) Catalog() *catalog.Snapshot { return b.catalog.Current() }

// LogDirs returns the paths of the log directories.
func (b *Broker) LogDirs() (paths []string) {
	for _, d := range b.dirs {
		paths = append(paths, d.path)
	}
	return paths
}
