package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/access"
	"cairn/engine/broker"
	"cairn/engine/broker/catalog"
	"cairn/engine/broker/peer"
	"cairn/engine/broker/settings"
	"cairn/engine/console"
	"cairn/engine/datadir"
	"cairn/engine/doctor"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/spool"
	"cairn/engine/ensemble/zkserver"
	"cairn/engine/ensemble/zkserver/zoocfg"
	"cairn/engine/ensemble/znode"
	"cairn/engine/formation"
	"cairn/engine/internal/scrub"
	"cairn/engine/internal/smallfile"
	"cairn/engine/limits"
	"cairn/engine/link"
	"cairn/platform/clock"
	"cairn/platform/door"
	"cairn/platform/host"
	"cairn/platform/identity"
	"cairn/platform/keystore"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
	"cairn/platform/syncer"
	"cairn/platform/vfs"
)

// Config says what one box is to be.
type Config struct {
	// Version of this binary, for people.
	Version string
	// Data is the directory of everything that the box keeps.
	Data string
	// Kafka is the broker; nil leaves the wing out.
	Kafka *broker.Asked
	// ZooKeeper is the server for ZooKeeper's clients; nil leaves its door closed. The tree is
	// there all the same.
	ZooKeeper *ZooKeeper
	// Ensemble says which boxes this one agrees with; nil: it is alone.
	Ensemble *formation.Ensemble
	// HTTP is the console's address; empty leaves it out.
	HTTP string
	// HTTPLogin makes other machines log in there before there are users, too.
	HTTPLogin bool
	// HeedSettings: see datadir.Identity.Strict. It counts for all data.
	HeedSettings bool
	// PublicMetrics gives /metrics to whoever asks; without it, they want a login once the cluster has
	// users.
	PublicMetrics bool
	// Limits are all maxima.
	Limits limits.Limits
	// CPUs that the box may use.
	CPUs int
	// ClockTrusted says that the operator vouches for the wall clock.
	ClockTrusted bool
	// SlowRequests is the time from which on a client's request is logged as slow; 0: none is.
	SlowRequests time.Duration
	// Secret is what the machines share that found a cluster by themselves; nil: none. A cluster
	// that has another one by now keeps that.
	Secret *identity.Secret
	// Unkept are settings that whoever starts the node found to have no effect, for doctor and
	// /metrics.
	Unkept []settings.Unkept

	adjust Adjust // see With
}

// ZooKeeper configures the ensemble's door.
type ZooKeeper struct {
	Listen string
	// Login has clients log in before they are served, where no File says otherwise.
	Login bool
	// File is a parsed zoo.cfg, or nil for cairn's own defaults.
	File *zoocfg.Config
	// LinearizableReads makes every read wait for a round among the servers; the file may say so
	// too.
	LinearizableReads bool
}

// Deps is the outside of a box.
type Deps struct {
	Runtime  mailbox.Runtime
	Clock    clock.Clock
	FS       vfs.FS
	Observer *observe.Observer
	Random   io.Reader
	// Listen may wait for an address that no interface has yet. ListenNow does not, for listeners
	// that a reconfig may move, and returns discovery.ErrNotYet; nil: Listen.
	Listen    func(network, address string) (net.Listener, error)
	ListenNow func(network, address string) (net.Listener, error)
	Dial      func(ctx context.Context, network, address string) (net.Conn, error)
	// Socket opens the unix socket, where programs of this machine need no login; nil: there is none.
	Socket func() (net.Listener, error)
	// Link makes what carries bytes between boxes; nil: link.New, over Listen and Dial.
	Link func(link.Config) (Link, error)
	// Networks are the machine's addresses that others can reach, each with its network, and Find
	// asks the LAN once where the other nodes are; nil: a node stays where its cluster was told
	// that it is.
	Networks func() []netip.Prefix
	Find     func(found func(cluster string, node uint64, address string))
	// Host is the machine that the node watches, and does with less where that is short; empty: none.
	Host host.Root
	// Tight is told once a minute whether memory is short; nil: nobody is.
	Tight func(is bool)
	// Synchronised says whether something keeps the wall clock right; nil: what the kernel says,
	// clock.Synchronised.
	Synchronised func() bool
	// Sections are more of the console's, about what the node runs on.
	Sections []console.Section
}

