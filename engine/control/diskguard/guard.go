package diskguard

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/broker"
	"cairn/engine/control/doctor"
	"cairn/engine/kafka/settings"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
	"cairn/platform/vfs"
)

const (
	// defaultTimeout is well above the pauses of 3 to 10 s that working SD cards have.
	defaultTimeout = 20 * time.Second
	sampleInterval = 500 * time.Millisecond
	// elapsedMax is the most that one sample adds to an operation's age. A later sample means that
	// the process or its virtual machine was paused, which says nothing about the disk.
	elapsedMax = 2 * sampleInterval
)

// Config configures a Guard.
type Config struct {
	// Data is the data directory. Kafka, if not nil, may name log directories.
	Data  string
	Kafka *broker.OperatorSettings
	// Timeout is the age at which an unfinished operation counts as a stall; 0 means 20 s.
	Timeout time.Duration
}

// Guard watches the disks of one node. Its methods may be called from any goroutine.
type Guard struct {
	dirs       []string
	timeout    time.Duration
	observer   *observe.Observer
	fs         vfs.FS
	watch      *vfs.Watch
	inbox      *mailbox.Mailbox[func()]
	view       atomic.Pointer[view]
	roles      atomic.Pointer[roles] // nil on a standalone node, before Attach and after Detach
	network    atomic.Pointer[network]
	onImpaired atomic.Pointer[func()]
	acting     sync.Mutex // held during a step, so that Detach can wait for its end
	// abandoned counts the calls of Collect that are still blocked.
	abandoned atomic.Int32

	// Only the event loop uses the fields below.
	policy      policy
	faultPolicy policy        // for a faulty network, and for a full disk
	full        bool          // the raft log has no space while the other nodes go on
	sampleAt    time.Duration // 0 while the node does no I/O
	culprits    []bool        // by directory: it has stalled, and the node has not yet recovered
}

// view is the immutable result of a sample.
type view struct {
	ages   []time.Duration // by directory
	stalls []doctor.Stall
	// away means that a policy keeps the node from its roles. withdrawn is also true while it rejoins.
	away, withdrawn bool
	impaired        bool // see State
}

// Open returns a Guard, and the file system through which the node must do its I/O.
func Open(cfg Config, rt mailbox.Runtime, fs vfs.FS, log *slog.Logger) (*Guard, vfs.FS) {
	g := &Guard{fs: fs, dirs: []string{cfg.Data}, timeout: cmp.Or(cfg.Timeout, defaultTimeout), observer: observe.New(log)}
	if cfg.Kafka != nil {
		logDirs, _ := settings.LogDirsOf(cfg.Kafka.Settings) // the broker reports an invalid list
		g.dirs = append(g.dirs, logDirs...)
	}
	g.policy, g.culprits = policy{timeout: g.timeout}, make([]bool, len(g.dirs))
	g.faultPolicy = policy{timeout: faultTimeout}
	g.OnImpaired(func() {})
	g.network.Store(&network{})
	g.view.Store(&view{ages: make([]time.Duration, len(g.dirs))})
	g.inbox = mailbox.New(rt, "disk guard", 1, g)
	g.watch = vfs.NewWatch(g.dirs, func() { g.inbox.Post(func() {}) })
	g.registerMetrics()
	return g, g.watch.Wrap(fs)
}

// Attach gives the Guard the roles of a cluster member. Without them, it only reports.
func (g *Guard) Attach(m Member) { g.roles.Store(&roles{Member: m, post: g.inbox.Post}) }

// Detach undoes Attach. After it returns, the Guard starts no request to another node.
func (g *Guard) Detach() {
	g.acting.Lock()
	defer g.acting.Unlock()
	g.roles.Store(nil)
}

// Close stops the event loop.
func (g *Guard) Close() error {
	g.inbox.Close()
	return nil
}

// Stalled returns an error that names a stalled disk, or nil if there is none.
func (g *Guard) Stalled() error {
	for _, s := range g.view.Load().stalls {
		if s.Lacks != "" {
			return fmt.Errorf("disk operations in %s wait for %s", s.Directory, s.Lacks)
		}
		if s.Age > 0 {
			return fmt.Errorf("the disk of %s has stalled: an operation is unfinished after %v", s.Directory, s.Age.Round(time.Second))
		}
	}
	return nil
}

