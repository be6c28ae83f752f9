package governor

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"cairn/platform/host"
	"cairn/platform/vfs"
)

const childPID = -1

// machine has 64 MiB, of which others and the child take some.
type machine struct {
	others, child atomic.Int64
	kills         atomic.Pointer[host.OOMKills]
}

func newMachine() *machine {
	m := &machine{}
	m.kills.Store(&host.OOMKills{Boot: "a", GroupID: 1})
	return m
}

func (m *machine) Headroom() (free, limit int64) {
	return 64*mib - m.others.Load() - m.child.Load(), 64 * mib
}

func (m *machine) OOMKills() host.OOMKills { return *m.kills.Load() }

func (m *machine) AnonymousBytes(pid int) int64 {
	if pid == childPID {
		return m.child.Load()
	}
	return 0
}

func (m *machine) kill() {
	k := m.OOMKills()
	k.Machine, k.Group = k.Machine+1, k.Group+1
	m.kills.Store(&k)
}

// open starts a governor with a copy of the marker of another one, which may be nil.
func (m *machine) open(t *testing.T, previous *Governor) *Governor {
	fs := vfs.NewMem()
	if previous != nil {
		if data, err := vfs.ReadFile(previous.cfg.FS, "/"+markerName, markerBytesMax); err == nil && vfs.WriteFile(fs, "/"+markerName, data) != nil {
			t.Fatal("cannot copy the marker")
		}
	}
	g := Open(Config{Machine: m, FS: fs, Dir: "/", Log: slog.New(slog.DiscardHandler)})
	t.Cleanup(g.Close)
	return g
}

// admitted returns the seconds until a task starts.
func admitted(t *testing.T, l *Lease) int {
	began := time.Now()
	if err := l.Run(t.Context(), func(context.Context) error { return nil }); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	return int(time.Since(began).Seconds())
}

func startThree(t *testing.T, g *Governor) (delays []int) {
	for _, name := range []string{"a", "b", "c"} {
		delays = append(delays, admitted(t, g.Join(Task{Name: name, Kind: Deferrable})))
	}
	return delays
}

func TestOnlyAnOutOfMemoryKillDelaysTheNextStart(t *testing.T) {
	for name, c := range map[string]struct {
		after   host.OOMKills
		stopped bool
		kills   int
	}{
		"power cut":                {after: host.OOMKills{Boot: "b", GroupID: 1, Group: 1, Machine: 1}},
		"SIGKILL":                  {after: host.OOMKills{Boot: "a", GroupID: 2}},
		"a kill in another cgroup": {after: host.OOMKills{Boot: "a", GroupID: 1, Machine: 1}},
		"a kill after a stop":      {after: host.OOMKills{Boot: "a", GroupID: 1, Group: 1, Machine: 1}, stopped: true},
		"a kill":                   {after: host.OOMKills{Boot: "a", GroupID: 1, Group: 1, Machine: 1}, kills: 1},
		"a kill and a new cgroup":  {after: host.OOMKills{Boot: "a", GroupID: 2, Machine: 1}, kills: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newMachine()
			g := m.open(t, nil)
			if startThree(t, g); c.stopped {
				g.Close()
			}
			m.kills.Store(&c.after)
			g = m.open(t, g)
			if delays := startThree(t, g); g.Status().Kills != c.kills || !slices.Equal(delays, slices.Repeat([]int{2 * c.kills}, 3)) {
				t.Errorf("%s: %+v, delays %v", name, g.Status(), delays)
			}
		})
	}
}

func TestDelaysGrowWithEachKillAndEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine()
		g := m.open(t, nil)
		startThree(t, g)
		for _, want := range [][]int{{2, 2, 2}, {4, 4, 8}, {8, 8, 16}} { // the last task is the suspect
			m.kill()
			g = m.open(t, g)
			delays := startThree(t, g)
			if !slices.EqualFunc(delays, want, func(a, b int) bool { return a == b || a == b-1 }) {
				t.Fatalf("the delays are %v, want %v", delays, want)
			}
		}
		if time.Sleep(2 * calmTime); g.Status().Kills != 0 {
			t.Fatal("the kills are never forgotten")
		}
	})
}

func TestTaskThatGrowsWaitsForItsMeasuredSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine()
		m.others.Store(30 * mib)
		l := m.open(t, nil).Join(Task{Kind: Deferrable})
		err := l.Run(t.Context(), func(ctx context.Context) error {
			defer l.Watch(childPID, nil)(false)
			time.Sleep(time.Minute)
			m.child.Store(32 * mib)
			<-ctx.Done()
			m.child.Store(0)
			return nil
		})
		time.Sleep(turnTime)
		if why, need := l.Waiting(); !errors.Is(err, ErrShort) || need != 40*mib {
			t.Fatalf("after %v, it waits for %d bytes: %s", err, need, why)
		}
		if m.others.Store(0); admitted(t, l) > 1 {
			t.Fatal("it does not start when memory is free")
		}
	})
}

func TestBackoffOfAKilledChildGrows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine()
		l := m.open(t, nil).Join(Task{Kind: Deferrable})
		if l.Watch(childPID, nil)(true) {
			t.Fatal("any signal counts as a lack of memory")
		}
		for _, want := range []int{0, 2, 4, 8, 16, 32, 64, 128, 256, 300} {
			began := time.Now()
			err := l.Run(t.Context(), func(context.Context) error {
				forget := l.Watch(childPID, nil)
				if m.kill(); forget(true) {
					return ErrShort
				}
				return nil
			})
			if got := int(time.Since(began).Seconds()); got != want || !errors.Is(err, ErrShort) {
				t.Fatalf("%v after %d s, want %d s", err, got, want)
			}
		}
	})
}

func TestRequestFailsWithoutMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine()
		m.others.Store(57 * mib)
		l := m.open(t, nil).Join(Task{Kind: Request, ChildBytes: 3 * mib})
		if err := l.Run(t.Context(), func(context.Context) error { return nil }); !errors.Is(err, ErrShort) {
			t.Fatalf("got %v", err)
		}
	})
}

func TestBusyTasksShareMemoryAndNoneBlocksTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine()
		m.others.Store(39 * mib)
		g := m.open(t, nil)
		a, b := g.Join(Task{Kind: Deferrable}), g.Join(Task{Kind: Deferrable})
		synctest.Wait()
		if alone, shared := a.Share(), b.Share(); alone != Ample || shared != 10*mib {
			t.Errorf("the shares are %d and %d", alone, shared)
		}
		began := time.Now()
		defer a.Exclusive(t.Context())()
		if b.Exclusive(t.Context())(); time.Since(began) != exclusiveMax {
			t.Errorf("the second task has waited for %v", time.Since(began))
		}
	})
}
