package link

import (
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// probed runs a prober for an urgent lane in virtual time, for the given duration or until it finds
// the peer silent. The lane sends a message at the given interval, and the peer responds to probes
// immediately while responds returns true. The result lists the times of the probes.
func probed(d, messageInterval time.Duration, responds func(time.Duration) bool) (alone, accompanied []time.Duration, silentAt time.Duration) {
	var used atomic.Bool
	began := time.Now()
	p := newProber(kindUrgent, began, &used, new(atomic.Int32), probes{}, func() bool { return false })
	defer p.stop()
	messages := time.NewTicker(messageInterval)
	defer messages.Stop()
	for end := time.After(d); ; {
		select {
		case <-end:
			return alone, accompanied, 0
		case <-messages.C:
			if used.Store(true); !p.accompanies() {
				continue
			}
			accompanied = append(accompanied, time.Since(began))
		case <-p.timer.C:
			if _, silent := p.due(nil); silent {
				return alone, accompanied, time.Since(began)
			}
			alone = append(alone, time.Since(began))
		}
		if responds(time.Since(began)) {
			p.onResponse()
		}
	}
}

func TestProbesAccompanyHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alone, accompanied, _ := probed(10*time.Second+time.Millisecond, 50*time.Millisecond, func(time.Duration) bool { return true })
		if len(alone) != 0 || len(accompanied) != 100 {
			t.Errorf("%d probes needed a timer and %d accompanied a message, want 0 and 100", len(alone), len(accompanied))
		}
	})
}

// Released builds take a process for dead after liveMax, and close a connection after idleMax.
func TestQuietLanesProbeLessOften(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alone, _, _ := probed(10*time.Second, time.Hour, func(time.Duration) bool { return true })
		for i := 1; i < len(alone); i++ {
			want := urgentProbe
			if alone[i-1] > quietAfter+urgentProbe {
				want = liveMax / 2
			}
			if gap := alone[i] - alone[i-1]; gap != want {
				t.Fatalf("the probe at %v follows the previous one after %v, want %v", alone[i], gap, want)
			}
		}
	})
	if quiet := quietInterval(kindBulk, 100); quiet > idleMax/2 {
		t.Errorf("a quiet bulk lane is probed every %v, but closed after %v", quiet, idleMax)
	}
}

// Whenever a partition begins, it is detected within five intervals of the first message that it
// affects.
func TestSilenceIsDetectedInTime(t *testing.T) {
	for _, messageInterval := range []time.Duration{7 * time.Millisecond, 50 * time.Millisecond, 110 * time.Millisecond, 3010 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			for cut := 3 * time.Second; cut < 3500*time.Millisecond; cut += 13 * time.Millisecond {
				_, _, silentAt := probed(time.Minute, messageInterval, func(at time.Duration) bool { return at < cut })
				earliest := cut + silentProbes*urgentProbe
				if latest := earliest + urgentProbe; silentAt < earliest || silentAt > latest {
					t.Errorf("messages every %v, partition at %v: detected at %v, want %v to %v", messageInterval, cut, silentAt, earliest, latest)
				}
			}
		})
	}
}

// The broker has no urgent lane of its own, so raft's must replace the broker's stuck connection.
func TestRaftWatchesTheBrokersLane(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		interval := probeInterval[kindBulk]
		t.Cleanup(func() { probeInterval[kindBulk] = interval })
		probeInterval[kindBulk] = time.Hour
		var gates gates
		received := &space{}
		a, _, _ := through(t, func(c net.Conn) net.Conn { return &gated{c, gates.next()} }, func(a, b *Link) {
			a.Handle(Broker, &space{})
			b.Handle(Broker, received)
		})
		arrives := func(text string) {
			eventually(t, text+" arrives", func() bool {
				a.Send(Broker, 2, []byte(text), false)
				return received.see(func(r *space) bool { return slices.Contains(r.got, "1:"+text) })
			})
		}
		arrives("before")
		gates.shut()
		began := time.Now()
		arrives("after")
		if took := time.Since(began); took > silentProbes*urgentProbe {
			t.Errorf("the connection was replaced after %v", took)
		}
	})
}

func TestQuietProbesDoNotGrowWithTheCluster(t *testing.T) {
	for peers := 2; peers <= 9; peers++ {
		interval := quietInterval(kindUrgent, peers)
		if rate := float64(peers-1) / interval.Seconds(); rate > 4 || quietMax%interval != 0 {
			t.Errorf("%d peers: %v probes a second, every %v", peers, rate, interval)
		}
		var in incoming
		in.lastRead.Store(int64(time.Minute))
		if !in.alive(time.Minute+interval+urgentProbe, peers) {
			t.Errorf("%d peers: a clone would be admitted between two probes", peers)
		}
		in.lastMessage.Store(int64(time.Minute - urgentProbe))
		if in.alive(time.Minute+liveMax, peers) {
			t.Errorf("%d peers: the leader would reject a restarted node for longer than liveMax", peers)
		}
	}
}

// heartbeats runs an urgent lane whose network fails at the given time, until the peer counts as silent.
// pace is the round-trip time before the start.
func heartbeats(interval, pace, cut time.Duration, kernelAcknowledges bool) (responses int, silentAt time.Duration) {
	var used atomic.Bool
	began, lost := time.Now(), false
	p := newProber(kindUrgent, began, &used, new(atomic.Int32), probes{pace: pace}, func() bool { return kernelAcknowledges && !lost })
	defer p.stop()
	messages := time.NewTicker(interval)
	defer messages.Stop()
	for silent := false; !silent && time.Since(began) < time.Minute; {
		probe := true
		select {
		case <-messages.C:
			used.Store(true)
			probe = p.accompanies()
		case <-p.timer.C:
			_, silent = p.due(nil)
		}
		lost = time.Since(began) >= cut
		if probe && !lost {
			p.onResponse()
			responses++
		}
	}
	return responses, time.Since(began)
}

func TestHeartbeatsReplaceProbesWithoutDelayingDetection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, ms := range []int{7, 51, 101, 111, 131, 301} {
			interval := time.Duration(ms) * time.Millisecond
			for cut := 3 * time.Second; cut < 4*time.Second; cut += 13 * time.Millisecond {
				_, want := heartbeats(interval, 0, cut, false)
				if _, got := heartbeats(interval, 0, cut, true); got > want || got < want-urgentProbe {
					t.Errorf("messages every %d ms, partition at %v: detected at %v, want %v", ms, cut, got, want)
				}
			}
		}
		if responses, _ := heartbeats(100*time.Millisecond, 0, 10*time.Second, true); responses != 20 {
			t.Errorf("%d responses to 100 heartbeats, want 20", responses)
		}
	})
}

func TestSkippedProbesDoNotProlongTheToleranceAfterAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const interval, pace, cut = 101 * time.Millisecond, 1500 * time.Millisecond, time.Second
		_, want := heartbeats(interval, pace, cut, false)
		if _, got := heartbeats(interval, pace, cut, true); got > want {
			t.Errorf("the partition is detected at %v, want %v", got, want)
		}
	})
}
