package membership

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"cairn/engine/ensemble/quorum"
)

// Survey is what a running node finds out about the other servers before an admin repairs it.
type Survey struct {
	// Own describes this node like a response.
	Own   Response
	Fence Fence
	// Voters and Outgoing are the raft ids of the voters. Outgoing is set during a change.
	Voters, Outgoing []uint64
	// Others has each other server's response, or nil if there is none.
	Others map[uint64]*Response
}

// Survey returns a Survey without responses, and the request for each server.
func (m *Members) Survey() (_ Survey, requests map[uint64][]byte) {
	s := Survey{
		Own:   Response{Ensemble: m.disk.Ensemble, Led: m.raft.Lead != 0, Log: m.Comparison.logState(m.cfg.Server)},
		Fence: m.disk.Fence, Voters: slices.Clone(m.raft.Conf.Voters), Outgoing: slices.Clone(m.raft.Conf.VotersOutgoing),
		Others: map[uint64]*Response{},
	}
	requests = map[uint64][]byte{}
	for _, server := range m.others() {
		if _, member := m.servers.Server(int64(server)); member || len(m.servers.Servers) == 0 {
			s.Others[server], requests[server] = nil, m.Comparison.LogRequest(server)
		}
	}
	return s, requests
}

// Absent returns the servers that have not responded.
func (s Survey) Absent() []uint64 { return s.find(func(a *Response) bool { return a == nil }) }

// Rivals returns the servers that belong to another ensemble, which has a leader.
func (s Survey) Rivals() []uint64 {
	return s.find(func(a *Response) bool { return a != nil && a.Led && !s.isPeer(a) })
}

// Newest returns the server with the newest log of this ensemble, or 0 if that is this node.
func (s Survey) Newest() (newest uint64) {
	var best logEnd
	if own := s.Own.Log; own != nil {
		best = logEnd{own.Term, own.Index}
	}
	for _, server := range s.find(s.isPeer) {
		if log := s.Others[server].Log; log != nil && best.before(logEnd{log.Term, log.Index}) {
			newest, best = server, logEnd{log.Term, log.Index}
		}
	}
	return newest
}

// CheckRecovery returns nil if this node may become the only voter.
func (s Survey) CheckRecovery() error {
	led := s.find(func(a *Response) bool { return s.isPeer(a) && a.Led })
	recovered := s.find(func(a *Response) bool { return a != nil && a.supersedes(s.Own.Ensemble) })
	switch {
	case s.Own.Led:
		return errors.New("the cluster has a quorum, and needs no recovery")
	case len(led) > 0:
		return fmt.Errorf("node %d has a leader, so the cluster has a quorum: check this node's network", led[0])
	case len(recovered) > 0 && !s.Fence.Split:
		return fmt.Errorf("node %d is already recovered, and this node rejoins it by itself", recovered[0])
	case s.hasMajority(s.Voters) && (len(s.Outgoing) == 0 || s.hasMajority(s.Outgoing)):
		return errors.New("a majority of the voters is reachable, and needs no recovery: wait for its election")
	case s.Newest() != 0:
		return fmt.Errorf("node %d has a newer log: recover the cluster there", s.Newest())
	case s.Own.Log == nil:
		return errors.New("this node has no intact log: recover the cluster on another node")
	}
	return nil
}

// CheckRejoin returns nil if this node may set its log aside.
func (s Survey) CheckRejoin() error {
	switch {
	case s.Own.Led:
		return errors.New("this node has a leader, and need not rejoin")
	case s.Own.Log == nil:
		return errors.New("this node has no log to set aside, and joins by itself")
	case s.Fence.Removed:
		return errors.New("the recovered cluster has removed this node: erase it, and add it as a new node")
	case len(s.Rivals()) == 0:
		return errors.New("no other cluster with a leader accepts this node, so its data may be the last copy")
	}
	return nil
}

func (s Survey) hasMajority(voters []uint64) bool {
	votes := func(a *Response) bool {
		return s.isPeer(a) && a.Log != nil && !a.Log.Abstains && slices.Contains(voters, a.Log.Raft)
	}
	count := len(s.find(votes))
	if votes(&s.Own) {
		count++
	}
	return count >= quorum.Majority(len(voters))
}

func (s Survey) isPeer(a *Response) bool { return a != nil && a.Ensemble == s.Own.Ensemble }

func (s Survey) find(matches func(*Response) bool) []uint64 {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.Others)), func(server uint64) bool { return !matches(s.Others[server]) })
}
