package quorum

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// With automatic membership, the leader chooses the voters by these rules:
//
//   - There are 1, 3 or 5 voters, as many as the number of servers allows. The number changes in
//     one joint step, never through an even number, which would need a larger quorum.
//   - A voter that stays unreachable is replaced by an observer that has caught up. When the former
//     voter returns, it is an observer.
//   - Voters are spread across racks, so that losing a rack costs as few votes as possible.
//   - Servers without a Kafka broker are a minority of the voters, if that is possible (duty.go).
//   - A server that an operator made an observer is never promoted.
//
// Each rule looks only at the current state, and returns a new set of voters or nothing. No rule
// undoes the result of another, so the roles converge (roles_test.go).

// Seat is the state of a configured server, as input for the leader's choice of voters.
type Seat struct {
	Server int64
	Votes  bool // configured as a voter
	Leads  bool
	Pinned bool // an operator made the server an observer, so never promote it
	// Ready means that the server is a live learner that has caught up, so it can be promoted.
	Ready bool
	// Away is how long the server has been unreachable, or 0 if it is reachable. The There field is
	// how long it has been continuously reachable, or 0 if it is unreachable.
	Away, There time.Duration
	// Broker means that the server's Kafka broker is registered. NoBroker means that the server is
	// known to have none, like a witness.
	Broker, NoBroker bool
}

// Roles holds the inputs for choosing the voters.
type Roles struct {
	Seats []Seat
	// Pending means that raft's voters do not match the configuration yet. In that case the only
	// change made is to replace unreachable voters.
	Pending bool
	// AwayMax is how long a voter may be unreachable before it is replaced. ThereMin is how long a
	// server must be reachable before it is promoted to balance the racks.
	AwayMax, ThereMin time.Duration
	// Rack returns a server's rack; known is false if the server has not reported one.
	Rack func(server int64) (name string, known bool)
}

// VotersMost is the largest number of voters chosen automatically. Five voters tolerate two
// simultaneous failures, which are already rare, and more voters would make every write wait for
// more disks.
const VotersMost = 5

// Next returns the new set of voters and the reason for the change, or nil if no change is needed.
// If spread is set, it also balances the voters across racks.
func (r Roles) Next(spread bool) (votes []int64, why string) {
	votes, why = r.replaced()
	if votes == nil && !r.Pending {
		votes, why = r.grown()
	}
	if votes == nil && !r.Pending {
		votes, why = r.withBrokers()
	}
	if votes == nil && !r.Pending && spread {
		votes, why = r.spread()
	}
	slices.Sort(votes)
	return votes, why
}

func (r Roles) voters() (all []int64) {
	for _, s := range r.Seats {
		if s.Votes {
			all = append(all, s.Server)
		}
	}
	return all
}

// replaced returns the voter set with unreachable voters replaced by observers. If two of five
// voters are unreachable and no observer is available, it shrinks the set to the remaining three,
// which can then tolerate another failure.
func (r Roles) replaced() ([]int64, string) {
	voters := r.voters()
	var gone []int64
	for _, s := range r.Seats {
		if s.Votes && !s.Leads && s.Away >= r.AwayMax {
			gone = append(gone, s.Server)
		}
	}
	if len(gone) == 0 {
		return nil, ""
	}
	stay := slices.DeleteFunc(slices.Clone(voters), func(id int64) bool { return slices.Contains(gone, id) })
	fresh := r.choose(stay, len(gone))
	switch {
	case len(fresh) > 0:
		// Replace only as many unreachable voters as there are observers to promote. The others
		// remain voters, so that the number of voters stays odd.
		gone = gone[:len(fresh)]
		votes := slices.DeleteFunc(voters, func(id int64) bool { return slices.Contains(gone, id) })
		return append(votes, fresh...), fmt.Sprintf("%s instead of unreachable %s", vote(fresh), names(gone))
	case len(voters) == VotersMost && len(stay) == VotersMost-2:
		return stay, fmt.Sprintf("only %s: no observer is available to replace unreachable %s", vote(stay), names(gone))
	}
	return nil, ""
}

