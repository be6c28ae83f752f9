package sim

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/engine/broker/replica"
	"cairn/engine/node"
	"cairn/engine/storage/journal"
	"cairn/engine/storage/seglog"
)

// journals is the part of a run that concerns the commit journals of the log directories.
type journals struct {
	w        *world
	interval time.Duration // the minimum time between two commits
	counts   map[string]int
	// damaged is the node whose journal has lost a commit to corruption, or nil.
	damaged *nodeID
}

// newJournals chooses the journal's limits. Files of a few blocks are switched and retired many
// times a second, and a low entry limit mixes commits with direct flushes. One seed in eight of
// TestBrokers has no journal.
func newJournals(w *world) *journals {
	j, r, limits := &journals{w: w, counts: map[string]int{}}, w.rand(), &w.limits.Storage
	limits.JournalBytes = []int64{4, 6, 10, 18, 34, 66}[r.IntN(6)] * journal.BlockBytes
	limits.JournalEntryBytesMax = []int{130, 200, 1000, 32 << 10}[r.IntN(4)]
	if r.IntN(4) == 0 {
		j.interval = time.Duration(5+r.IntN(60)) * time.Millisecond
	}
	if !w.cfg.journal && w.cfg.seed%8 == 7 {
		limits.JournalBytes = 0
	}
	return j
}

// watch is told of each changed replica, and so finds the log directory of a new process.
func (j *journals) watch(p *process, v *replica.View) {
	if p.logDir == nil && v.Err == nil {
		p.logDir = v.Log.Dir()
		if j.w.cfg.seed%2 == 0 {
			p.logDir.Journal.SetCommitInterval(j.interval)
		} else { // as for a target life
			p.logDir.Journal.SetWearLimit(j.interval)
			p.logDir.Journal.SetWearInterval(j.interval)
		}
	}
}

// ended adds the counters of a process that has ended.
func (j *journals) ended(p *process) {
	if p.logDir == nil {
		return
	}
	s := p.logDir.Journal.Stats()
	for name, n := range map[string]int64{"commits": s.Commits, "checkpoints": s.Checkpoints, "revokes": s.Revokes, "overflows": s.Overflows} {
		j.counts["journal "+name] += int(n)
	}
}

// faults returns the faults of TestJournal. Most cut the power. The others make running nodes
// truncate their logs, fill their disks, and empty their journals.
func (j *journals) faults(f *faults) []func() {
	return []func(){
		j.cutAtSync, j.cutAtSync, j.cutAtSync, j.cutInJournal, j.cutInJournal, j.cutAfterRevoke, j.cutAfterRevoke,
		f.lay, f.lay, f.isolate, f.isolate, f.kill, f.stop, f.fullDisk, f.slowDisk,
	}
}

// cutAtSync cuts a node's power at one of its next syncs, when the write is not durable yet. That may
// be in the middle of a commit, a journal checkpoint, a truncation or a shutdown.
func (j *journals) cutAtSync() {
	if b := j.w.faults.someNode(); b != nil {
		j.armSyncCut(b.proc, j.w.rand().IntN(20), func(string) bool { return true })
	}
}

// cutInJournal cuts a node's power while it writes a frame or a header of its journal.
func (j *journals) cutInJournal() {
	if b := j.w.faults.someNode(); b != nil {
		j.armSyncCut(b.proc, j.w.rand().IntN(10), func(name string) bool { return strings.Contains(name, journal.Name) })
	}
}

// cutAfterRevoke cuts the power of the next node that revokes journal entries, a few syncs later.
func (j *journals) cutAfterRevoke() {
	sprung := false
	for _, id := range j.w.ids {
		if p := j.w.nodes[id].proc; p != nil && p.logDir != nil {
			before, mine := p.logDir.Journal.Stats().Revokes, false
			j.armSyncCut(p, j.w.rand().IntN(16), func(string) bool {
				if !sprung && p.logDir.Journal.Stats().Revokes > before {
					sprung, mine = true, true
				}
				return mine
			})
		}
	}
}

// armSyncCut cuts the power after the given number of syncs at which the condition holds.
func (j *journals) armSyncCut(p *process, syncs int, when func(name string) bool) {
	p.syncCuts = append(p.syncCuts, func(name string) bool {
		if when(name) {
			syncs--
		}
		return syncs < 0
	})
	mem := p.nodeID.mem
	mem.OnSync(func(_ int, name string) {
		if !p.dead && !j.w.faults.ended && slices.ContainsFunc(p.syncCuts, func(due func(string) bool) bool { return due(name) }) {
			p.doomed, p.cutAt = true, name
			mem.PowerOff()
		}
	})
}

