package sim

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/zkserver"
	"cairn/engine/node"
	"cairn/engine/sim/history"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/vfs"
)

// world is one run: everything follows from the seed.
type world struct {
	disksFilled bool // limitDisk has been called
	t           *testing.T
	cfg         config
	clock       *clock.Virtual
	sched       *mailbox.Scheduler
	net         *network
	began       time.Time // of the bubble

	ids, voters, learners []uint64
	witness               uint64   // 0 if there is none
	brokers               []uint64 // the other nodes
	admits                bool     // the nodes decide who votes
	nodes                 map[uint64]*nodeID
	wires                 []*wire
	wireCount             int
	clients               []*client
	record                *history.Recorder
	sessionTimeout        time.Duration
	limits                limits.Limits
	linearizable          bool // the servers answer no read that may be stale
	shardStepped          bool // in this step
	prepared              int  // of what everybody works on
	over                  bool
	kafka                 *kafka        // nil: the nodes have no broker
	mqtt                  *devices      // nil: the nodes do not serve MQTT
	bootstrap             *bootstrap    // nil: the nodes know each other from the start
	founded               time.Duration // since when all serve that found a cluster

	churn  *churn       // nil: client state stays far below its limits
	single *singleFault // nil unless config.single is set
	faults faults
	dir    string

	// What must hold at all times.
	leaders map[uint64]uint64 // by term
	digests map[uint64]digest // by index
	failure string
	stuck   bool           // what failed is that not all are whole in the end
	broken  map[string]int // rules of the history, by name

	ending []*process // being closed

	lines  *strings.Builder // the whole trace, where a test wants it
	recent []string         // its end, up to the first failure
	hash   uint64
	steps  int
	// stillSince is the last step in which the time advanced.
	stillSince int

	znodeWrites   int           // that were acknowledged
	longestOutage time.Duration // of any service, with config.progress

	snapshots, powerCuts int
}

type digest struct {
	node uint64
	sum  uint64
}

// config is what a run is asked for.
type config struct {
	seed    uint64
	seconds int
	// calm: no faults.
	calm bool
	// power: nothing happens but that nodes lose power, or are killed, and that often.
	power bool
	// brokers: the nodes have the broker's wing, and Kafka's clients use it.
	brokers bool
	// journal: the faults are mostly power cuts, aimed at the commit journal. See journal_test.go.
	journal bool
	// outages: nodes also stay away for long, while compaction purges. See kafkaoutage_test.go.
	outages bool
	// events: writers also race on a topic with conditional appends. See kafkaevents_test.go.
	events bool
	// shares: a share group also consumes. See kafkashare_test.go.
	shares bool
	// ordinary: groups also consume, and topics change. See ordinary_test.go.
	ordinary bool
	// delayedEnds: many EndTxn requests arrive after their retries. See kafkalateend_test.go.
	delayedEnds bool
	// progress: one fault lasts, and both protocols must be served meanwhile. See progress_test.go.
	progress bool
	// single: one of three nodes is faulty, and the site loses power. See singlefault_test.go.
	single bool
	// life: instead, that node meets an ordinary event. See life_test.go.
	life bool
	// fault, if not empty, is that node's fault. Otherwise the seed chooses it.
	fault faultKind
	// diskTimeout replaces the constant of that name.
	diskTimeout time.Duration
	// mqtt: the only clients are MQTT devices. See mqtt_test.go.
	mqtt bool
	// founds: the nodes know a secret and how many they are, and found a cluster.
	founds bool
	// began is what the clocks say at first; zero: a time before the binary's day, at which they
	// are not believed.
	began time.Time
	// bug has the nodes make a mistake.
	bug func(*node.Adjust)
	// amid is called once, when half of the run is over.
	amid func(*world)
	// trace keeps all of it.
	trace bool
	// server has the last word about the servers.
	server func(zkserver.Config) zkserver.Config
}

const (
	recentMax = 80
	// collectEvery is after how many steps garbage is collected: never during a step.
	collectEvery = 20_000
	// settledEvery is the number of steps between two checks for the end of a run, which are costly.
	settledEvery = 32
	// quietMax is how long the nodes may take to serve, all of them, and to agree, once nothing
	// goes wrong any more.
	quietMax = 20 * time.Second
	// wholeMax is the same where replicas are made anew.
	wholeMax = 40 * time.Second
)

// workingDir names a run's temporary directory. Paths reach the replicated tree, so they must be the
// same in a replay.
const workingDir = "/proc/self/cwd"

