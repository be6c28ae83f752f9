package clustertime

import (
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"cairn/engine/control/doctor"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/vfs"
)

const day = 24 * time.Hour

var built = time.Date(2026, time.December, 1, 0, 0, 0, 0, time.UTC)

func plausible(at time.Time) bool { return at.After(built) && at.Year() < 2047 }

// machine has its own wall clock and disk. It runs a Keeper, or nothing.
type machine struct {
	*clock.Virtual
	ahead time.Duration
	fs    vfs.FS
	// owned means that cairn sets the clock.
	lostTime, synchronised, owned bool
	suspended                     time.Duration
	keeper                        *Keeper
	requests                      int
}

func (m *machine) Now() clock.Now {
	now := m.Virtual.Now()
	now.Wall = now.Wall.Add(m.ahead)
	return now
}

type rig struct {
	*mailbox.Scheduler
	t        *testing.T
	machines map[uint64]*machine
	members  []uint64
}

func newRig(t *testing.T, n uint64) *rig {
	virtual := clock.NewVirtual(time.Date(2027, time.March, 1, 0, 0, 0, 0, time.UTC))
	r := &rig{Scheduler: mailbox.NewScheduler(1, virtual), t: t, machines: map[uint64]*machine{}}
	for id := uint64(1); id <= n; id++ {
		r.machines[id], r.members = &machine{Virtual: virtual, fs: vfs.NewWatch([]string{"/data"}, func() {}).Wrap(vfs.NewMem())}, append(r.members, id)
		if err := r.machines[id].fs.MkdirAll("/data"); err != nil {
			t.Fatal(err)
		}
	}
	return r
}

func (r *rig) start(ids ...uint64) {
	for _, id := range ids {
		m := r.machines[id]
		deps := Deps{
			Runtime: r.Group(m), Clock: m, FS: m.fs, Log: slog.New(slog.DiscardHandler), Plausible: plausible,
			Synchronised: func() bool { return m.synchronised },
			Booted:       func() time.Time { return built }, Suspended: func() time.Duration { return m.suspended },
		}
		if m.owned {
			deps.SetClock = func(at time.Time) error { m.ahead = at.Sub(m.Virtual.Now().Wall); return nil }
		}
		m.keeper = Open(Config{NodeID: id, Data: "/data", LogDir: "/data/log", Standalone: len(r.members) == 1, Built: built, LostTime: m.lostTime}, deps)
		if len(r.members) > 1 {
			m.keeper.Attach(Cluster{Members: func() ([]uint64, bool) { return r.members, false }, Request: r.request})
		}
	}
	r.RunFor(3 * time.Second)
}

func (r *rig) stop(id uint64) {
	r.machines[id].keeper.Close()
	r.machines[id].keeper = nil
}

func (r *rig) kill(id uint64) {
	r.machines[id].keeper.file.close(nil)
	r.machines[id].keeper.inbox.Close()
	r.machines[id].keeper = nil
}

func (r *rig) stamp(id uint64) int64 { return r.machines[id].keeper.Now().UnixMilli() }

// wantAge checks that a timestamp has the given age, or up to a minute more.
func (r *rig) wantAge(id uint64, timestamp int64, want time.Duration) {
	r.t.Helper()
	if age := r.machines[id].keeper.Now().Age(timestamp); age < want || age > want+time.Minute {
		r.t.Fatalf("node %d: the age is %v, want %v", id, age, want)
	}
}

func (r *rig) request(to uint64, request []byte, done func([]byte, error)) {
	r.After(time.Millisecond, "request", func() {
		m := r.machines[to]
		m.requests++
		switch {
		case m.keeper != nil:
			done(m.keeper.HandlePeerRequest(request), nil)
		default:
			done(nil, errors.New("connection refused"))
		}
	})
}

// want checks how far a node's time is ahead, and its findings about clocks.
func (r *rig) want(id uint64, ahead time.Duration, findings ...string) {
	r.t.Helper()
	k := r.machines[id].keeper
	if now := k.Now(); !now.Known() || (now.Wall.Sub(r.Clock().Now().Wall)-ahead).Abs() > time.Second {
		r.t.Fatalf("node %d: known %v, %v ahead, want %v", id, now.Known(), now.Wall.Sub(r.Clock().Now().Wall), ahead)
	}
	var got []string
	for _, f := range doctor.Diagnose(&doctor.Facts{Node: int32(id), ClusterTime: k.Status()}) {
		if f.Code == "clock-differs" || f.Code == "time-guessed" || f.Code == "clock-step-unconfirmed" {
			got = append(got, fmt.Sprint(f.Grade, " ", f.Code, " ", f.Subject))
		}
	}
	if fmt.Sprint(got) != fmt.Sprint(findings) {
		r.t.Fatalf("node %d has the findings %q, want %q", id, got, findings)
	}
}