// CheckReady is like Stalled, but also fails until the node has rejoined after a stall.
func (g *Guard) CheckReady() error {
	if stalls := g.view.Load().stalls; len(stalls) > 0 {
		return cmp.Or(g.Stalled(), fmt.Errorf("the disk of %s stalled, and the node has not rejoined yet", stalls[0].Directory))
	}
	return nil
}

// Step implements mailbox.Owner. The messages are the completions of the loop's own requests.
func (g *Guard) Step(now clock.Now, batch []func()) time.Duration {
	g.acting.Lock()
	defer g.acting.Unlock()
	for _, complete := range batch {
		complete()
	}
	if g.sampleAt == 0 {
		g.sampleAt = now.Mono + sampleInterval
	}
	if now.Mono < g.sampleAt {
		return g.sampleAt
	}
	ages, idle := g.watch.Advance(min(now.Mono-g.sampleAt+sampleInterval, elapsedMax))
	withdrawn := g.act(now.Mono, slices.Max(ages))
	g.publish(ages, withdrawn)
	if g.sampleAt = now.Mono + sampleInterval; idle && !withdrawn && !g.full && !g.network.Load().faulty {
		g.sampleAt = 0
	}
	return g.sampleAt
}

// act applies the policy, and reports whether the node is without its roles.
func (g *Guard) act(now, age time.Duration) (withdrawn bool) {
	r, p := g.roles.Load(), &g.policy
	if r == nil {
		p.step(now, age, false)
		return false
	}
	r.checkRaftLoop(age)
	n := g.network.Load()
	g.full = r.Ensemble.Status().LeftBehind
	p.step(now, age, n.replaceable)
	g.faultPolicy.stepFault(now, n.faulty || g.full, n.replaceable)
	if g.away() {
		r.withdraw(now)
	} else {
		r.rejoin()
	}
	return r.phase != serving
}

// away reports whether a policy keeps the node from its roles.
func (g *Guard) away() bool { return g.policy.withdrawn || g.faultPolicy.withdrawn }

// publish replaces the view, and logs what has changed.
func (g *Guard) publish(ages []time.Duration, withdrawn bool) {
	before, log := g.view.Load(), g.observer.Log
	v := &view{ages: ages, away: g.away(), withdrawn: withdrawn}
	for i, dir := range g.dirs {
		stalled := ages[i] >= g.timeout
		switch was := before.ages[i] >= g.timeout; {
		case stalled && !was:
			g.stallsOf(dir).Inc()
			log.Error("the disk has stalled", "directory", dir, "timeout", g.timeout)
		case was && !stalled:
			log.Info("the disk works again", "directory", dir, "after", before.ages[i].Round(time.Second))
		}
		if g.culprits[i] = stalled || g.culprits[i] && withdrawn; g.culprits[i] {
			s := doctor.Stall{Directory: dir, Withdrawn: withdrawn}
			if stalled {
				s.Age, s.Lacks = ages[i], string(vfs.Awaited(g.fs))
			}
			v.stalls = append(v.stalls, s)
		}
	}
	v.impaired = len(v.stalls) > 0 || slices.Max(ages) >= g.timeout/2 || g.full
	g.view.Store(v)
	if v.impaired && !before.impaired {
		(*g.onImpaired.Load())()
	}
	switch {
	case withdrawn && !before.withdrawn && g.full:
		log.Error("giving up this node's roles until there is space for the raft log", "backoff", g.faultPolicy.backoff())
	case withdrawn && !before.withdrawn && !g.policy.withdrawn:
		log.Error("giving up this node's roles because of a faulty link or stalled writes", "backoff", g.faultPolicy.backoff())
	case withdrawn && !before.withdrawn:
		log.Error("giving up this node's roles until its disk works again", "backoff", g.policy.backoff())
	case before.withdrawn && !withdrawn && g.roles.Load() != nil && len(before.stalls) == 0:
		log.Info("this node has rejoined the cluster after a network fault or a full disk")
	case before.withdrawn && !withdrawn && g.roles.Load() != nil:
		log.Info("this node has rejoined the cluster after a disk stall")
	}
}
