package sim

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing/synctest"
	"time"

	"cairn/engine/auth/policy"
	"cairn/engine/base/limits"
	"cairn/engine/broker"
	"cairn/engine/broker/replica"
	"cairn/engine/broker/topics"
	"cairn/engine/control/bootstrap/formation"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/raftlog"
	"cairn/engine/ensemble/raftlog/powercut"
	"cairn/engine/ensemble/zkserver"
	"cairn/engine/ensemble/znode"
	boxlink "cairn/engine/link"
	"cairn/engine/node"
	"cairn/engine/storage/seglog"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
	"cairn/platform/vfs"
)

// nodeID is one node over all its processes.
type nodeID struct {
	w    *world
	id   uint64
	dir  string
	life int // counts directories
	wall wallClock
	proc *process // nil while it is down
	// bootstrap is its process while it belongs to no cluster.
	bootstrap *process
	// off means that it is not restarted until singleFault.switchOn.
	off bool
	// paused: its process stands still, as if stopped by a signal.
	paused bool
	// power is armed when the power is to go at the next flush.
	power *powerCut
	// stopping: it is closing in an orderly way.
	stopping bool
	stopped  func() // when it has
	mem      *vfs.Mem
	// diskBytes, unless it is 0, is the size of its disk: see budgetedDisk.
	diskBytes uint64
}

// wallClock is the world's monotonic clock with a wall time of the node's own.
type wallClock struct {
	*clock.Virtual
	off time.Duration
	// synchronised is what the kernel says about the clock, rightly or not.
	synchronised bool
}

// Now implements clock.Clock.
func (c *wallClock) Now() clock.Now {
	now := c.Virtual.Now()
	now.Wall = now.Wall.Add(c.off)
	return now
}

// process is one life of a node.
type process struct {
	nodeID  *nodeID
	dead    bool // what it says reaches nobody any more
	group   *mailbox.Group
	jobs    *stallable // the runtime around group
	starved bool       // see faults.starve
	disk    *vfs.Plan
	doomed  bool // a fault of its disk was planned
	node    *node.Node
	node.Components
	link      *link
	listeners map[int]*listener // by port
	left      string            // a directory to be removed when it is closed
	// logDir is nil until a replica is open.
	logDir *seglog.Dir
	// syncCuts are asked at each sync whether the power fails. cutAt is the file at which it did.
	syncCuts []func(name string) bool
	cutAt    string
	// closing: it is being closed; closed: nothing of it is left.
	closing, closed bool
	restartDue      bool   // a timer will kill it, even after the faults have ended
	giveUp          func() // where it waits for a cluster
}

// faulty tells whether the process may end by itself: its disk was made to fail.
func (p *process) faulty() bool { return p.doomed }

func smallLimits() limits.Limits {
	l := limits.Derive(0)
	l.ZooKeeper.LogSegmentBytes = 8 << 10
	l.ZooKeeper.SnapshotEntries = 150
	l.ZooKeeper.CatchUpEntries = 60
	l.ZooKeeper.BallastBytes = 64 << 10
	return l
}

// tick is ZooKeeper's tickTime here: short, so that sessions end within a run.
const tick = 500 * time.Millisecond

// voterAwayMax is short, so that votes move within a run.
const voterAwayMax = time.Second

// open starts the node's process: the constructor that the binary calls, on the world's clock,
// disks and network.
func (b *nodeID) open() {
	if b.w.bootstrap != nil {
		b.form()
	} else {
		b.start()
	}
}

func (w *world) newProcess(b *nodeID) *process {
	w.net.forget(b.id)
	p := &process{nodeID: b, disk: vfs.NewPlan(), listeners: map[int]*listener{}}
	p.group = w.sched.Group(&b.wall)
	p.jobs = &stallable{Group: p.group, p: p}
	w.single.prepare(p)
	return p
}

// deps is the process's outside.
func (p *process) deps() node.Deps {
	b, w := p.nodeID, p.nodeID.w
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], w.rand().Uint64())
	return node.Deps{
		Runtime: p.jobs, Clock: &b.wall, FS: vfs.WithErrors(budgetedDisk{w.single.disk(b), b}, p.disk), Observer: w.observer(b), Random: rand.NewChaCha8(seed),
		Listen: p.listen, Dial: p.dial, Synchronised: func() bool { return b.wall.synchronised },
		Link: func(cfg boxlink.Config) (node.Link, error) { p.link = newLink(w.net, p, cfg); return p.link, nil },
	}
}

// start starts the node.
func (b *nodeID) start() {
	w := b.w
	p := w.newProcess(b)
	n, err := w.single.open(p, w.nodeConfig(b))
	if p.dead {
		return
	}
	if err != nil {
		w.failf("box %d does not open: %v", b.id, err)
		return
	}
	p.node, p.Components = n, n.Components(w.t)
	if _, err := p.Ensemble.Subscribe("/", func(batch ensemble.Batch) {
		if !p.dead {
			w.applied(b, batch)
		}
	}); err != nil {
		w.failf("box %d is not followed: %v", b.id, err)
	}
	b.proc, b.paused, b.stopping = p, false, false
	w.trace("box %d opens", b.id)
}

