package membership

import (
	"testing"

	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/raftlog"
)

// newestOf returns the view of the last of the given number of servers, with automatic membership.
// The servers with the lowest ids are the voters, both in the configuration and in raft.
func newestOf(servers, voters uint64) *Members {
	var all []uint64
	for id := uint64(1); id <= servers; id++ {
		all = append(all, id)
	}
	conf := raftlog.ConfState{Voters: all[:voters], Learners: all[voters:]}
	m := &Members{
		cfg: Config{Server: servers, Admit: true}, raft: &Raft{ID: servers, Conf: conf},
		servers: config(all...), roster: quorum.Found(conf.Voters, conf.Learners, nil),
	}
	for i := voters; i < servers; i++ {
		m.servers.Servers[i].Observer = true
	}
	return m
}

func TestPromotionPending(t *testing.T) {
	pause := func(m *Members) { m.deps.Paused = func() bool { return true } }
	configure := func(m *Members) { m.servers = m.servers.Voting([]int64{1, 2, 3, 4, 5}) }
	joint := func(m *Members) { m.raft.Conf.VotersOutgoing = []uint64{1, 2, 3} }
	demote := func(server int) func(*Members) {
		return func(m *Members) { m.roster.Members[server-1].Observes = true }
	}
	for _, c := range []struct {
		name            string
		servers, voters uint64
		change          func(*Members)
		want            bool
	}{
		{"second server", 2, 1, nil, false},
		{"third server", 3, 1, nil, true},
		{"third server after a removal", 3, 2, nil, true},
		{"fourth server", 4, 3, nil, false},
		{"fifth server", 5, 3, nil, true},
		{"fifth server after a removal", 5, 4, nil, true},
		{"fifth server, configured as a voter", 5, 3, configure, true},
		{"fifth server in the joint configuration", 5, 5, joint, true},
		{"fifth server after its promotion", 5, 5, nil, false},
		{"sixth server", 6, 5, nil, false},
		{"seventh server", 7, 5, nil, false},
		{"fifth server, fourth demoted", 5, 3, demote(4), false},
		{"sixth server, demoted", 6, 3, demote(6), false},
		{"observer in zoo.cfg", 5, 3, func(m *Members) { m.cfg.Admit = false }, false},
		{"automatic changes paused", 5, 3, pause, false},
		{"paused, but configured as a voter", 5, 3, func(m *Members) { pause(m); configure(m) }, true},
	} {
		m := newestOf(c.servers, c.voters)
		if c.change != nil {
			c.change(m)
		}
		if got := m.PromotionPending(); got != c.want {
			t.Errorf("%s: PromotionPending() = %t, want %t", c.name, got, c.want)
		}
	}
}