func newWorld(t *testing.T, cfg config) *world {
	if cfg.began.IsZero() {
		cfg.began = time.Unix(1_700_000_000, 0)
	}
	w := &world{t: t, cfg: cfg, dir: workingDir, clock: clock.NewVirtual(cfg.began), began: time.Now()}
	w.sched = mailbox.NewScheduler(cfg.seed, w.clock)
	w.sched.Trace = func(line string) {
		w.shardStepped = w.shardStepped || strings.Contains(line, "step shard")
		w.note(line)
	}
	w.broken = map[string]int{}
	w.leaders, w.digests, w.nodes = map[uint64]uint64{}, map[uint64]digest{}, map[uint64]*nodeID{}
	w.record = history.NewRecorder(func() time.Duration { return w.now() })
	if cfg.trace {
		w.lines = &strings.Builder{}
	}
	w.shape()
	w.single = newSingleFault(w)
	if cfg.brokers {
		w.kafka = newKafka(w)
	}
	w.churn = newChurn(w)
	w.net = &network{w: w, lanes: map[lane][][]byte{}, cuts: map[[2]uint64]cut{}, delay: 2 * time.Millisecond}
	for _, id := range w.ids {
		w.nodes[id] = &nodeID{w: w, id: id, dir: fmt.Sprintf("%s/box%d.0", w.dir, id), wall: wallClock{Virtual: w.clock}, mem: vfs.NewMem()}
	}
	if cfg.founds {
		w.bootstrap = newBootstrap(w)
	}
	return w
}

// shape chooses how many nodes and clients there are.
func (w *world) shape() {
	r := w.rand()
	voters, learners := 3, 0
	switch n := r.IntN(20); {
	case n < 4:
		voters = 5
	case n < 8:
		learners = 1
	}
	if w.admits = w.cfg.seed%2 == 0 || w.cfg.founds; w.admits && voters == 3 {
		learners = 1 + int(w.cfg.seed/2%3) // with two more, five vote
	}
	if w.cfg.mqtt && w.cfg.seed%8 != 0 { // only a few runs need nodes without a replica
		voters, learners = 3, 0
	}
	if w.cfg.single {
		voters, learners, w.admits = 3, 0, r.IntN(2) == 0
	}
	for id := uint64(1); id <= uint64(voters+learners); id++ {
		w.ids = append(w.ids, id)
		if id <= uint64(voters) {
			w.voters = append(w.voters, id)
		} else {
			w.learners = append(w.learners, id)
		}
	}
	if w.cfg.ordinary && r.IntN(3) == 0 {
		w.witness, _ = anyOf(w, w.voters)
	}
	w.brokers = slices.DeleteFunc(slices.Clone(w.ids), func(id uint64) bool { return id == w.witness })
	slices.Reverse(w.learners)
	w.limits = smallLimits()
	if r.IntN(3) == 0 { // a node that lags is brought a snapshot soon
		w.limits.ZooKeeper.SnapshotEntries, w.limits.ZooKeeper.CatchUpEntries = 40, 10
	}
	w.linearizable = r.IntN(4) == 0 && w.cfg.server == nil
	w.sessionTimeout = 2*time.Second + time.Duration(r.Int64N(int64(4*time.Second)))
}

func (w *world) rand() *rand.Rand { return w.sched.Rand() }

func (w *world) now() time.Duration { return w.clock.Now().Mono }

// pace stretches a client's pause in runs that last long, so that they stay cheap.
func (w *world) pace(pause time.Duration) time.Duration {
	if w.cfg.single {
		return singleFaultPace * pause
	}
	return pause
}

// clientCount halves the number of clients of one kind in such runs.
func (w *world) clientCount(usual int) int {
	if w.cfg.single {
		return usual / 2
	}
	return usual
}

// trace notes one thing that happens.
func (w *world) trace(format string, args ...any) {
	w.note(fmt.Sprintf(format, args...))
}

func (w *world) note(line string) {
	w.hash = w.hash*1_099_511_628_211 ^ sum([]byte(line))
	w.show(line)
}

// show adds a line to what a failure and -sim.trace print, but not to the trace's hash.
func (w *world) show(line string) {
	if w.lines != nil {
		w.lines.WriteString(line + "\n")
	}
	if w.failure != "" {
		return
	}
	if len(w.recent) >= 2*recentMax {
		w.recent = append(w.recent[:0], w.recent[recentMax:]...)
	}
	w.recent = append(w.recent, line)
}

func sum(b []byte) uint64 {
	h := fnv.New64a()
	h.Write(b)
	return h.Sum64()
}

// failf is the end of the run. The first word counts.
func (w *world) failf(format string, args ...any) {
	if w.failure == "" {
		w.failure = fmt.Sprintf("at %v: ", w.now()) + fmt.Sprintf(format, args...)
	}
}