// dataDir is where a node believes to have everything; its raft log alone lies on files of the
// operating system.
const dataDir = "/box"

// nodeConfig is what the node is told to be.
func (w *world) nodeConfig(b *nodeID) node.Config {
	servers := w.servers()
	cfg := node.Config{
		Anonymous: policy.Protocols, Version: "sim", Data: dataDir, CPUs: 2, Limits: w.limits, DiskTimeout: cmp.Or(w.cfg.diskTimeout, diskTimeout),
		ZooKeeper: &node.ZooKeeper{Listen: fmt.Sprintf("10.0.0.%d:%d", b.id, zookeeperPort), LinearizableReads: w.linearizable},
		Ensemble: &formation.Ensemble{
			NodeID: b.id, Voters: w.voters, Learners: w.learners, Servers: servers, Cluster: "sim", Peers: boxlink.Peers{}, Listen: "a link of the world's",
			Admit: w.admits,
		},
	}
	for _, s := range servers.Servers {
		if uint64(s.ID) != b.id {
			cfg.Ensemble.Peers[uint64(s.ID)] = []string{s.PeerAddress()}
		}
	}
	if w.bootstrap != nil {
		cfg.Ensemble, cfg.Secret = nil, &w.bootstrap.secret
	}
	if w.kafka != nil {
		cfg.Kafka = &broker.OperatorSettings{Listen: fmt.Sprintf("10.0.0.%d:%d", b.id, kafkaPort), Settings: map[string]string{
			"offsets.topic.num.partitions": strconv.Itoa(offsetsPartitions), "transaction.state.log.num.partitions": "2", "cairn.rebalance.away.ms": "3000",
		}}
	}
	if w.cfg.shares {
		cfg.Kafka.Settings["group.share.record.lock.duration.ms"] = "1000"
		cfg.Kafka.Settings["errors.deadletterqueue.auto.create.topics.enable"] = "true"
	}
	if w.cfg.flipsLogs() {
		cfg.Kafka.Settings["cairn.scrub.interval.ms"] = "4000"
	}
	adjust := node.Adjust{
		Ensemble: func(c *ensemble.Config) { c.Dir, c.TickTime, c.VoterAwayMax = b.dir, tick, voterAwayMax },
		ZooKeeper: func(c *zkserver.Config) {
			c.TickTime = tick
			if w.cfg.server != nil {
				*c = w.cfg.server(*c)
			}
		},
	}
	if w.kafka != nil {
		adjust.Broker.Topics = func(c *topics.Config) { c.RetentionInterval = time.Second }
		w.kafka.outages.configure(&cfg, &adjust)
	}
	if w.cfg.events {
		adjust.Broker.Shards = func(c *replica.ShardsConfig) { c.KeyIndex = tinyKeyIndex }
	}
	if w.cfg.mqtt {
		configureMQTT(&cfg, &adjust, b.id)
	}
	w.churn.configure(&cfg, &adjust)
	w.single.configure(&cfg, &adjust, b)
	if w.kafka != nil {
		w.kafka.ordinary.configure(&cfg, b)
	}
	if w.cfg.bug != nil {
		w.cfg.bug(&adjust)
	}
	return cfg.With(w.t, adjust)
}

// observer puts what a node logs into the trace, where all of it is kept.
func (w *world) observer(b *nodeID) *observe.Observer {
	if w.lines == nil {
		return observe.Discard()
	}
	handler := slog.NewTextHandler(logged{w, b}, &slog.HandlerOptions{Level: slog.LevelDebug, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{} // it is the bubble's, not the node's
		}
		return a
	}})
	return observe.New(slog.New(handler))
}

// logged is a node's log.
type logged struct {
	w *world
	b *nodeID
}

// Write implements io.Writer.
func (l logged) Write(line []byte) (int, error) {
	l.w.sched.Pass()
	defer l.w.sched.Pass()
	l.w.show(fmt.Sprintf("box %d says %s", l.b.id, strings.TrimSpace(string(line))))
	return len(line), nil
}

// servers is the configuration that the ensemble begins with.
func (w *world) servers() quorum.Config {
	var lines []string
	for _, id := range w.ids {
		role := "participant"
		if slices.Contains(w.learners, id) {
			role = "observer"
		}
		lines = append(lines, fmt.Sprintf("server.%d=10.0.0.%d:2888:3888:%s;0.0.0.0:2181", id, id, role))
	}
	c, err := quorum.ParseConfig(strings.Join(lines, "\n"))
	if err != nil {
		w.failf("%v", err)
	}
	return c
}

// close ends what remains of a process, as the world goes on. Of one that is dead nothing that it
// does arrives anywhere.
func (p *process) close() {
	if p.closing {
		return
	}
	p.closing = true
	w := p.nodeID.w
	w.ending = append(w.ending, p)
	go func() {
		err := p.node.Close()
		w.sched.Pass()
		defer w.sched.Pass()
		if err != nil && !p.dead && !p.faulty() && !errors.Is(err, vfs.ErrNoSpace) {
			w.failf("box %d does not close: %v", p.nodeID.id, err)
		}
		p.closed = true
	}()
	// It goes as far as it can at once, and not as soon as some system call of the world's takes long.
	w.sched.Pass()
	synctest.Wait()
	w.sched.Pass()
}