// Node is one box.
type Node struct {
	cfg      Config
	deps     Deps
	id       datadir.Identity
	key      identity.Key                    // the machine's; only where there are others
	keys     keys                            // the others'
	place    formation.Place                 // of one that has joined or founded its cluster by a secret
	founding atomic.Bool                     // the tree may not have the secret yet
	where    *whereabouts                    // nil where addresses are more than hints
	copied   atomic.Bool                     // another machine has this one's key, and was there first
	named    atomic.Pointer[string]          // the ensemble's id, once it is known
	last     atomic.Pointer[identity.Secret] // the cluster's, as this node has heard of it last

	files     *smallfile.Dir // of the data directory
	syncer    *syncer.Syncer
	peers     *peers      // nil when this box is alone
	brokers   *peer.Peers // nil when this box is alone, or has no broker
	ensemble  *ensemble.Ensemble
	users     *access.Users
	tokens    *hidden // see tokensPath
	certifier *certifier
	tree      *tree // the broker's
	broker    *broker.Broker
	zookeeper *zkserver.Server
	console   *console.Console
	machine   *machine
	spool     *spool.Spool
	scrub     *scrub.Scrubber

	peersDoor, clientsDoor, secureDoor *door.Door     // nil where there is none
	storedKeys                         *keystore.Keys // of a zoo.cfg; nil: there are none

	placed    atomic.Bool // ErrPlaced
	ready     atomic.Bool
	readySoon chan struct{}  // closed when the box is ready
	starting  sync.WaitGroup // the goroutine that carries the start
	stop      []closer       // what Close undoes, in the order of the start
}

type closer struct {
	name  string
	close func() error
}

// ErrRejoin: the box is to be opened once more, and joins the others anew. It wraps why.
var ErrRejoin = ensemble.ErrRejoin

// ListenError names the flag whose address cannot be listened on.
type ListenError struct {
	Flag, Address string
	Err           error
}

// Error says what to do.
func (e *ListenError) Error() string {
	return fmt.Sprintf("cannot listen on %s: %v; give another address with --%s", e.Address, e.Err, e.Flag)
}

// Unwrap returns the cause.
func (e *ListenError) Unwrap() error { return e.Err }

