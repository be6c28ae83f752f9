package membership

import "testing"

func TestEmptyNodeKeepsWaiting(t *testing.T) {
	empty := Answer{Standing: StandingEmpty}
	for name, c := range map[string]struct {
		second Answer // server 3 is silent
		change func(*node)
	}{
		"just before the timeout":   {empty, func(n *node) { n.facts.Now-- }},
		"its own log was corrupt":   {empty, func(n *node) { n.disk.Corrupt = true }},
		"it is an observer":         {empty, func(n *node) { n.cfg.Voters = []uint64{2} }},
		"only an observer is empty": {empty, func(n *node) { n.cfg.Voters, n.cfg.Learners = []uint64{1, 3}, []uint64{2} }},
		"the ID of another server":  {Answer{Standing: StandingMember, Raft: 2, Founders: []uint64{2}}, func(*node) {}},
		"no founders":               {Answer{Standing: StandingMember, Raft: 1}, func(*node) {}},
		"the ensemble that it left": {Answer{Standing: StandingFounder, Ensemble: "e"}, func(n *node) { n.disk.Left, n.facts.Now = "e", 0 }},
	} {
		n := start(t)
		n.joining.answers, n.facts.Now = map[uint64]Answer{2: c.second}, bootstrapWait
		c.change(n)
		if a, decided := n.decide(); decided {
			t.Errorf("%s: it begins as %+v", name, a.Begin)
		}
	}
}

func TestNodeThatTheRosterListsComparesLogs(t *testing.T) {
	for standing, want := range map[Standing]bool{StandingMember: true, StandingFounder: false} {
		n := start(t)
		n.Ask()
		n.Began(n.hears(2, Answer{Standing: standing, Raft: 1, Founders: []uint64{1, 2, 3}}).Begin)
		if n.Mute() != want {
			t.Errorf("%s: want mute %t", standing, want)
		}
	}
}

func TestOnlyTheOwnEnsembleIsTrusted(t *testing.T) {
	for _, c := range []struct {
		own, other string
		kin, want  bool
	}{{"a", "a", true, true}, {"", "", false, true}, {"a", "", false, false}, {"", "b", false, false}} {
		if (&Members{disk: Disk{Ensemble: c.own}}).trusts(&Answer{Ensemble: c.other, Kin: c.kin}) != c.want {
			t.Errorf("want %+v", c)
		}
	}
}
