package membership

import (
	"slices"
	"time"

	"cairn/engine/ensemble/quorum"
)

// A node without a broker, such as a witness, campaigns like any voter: after a failure it may be the
// only one with all committed entries. As the leader it replicates them, and then transfers the
// leadership to a voter with a broker, on which the Kafka controller can run.

const (
	// yieldPause is the delay before a failed transfer is retried. Writes wait during each attempt.
	yieldPause = 3 * time.Second
	// returnPause is how long the previous leader is passed over. It may be about to stop, or have
	// resigned because of a fault.
	returnPause = 2 * time.Second
)

// yielding is the state of a leader's transfer to a voter with a broker.
type yielding struct {
	previous uint64        // raft id of the last leader that this node followed
	index    uint64        // the entry that a successor must have; 0 until the first attempt of a term
	next     time.Duration // no attempt before this time
}

// Duty returns what the tree says about a server's part in Kafka.
func (m *Members) Duty(server uint64) quorum.Duty {
	if m.deps.Duty == nil {
		return quorum.Duty{}
	}
	return m.deps.Duty(int64(server))
}

// CanControl reports whether a member, whose log matches the leader's up to the given index, could
// take over as leader and Kafka controller without delay.
func (m *Members) CanControl(id, match uint64) bool {
	return Progress{Match: match}.near(m.raft.Log.Committed()) && m.Duty(quorum.ServerOf(id)).Broker
}

// CampaignsBefore reports whether the voter with raft id a campaigns before the voter b. Witnesses
// come last, which usually saves a transfer.
func (m *Members) CampaignsBefore(a, b uint64) bool {
	first, second := m.Duty(quorum.ServerOf(a)).Witness, m.Duty(quorum.ServerOf(b)).Witness
	if first != second {
		return second
	}
	return a < b
}

// yield returns the raft id to which this leader must transfer its leadership now, or 0.
func (m *Members) yield() uint64 {
	y := &m.yielding
	if !m.cfg.NoBroker || m.raft.Now < y.next {
		return 0
	}
	if y.index == 0 {
		y.index = m.raft.Log.Committed()
	}
	var best Progress
	m.raft.Log.Each(func(p Progress) {
		votes := p.ID != m.raft.ID && slices.Contains(m.raft.Conf.Voters, p.ID) && !m.Goes(p.ID)
		caughtUp := p.Heard && p.Streams && p.Match >= y.index
		resigned := p.ID == y.previous && m.raft.Now-m.raft.ReadySince < returnPause
		better := p.Match > best.Match || best.ID == y.previous
		if votes && caughtUp && !resigned && better && m.CanControl(p.ID, p.Match) {
			best = p
		}
	})
	if best.ID != 0 {
		y.index, y.next = m.raft.Log.Last(), m.raft.Now+yieldPause
		m.deps.Log.Info("transferring the leadership, because this node runs no Kafka broker", "to", quorum.ServerOf(best.ID))
	}
	return best.ID
}

// changeRole forgets the attempts of an earlier term.
func (y *yielding) changeRole(r *Raft) {
	y.index, y.next = 0, 0
	if r.Follows() {
		y.previous = r.Lead
	}
}
