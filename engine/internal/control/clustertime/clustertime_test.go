package clustertime

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"cairn/engine/doctor"
	"cairn/engine/internal/control/clustertime/agreement"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/vfs"
)

const day = 24 * time.Hour

// machine has its own wall clock and disk. It runs a Keeper, an older release, or nothing.
type machine struct {
	*clock.Virtual
	ahead    time.Duration
	fs       *vfs.Mem
	keeper   *Keeper
	older    bool
	requests int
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
		r.machines[id], r.members = &machine{Virtual: virtual, fs: vfs.NewMem()}, append(r.members, id)
		if err := r.machines[id].fs.MkdirAll("/data"); err != nil {
			t.Fatal(err)
		}
	}
	return r
}

func (r *rig) start(ids ...uint64) {
	for _, id := range ids {
		m := r.machines[id]
		m.keeper = Open(Config{NodeID: id, Data: "/data", LogDir: "/data/log", Standalone: len(r.members) == 1}, Deps{
			Runtime: r.Group(m), Clock: m, FS: m.fs, Log: slog.New(slog.DiscardHandler),
			Synchronised: func() bool { return false }, Plausible: func(at time.Time) bool { return at.Year() >= 2026 },
		})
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

func (r *rig) request(to uint64, request []byte, done func([]byte, error)) {
	r.After(time.Millisecond, "request", func() {
		m := r.machines[to]
		m.requests++
		var asked struct{ Condition bool }
		switch {
		case m.older && json.Unmarshal(request, &asked) == nil && asked.Condition:
			done(fmt.Appendf(nil, `{"server":%d,"clock":%q,"clock_kept":false,"leads":3}`, to, m.Now().Wall.Format(time.RFC3339Nano)), nil)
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
		if f.Code == "clock-differs" || f.Code == "clock-step-unconfirmed" {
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

func TestOlderReleasesVote(t *testing.T) {
	r := newRig(t, 3)
	r.machines[1].ahead, r.machines[2].older, r.machines[3].older = 30*day, true, true
	r.start(1)
	r.want(1, 0, "bad clock-differs node/1")
	r.machines[1].ahead, r.machines[3].ahead = 0, day
	r.RunFor(2 * time.Second)
	r.machines[3].ahead, r.machines[2].ahead = 0, day
	r.RunFor(roundIntervalShort + time.Second)
	r.want(1, 0, "bad clock-differs node/2")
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
	r.want(1, 30*day, "bad clock-differs node/1")
	r.want(2, 30*day, "bad clock-differs node/1")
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
		r.want(1, 0, "bad clock-step-unconfirmed node/1")
	}
}

func TestAnIdleClusterRarelyWritesOrAsks(t *testing.T) {
	r := newRig(t, 3)
	r.start(1, 2, 3)
	m := r.machines[1]
	before, err := vfs.ReadFile(m.fs, "/data/"+FileName, fileBytesMax)
	m.requests = 0
	r.RunFor(2 * time.Hour)
	if after, _ := vfs.ReadFile(m.fs, "/data/"+FileName, fileBytesMax); err != nil || string(after) != string(before) {
		t.Errorf("the file has changed from %s to %s: %v", before, after, err)
	}
	if m.requests > 2*121 {
		t.Errorf("%d requests in two hours", m.requests)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(encodeSaved(agreement.Saved{Time: 1, Dated: true, Steps: []clock.Step{{From: clock.Always, End: 1, By: 1}}}))
	f.Add([]byte(`{"server":2,"clock":"9999-01-01T00:00:00Z","clock_kept":true,"cluster_time":"0002-01-01T00:00:00Z","time_source":"ntp"}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		saved, err := decodeSaved(b)
		if err != nil {
			saved = agreement.Saved{}
		} else if _, err := decodeSaved(encodeSaved(saved)); err != nil {
			t.Fatal(err)
		}
		state, round := agreement.New(saved, 1), agreement.Round{Mono: 2, Members: []uint64{1, 2}, Complete: true}
		if reading, _, ok := decodeResponse(2, b, time.Second, func(time.Time) bool { return true }); ok {
			round.Peers = append(round.Peers, reading)
		}
		state.Observe(round)
		if v := state.View(round.Own); (clock.Now{Wall: time.UnixMilli(v.Origin), Basis: &v.Basis}).Grace(time.Hour) < 0 {
			t.Fatalf("negative grace: %+v", v)
		}
	})
}
