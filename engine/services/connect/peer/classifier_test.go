package peer

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// sendAll sends the records 0 to n-1 as a Classifier directs. A probe has no records.
func sendAll(t *testing.T, j *Classifier, n, batch int, server func(from, to int) Signal) (blamed []int) {
	t.Helper()
	var send func(from, to int)
	send = func(from, to int) {
		r := Request{Records: to - from, Bytes: to - from}
		for range 10_000 {
			s := server(from, to)
			if s == Accepted {
				j.Succeeded(r)
				return
			}
			switch j.Failed(r, s) {
			case Retry:
			case Probe:
				j.Probed(server(0, 0) == Accepted)
			case Split:
				send(from, (from+to)/2)
				send((from+to)/2, to)
				return
			case BadRecord, TooLarge:
				blamed = append(blamed, from)
				return
			}
		}
		t.Fatalf("records %d to %d are stuck", from, to)
	}
	for from := 0; from < n; from += batch {
		send(from, min(from+batch, n))
		j.Reset()
	}
	return blamed
}

func TestExactlyTheBadRecordsAreBlamedDespiteAnOutage(t *testing.T) {
	for seed := range uint64(3000) {
		r := rand.New(rand.NewPCG(seed, 0))
		bad := r.Perm(40)[:r.IntN(6)]
		slices.Sort(bad)
		refusal := []Signal{Invalid, Oversized, Rejected, Unexplained}[r.IntN(4)]
		outage := []Signal{Unavailable, Rejected, Unexplained}[r.IntN(3)]
		requests, start, length := 0, r.IntN(60), r.IntN(200)
		blamed := sendAll(t, &Classifier{ExtraProbes: r.IntN(3)}, 40, 1+r.IntN(40), func(from, to int) Signal {
			if requests++; start < requests && requests <= start+length {
				return outage
			}
			if slices.ContainsFunc(bad, func(i int) bool { return from <= i && i < to }) {
				return refusal
			}
			return Accepted
		})
		if !slices.Equal(blamed, bad) {
			t.Fatalf("seed %d: blamed %v, want %v", seed, blamed, bad)
		}
	}
}

func TestBrokenReplicasBehindABalancerBlameNothing(t *testing.T) {
	for replicas := 2; replicas <= 5; replicas++ {
		for broken := 1; broken < replicas; broken++ {
			requests := -1
			blamed := sendAll(t, &Classifier{ExtraProbes: 2}, 50, 1, func(_, _ int) Signal {
				if requests++; requests%replicas < broken {
					return Unexplained
				}
				return Accepted
			})
			if len(blamed) > 0 {
				t.Errorf("%d of %d replicas are broken: blamed %v", broken, replicas, blamed)
			}
		}
	}
}

func TestRandomFailuresBlameNothing(t *testing.T) {
	for seed := range uint64(30) {
		r := rand.New(rand.NewPCG(seed, 1))
		share := 0.7 * r.Float64()
		blamed := sendAll(t, &Classifier{ExtraProbes: 2}, 2000, 1, func(_, _ int) Signal {
			if r.Float64() < share {
				return Unexplained
			}
			return Accepted
		})
		if len(blamed) > 0 {
			t.Errorf("seed %d, %.2f of the requests fail: blamed %v", seed, share, blamed)
		}
	}
}

func TestSizeIsBlamedOnlyAboveEveryAcceptedRequest(t *testing.T) {
	for bytes, want := range map[int]Verdict{5000: BadRecord, 5001: TooLarge} {
		var j Classifier
		j.Succeeded(Request{10, 5000})
		got := Retry
		for got == Retry || got == Probe {
			if got = j.Failed(Request{1, bytes}, Unexplained); got == Probe {
				j.Probed(true)
			}
		}
		if got != want {
			t.Errorf("%d bytes: verdict %d, want %d", bytes, got, want)
		}
	}
}