// Open starts a box. Its doors are open when it returns, or nothing is left behind; it serves from
// Ready on. Errors: vfs.ErrLocked for data that another process uses, datadir.ErrNewer,
// *ListenError, and those of the rooms.
func Open(cfg Config, deps Deps) (*Node, error) {
	n := &Node{cfg: cfg, deps: deps, readySoon: make(chan struct{})}
	if err := n.open(); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

func (n *Node) open() error {
	for _, step := range []func() error{n.checkDirectory, n.openData, n.heedFile, n.openDoors, n.openLink, n.openSpool, n.openEnsemble, userDesk{n}.open, gate{n}.open, n.openZooKeeper, n.openBroker, n.openScrub, n.openMachine, n.openConsole, n.openPrometheus} {
		if err := step(); err != nil {
			return err
		}
	}
	n.starting.Go(n.awaitReady)
	n.starting.Go(gate{n}.giveSecret)
	return nil
}

func (n *Node) synchronised() bool {
	if n.deps.Synchronised != nil {
		return n.deps.Synchronised()
	}
	return clock.Synchronised()
}

// closes registers what Close does, in reverse order.
func (n *Node) closes(name string, f func() error) { n.stop = append(n.stop, closer{name, f}) }

// openData takes the data directory for this process alone.
func (n *Node) openData() error {
	if err := datadir.Make(n.deps.FS, n.cfg.Data); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	lock, err := n.deps.FS.Lock(path.Join(n.cfg.Data, "lock"))
	if err != nil {
		if errors.Is(err, vfs.ErrLocked) {
			return fmt.Errorf("data directory %s is in use by another cairn: stop that one, or give another directory with --data: %w", n.cfg.Data, err)
		}
		return fmt.Errorf("lock the data directory: %w", err)
	}
	n.closes("data lock", lock.Close)
	n.files = smallfile.NewDir(n.deps.FS, n.cfg.Data, n.deps.Observer.Log)
	n.files.Verify(smallFiles...) // reading a file that has no good copy fails below
	if err := (placement{n}).take(); err != nil {
		return err
	}
	box := int32(1)
	if n.cfg.Ensemble != nil {
		box = int32(n.cfg.Ensemble.Box)
	}
	n.id, err = datadir.ReadOrMake(n.deps.FS, n.cfg.Data, box)
	if n.id.Strict = n.id.Strict || n.cfg.HeedSettings; err != nil {
		return err
	}
	if n.cfg.Ensemble != nil && n.id.Number != box {
		return fmt.Errorf("the data in %s is server %d's, and this server is told to be %d: give each server its own directory", n.cfg.Data, n.id.Number, box)
	}
	if n.cfg.Ensemble != nil {
		if n.key, err = identity.ReadOrMake(n.deps.FS, n.cfg.Data, n.deps.Random); err != nil {
			return err
		}
	}
	n.files.Verify(smallFiles...) // makes the copies of new files
	n.openSyncer()
	return nil
}

func (n *Node) openSyncer() {
	n.syncer = syncer.New(n.deps.Runtime, syncer.Config{Name: "data", Observer: n.deps.Observer})
	n.closes("syncer", func() error { n.syncer.Close(); return nil })
}

func (n *Node) ensembleConfig() ensemble.Config {
	cfg := ensemble.Config{Dir: path.Join(n.cfg.Data, ensembleDir), Box: uint64(n.id.Number), Limits: n.cfg.Limits.ZooKeeper, Build: n.cfg.Version}
	if e := n.cfg.Ensemble; e != nil {
		cfg.Voters, cfg.Learners, cfg.Servers, cfg.Admit = e.Voters, e.Learners, e.Servers, e.Admit
	}
	if n.cfg.ZooKeeper != nil {
		cfg.ClientAddress = n.cfg.ZooKeeper.Listen
		if n.cfg.ZooKeeper.File != nil {
			ensembleFrom(&cfg, n.cfg.ZooKeeper.File)
		}
	}
	if n.cfg.adjust.Ensemble != nil {
		n.cfg.adjust.Ensemble(&cfg)
	}
	return cfg
}

func (n *Node) openEnsemble() error {
	deps := ensemble.Deps{
		Runtime: n.deps.Runtime, FS: n.deps.FS, Syncer: n.syncer, Observer: n.deps.Observer, Random: n.deps.Random,
	}
	if n.peers != nil {
		deps.Transport, deps.Ask = n.peers, n.peers.ask
		deps.Peers, deps.Named = n.follow, func(id string) {
			n.named.Store(&id)
			n.peers.link.SetEnsemble(id)
		}
	}
	deps.Rack, deps.Paused = rackIn, pausedIn
	e, err := ensemble.Open(n.ensembleConfig(), deps)
	if err != nil {
		return fmt.Errorf("ensemble: %w", err)
	}
	n.ensemble = e
	n.closes("ensemble", e.Close)
	n.closes("leadership", func() error { n.resign(); return nil })
	if n.peers != nil {
		n.peers.ensemble.Store(e)
		if _, err := e.Subscribe(keysPath, n.keys.follow); err != nil {
			return fmt.Errorf("ensemble: %w", err)
		}
		if _, err := e.Subscribe(joinSecret, gate{n}.followSecret); err != nil {
			return fmt.Errorf("ensemble: %w", err)
		}
		if n.where != nil {
			if _, err := e.Subscribe(addressesPath, n.where.follow); err != nil {
				return fmt.Errorf("ensemble: %w", err)
			}
			ctx, end := context.WithCancel(context.Background())
			var running sync.WaitGroup
			running.Go(func() { n.where.run(ctx) })
			n.closes("whereabouts", func() error { end(); running.Wait(); return nil })
		}
	}
	return nil
}

// Where the ensemble keeps its log, and backups lie on their way, below the data directory.
const ensembleDir, spoolDir = "ensemble", "spool"

func (n *Node) openSpool() (err error) {
	n.spool, err = spool.Open(spool.Config{
		FS: n.deps.FS, Dir: path.Join(n.cfg.Data, spoolDir), TreeBytesMax: n.cfg.Limits.ZooKeeper.TreeBytesMax,
		Ensemble: func() *ensemble.Ensemble { return n.ensemble },
		Rooms: []spool.Room{
			{Path: catalog.ACLsPath, Guarded: func() bool { return n.users.Any() }}, {Path: catalog.QuotasPath},
			{Path: usersPath, Users: true, Guarded: func() bool { return n.users.Any() }},
		},
	})
	if err == nil {
		n.closes("backups and restores", n.spool.Close)
	}
	return err
}

// RestoreOffline puts a backup into the data directory of a node that does not run and has no tree
// of users yet, by starting the node without any of its doors. The next start finds it. The zxid is
// that which the tree is at then.
func RestoreOffline(cfg Config, deps Deps, b *znode.Backup) (zxid int64, err error) {
	cfg.Kafka, cfg.ZooKeeper, cfg.Ensemble, cfg.HTTP = nil, nil, nil, ""
	n := &Node{cfg: cfg, deps: deps, readySoon: make(chan struct{})}
	defer func() { err = errors.Join(err, n.Close()) }()
	for _, step := range []func() error{n.openData, n.openSpool, n.openEnsemble} {
		if err := step(); err != nil {
			return 0, err
		}
	}
	if zxid, err = n.spool.Fill(b); err != nil {
		err = fmt.Errorf("restore into %s: %w", n.cfg.Data, err)
	}
	return zxid, err
}

// awaitReady carries the box to readiness: the tree is recent, and with a broker its partitions are
// led.
func (n *Node) awaitReady() {
	recent := make(chan error, 1)
	if n.cfg.adjust.Broker.StaleCatalog {
		recent <- nil
	} else {
		n.ensemble.ReadIndex(func(_ uint64, err error) { recent <- err })
	}
	if err := <-recent; err != nil {
		if !errors.Is(err, ensemble.ErrClosed) { // stopped before it was ready
			n.deps.Observer.Log.Error("the node does not start", "error", err)
		}
		return
	}
	if n.broker != nil {
		n.broker.Begin(func() { n.markReady() })
		return
	}
	n.markReady()
}

func (n *Node) markReady() {
	if n.broker != nil {
		n.broker.NameUnkept()
	}
	n.ready.Store(true)
	close(n.readySoon)
}

// Ready is closed when the box serves.
func (n *Node) Ready() <-chan struct{} { return n.readySoon }

// Failed is the error for which the box cannot serve any more, or nil.
func (n *Node) Failed() error {
	if n.placed.Load() {
		return ErrPlaced
	}
	return n.ensemble.Failed()
}

// asksLogin tells whether whoever comes to a door of HTTP's or ZooKeeper's must log in.
func asksLogin(n *Node, door string) bool {
	switch door {
	case "http":
		return n.cfg.HTTPLogin || n.users.Any()
	case "zookeeper":
		return secureDesk{n}.asksLogin()
	}
	return false
}

// KafkaLogin is the door of Kafka's clients that prove who they are, in Addresses.
const KafkaLogin = doctor.KafkaLogin

// Addresses are where the doors are: kafka, KafkaLogin, zookeeper and http, as far as they are
// open.
func (n *Node) Addresses() map[string]net.Addr {
	m := map[string]net.Addr{}
	if n.broker != nil {
		for _, d := range n.broker.Doors() {
			name := "kafka"
			if d.Asks {
				name = KafkaLogin
			}
			if m[name] != nil { // one more of the kind
				name += " " + strings.ToLower(d.Name)
			}
			m[name] = d.Address
		}
	}
	if at := n.clientsAt(); at != nil {
		m["zookeeper"] = at
	}
	if n.console != nil {
		m["http"] = n.console.Addr()
	}
	return m
}

// Close stops the box in the reverse order of its start, at whatever point that is, and returns the
// errors of what did not stop cleanly.
func (n *Node) Close() error {
	var errs []error
	for _, c := range slices.Backward(n.stop) {
		if err := c.close(); err != nil {
			errs = append(errs, fmt.Errorf("stop %s: %w", c.name, err))
		}
	}
	n.stop = nil
	n.starting.Wait() // the ensemble has answered it
	return errors.Join(errs...)
}