// step is the world's: one step of the scheduler, and then everything that follows from it at once.
func (w *world) step() {
	if w.steps++; w.steps%collectEvery == 0 {
		runtime.GC()
	}
	w.sched.Pass()
	before := w.now()
	w.sched.Step()
	if passed := w.now() - before; passed > 0 {
		w.sched.Pass()
		time.Sleep(passed) // the bubble's clock is the connections' deadlines'
		w.stillSince = w.steps
	} else if w.steps-w.stillSince > stillStepsMax {
		w.failf("the time stands still for %d steps, so an event loop never waits", stillStepsMax)
	}
	w.sched.Pass()
	synctest.Wait()
	w.sched.Pass()
	for _, x := range w.wires {
		x.collect()
	}
	w.wires = slices.DeleteFunc(w.wires, (*wire).over)
	w.net.collect()
	if w.kafka != nil {
		w.kafka.journals.finishSyncCuts()
	}
	w.reap()
	for _, id := range w.ids {
		w.look(w.nodes[id])
	}
	w.shardStepped = false
	if w.kafka != nil {
		w.kafka.spring()
		for _, x := range w.kafka.transactors {
			x.watchAbandonedEnds()
		}
	}
}

// stillStepsMax is far above the steps that any burst of work takes.
const stillStepsMax = 200_000

// look checks what must hold of a node, and follows it when it ends by itself.
func (w *world) look(b *nodeID) {
	if b.proc != nil && w.kafka != nil && w.shardStepped { // a node that is stopping still appends
		w.kafka.look(b)
	}
	b.watchPower()
	if b.proc == nil || b.stopping {
		return
	}
	s := b.proc.Ensemble.Status()
	if s.Role == "leader" && !b.proc.dead {
		if other, ok := w.leaders[s.Term]; ok && other != b.id {
			w.failf("boxes %d and %d lead in term %d", other, b.id, s.Term)
		}
		w.leaders[s.Term] = b.id
	}
	if err := b.proc.Ensemble.Failed(); err != nil {
		if !b.proc.faulty() && !w.faults.own.excuses(b, err) {
			w.failf("box %d failed: %v", b.id, err)
		}
		w.trace("box %d failed", b.id)
		b.kill()
		w.restart(b)
	}
}

// reap is what follows when a process has closed.
func (w *world) reap() {
	w.ending = slices.DeleteFunc(w.ending, func(p *process) bool {
		if !p.closed {
			return false
		}
		if p.left != "" {
			_ = os.RemoveAll(p.left) // memory, mostly
		}
		if b := p.nodeID; b.proc == p {
			b.end(true)
			b.stopping = false
			b.stopped()
		}
		return true
	})
}

// restart opens a node that is down, after a while.
func (w *world) restart(b *nodeID) {
	after := 50*time.Millisecond + time.Duration(w.rand().Int64N(int64(1500*time.Millisecond)))
	if w.rand().IntN(3) == 0 {
		after /= 50 // a supervisor that does not wait
	}
	if w.admits && w.rand().IntN(4) == 0 {
		after += 2*time.Second + 2*voterAwayMax // its vote goes to another one
	}
	w.sched.After(after, "restart", func() {
		if b.canOpen() && !b.off && !w.over {
			b.open()
		}
	})
}

// applied is told of what every node applies: at one index all have one tree.
func (w *world) applied(b *nodeID, batch ensemble.Batch) {
	d := digest{b.id, batch.Tree.Digest()}
	w.trace("box %d applied %d zxid %d digest %x", b.id, batch.Index, batch.Zxid, d.sum)
	if other, ok := w.digests[batch.Index]; ok && other.sum != d.sum {
		w.failf("at index %d box %d has digest %x and box %d %x", batch.Index, b.id, d.sum, other.node, other.sum)
	}
	w.digests[batch.Index] = d
}

// runUntil steps until cond holds, for some virtual time at the most.
func (w *world) runUntil(limit time.Duration, cond func() bool) bool {
	end := w.now() + limit
	for w.failure == "" && !cond() {
		if w.now() > end {
			return false
		}
		w.step()
	}
	return w.failure == ""
}

