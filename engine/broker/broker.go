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
	"cairn/engine/broker/catalog"
	"cairn/engine/broker/controller"
	"cairn/engine/broker/coordinator"
	"cairn/engine/broker/fetcher"
	"cairn/engine/broker/kafkaserver"
	"cairn/engine/broker/peer"
	"cairn/engine/broker/replica"
	"cairn/engine/broker/seglog"
	"cairn/engine/broker/settings"
	"cairn/engine/broker/topics"
	"cairn/engine/broker/trim"
	"cairn/engine/internal/budget"
	"cairn/engine/limits"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
	"cairn/platform/syncer"
	"cairn/platform/vfs"
)

// Config says what the broker is to be.
type Config struct {
	// ID is its broker id, and ClusterID the id that it proposes for a cluster that has none yet.
	ID        int32
	ClusterID string
	// Data is the node's data directory. Logs lie below it unless the operator names directories.
	Data string
	// Asked is what the operator wants. Where Strict is set it is honoured or refused; otherwise an
	// older cairn has made the data, and what it did not heed is named.
	Asked  Asked
	Strict bool
	Limits limits.Limits
	CPUs   int
	// Host is where the other nodes reach this one, for clients of others if the broker listens on
	// all interfaces. PeerHost is the same of another broker, for clients that have come in at an
	// address of this node; nil: there is none.
	Host     string
	PeerHost func(broker int32, came string) string
	// SlowRequests is kafkaserver.Config's.
	SlowRequests time.Duration
	Adjust       Adjust
}

// Asked is what the operator wants of the broker.
type Asked struct {
	Listen string
	// ListenChosen: the operator has chosen Listen. Otherwise listeners among the Settings come
	// before it.
	ListenChosen bool
	// Secure: clients speak TLS at Listen and log in, unless the Settings name listeners.
	Secure bool
	// AdvertisedHost and AdvertisedPort are what clients are told; empty and 0: where they came in.
	AdvertisedHost string
	AdvertisedPort int32
	// Settings are the operator's broker settings, by Kafka's names.
	Settings map[string]string

	unkept []settings.Unkept // those that do nothing; this and the next follow from Settings, see heed
	doors  []door            // the listeners, one at least
}

// Adjust is what a simulation changes of the configurations of the rooms; a nil function changes
// nothing.
type Adjust struct {
	Shards  func(*replica.ShardsConfig)
	Catalog func(*catalog.Base)
	Topics  func(*topics.Config)
	Budget  func(*budget.Budget)
	// StaleCatalog is a bug on purpose: the broker acts on its catalog before that is known to be
	// recent.
	StaleCatalog bool
}

// Deps is the outside of the broker.
type Deps struct {
	Runtime  mailbox.Runtime
	Clock    clock.Clock
	FS       vfs.FS
	Observer *observe.Observer
	Random   io.Reader
	Listen   func(network, address string) (net.Listener, error)
	// Syncer flushes the device of the data directory.
	Syncer *syncer.Syncer
	// Tree is the replicated tree. Follows is called when the catalog follows it.
	Tree    catalog.Tree
	Follows func()
	// Serving tells whether the ensemble has a majority; Quorum describes it.
	Serving func() bool
	Quorum  func(done func(kafkaserver.Quorum, error))
	// GoodClock tells whether the wall clock may remove records, and KeptClock whether something
	// keeps it right, so that it may judge producers' timestamps.
	GoodClock, KeptClock func(clock.Now) bool
	// Peers are the other brokers; nil: there are none. Removed, if any, tells whether the node of
	// one that is away was removed from the cluster for good.
	Peers *peer.Peers
	// Users are those who may log in.
	Users *access.Users
	// Tokens is where tokens are kept by which programs act for users.
	Tokens access.Tree
	// Certificates are for listeners that speak TLS.
	Certificates Certificates
	Removed      func(broker int32) bool
}

// ListenError: the address cannot be listened on.
type ListenError struct {
	Address string
	Err     error
}

// Error says where.
func (e *ListenError) Error() string { return fmt.Sprintf("listen on %s: %v", e.Address, e.Err) }

// Unwrap returns the cause.
func (e *ListenError) Unwrap() error { return e.Err }

