package quorum

import "slices"

// Membership is raft's current set of voters and learners.
type Membership struct {
	Voters, Learners []uint64
}

// Step is one atomic change of raft's membership. It uses joint consensus if it changes more than
// one voter.
type Step struct {
	Promote  []uint64 // learners to promote to voters
	Demote   []uint64 // voters to demote to learners
	Learners []uint64 // raft ids to add as learners
	Remove   []uint64
}

// Empty reports whether the step changes nothing.
func (s Step) Empty() bool {
	return len(s.Promote)+len(s.Demote)+len(s.Learners)+len(s.Remove) == 0
}

// Peers describes the other members as the leader sees them. Live reports whether a member was
// recently active. Near reports whether it has caught up enough to vote.
type Peers struct {
	Live, Near func(raft uint64) bool
}

// Next returns the next change that brings raft's membership closer to the desired membership: the
// servers in c, with the raft ids in r. The step is empty if raft's membership already matches, or
// if the future voters have not caught up.
//
// A new voter starts as a learner, and is promoted once it has caught up. Learners are promoted
// together: 1 voter becomes 3, or 3 become 5, in one joint change, without passing through an even
// number.
//
// Voters are demoted or removed only if the remaining live voters are a majority both of the
// remaining voters and of the configured voters. A change therefore never loses the quorum.
func Next(c Config, r Roster, now Membership, peers Peers) Step {
	var s Step
	want := r.Voters(c)
	for _, m := range r.Members {
		if !slices.Contains(now.Voters, m.Raft) && !slices.Contains(now.Learners, m.Raft) {
			s.Learners = append(s.Learners, m.Raft)
		}
	}
	for _, id := range want {
		if slices.Contains(now.Learners, id) && peers.Live(id) && peers.Near(id) {
			s.Promote = append(s.Promote, id)
		}
	}
	for _, id := range now.Learners {
		if !r.Has(id) {
			s.Remove = append(s.Remove, id)
		}
	}
	demote, remove := leave(now, want, s.Promote, r, peers)
	after := len(now.Voters) + len(s.Promote) - len(demote) - len(remove)
	if len(now.Voters)%2 == 1 && len(want)%2 == 1 && after%2 == 0 {
		// This step would turn an odd number of voters into an even number, which needs a larger
		// quorum without tolerating more failures. Postpone the promotions.
		s.Promote = nil
		if slices.ContainsFunc(want, func(id uint64) bool { return slices.Contains(now.Learners, id) && peers.Live(id) }) {
			// A future voter is alive but still a learner. Postpone demotions and removals too,
			// until that learner can take over in the same step.
			return s
		}
	}
	s.Demote, s.Remove = demote, append(s.Remove, remove...)
	return s
}

// leave returns the voters to demote and to remove, or nothing if the remaining voters would have
// no quorum.
func leave(now Membership, want, promote []uint64, r Roster, peers Peers) (demote, remove []uint64) {
	stay := slices.Clone(promote)
	for _, id := range now.Voters {
		switch {
		case slices.Contains(want, id):
			stay = append(stay, id)
		case r.Has(id):
			demote = append(demote, id)
		default:
			remove = append(remove, id)
		}
	}
	live := 0
	for _, id := range stay {
		if peers.Live(id) {
			live++
		}
	}
	if live < Majority(len(stay)) || live < Majority(len(want)) {
		return nil, nil
	}
	return demote, remove
}

// Majority returns the quorum size for n voters.
func Majority(n int) int { return n/2 + 1 }

// Voters returns the raft ids of the configured voters.
func (r Roster) Voters(c Config) (ids []uint64) {
	for _, s := range c.Servers {
		if m, ok := r.Member(uint64(s.ID)); ok && !s.Observer {
			ids = append(ids, m.Raft)
		}
	}
	return ids
}

// Settled reports whether every raft voter is a configured voter and no joint change is in
// progress. Configured voters may still be learners: one that is offline must not block further
// changes.
func Settled(c Config, r Roster, voters, outgoing []uint64) bool {
	want := r.Voters(c)
	for _, id := range voters {
		if !slices.Contains(want, id) {
			return false
		}
	}
	return len(outgoing) == 0
}