// run is the whole run.
func (w *world) run() {
	if w.single != nil && w.single.kind == growth {
		w.single.beginAlone()
	} else {
		for _, id := range w.ids {
			w.nodes[id].open()
		}
	}
	synctest.Wait()
	limit := quietMax
	if w.bootstrap != nil {
		w.losePower()
		limit = powerSpan + foundedMax
	}
	if !w.runUntil(limit, w.populate()) {
		w.failf("the ensemble does not come up: %s", w.describe())
	}
	w.founded = w.now()
	if w.kafka != nil {
		w.kafka.start()
		w.churn.start()
	}
	if !w.cfg.calm {
		w.faults.start(w)
	}
	if w.cfg.amid != nil {
		w.sched.After(time.Duration(w.cfg.seconds)*time.Second/2, "amid", func() { w.cfg.amid(w) })
	}
	switch {
	case w.cfg.progress:
		w.checkProgress()
	case w.cfg.single:
		w.single.run()
	default:
		w.runUntil(time.Duration(w.cfg.seconds)*time.Second, func() bool { return false })
	}
	w.calmDown()
	w.settle()
	w.single.verify()
	w.single.scrubOlderSegments()
	w.faults.own.judge()
	w.faults.logs.judge()
	if w.kafka != nil && !w.kafka.whole() {
		w.settle() // the controller may have begun to rebalance during the scrubs
	}
	w.over = true
	w.end()
}

// populate brings in who uses the nodes; the result tells whether what they work on is there.
func (w *world) populate() (ready func() bool) {
	if w.cfg.mqtt {
		w.mqtt = startDevices(w)
		return w.mqtt.ready
	}
	k := w.kafka
	if k != nil {
		k.admin = newAdmin(w)
	}
	if k != nil && !w.cfg.progress && !w.cfg.single {
		return func() bool { return k.admin.ready }
	}
	for id := range w.clientCount(5) {
		w.clients = append(w.clients, newClient(w, id+1))
	}
	return func() bool { return w.prepared == len(directories)+len(pair) && (k == nil || k.admin.ready) }
}

// settle waits until all serve, have the same tree, and the clients have read everything once more.
func (w *world) settle() {
	if w.failure != "" {
		return
	}
	for _, c := range w.clients {
		c.draining = true
	}
	if w.kafka != nil {
		w.kafka.drain()
	}
	calm := func() bool {
		if w.steps%settledEvery != 0 {
			return false
		}
		if w.kafka != nil && !w.kafka.whole() || w.mqtt.lacks() != "" {
			return false
		}
		for _, c := range w.clients {
			if !c.ready || len(c.pending) > 0 || !c.audited() {
				return false
			}
		}
		index, _ := w.nodes[w.ids[0]].appliedIndex()
		for _, id := range w.ids {
			b := w.nodes[id]
			if i, serves := b.appliedIndex(); !serves || i != index || b.proc.restartDue {
				return false
			}
		}
		return true
	}
	limit := quietMax
	if w.kafka != nil || w.mqtt != nil {
		limit = wholeMax
	}
	if w.stuck = !w.runUntil(limit, calm) && w.failure == ""; w.stuck {
		w.failf("all faults ended %v ago, and not all serve and agree: %s", limit, w.describe())
	}
}

func (b *nodeID) appliedIndex() (uint64, bool) {
	if b.proc == nil {
		return 0, false
	}
	index, _ := b.proc.Ensemble.Applied()
	return index, b.proc.Ensemble.Serving()
}

func (w *world) describe() string {
	var parts []string
	for _, id := range w.ids {
		b := w.nodes[id]
		if b.proc == nil {
			parts = append(parts, fmt.Sprintf("box %d is down", id))
			continue
		}
		s := b.proc.Ensemble.Status()
		parts = append(parts, fmt.Sprintf("box %d %s term %d leader %d applied %d serving %v paused %v voters %v learners %v", id, s.Role, s.Term, s.Leader,
			s.Applied, s.Serving, b.paused, s.Voters, s.Learners))
	}
	for _, c := range w.clients {
		parts = append(parts, fmt.Sprintf("client %d ready %v box %d pending %d audited %d", c.id, c.ready, c.lastNode, len(c.pending), c.work.audited))
	}
	if w.kafka != nil {
		parts = append(parts, w.kafka.describe())
	}
	if w.mqtt != nil {
		parts = append(parts, w.mqtt.lacks())
	}
	return strings.Join(parts, "; ")
}

// end takes everything down, so that no goroutine is left in the bubble. The trees are judged
// before.
func (w *world) end() {
	if w.failure == "" && w.kafka != nil {
		w.kafka.judge()
	}
	if w.failure == "" && len(w.clients) > 0 {
		w.judgeTrees()
	}
	for _, c := range w.clients {
		if c.wire != nil {
			c.wire.hangUp()
		}
	}
	for _, id := range w.ids {
		b := w.nodes[id]
		b.endBootstrap(true)
		if b.proc != nil {
			b.end(true).close()
			w.sched.Pass()
			synctest.Wait() // what it woke has its turn before anything else
		}
	}
	w.sched.Pass()
	w.awaitClosed()
	for end := w.now() + 2*silence; w.mqtt != nil && w.now() < end; { // an abandoned dial outlives its node
		w.step()
	}
}