func (r *rig) confirm(id uint64, ahead time.Duration) {
	r.t.Helper()
	k, now := r.machines[id].keeper, r.Clock().Now()
	var err error
	k.inbox.Post(func(clock.Now) {
		k.owner.afterRound(func(at clock.Now) { err = k.owner.confirm(at, originOf(now.Wall.Add(ahead), now.Mono), true) })
	})
	r.RunFor(3 * time.Second)
	if err != nil {
		r.t.Fatal(err)
	}
}

func TestEveryNodeNamesTheClockThatSteps(t *testing.T) {
	for _, step := range []time.Duration{30 * day, -30 * day, -57 * 365 * day} {
		r := newRig(t, 3)
		r.start(1, 2, 3)
		r.machines[2].ahead = step
		r.want(2, 0) // the step has no effect even before it is noticed
		r.RunFor(2 * time.Second)
		for _, id := range r.members {
			r.want(id, 0, "bad clock-differs node/2")
		}
		r.machines[2].ahead = 0
		r.RunFor(2 * time.Second)
		for _, id := range r.members {
			r.want(id, 0)
		}
	}
}

func TestAnIsolatedNodeDoesNotKnowTheTime(t *testing.T) {
	r := newRig(t, 3)
	r.start(1)
	r.RunFor(10 * time.Minute)
	if now := r.machines[1].keeper.Now(); now.Known() || !now.Provisional() {
		t.Fatalf("%+v", now.Basis)
	}
	r.start(2)
	r.want(1, 0)
}

func TestAConfirmationReachesTheOtherNodes(t *testing.T) {
	r := newRig(t, 3)
	r.start(1, 2, 3)
	r.stop(3)
	r.machines[2].ahead = 30 * day
	r.RunFor(10 * time.Minute)
	r.want(1, 0, "bad clock-differs node/2", "bad clock-step-unconfirmed node/2")
	r.confirm(1, 30*day)
	r.RunFor(10 * time.Minute)
	r.want(1, 30*day, "bad clock-differs node/1", "note time-guessed cluster")
	r.want(2, 30*day, "bad clock-differs node/1", "note time-guessed cluster")
}

func TestASingleNodeAcrossRestarts(t *testing.T) {
	r := newRig(t, 1)
	m := r.machines[1]
	r.start(1)
	r.want(1, 0)
	r.stop(1)
	r.RunFor(2 * day)
	r.start(1)
	r.want(1, 0, "note clock-step-unconfirmed cluster")
	if grace := m.keeper.Now().Grace(time.Hour); (grace - 2*day).Abs() > time.Second {
		t.Fatalf("after a weekend, the grace is %v", grace)
	}
	r.confirm(1, 0)
	r.want(1, 0)
	m.ahead = 30 * day
	for range 2 {
		r.stop(1)
		r.start(1)
		r.want(1, 30*day, "note clock-step-unconfirmed cluster")
	}
}

func TestAnIdleClusterRarelyWritesOrAsks(t *testing.T) {
	r := newRig(t, 3)
	r.start(1, 2, 3)
	m := r.machines[1]
	before := vfs.Writes(m.fs)
	m.requests = 0
	r.RunFor(2 * time.Hour)
	if after := vfs.Writes(m.fs); before == 0 || after != before {
		t.Errorf("the writes have gone from %d to %d", before, after)
	}
	if m.requests > 2*121 {
		t.Errorf("%d requests in two hours", m.requests)
	}
}

func TestAConfirmationSetsTheClocksThatCairnOwns(t *testing.T) {
	r := newRig(t, 3)
	for id, m := range r.machines {
		m.ahead, m.lostTime, m.owned = -30*day, true, id != 3
	}
	r.start(1, 2, 3)
	r.want(2, -30*day, "note time-guessed cluster")
	fresh := r.stamp(1)
	r.machines[1].ahead = 0
	r.confirm(1, 0)
	for _, id := range r.members {
		r.want(id, 0, "note clock-differs node/3")
		r.wantAge(id, fresh, 0)
	}
}

func TestAReplacedNodeLearnsOfEarlierCorrections(t *testing.T) {
	r := newRig(t, 3)
	r.start(1, 2)
	fresh := r.stamp(1)
	for _, m := range r.machines {
		m.ahead = 14 * day
	}
	r.RunFor(3 * time.Second)
	r.kill(1)
	r.kill(2)
	r.start(3, 2)
	r.want(3, 14*day)
	r.wantAge(3, fresh, 0)
}

func TestASuspendAgesOnlyTheEarlierRecords(t *testing.T) {
	r := newRig(t, 1)
	m := r.machines[1]
	m.synchronised = true
	r.start(1)
	before := r.stamp(1)
	m.ahead, m.suspended = 30*day, 30*day
	after := r.stamp(1)
	r.wantAge(1, before, 0) // the step is not yet known to be a suspend
	r.RunFor(2 * time.Second)
	r.wantAge(1, before, 30*day)
	r.wantAge(1, after, 0)
}