// grown returns the voter set increased to 3 or 5 voters, or nil if not enough observers are ready.
func (r Roles) grown() ([]int64, string) {
	voters := r.voters()
	for _, size := range []int{VotersMost, 3} {
		more := size - len(voters)
		if more <= 0 {
			continue
		}
		if fresh := r.choose(voters, more); len(fresh) == more {
			return append(voters, fresh...), fmt.Sprintf("%s too: there are enough nodes for %d voters", vote(fresh), size)
		}
	}
	return nil, ""
}

// spread swaps one voter for an observer from a rack that has fewer voters. Each swap makes the
// racks more even, so the swapping eventually stops.
func (r Roles) spread() ([]int64, string) {
	voters := r.voters()
	votes := map[string]int{}
	rack := map[int64]string{}
	for _, s := range r.Seats {
		if s.Votes && s.Away > 0 {
			// Do not balance the racks while a voter is unreachable: that voter may return soon,
			// and its rack is unknown.
			return nil, ""
		}
		name, known := r.Rack(s.Server)
		if s.Votes && !known {
			return nil, ""
		}
		if known {
			rack[s.Server] = name
		}
		if s.Votes {
			votes[name]++
		}
	}
	var in, out *Seat
	best := 1 // swap only if the racks' voter counts differ by more than 1
	for i := range r.Seats {
		a := &r.Seats[i]
		at, known := rack[a.Server]
		if !known || a.Votes || a.Pinned || !a.Ready || a.There < r.ThereMin {
			continue
		}
		for j := range r.Seats {
			b := &r.Seats[j]
			// Never demote the leader. A rack with too many voters has at least two, so another
			// voter can be demoted instead.
			if !b.Votes || b.Leads {
				continue
			}
			if more := votes[rack[b.Server]] - votes[at]; more > best {
				in, out, best = a, b, more
			}
		}
	}
	if in == nil {
		return nil, ""
	}
	next := slices.DeleteFunc(voters, func(id int64) bool { return id == out.Server })
	return append(next, in.Server), fmt.Sprintf("node %d votes instead of node %d: rack %q has fewer voters than rack %q",
		in.Server, out.Server, rack[in.Server], rack[out.Server])
}

// choose returns up to n observers that can be promoted. It repeatedly picks from the rack with the
// fewest voters, preferring low server ids.
func (r Roles) choose(voters []int64, n int) (chosen []int64) {
	var ready []int64
	for _, s := range r.Seats {
		if !s.Votes && !s.Pinned && s.Ready {
			ready = append(ready, s.Server)
		}
	}
	if len(ready) == 0 {
		return nil
	}
	rack := func(id int64) string { name, _ := r.Rack(id); return name }
	votes := map[string]int{}
	for _, id := range voters {
		votes[rack(id)]++
	}
	for len(chosen) < n && len(ready) > 0 {
		next := slices.MinFunc(ready, func(a, b int64) int {
			return cmp.Or(cmp.Compare(votes[rack(a)], votes[rack(b)]), cmp.Compare(a, b))
		})
		votes[rack(next)]++
		chosen = append(chosen, next)
		ready = slices.DeleteFunc(ready, func(id int64) bool { return id == next })
	}
	return chosen
}

func names(servers []int64) string {
	list := strings.Trim(strings.ReplaceAll(fmt.Sprint(servers), " ", ", "), "[]")
	if len(servers) == 1 {
		return "node " + list
	}
	return "nodes " + list
}

func vote(servers []int64) string {
	if len(servers) == 1 {
		return names(servers) + " votes"
	}
	return names(servers) + " vote"
}

// Voting returns the configuration with the given servers as voters and all others as observers.
func (c Config) Voting(votes []int64) Config {
	next := Config{Servers: slices.Clone(c.Servers), Version: c.Version}
	for i := range next.Servers {
		next.Servers[i].Observer = !slices.Contains(votes, next.Servers[i].ID)
	}
	return next
}
