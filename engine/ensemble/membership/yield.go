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

// Succession decides which voter should lead, given the servers' parts in Kafka.
type Succession struct {
	raft     *Raft
	duty     func(server int64) quorum.Duty // may be nil
	noBroker bool                           // see Config.NoBroker

	previous uint64        // raft id of the last leader that this node followed
	index    uint64        // the entry that a successor must have; 0 until the first attempt of a term
	next     time.Duration // no attempt before this time
}

// Duty returns what the tree says about a server's part in Kafka.
func (s *Succession) Duty(server uint64) quorum.Duty {
	if s.duty == nil {
		return quorum.Duty{}
	}
	return s.duty(int64(server))
}

// CanControl reports whether a member, whose log matches the leader's up to the given index, could
// take over as leader and Kafka controller without delay.
func (s *Succession) CanControl(id, match uint64) bool {
	return Progress{Match: match}.near(s.raft.Log.Committed()) && s.Duty(quorum.ServerOf(id)).Broker
}

// CampaignsBefore reports whether the voter with raft id a campaigns before the voter b. Witnesses
// come last, which usually saves a transfer.
func (s *Succession) CampaignsBefore(a, b uint64) bool {
	first, second := s.Duty(quorum.ServerOf(a)).Witness, s.Duty(quorum.ServerOf(b)).Witness
	if first != second {
		return second
	}
	return a < b
}

// yield returns the raft id to which this leader must transfer its leadership now, or 0. It passes
// over the voters that are about to be demoted or removed.
func (s *Succession) yield(leaving func(id uint64) bool) uint64 {
	if !s.noBroker || s.raft.Now < s.next {
		return 0
	}
	if s.index == 0 {
		s.index = s.raft.Log.Committed()
	}
	var best Progress
	s.raft.Log.Each(func(p Progress) {
		votes := p.ID != s.raft.ID && slices.Contains(s.raft.Conf.Voters, p.ID) && !leaving(p.ID)
		caughtUp := p.Active && p.Streams && p.Match >= s.index
		resigned := p.ID == s.previous && s.raft.Now-s.raft.ReadySince < returnPause
		better := p.Match > best.Match || best.ID == s.previous
		if votes && caughtUp && !resigned && better && s.CanControl(p.ID, p.Match) {
			best = p
		}
	})
	if best.ID != 0 {
		s.index, s.next = s.raft.Log.Last(), s.raft.Now+yieldPause
	}
	return best.ID
}

// changeRole forgets the attempts of an earlier term.
func (s *Succession) changeRole() {
	s.index, s.next = 0, 0
	if s.raft.Follows() {
		s.previous = s.raft.Lead
	}
}

// racks returns quorum.Roles.Rack, given the racks of the servers' brokers. That function may be nil.
func (s *Succession) racks(ofBroker func(int64) (string, bool)) func(int64) (string, bool) {
	return func(server int64) (name string, known bool) {
		switch {
		case s.Duty(uint64(server)).Witness:
			return quorum.WitnessRack, true
		case ofBroker == nil:
			return "", true
		}
		return ofBroker(server)
	}
}
