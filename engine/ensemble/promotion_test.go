package ensemble

import (
	"slices"
	"testing"
	"time"
)

// Operators and orchestrators restart the next server as soon as the previous one serves clients.
// That must not cost the quorum if the previous server started with an empty data directory.
func TestAServerWithAnEmptyDirectoryVotesBeforeItServes(t *testing.T) {
	for seed := range seedCount(20) {
		a := newAsking(t, 2400+seed, 1, 2, 3)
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
		if voters := a.boxes[3].Status().Voters; !slices.Contains(voters, 3) {
			t.Fatalf("seed %d: server 3 serves clients, but the voters are %v", 2400+seed, voters)
		}
		a.stop(1 + seed/2%2)
		a.put("/after")
		a.has(3, "/after")
	}
}

// The leader does not go from three voters to four while the fifth server is offline. The fourth
// server must serve clients nevertheless.
func TestAServerServesIfItsPromotionIsPostponed(t *testing.T) {
	a := newAsking(t, 2450, 1, 2, 3)
	a.begin(1, 2, 3)
	a.start(4)
	a.reconfig("server.4="+serverLine(4).Text()+",server.5="+serverLine(5).Text(), "")
	a.serving(4)
	if voters := a.boxes[4].Status().Voters; slices.Contains(voters, 4) {
		t.Fatalf("the voters are %v, want the first three servers", voters)
	}
}