// end is the end of the process: its connections end, and the node is down. told: its kernel says
// so to the others.
func (b *nodeID) end(reported bool) *process {
	p := b.proc
	p.dead, b.proc, b.power = true, nil, nil
	p.group.Pause(false)
	p.group.Delay = nil
	p.jobs.thaw()
	for _, x := range b.w.wires {
		if x.node == b {
			x.crash(reported)
		}
	}
	b.w.net.ended(p, reported)
	if k := b.w.kafka; k != nil {
		k.journals.ended(p)
	}
	return p
}

// kill is kill -9: the directory stays as it was written.
func (b *nodeID) kill() { b.crash(powercut.Tail{}, powercut.Damage{}, true) }

// crash ends the process and gives the node what it leaves on its disk.
func (b *nodeID) crash(tail powercut.Tail, d powercut.Damage, reported bool) {
	if b.proc == nil {
		return
	}
	b.w.trace("box %d ends: %v told %v", b.id, d, reported)
	p := b.end(reported)
	b.life++
	next := filepath.Join(b.w.dir, fmt.Sprintf("box%d.%d", b.id, b.life))
	if err := powercut.Copy(b.dir, next, tail, d); err != nil {
		b.w.failf("box %d: %v", b.id, err)
	}
	if k := b.w.kafka; k != nil && !b.w.cfg.single {
		k.journals.checkEntries(b, p)
	}
	if reported {
		b.mem = b.mem.CrashAll()
	} else {
		b.mem = b.mem.Crash(b.w.rand())
		if k := b.w.kafka; k != nil && !b.w.cfg.single { // it may corrupt the journal, a second fault
			k.journals.afterPowerCut(b, p)
		}
	}
	p.close()
	p.left = b.dir
	b.dir = next
}

// powerCut waits for the moment at which it hurts: a flush has been written and is not durable yet.
type powerCut struct {
	synced   raftlog.Position
	segments int
	deadline time.Duration
}

func (b *nodeID) armPowerCut() {
	if b.proc == nil || b.power != nil {
		return
	}
	b.power = &powerCut{synced: b.proc.Ensemble.LogSynced(), segments: b.countSegments(), deadline: b.w.now() + 300*time.Millisecond}
}

// watchPower cuts the power when a flush has just been written, or when there was none for long.
func (b *nodeID) watchPower() {
	if b.power == nil || b.proc == nil {
		return
	}
	was, now := b.power, b.proc.Ensemble.LogSynced()
	if now == was.synced {
		if b.w.now() >= was.deadline {
			b.crash(powercut.Tail{}, powercut.Damage{}, false)
		}
		return
	}
	left := b.countSegments()
	if left < was.segments || now.File != was.synced.File && left == was.segments {
		b.power.synced, b.power.segments = now, left // it dropped files, which it does behind the flush: the next one
		return
	}
	tail := powercut.Tail{File: now.File, Flushed: was.synced.Length}
	if now.File != was.synced.File {
		tail.Flushed = 0
	}
	r := b.w.rand()
	d := powercut.Damage{Kind: powercut.Kind(r.IntN(int(powercut.Kinds))), Seed: r.Uint64()}
	d.At = tail.Flushed + r.Int64N(max(now.Length-tail.Flushed, 1))
	b.w.powerCuts++
	b.crash(tail, d, false)
}

func (b *nodeID) countSegments() int {
	names, err := filepath.Glob(filepath.Join(b.dir, "wal", strings.Repeat("?", 20)))
	if err != nil {
		b.w.failf("%v", err)
	}
	return len(names)
}

// stop is an orderly end: the node hands over what it leads, and closes.
func (b *nodeID) stop(then func()) {
	if b.proc == nil || b.stopping {
		return
	}
	b.stopping, b.stopped = true, then
	b.w.trace("box %d stops", b.id)
	b.proc.close()
}

// pause stops the process for a while, as a signal does, or a hypervisor.
func (b *nodeID) pause(for_ time.Duration) {
	if b.proc == nil || b.paused {
		return
	}
	p := b.proc
	b.paused = true
	p.group.Pause(true)
	b.w.sched.After(for_, "unpause", func() {
		if b.proc == p {
			b.paused = false
			p.group.Pause(false)
		}
	})
}

// tree is what the node holds, for the last judgement.
func (b *nodeID) tree(visit func(path string, data []byte, stat jute.Stat)) error {
	return b.proc.Ensemble.View(func(t *znode.Tree, _ *ensemble.Watches) {
		t.Walk("/", func(path string, data []byte, stat jute.Stat) bool {
			visit(path, data, stat)
			return true
		})
	})
}

// canOpen reports whether the node has no process. One whose Open has failed holds the lock of the
// data directory until it has closed, and then restarts the node itself.
func (b *nodeID) canOpen() bool {
	closing := func(p *process) bool { return p.nodeID == b && p.doomed && p.node == nil }
	return b.proc == nil && !slices.ContainsFunc(b.w.ending, closing)
}
