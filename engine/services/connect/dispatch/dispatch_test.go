package dispatch

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/url"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"cairn/engine/servicekit/outbound"
	"cairn/engine/servicekit/records"
	"cairn/engine/services/connect/peer"
	"cairn/engine/services/connect/sink"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connect/task/tasktest"
)

// model is a sink with a server in memory. Each record has 1,000 bytes, and is known by its offset.
type model struct {
	env          *task.Env
	link         Link
	batches      []*sink.Batch
	stored, dead []int
	limit        int
}

func numbers(n int) (list []int) {
	for i := range n {
		list = append(list, i)
	}
	return list
}

func newModel(t *testing.T, n, batch int, respond func(offsets []int) peer.Signal) *model {
	m := &model{env: tasktest.NewEnv(t, &task.Type{Settings: outbound.ClientTLSSettings()}, nil)}
	m.env.Log = slog.New(slog.DiscardHandler)
	for part := range slices.Chunk(numbers(n), batch) {
		b := &sink.Batch{Topic: "t"}
		for _, offset := range part {
			b.Records = append(b.Records, records.Record{Offset: int64(offset), Size: 1000})
		}
		m.batches = append(m.batches, b)
	}
	m.link = Link{
		Encode: func(*sink.Batch, *records.Record) ([]byte, error) { return nil, nil },
		Route:  func(b *sink.Batch) string { return b.Topic },
		Send: func(_ context.Context, items []Item, _ Attempt) Result {
			var offsets []int
			for _, x := range items {
				offsets = append(offsets, int(x.Record.Offset))
			}
			if signal := respond(offsets); signal != peer.Accepted {
				return Result{Signal: signal, Err: errors.New("no")}
			}
			m.stored = append(m.stored, offsets...)
			return Result{}
		},
	}
	return m
}

// run delivers the batches. With restarts, each has a new task.
func (m *model) run(t *testing.T, restarts bool) {
	ctx, cancel := context.WithTimeout(t.Context(), 24*time.Hour)
	defer cancel()
	var d *Dispatcher
	for i, b := range m.batches {
		if d == nil || restarts {
			d = New(m.env, peer.New(m.env, &url.URL{}), m.link)
		}
		d.peek = func(*sink.Batch, context.Context) []*sink.Batch { return m.batches[i+1:] }
		d.deadLetter = func(_ *sink.Batch, _ context.Context, _ *task.Env, r *records.Record, _ error) error {
			m.dead = append(m.dead, int(r.Offset))
			return nil
		}
		var items []Item
		for i := range b.Records {
			items = append(items, Item{Batch: b, Record: &b.Records[i]})
		}
		if _, err := d.Deliver(ctx, m.batches[i:i+1], func() (int, error) { return 1, d.Send(ctx, items) }); err != nil {
			t.Fatalf("batch %d is stuck; stored %v, dead %v", i, m.stored, m.dead)
		}
	}
	m.limit = d.BytesLimit()
}

func (m *model) want(t *testing.T, stored, dead []int) {
	t.Helper()
	if !slices.Equal(m.stored, stored) || !slices.Equal(m.dead, dead) {
		t.Fatalf("stored %v and dead %v, want %v and %v", m.stored, m.dead, stored, dead)
	}
}

func eachSeed(t *testing.T, test func(*testing.T, *rand.Rand)) {
	for seed := range uint64(300) {
		if !t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, rand.New(rand.NewPCG(seed, 0))) })
		}) {
			return
		}
	}
}

func TestExactlyTheBadRecordsAreDeadLetters(t *testing.T) {
	eachSeed(t, func(t *testing.T, r *rand.Rand) {
		bad := slices.Sorted(slices.Values(r.Perm(39)[:r.IntN(40)])) // the last record is good
		isBad := func(offset int) bool { return slices.Contains(bad, offset) }
		signal := []peer.Signal{peer.Invalid, peer.Oversized, peer.Rejected, peer.Unexplained}[r.IntN(4)]
		m := newModel(t, 40, 1+r.IntN(40), func(offsets []int) peer.Signal {
			if slices.ContainsFunc(offsets, isBad) {
				return signal
			}
			return peer.Accepted
		})
		m.run(t, len(bad) < 2)
		m.want(t, slices.DeleteFunc(numbers(40), isBad), bad)
		if n := m.env.Meters.Records.Load(); int(n) != len(m.stored) || len(tasktest.Incidents(m.env))+len(m.env.State.Keys()) > 0 {
			t.Errorf("%d are counted; incidents %v; keys %v", n, tasktest.Incidents(m.env), m.env.State.Keys())
		}
	})
}