// Broker is a running broker.
type Broker struct {
	cfg          Config
	deps         Deps
	closers      []closer // what Close undoes, in the order of the start
	incarnation  catalog.UUID
	catalog      *catalog.Catalog
	controller   *controller.Controller
	shards       *replica.Shards
	dirs         []logDir
	syncers      map[uint64]*syncer.Syncer // by device
	topics       *topics.Topics
	care         topics.Care
	fetcher      *fetcher.Fetcher // nil where there are no other brokers
	trim         *trim.Trim
	clientState  clientState
	groups       *coordinator.Coordinator
	producerIDs  *controller.ProducerIDs
	transactions transactions
	server       *kafkaserver.Server
	stores       []*stores   // of the listeners that speak TLS
	authorizer   *acl.Config // nil: there is none

	enroll      func(catalog.Registration, func(error))  // the tree's Register; a test's fails
	recent      func(func(error))                        // the tree's ReadIndex
	brokerEpoch atomic.Int64                             // of this broker's registration, as the catalog shows it; 0 while it shows none
	running     context.Context                          // is over when the broker stops: nothing is waited for any more
	stop        context.CancelFunc                       // ends running
	stopping    atomic.Bool                              // the broker stops: it registers no more
	telling     atomic.Bool                              // tellDirectories is at work
	usedTenths  atomic.Int32                             // of the space for logs, as the cluster is to know it
	offline     atomic.Pointer[map[catalog.UUID][]int32] // what the topics room said last
	settled     func()                                   // what Begin was given; set before the catalog follows the tree
	seen        bool                                     // the catalog has shown this start of the broker; of the goroutine that applies entries
}

type closer struct {
	name  string
	close func() error
}

// closes registers what Close does, in reverse order.
func (b *Broker) closes(name string, f func() error) { b.closers = append(b.closers, closer{name, f}) }

// Open opens the wing's rooms from the bottom up: the catalog, then the logs, then the server's
// door. Nothing is led before Begin. Where it fails it leaves nothing behind.
func Open(cfg Config, deps Deps) (*Broker, error) {
	b := &Broker{cfg: cfg, deps: deps, enroll: deps.Tree.Register, recent: deps.Tree.ReadIndex}
	b.running, b.stop = context.WithCancel(context.Background())
	_, _ = rand.Read(b.incarnation[:]) // never fails
	for _, step := range []func() error{b.heed, b.openCatalog, b.openGroups, b.openTransactions, b.openFetcher, b.openLogs, b.openServer} {
		if err := step(); err != nil {
			return nil, errors.Join(err, b.Close())
		}
	}
	if deps.Peers != nil {
		deps.Peers.Serve(b.handlers())
	}
	return b, nil
}

// Close hands on what the broker leads, answers what is in hand, and stops in the reverse order of
// the start. It returns the errors of what did not stop cleanly.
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
			b.deps.Observer.Log.Error("znode not understood", "path", p.Path, "error", p.Err)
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
	b.closes("controller", func() error { b.controller.Close(); return nil })
	return nil
}

// defaults are the settings that cairn derives from the hardware: segments are sized to the disk,
// so that a small card holds several of them.
func (b *Broker) defaults() map[string]string {
	segment := int64(1 << 30)
	if u, err := b.deps.FS.Usage(b.cfg.Data); err == nil {
		segment = min(segment, max(int64(u.Total/64)&^(1<<20-1), 16<<20))
	}
	return map[string]string{
		"log.segment.bytes": fmt.Sprint(segment),
	}
}

// operator are the settings that the operator gave, and those that follow from where the box was
// told to be.
func (b *Broker) operator() map[string]string {
	s := maps.Clone(b.cfg.Asked.Settings)
	if dirs, err := b.logDirPaths(); err == nil { // else the box does not start
		s["log.dirs"] = strings.Join(dirs, ",")
	}
	return s
}

func (b *Broker) openLogs() error {
	if err := b.openDirs(); err != nil {
		return err
	}
	shards := replica.ShardsConfig{
		Count: max(b.cfg.CPUs, 1), QueueMax: b.cfg.Limits.Storage.ShardQueueMax,
		StageBytesMax: b.cfg.Limits.Storage.StageBytesMax, WaitersMax: b.cfg.Limits.Storage.WaitersMax,
	}
	if b.cfg.Adjust.Shards != nil {
		b.cfg.Adjust.Shards(&shards)
	}
	b.shards = replica.NewShards(shards, b.replicaDeps())
	b.closes("shards", func() error { b.shards.Close(); return nil })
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
		Care: &b.care, ReadIntact: intactBatches{b}.read,
	})
	b.closes("topics", b.topics.Close)
	return nil
}

func (b *Broker) sweepDue() {
	if t := b.topics; t != nil {
		t.SweepDue()
	}
}

