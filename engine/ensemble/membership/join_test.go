package membership

import "testing"

func TestEmptyNodeKeepsWaiting(t *testing.T) {
	empty := Response{State: StateEmpty}
	for name, c := range map[string]struct {
		second Response // server 3 is silent
		change func(*node)
	}{
		"just before the timeout":   {empty, func(n *node) { n.facts.Now-- }},
		"its own log was corrupt":   {empty, func(n *node) { n.disk.Corrupt = true }},
		"it is an observer":         {empty, func(n *node) { n.cfg.Voters = []uint64{2} }},
		"only an observer is empty": {empty, func(n *node) { n.cfg.Voters, n.cfg.Learners = []uint64{1, 3}, []uint64{2} }},
		"the ID of another server":  {Response{State: StateMember, Raft: 2, Founders: []uint64{2}}, func(*node) {}},
		"no founders":               {Response{State: StateMember, Raft: 1}, func(*node) {}},
		"the ensemble that it left": {Response{State: StateFounder, Ensemble: "e"}, func(n *node) { n.disk.Left, n.facts.Now = "e", 0 }},
	} {
		n := start(t)
		n.joining.responses, n.facts.Now = map[uint64]Response{2: c.second}, bootstrapWait
		c.change(n)
		if a, decided := n.decide(); decided {
			t.Errorf("%s: it begins as %+v", name, a.Begin)
		}
	}
}

func TestNodeThatTheRosterListsComparesLogs(t *testing.T) {
	for state, want := range map[State]bool{StateMember: true, StateFounder: false} {
		n := start(t)
		n.Poll()
		n.Began(n.receives(2, Response{State: state, Raft: 1, Founders: []uint64{1, 2, 3}}).Begin)
		if n.Mute() != want {
			t.Errorf("%s: want mute %t", state, want)
		}
	}
}

func TestOnlyTheOwnEnsembleIsTrusted(t *testing.T) {
	for _, c := range []struct {
		own, other string
		kin, want  bool
	}{{"a", "a", true, true}, {"", "", false, true}, {"a", "", false, false}, {"", "b", false, false}} {
		if (&Members{disk: Disk{Ensemble: c.own}}).trusts(&Response{Ensemble: c.other, Kin: c.kin}) != c.want {
			t.Errorf("want %+v", c)
		}
	}
}
