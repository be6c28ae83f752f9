package membership

import (
	"testing"
	"time"

	"cairn/engine/ensemble/raftlog"
)

// restarted is server 1 of three, without a leader. Its log ends at index 9 in term 2.
func restarted(t *testing.T) (*node, *Comparison) {
	n := start(t)
	n.disk.Begun, n.disk.Raft = true, 1
	n.facts.Conf.Voters, n.facts.LastTerm, n.last = []uint64{1, 2, 3}, 2, 9
	return n, &n.Comparison
}

func voterAt(term, index, promised uint64) *LogState {
	return &LogState{Votes: true, Term: term, Index: index, Promised: map[uint64]uint64{1: promised}}
}

func TestRestartedNodeVotesOnlyForTheBestKnownLog(t *testing.T) {
	for name, c := range map[string]struct {
		second, third *LogState
		least         logEnd // the least log that gets the vote
		rolledBack    bool
	}{
		"equal logs":                     {voterAt(2, 9, 9), nil, logEnd{2, 9}, false},
		"a longer log":                   {voterAt(2, 10, 0), voterAt(2, 8, 0), logEnd{2, 10}, false},
		"a later term":                   {voterAt(2, 10, 0), voterAt(3, 5, 0), logEnd{3, 5}, false},
		"an observer":                    {voterAt(2, 9, 0), &LogState{Raft: 7, Term: 3}, logEnd{2, 9}, false},
		"a voter that does not know it":  {nil, &LogState{Raft: 3, Term: 2, Index: 10}, logEnd{2, 10}, false},
		"a promise":                      {voterAt(2, 9, 10), voterAt(2, 9, 0), logEnd{2, 10}, true},
		"a promise from an earlier term": {voterAt(1, 9, 10), voterAt(2, 9, 0), logEnd{2, 9}, true},
	} {
		n, comparison := restarted(t)
		comparison.compare(2, c.second)
		if comparison.MayVoteFor(9, 99) {
			t.Errorf("%s: it votes after one response", name)
		}
		comparison.compare(3, c.third)
		comparison.compare(3, voterAt(9, 99, 0)) // only the first response counts
		for range 20 {                           // the bounds are in a map
			if !comparison.MayVoteFor(c.least.term, c.least.index) || comparison.MayVoteFor(c.least.term, c.least.index-1) {
				t.Fatalf("%s: it requires %+v", name, comparison.required())
			}
		}
		if n.Mute() != (c.least != logEnd{2, 9}) || comparison.Forks() {
			t.Errorf("%s: mute %t", name, n.Mute())
		}
		if got := n.disk.Incidents; (len(got) == 1) != c.rolledBack || (c.rolledBack && got[0].First != 10) {
			t.Errorf("%s: incidents %+v", name, got)
		}
	}
}

func TestHowLongARestartedNodeWaitsForAnAbsentVoter(t *testing.T) {
	const forever = time.Hour
	for name, c := range map[string]struct {
		response *LogState
		at, wait time.Duration
	}{
		"an equal log":       {voterAt(2, 9, 0), 0, DefaultVoterWait},
		"a late response":    {voterAt(2, 9, 0), DefaultVoterWait - 1, DefaultVoterWait - 1 + electionWait},
		"a complete log":     {&LogState{Votes: true, Complete: true}, 0, PromiseWait},
		"closed connections": {&LogState{Votes: true, Attended: true}, 0, attendedWait},
		"lost entries":       {voterAt(2, 9, 10), 0, forever},
	} {
		n, comparison := restarted(t)
		began := n.facts.Now
		muteAt := func(d time.Duration) bool { n.facts.Now = began + d; return n.Mute() }
		if c.at > 0 {
			n.NoteContact(2)
		}
		muteAt(0)
		muteAt(c.at)
		comparison.compare(2, c.response)
		if !muteAt(c.at) || !muteAt(c.wait-1) || muteAt(c.wait) != (c.wait == forever) {
			t.Errorf("%s: the wait does not end after %v", name, c.wait)
		}
	}
}

func TestWhichNodeComparesNoLogs(t *testing.T) {
	for name, change := range map[string]func(*node){
		"caught up":       func(n *node) { n.Comparison.CaughtUp() },
		"standalone":      func(n *node) { n.deps.Request = nil },
		"the only member": func(n *node) { n.facts.Conf.Voters = []uint64{1} },
	} {
		n, comparison := restarted(t)
		change(n)
		if !comparison.MayVoteFor(0, 0) || n.Mute() || n.requested != nil {
			t.Errorf("%s: it waits for %v", name, n.requested)
		}
	}
	if n := start(t); n.Mute() {
		t.Error("a node without a log waits")
	}
}

func TestDivergedServerRequiresNothing(t *testing.T) {
	n, comparison := restarted(t)
	comparison.Disregard(2)
	comparison.compare(2, voterAt(3, 20, 20))
	comparison.compare(3, nil)
	if n.Mute() {
		t.Errorf("it requires %+v", comparison.required())
	}
}

func TestSoleVoterContinuesWithoutItsLostEntries(t *testing.T) {
	n, comparison := restarted(t)
	n.facts.Conf = raftlog.ConfState{Voters: []uint64{1}, Learners: []uint64{2, 3}}
	comparison.compare(2, &LogState{Term: 2, Promised: map[uint64]uint64{1: 10}})
	comparison.compare(3, nil)
	if n.Mute() || !comparison.Forks() {
		t.Error("it must campaign, and record a fork")
	}
}
