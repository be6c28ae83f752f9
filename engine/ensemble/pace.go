package ensemble

import (
	"slices"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"cairn/engine/ensemble/quorum"
)

const (
	// slowTicks is a number of heartbeats, just below the election timeout. A node counts as slow
	// if the gap between two of its messages is at least this long.
	slowTicks = 7
	// slowMax is the longest gap between a node's messages, in heartbeats, that still counts as
	// slowness. A longer gap means that the node was stopped or partitioned.
	slowMax = 2 * silenceTicks
	slowFor = time.Minute // how long timeouts stay doubled
)

// tickInterval returns the current length of a raft tick. The length is doubled for a minute
// (slowFor) after a node nearly timed out or a vote response was late. Without the doubling, busy
// CPUs or disks would repeatedly make live nodes look dead, and votes would arrive too late.
func (v *elections) tickInterval() time.Duration {
	if v.now.Mono < v.slowUntil {
		return 2 * v.e.cfg.HeartbeatInterval
	}
	return v.e.cfg.HeartbeatInterval
}

// waited is called with the gap between two messages. It doubles the raft timeouts if the gap
// indicates a slow node.
func (v *elections) waited(silence time.Duration) {
	if ticks := silence / v.e.cfg.HeartbeatInterval; ticks >= slowTicks && ticks <= slowMax {
		v.slowUntil = v.now.Mono + slowFor
	}
}

// measureSilence is called when a message arrives from a server. A follower measures how long it
// waited for the leader, and the leader measures how long it waited for a majority.
func (v *elections) measureSilence(nodeID uint64) {
	silence := v.members.Silence(nodeID)
	switch {
	case silence < slowTicks*v.e.cfg.HeartbeatInterval || v.ended[nodeID]:
	case v.raft.Leads():
		v.waited(v.quorumSilence())
	case nodeID == v.raft.Leader():
		v.waited(silence)
	}
}

// quorumSilence returns the time since this node was last in contact with a majority of the voters.
func (v *elections) quorumSilence() time.Duration {
	voters := v.raft.Conf.Voters
	silent := make([]time.Duration, len(voters))
	for i, voter := range voters {
		if voter != v.raft.ID {
			silent[i] = v.members.Silence(quorum.ServerOf(voter))
		}
	}
	slices.Sort(silent)
	return silent[quorum.Majority(len(voters))-1]
}

// answered measures how long a vote response took, counted from when this candidate voted for
// itself. A slow response doubles the raft timeouts.
func (v *elections) answered(m *pb.Message) {
	if m.GetType() == pb.MsgVoteResp && m.GetTerm() == v.node.BasicStatus().HardState.GetTerm() {
		v.waited(v.now.Mono - v.voted)
	}
}
