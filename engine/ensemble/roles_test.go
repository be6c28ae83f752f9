package ensemble

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/engine/ensemble/znode"
)

// admitting is a network that takes servers in by itself. The first founded it, as many as
// founders.
func admitting(t *testing.T, seed uint64, founders int) *inFlight {
	t.Helper()
	var voters []uint64
	for id := 1; id <= founders; id++ {
		voters = append(voters, uint64(id))
	}
	a := newRequesting(t, seed, voters...)
	a.configure = func(c *Config) {
		c.Admit, c.Voters = true, voters
		if id := c.NodeID; id > uint64(founders) {
			line := serverLine(id)
			line.Observer = true
			c.Learners, c.Servers.Servers = []uint64{id}, append(c.Servers.Servers, line)
		}
	}
	return a
}

// roles are the servers by what they are to the leader: it votes, observes, or is missing.
func (a *inFlight) roles() string {
	var all []string
	for _, m := range a.cluster(a.leader(a.t).cfg.NodeID).Members {
		all = append(all, fmt.Sprint(m.Server, m.Role[:1]))
	}
	return strings.Join(all, " ")
}

func (a *inFlight) become(want string) {
	a.t.Helper()
	deadline := a.s.Clock().Now().Mono + 20*time.Second
	for got := ""; got != want; a.s.RunFor(100 * time.Millisecond) {
		if got = a.roles(); a.s.Clock().Now().Mono > deadline {
			a.t.Fatalf("the roles are %s, want %s", got, want)
		}
	}
}

// withVoterAway starts three voters and the observer 4, and stops a voter. It returns ten seconds
// before that voter is due to be replaced.
func withVoterAway(t *testing.T, seed uint64) (a *inFlight, leader *node, lost uint64) {
	t.Helper()
	a = admitting(t, seed, 3)
	a.begin(1, 2, 3)
	a.begin(4)
	a.become("1p 2p 3p 4o")
	leader = a.leader(t)
	lost = leader.cfg.NodeID%3 + 1
	a.stop(lost)
	a.s.RunFor(leader.cfg.VoterAwayMax - 10*time.Second)
	return a, leader, lost
}

// A voter that restarts keeps its vote. One that stays away gives it to an observer, and observes
// when it is back; no third server is lost with the two that are left.
func TestAVoterThatStaysAwayIsReplaced(t *testing.T) {
	a, leader, lost := withVoterAway(t, 71)
	if got := a.roles(); got != "1p 2p 3p 4o" {
		t.Fatalf("the roles become %s before the voter had time to restart", got)
	}
	a.s.RunFor(20 * time.Second)
	want := strings.Replace("1p 2p 3p 4p", fmt.Sprint(lost, "p"), fmt.Sprint(lost, "o"), 1)
	a.become(want)
	acts := a.cluster(leader.cfg.NodeID).Acts
	if n := len(acts); n == 0 || !strings.Contains(acts[n-1].What, fmt.Sprintf("node 4 votes instead of unreachable node %d", lost)) || leader.metrics.acts.Get() == 0 {
		t.Errorf("the leader says that it has done %+v", acts)
	}
	a.begin(lost)
	a.s.RunFor(time.Minute)
	a.become(want)
	a.stop(leader.cfg.NodeID)
	a.put("/without-the-leader")
	a.has(lost, "/without-the-leader")
}

// Raft's voters follow the leader's own change of the configuration at once. Until they do, the loss
// of a second server costs the quorum.
func TestAReplacementVotesAtOnce(t *testing.T) {
	a, leader, lost := withVoterAway(t, 73)
	a.become(strings.Replace("1p 2p 3p 4p", fmt.Sprint(lost, "p"), fmt.Sprint(lost, "o"), 1))
	a.s.RunFor(time.Second)
	if voters := leader.Status().Voters; !slices.Contains(voters, 4) || slices.Contains(voters, lost) {
		t.Fatalf("server 4 replaces server %d, but raft's voters are %v", lost, voters)
	}
}

// While a person has paused it, nobody's role changes; a person's word about a role stands.
func TestAPersonDecidesWhoVotes(t *testing.T) {
	a := admitting(t, 72, 3)
	paused := true
	a.paused = func(*znode.Tree) bool { return paused }
	a.begin(1, 2, 3)
	a.begin(4, 5)
	a.s.RunFor(10 * time.Second)
	a.become("1p 2p 3p 4o 5o")
	paused = false
	a.become("1p 2p 3p 4p 5p")
	a.reconfig("server.4="+strings.Replace(serverLine(4).Text(), "participant", "observer", 1)+",server.5="+strings.Replace(serverLine(5).Text(), "participant", "observer", 1), "")
	a.s.RunFor(30 * time.Second)
	a.become("1p 2p 3p 4o 5o")
	a.place(5, false)
	a.place(5, true)
	a.place(4, false)
	a.s.RunFor(30 * time.Second)
	a.become("1p 2p 3p 4p 5o")
}

// Voters go to the racks that have none.
func TestVotersStandInSeveralRacks(t *testing.T) {
	a := admitting(t, 73, 1)
	racks := map[int64]string{1: "a", 2: "a", 3: "a", 4: "b"}
	known := false
	a.rack = func(_ *znode.Tree, server int64) (string, bool) { return racks[server], known }
	a.begin(1)
	a.begin(2, 3)
	a.become("1p 2p 3p")
	a.begin(4)
	a.s.RunFor(time.Minute)
	a.become("1p 2p 3p 4o")
	known = true
	a.become("1p 2o 3p 4p")
	a.s.RunFor(time.Minute)
	a.become("1p 2o 3p 4p")
}

// Voters are never two or four on the way from one to three and five.
func TestVotersGrowByOneChange(t *testing.T) {
	for seed := range seedCount(20) {
		a := admitting(t, 7400+seed, 1)
		a.begin(1)
		var numbers []int
		look := func() bool {
			if n := len(a.nodes[1].Status().Voters); !slices.Contains(numbers, n) {
				numbers = append(numbers, n)
			}
			return numbers[len(numbers)-1] == 5
		}
		a.loss = int(seed % 3 * 10)
		for id := uint64(2); id <= 5; id++ {
			a.start(id)
			a.s.RunFor(time.Duration(a.s.Rand().IntN(500)) * time.Millisecond)
			look()
		}
		a.until("five vote", look)
		for _, n := range numbers {
			if n%2 == 0 {
				t.Fatalf("seed %d: voters were %v in turn", 7400+seed, numbers)
			}
		}
		a.stop(1, 2, 3, 4, 5)
	}
}
