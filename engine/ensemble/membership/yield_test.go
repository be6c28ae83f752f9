package membership

import (
	"testing"
	"time"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/quorum"
)

// progressLog is a leader's log whose entries are all committed.
type progressLog struct {
	last    uint64
	members []Progress
}

func (l *progressLog) Last() uint64      { return l.last }
func (l *progressLog) Committed() uint64 { return l.last }
func (l *progressLog) Each(f func(Progress)) {
	for _, p := range l.members {
		f(p)
	}
}

// leadingWitness returns server 3, which leads the data nodes 1 and 2. Both have caught up.
func leadingWitness() (*Members, *progressLog) {
	m, log := newestOf(3, 3), &progressLog{last: 5000}
	for id := uint64(1); id <= 3; id++ {
		log.members = append(log.members, Progress{ID: id, Match: log.last, Active: true, Streams: true})
	}
	m.Succession.noBroker, m.Succession.raft = true, m.raft
	m.Succession.duty = func(server int64) quorum.Duty { return quorum.Duty{Broker: server < 3, Witness: server == 3} }
	m.raft.Log, m.raft.Lead, m.raft.Ready, m.raft.Now, m.raft.ReadySince = log, 3, true, time.Hour, time.Hour
	return m, log
}

func TestLeaderWithoutBrokerYields(t *testing.T) {
	for name, c := range map[string]struct {
		change func(m *Members, first, second *Progress)
		want   uint64
	}{
		"both have caught up":    {func(*Members, *Progress, *Progress) {}, 1},
		"the first is offline":   {func(_ *Members, a, _ *Progress) { a.Active = false }, 2},
		"the other lags":         {func(_ *Members, a, b *Progress) { a.Active, b.Match = false, b.Match-1 }, 0},
		"the other is restoring": {func(_ *Members, a, b *Progress) { a.Active, b.Streams = false, false }, 0},
		"the leader has Kafka":   {func(m *Members, _, _ *Progress) { m.Succession.noBroker = false }, 0},
		"no server has Kafka":    {func(m *Members, _, _ *Progress) { m.Succession.duty = nil }, 0},
		"the first is demoted":   {func(m *Members, _, _ *Progress) { m.servers = m.servers.Voting([]int64{2, 3}) }, 2},
		"the first has resigned": {func(m *Members, _, b *Progress) { m.Succession.previous, b.Active = 1, false }, 0},
		"only it remains, later": {func(m *Members, _, b *Progress) {
			m.Succession.previous, b.Active, m.raft.Now = 1, false, m.raft.Now+returnPause
		}, 1},
		"another remains, later": {func(m *Members, _, _ *Progress) { m.Succession.previous, m.raft.Now = 1, m.raft.Now+returnPause }, 2},
	} {
		m, log := leadingWitness()
		c.change(m, &log.members[0], &log.members[1])
		if got := m.Succession.yield(m.Goes); got != c.want {
			t.Errorf("%s: transfer to %d, want %d", name, got, c.want)
		}
	}
}

// Writes wait during each attempt, so a node that has stopped appending gets no second one.
func TestFailedYieldIsRetriedAfterProgress(t *testing.T) {
	m, log := leadingWitness()
	log.members[1].Active = false
	m.Succession.index, log.last = log.last, log.last+1
	if first, second := m.Succession.yield(m.Goes), m.Succession.yield(m.Goes); first != 1 || second != 0 {
		t.Fatalf("two attempts at once transfer to %d and %d", first, second)
	}
	m.raft.Now += yieldPause
	if to := m.Succession.yield(m.Goes); to != 0 {
		t.Errorf("transfer to %d, which has appended nothing", to)
	}
	log.members[0].Match = log.last
	if to := m.Succession.yield(m.Goes); to != 1 {
		t.Errorf("transfer to %d after server 1 has caught up", to)
	}
}

func TestWitnessCampaignsLast(t *testing.T) {
	m, _ := leadingWitness()
	m.Succession.duty = func(server int64) quorum.Duty { return quorum.Duty{Witness: server == 1} }
	s := &m.Succession
	if s.CampaignsBefore(1, 2) || !s.CampaignsBefore(3, 1) || !s.CampaignsBefore(2, 3) || s.CampaignsBefore(1, 1) {
		t.Error("the order is not 2, 3, 1")
	}
}

// After a recovery, server 5 is the only voter, but the lost servers are still configured as voters.
func TestSurvivorRemovesLostServers(t *testing.T) {
	for _, c := range []struct {
		request jute.ReconfigRequest
		want    jute.Code
	}{
		{jute.ReconfigRequest{Leaving: "1"}, jute.OK},
		{jute.ReconfigRequest{Leaving: "1,2,3"}, jute.OK},
		{jute.ReconfigRequest{Leaving: "5"}, jute.NewConfigNoQuorum},
		{jute.ReconfigRequest{Leaving: "1,2", Joining: "server.6=new:1:2"}, jute.NewConfigNoQuorum},
	} {
		m := newestOf(5, 5)
		m.cfg.Servers, m.raft.Conf.Voters, m.raft.Conf.Learners = m.servers, []uint64{5}, []uint64{1, 2, 3, 4}
		m.raft.Log, c.request.CurConfigID = &progressLog{last: 9, members: []Progress{{ID: 5, Match: 9}}}, -1
		if _, code, err := m.reconfigured(c.request.Append(nil), false); code != c.want {
			t.Errorf("%+v: %v (%v), want %v", c.request, code, err, c.want)
		}
	}
}