func TestOutagesChangeNothing(t *testing.T) {
	eachSeed(t, func(t *testing.T, r *rand.Rand) {
		var until time.Time
		var signal peer.Signal
		m := newModel(t, 40, 1+r.IntN(10), func([]int) peer.Signal {
			if time.Now().Before(until) {
				return signal
			}
			if r.IntN(4) == 0 {
				until = time.Now().Add(time.Second << r.IntN(10))
				signal = []peer.Signal{peer.Unavailable, peer.Rejected, peer.Unexplained}[r.IntN(3)]
			}
			return peer.Accepted
		})
		m.run(t, false)
		m.want(t, numbers(40), nil)
	})
}

func TestAProbeIsNotRepeatedByTheNextTask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel(t, 3, 1, func(offsets []int) peer.Signal {
			return map[int]peer.Signal{0: peer.Unexplained}[offsets[0]]
		})
		m.run(t, true)
		m.want(t, []int{1, 2}, []int{0})
	})
}

func TestAnOutageThatEndsWithAProbeIsCounted(t *testing.T) {
	for code, stored := range map[task.Code][]int{codeReordered: {1, 0, 2}, task.CodeDeliveryRepeated: {1, 0, 1, 2}} {
		synctest.Test(t, func(t *testing.T) {
			next := peer.Rejected
			m := newModel(t, 3, 1, func([]int) (s peer.Signal) { s, next = next, peer.Accepted; return s })
			m.link.LastWins = code != codeReordered
			m.run(t, false)
			if m.want(t, stored, nil); tasktest.Incidents(m.env)[code].Records != 1 {
				t.Errorf("incidents: %v", tasktest.Incidents(m.env))
			}
		})
	}
}

func TestALinkThatCutsLargeRequestsGetsSmallOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel(t, 100, 100, func(offsets []int) peer.Signal {
			return map[bool]peer.Signal{true: peer.Unexplained}[len(offsets) > 10]
		})
		m.run(t, false)
		if m.want(t, numbers(100), nil); m.limit < 5000 || m.limit > 10_000 {
			t.Errorf("the limit is %d bytes", m.limit)
		}
	})
}

func TestAnAcceptedEmptyRequestDoesNotEndAnOutage(t *testing.T) {
	for _, batch := range []int{1, 7, 40} {
		synctest.Test(t, func(t *testing.T) {
			until := time.Now().Add(time.Hour)
			m := newModel(t, 40, batch, func([]int) peer.Signal {
				return map[bool]peer.Signal{true: peer.Rejected}[time.Now().Before(until)]
			})
			m.link.AcceptsEmpty = func(context.Context, *sink.Batch) bool { return true }
			m.run(t, false)
			m.want(t, numbers(40), nil)
		})
	}
}

func TestALongRunOfRejectedRecordsNeedsFewBackoffs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel(t, 1501, 500, func(offsets []int) peer.Signal {
			return map[bool]peer.Signal{true: peer.Rejected}[offsets[0] < 1500]
		})
		m.run(t, false)
		if m.want(t, []int{1500}, numbers(1500)); m.env.Meters.Retries.Load() > 12 {
			t.Errorf("%d backoffs", m.env.Meters.Retries.Load())
		}
	})
}

// The share of the probes is the chance that one of them is the first to succeed.
func TestSlowFailuresAreSeldomProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		requests, probes := 0, 0
		m := newModel(t, 10, 10, func(offsets []int) peer.Signal {
			if requests++; requests > 100 {
				return peer.Accepted
			}
			if time.Sleep(30 * time.Second); len(offsets) == 1 {
				probes++
			}
			return peer.Unexplained
		})
		if m.run(t, false); probes > 20 {
			t.Errorf("%d of 100 requests were probes", probes)
		}
	})
}

func TestAnotherTopicsRecordConvictsNoSuspect(t *testing.T) {
	m := newModel(t, 2, 1, nil)
	d, a, b := New(m.env, peer.New(m.env, &url.URL{}), m.link), m.batches[0], m.batches[1]
	b.Topic, b.Stream = "other", "other"
	suspect := Item{Batch: a, Record: &a.Records[0]}
	d.Suspect(suspect)
	if d.DeliveredAhead(Item{Batch: b, Record: &b.Records[0]}); d.suspects[idOf(suspect)] {
		t.Error("the suspect is convicted")
	}
}