func (b *Broker) openServer() error {
	deps := kafkaserver.Deps{
		Clock: b.deps.Clock, Observer: b.deps.Observer, Listen: b.deps.Listen,
		Catalog: b.catalog, Replicas: kafkaserver.LocalReplicas(b.topics),
		ProducerIDs: b.producerIDs, Transactions: b.transactions, AutoCreator: b.controller,
		LogDirs: local{b}, Groups: b.groups, Controller: forwarding{b}, ACLs: forwarding{b}, Configs: b.catalog,
		Settings: b.settings, SessionID: b.sessionID, GoodClock: b.deps.KeptClock, Recent: b.recent, AwaitLeader: b.topics.AwaitLeader,
		Serving: b.deps.Serving, Quorum: b.deps.Quorum, Users: b.deps.Users, TrackProducers: b.clientState.track,
	}
	if b.deps.Peers != nil {
		b.trim = &trim.Trim{Deps: trim.Deps{
			Self: b.cfg.ID, Clock: b.deps.Clock, Catalog: b.catalog.Current, Recent: b.recent, Lookup: b.topics.Lookup,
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
		return &ListenError{b.cfg.Asked.refused(err), err}
	}
	b.server = server
	b.closes("kafka server", func() error {
		ctx, cancel := context.WithTimeout(context.Background(), stopTime)
		defer cancel()
		b.groups.Drain() // joins that wait for others would hold the stop
		server.Stop(ctx)
		return nil
	})
	b.closes("leadership of partitions", func() error { b.leave(); return nil })
	b.closes("waits for other brokers", func() error { b.stop(); return nil })
	return nil
}

// stopTime is how long requests in hand may take to be answered at a stop.
const stopTime = 3 * time.Second

// Begin lets the broker act: the tree is recent. The catalog follows it, the topics open what it
// gives this broker, which then registers; the controller elects, and done is called when
// everything is led.
func (b *Broker) Begin(done func()) {
	b.settled = done
	b.watchSpace()
	b.catalog.Follow(b.deps.Tree)
	b.deps.Follows()
	b.server.Begin()
	if b.cfg.Adjust.StaleCatalog {
		b.topics.Start()
	}
	b.recent(func(err error) {
		switch {
		case err == nil:
			b.topics.Start()
		case !errors.Is(err, catalog.ErrClosed): // stopped before it had begun
			b.deps.Observer.Log.Error("broker does not start", "error", err)
		}
	})
}

// follow asks for the end of the start once the catalog shows this start of the box, and the
// cluster's id.
func (b *Broker) follow(s *catalog.Snapshot) {
	b.watchRegistration(s)
	if b.outdated(s.Broker(b.cfg.ID)) {
		b.tellSoon() // it failed while it was being registered
	}
	if b.seen || s.ClusterID == "" {
		return
	}
	if r := s.Broker(b.cfg.ID); r != nil && r.Incarnation == b.incarnation {
		b.seen = true
		b.topics.Settled(b.settled)
	}
}

// registerAgain is the pause before a registration that failed is tried again: quorums pass, and a
// controller without a registration of its own plans nothing.
const registerAgain = 200 * time.Millisecond

// register makes the broker known, once its logs are open: leaders are elected above what they
// hold.
func (b *Broker) register() {
	b.lookAtSpace()
	broker := &catalog.Broker{
		ID: b.cfg.ID, Incarnation: b.incarnation, Memory: b.cfg.Limits.Memory, Started: b.deps.Clock.Now().Wall,
		CleanStop: b.cleanStop(), Rack: b.catalog.Current().Settings.Text("broker.rack"),
		Endpoints: b.endpoints(), Features: catalog.Features(),
		LogDirs: b.logDirs(), UsedTenths: int(b.usedTenths.Load()), Offline: b.offlineNow(),
	}
	b.enroll(broker.Registration(), func(err error) {
		if err == nil || errors.Is(err, catalog.ErrClosed) {
			return
		}
		b.deps.Observer.Log.Warn("this broker is not registered yet, and tries again", "error", err)
		time.AfterFunc(registerAgain, func() {
			if b.brokerEpoch.Load() == 0 && !b.stopping.Load() { // else it was written after all
				b.register()
			}
		})
	})
}

// endpoints are where clients that came in at another node find this one.
func (b *Broker) endpoints() (list []catalog.Endpoint) {
	for _, l := range b.cfg.Asked.doors {
		host, port := hostPort(b.server.Address(l.Name))
		if ip := net.ParseIP(host); ip == nil || ip.IsUnspecified() {
			host = b.cfg.Host // every interface: clients are told the address that they came in on, and others' clients this one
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

// ServeLocal serves a client that came in at the unix socket of a node, and closes its connection.
func (b *Broker) ServeLocal(c net.Conn) { b.server.ServeLocal(c) }

// Door is a listener that is open.
type Door struct {
	settings.Listener
	Address net.Addr
	// Asks: nobody is served there who does not prove who it is.
	Asks bool
}

// Doors are the listeners, in the order of the settings.
func (b *Broker) Doors() (list []Door) {
	for _, d := range b.cfg.Asked.doors {
		asked, _ := d.TLSOf(b.cfg.Asked.Settings) // it was right when the broker opened
		list = append(list, Door{d.Listener, b.server.Address(d.Name), d.Login() || d.TLS() && asked.Clients == tls.RequireAnyClientCert})
	}
	return list
}

// Registered tells whether the cluster counts on this broker.
func (b *Broker) Registered() bool { return b.brokerEpoch.Load() != 0 }

// Catalog is what the broker knows of the cluster.
func (b *Broker) Catalog() *catalog.Snapshot { return b.catalog.Current() }

// LogDirs are the paths of the log directories.
func (b *Broker) LogDirs() (paths []string) {
	for _, d := range b.dirs {
		paths = append(paths, d.path)
	}
	return paths
}
