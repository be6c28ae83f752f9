package ensemble

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// Operators and orchestrators restart the next server as soon as the previous one serves clients.
// That must not cost the quorum if the previous server started with an empty data directory.
func TestAServerWithAnEmptyDirectoryVotesBeforeItServes(t *testing.T) {
	for seed := range seedCount(20) {
		a := newRequesting(t, 2400+seed, 1, 2, 3)
		if seed%2 == 0 {
			a.begin(1, 2) // server 3 is late for the bootstrap
		} else {
			a.begin(1, 2, 3)
			a.s.RunFor(3 * time.Second)
			a.stop(3)
			a.lose(3)
		}
		a.put("/before")
		a.s.RunFor(time.Duration(a.s.Rand().IntN(5000)) * time.Millisecond)
		a.start(3)
		a.serving(3)
		if voters := a.nodes[3].Status().Voters; !slices.Contains(voters, 3) {
			t.Fatalf("seed %d: server 3 serves clients, but the voters are %v", 2400+seed, voters)
		}
		a.stop(1 + seed/2%2)
		a.put("/after")
		a.has(3, "/after")
	}
}

// withPostponedPromotion adds the voters 4 and 5 to three others. Server 5 is offline, and the leader
// does not go from three voters to four.
func withPostponedPromotion(t *testing.T, seed uint64) *inFlight {
	t.Helper()
	a := newRequesting(t, seed, 1, 2, 3)
	a.begin(1, 2, 3)
	a.start(4)
	a.reconfig("server.4="+serverLine(4).Text()+",server.5="+serverLine(5).Text(), "")
	return a
}

func TestAServerServesIfItsPromotionIsPostponed(t *testing.T) {
	a := withPostponedPromotion(t, 2450)
	a.serving(4)
	if voters := a.nodes[4].Status().Voters; slices.Contains(voters, 4) {
		t.Fatalf("the voters are %v, want the first three servers", voters)
	}
}

// With automatic membership, the third server of a cluster joins as an observer.
func TestTheThirdServerVotesBeforeItServes(t *testing.T) {
	for seed := range seedCount(10) {
		a := admitting(t, 2460+seed, 1)
		a.begin(1)
		a.begin(2)
		a.s.RunFor(time.Duration(a.s.Rand().IntN(1000)) * time.Millisecond)
		a.start(3)
		a.serving(3)
		a.stop(1)
		a.put("/after")
		a.has(3, "/after")
	}
}

// A server that loses its leader while it waits must catch up with the next leader before it serves.
func TestTheWaitForAPromotionLeavesNoStaleTree(t *testing.T) {
	a := withPostponedPromotion(t, 2451)
	a.until("server 4 follows the leader", func() bool { return a.nodes[4].Status().Leader != 0 })
	a.s.RunFor(promotionMax / 10)
	for id := uint64(1); id <= 3; id++ {
		a.deaf[[2]uint64{id, 4}], a.deaf[[2]uint64{4, id}] = true, true
	}
	for n := range 50 {
		a.put(fmt.Sprint("/n", n))
	}
	a.s.RunFor(2 * promotionMax)
	want := a.leader(t).Status().Zxid
	a.slowBulk = 200 * time.Millisecond // entries arrive later than heartbeats
	clear(a.deaf)
	a.serving(4)
	if got := a.nodes[4].Status().Zxid; got < want {
		t.Fatalf("server 4 serves clients at zxid %d, want at least %d", got, want)
	}
}

// The fourth server stays an observer until the fifth joins. Five voters tolerate two failures as
// soon as the fifth server serves clients.
func TestTheFifthServerVotesBeforeItServes(t *testing.T) {
	for seed := range seedCount(10) {
		a := admitting(t, 2480+seed, 3)
		a.begin(1, 2, 3)
		a.begin(4)
		a.voting(4, 1, 2, 3)
		a.begin(5)
		if voters := a.nodes[5].Status().Voters; len(voters) != 5 {
			t.Fatalf("seed %d: server 5 serves clients, but the voters are %v", 2480+seed, voters)
		}
		a.stop(1, 2)
		a.put("/after")
		a.has(5, "/after")
	}
}

// The removal of one of three servers leaves two voters. The next server is promoted on its own.
func TestAReplacementServerVotesBeforeItServes(t *testing.T) {
	for seed := range seedCount(10) {
		a := admitting(t, 2500+seed, 3)
		a.begin(1, 2, 3)
		a.reconfig("", "3")
		a.voting(1, 1, 2)
		a.stop(3)
		a.begin(4)
		if voters := a.nodes[4].Status().Voters; !slices.Contains(voters, 4) {
			t.Fatalf("seed %d: server 4 serves clients, but the voters are %v", 2500+seed, voters)
		}
		a.stop(1)
		a.put("/after")
		a.has(4, "/after")
	}
}