// finishSyncCuts ends the processes whose disks have lost power during the last step.
func (j *journals) finishSyncCuts() {
	for _, id := range j.w.ids {
		b := j.w.nodes[id]
		if b.proc == nil || b.proc.cutAt == "" {
			continue
		}
		if strings.Contains(b.proc.cutAt, journal.Name) {
			j.counts["power cuts in a journal write"]++
		}
		j.w.trace("box %d loses power at a sync of %s", id, b.proc.cutAt)
		j.w.kafka.cutPower(b, 500*time.Millisecond)
	}
}

// openLogDir opens a node's log directory on a disk as the node would, which replays the journal.
func (j *journals) openLogDir(b *nodeID, deps seglog.Deps) (*seglog.Dir, error) {
	cfg := seglog.DirConfig{Path: topicsDir, NodeID: int32(b.id), Limits: j.w.limits.Storage}
	var adjust node.Adjust
	if j.w.cfg.bug != nil {
		j.w.cfg.bug(&adjust)
	}
	if adjust.Broker.Dirs != nil {
		adjust.Broker.Dirs(&cfg)
	}
	deps.Random = rand.NewChaCha8([32]byte{byte(j.w.rand().Uint32()), byte(b.life), byte(b.id)})
	return seglog.OpenDir(cfg, deps)
}

// afterPowerCut may cut the power again during the replay, and then checks what the disk has kept.
func (j *journals) afterPowerCut(b *nodeID, p *process) {
	if p.logDir == nil || j.w.cfg.flipsLogs() {
		return
	}
	j.counts["power cuts"]++
	for r := j.w.rand(); r.IntN(2) == 0; b.mem = b.mem.Crash(r) {
		b.mem.CrashAtSync(b.mem.Syncs() + 2 + r.IntN(12)) // the first sync precedes the replay
		_, err := j.openLogDir(b, seglog.Deps{FS: b.mem})
		switch {
		case err == nil:
		case !b.mem.Crashed():
			j.w.failf("box %d does not open its log directory: %v", b.id, err)
		case strings.Contains(err.Error(), "replay"):
			j.counts["power cuts in a replay"]++
		}
	}
	if b != j.damaged {
		j.checkRecovery(b, p)
	}
	j.maybeDamage(b)
}

// TestJournal is TestBrokers with frequent power cuts, and always with a journal of a few blocks.
func TestJournal(t *testing.T) {
	total := eachSeed(t, config{brokers: true, journal: true}, func(w *world, total map[string]int) {
		total["acknowledged"] += w.kafka.acks
		total["transactions committed"] += w.kafka.commits
		total["logs cut"] += w.kafka.cutLogs
		w.kafka.journals.count(total)
	})
	if *seeds < seedsDefault || testing.Short() {
		return
	}
	for _, name := range []string{
		"journal commits", "journal checkpoints", "journal revokes", "journal overflows", "power cuts in a journal write", "power cuts in a replay",
		"recovered leaders", "recovered followers", "recovered offset logs", "recovered transaction logs", "logs that needed the journal",
	} {
		if total[name] == 0 {
			t.Errorf("%d seeds had no %s", *seeds, name)
		}
	}
}

func (j *journals) count(total map[string]int) {
	for name, n := range j.counts {
		total[name] += n
	}
}

// Each of these bugs breaks one crash rule of the commit journal, and is found within a few seeds.
func TestJournalBugsAreFound(t *testing.T) {
	skipIfShort(t)
	inLogs := func(bug seglog.Bug) func(*node.Adjust) {
		return func(a *node.Adjust) { a.Broker.Dirs = func(c *seglog.DirConfig) { *c = c.WithBug(t, bug) } }
	}
	for name, bug := range map[string]func(*node.Adjust){
		"no revoke":          inLogs(seglog.NoRevoke),
		"retire before sync": inLogs(seglog.RetireBeforeSync),
		"unsalted frames":    inLogs(seglog.UnsaltedFrames),
		"a small append is journaled after an unsynced large one": inLogs(seglog.JournalAfterGap),
		"a follower answers before the commit": func(a *node.Adjust) {
			a.Broker.Shards = func(c *replica.ShardsConfig) { *c = c.WithBug(t, replica.ReportUnflushed) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := uint64(1); seed <= bugSeeds; seed++ {
				if w := simulate(t, withOutages(config{seed: seed, seconds: 4, brokers: true, journal: true, bug: bug})); w.failure != "" && !w.stuck {
					t.Logf("seed %d: %s", seed, w.failure)
					return
				}
			}
			t.Errorf("the bug was not found in %d seeds", bugSeeds)
		})
	}
}
