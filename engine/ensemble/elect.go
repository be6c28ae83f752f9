package ensemble

import (
	"fmt"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"cairn/engine/ensemble/quorum"
)

// Election timing, in heartbeats.
const (
	// silenceTicks is how long the leader may be silent before this node campaigns. By then the
	// other voters' election timeouts have expired too.
	silenceTicks = electionTicks + 1
	// staggerTicks spaces out the voters' campaigns to avoid a split vote. The voter with the
	// lowest id campaigns first. The second voter waits staggerTicks, and the third waits three
	// times as long.
	staggerTicks = 2
	retryTicks   = 4 // delay after a failed campaign
)

// elections tracks the current and previous leader, and decides when this node campaigns.
type elections struct {
	*loop
	writes *writes

	role             raft.StateType
	lastLead         uint64          // server id of the most recent leader
	leaderContact    time.Duration   // time of the last message from the leader
	foundAt          time.Duration   // when the current leader became known
	unavailableSince time.Duration   // when writes became impossible for lack of a leader, or 0
	ended            map[uint64]bool // servers that disconnected and have sent nothing since
	pace             pace
	ranAt, wakeAt    time.Duration // the raft loop's last step, and the timer that it set
	sinceTick        time.Duration // the sum of the heartbeat intervals since raft's last tick

	lastRaft map[uint64]raftContact // by server id

	campaignAt   time.Duration // when to campaign; 0 means never
	campaignedAt time.Duration // time of this node's last campaign
	voted        time.Duration // time of this node's last vote or term change
	rejections   int           // of this node's vote requests since it last became a candidate
	leaving      resignation
}

// raftContact is the sender's raft id and the arrival time of a raft message.
type raftContact struct {
	from uint64
	at   time.Duration
}

func (v *elections) noteContact(nodeID, raftID uint64) {
	if v.lastRaft == nil {
		v.lastRaft = map[uint64]raftContact{}
	}
	v.lastRaft[nodeID] = raftContact{raftID, v.now.Mono}
}

// respondedRecently reports whether a raft member is connected, and has sent a message within the
// last election timeout. Raft's own flag, Progress.RecentActive, is not enough: the leader clears it
// for all followers once per election timeout, and it stays false until their next responses.
func (v *elections) respondedRecently(raftID uint64) bool {
	server := quorum.ServerOf(raftID)
	last, ok := v.lastRaft[server]
	return ok && last.from == raftID && !v.ended[server] && v.now.Mono-last.at < electionTicks*v.tickInterval()
}

// checkHeartbeat returns ErrForgot if a heartbeat's commit index is beyond the end of this node's
// log. The leader never sends a commit index above what this node has acknowledged, so the log must
// have lost entries. The raft library would panic on such a heartbeat.
func (v *elections) checkHeartbeat(m *pb.Message) error {
	if m.GetType() != pb.MsgHeartbeat || m.GetTerm() < v.node.BasicStatus().HardState.GetTerm() {
		return nil
	}
	last, err := v.disk.LastIndex()
	if err != nil || m.GetCommit() <= last {
		return err
	}
	return fmt.Errorf("%w: the log ends at entry %d, but the leader, node %d, has an acknowledgement for entry %d; directory %s was lost, replaced or "+
		"rolled back: restore the newer directory", ErrForgot, last, quorum.ServerOf(m.GetFrom()), m.GetCommit(), v.e.cfg.Dir)
}

// forget is called on evidence that a node is no longer the leader. If that node was this node's
// leader, this node becomes free to vote for another candidate, and schedules its own campaign.
// Voters campaign in order of their ids to avoid a split vote.
func (v *elections) forget(nodeID uint64) {
	if nodeID != v.raft.Leader() || nodeID == v.e.cfg.NodeID {
		return
	}
	if err := v.node.ForgetLeader(); err != nil {
		return
	}
	if v.raft.Votes() {
		// Even the voter that campaigns first waits briefly, so that the other voters have time to
		// notice that the leader is gone.
		v.campaignAt = v.now.Mono + v.tickInterval()/2 + v.campaignDelay(nodeID)
	}
}

// deposed forgets the current leader if m is a vote request from that leader. Such a request means
// that the leader has lost its quorum and stepped down. Waiting for the election timeout, as raft
// does, would leave the ensemble without a leader for longer. Only a request for a later term
// counts, so a delayed request from the election that the leader won is ignored.
func (v *elections) deposed(m *pb.Message) {
	t := m.GetType()
	if (t == pb.MsgPreVote || t == pb.MsgVote) && m.GetFrom() == v.raft.Lead && m.GetTerm() > v.node.BasicStatus().HardState.GetTerm() {
		v.forget(quorum.ServerOf(m.GetFrom()))
	}
}

// campaignDelay returns how long this node waits for voters with lower ids to campaign first.
// nodeID is the previous leader, which is not counted.
func (v *elections) campaignDelay(nodeID uint64) time.Duration {
	rank := 0
	for _, voter := range v.raft.Conf.Voters {
		if quorum.ServerOf(voter) != nodeID && v.members.Succession.CampaignsBefore(voter, v.raft.ID) {
			rank++
		}
	}
	return staggerTicks * v.tickInterval() * (1<<rank - 1)
}

// scheduleCampaign schedules a campaign if the leader is silent or an election had no winner.
// Raft's own randomized timeout takes up to twice as long and can split the vote, so the voters
// campaign in a fixed order and raft's timeout is only a fallback. PreVote keeps the campaign from
// disrupting a leader that the other voters can still reach.
func (v *elections) scheduleCampaign() {
	if v.campaignAt != 0 || !v.raft.Votes() {
		return
	}
	since, ticks := v.leaderContact, silenceTicks
	switch {
	case v.role == raft.StateCandidate || v.raft.Leads():
		// No new campaign is needed: this node is the leader, or it is a candidate whose voters may
		// still be flushing their logs before they respond.
		return
	case v.raft.Lead == raft.None:
		since, ticks = max(v.raft.Leaderless, v.campaignedAt, v.voted), retryTicks
		if since == v.voted {
			// An election has just started. Allow it a full timeout, because voters must flush
			// their logs before they respond.
			ticks = electionTicks
		}
	}
	if since != 0 && v.now.Mono-since >= time.Duration(ticks)*v.tickInterval() {
		v.campaignAt = v.now.Mono + v.campaignDelay(v.lastLead)
	}
}

// rejected is called when a voter has rejected this candidate. If only the lost leader's vote could
// still elect it, the vote is probably split. Slow flushes make that likely, and an extended election
// timeout makes it expensive, so the candidates retry in their usual order without waiting for it.
func (v *elections) rejected() {
	voters := len(v.raft.Conf.Voters)
	lost := v.lastLead != 0 && v.lastLead != v.e.cfg.NodeID && v.members.Silence(v.lastLead) >= v.silence()
	if v.rejections++; lost && v.campaignAt == 0 && voters-1-v.rejections < quorum.Majority(voters) {
		v.campaignAt = v.now.Mono + v.tickInterval() + v.campaignDelay(v.lastLead)
	}
}

// campaign starts the scheduled election if it is due and there is still no leader. Raft's PreVote
// phase keeps the election from disrupting a live leader.
func (v *elections) campaign() {
	if v.campaignAt == 0 || v.now.Mono < v.campaignAt {
		return
	}
	v.campaignAt = 0
	if v.raft.Lead == raft.None || v.silence() >= silenceTicks*v.tickInterval() {
		v.campaignedAt = v.now.Mono
		_ = v.node.Campaign() // fails only if this node is no longer a voter
	}
}

// mayStep reports whether m is safe to pass to raft while this node compares its log with the other
// voters' logs after a start.
func (v *elections) mayStep(m *pb.Message) bool {
	switch m.GetType() {
	case pb.MsgVote, pb.MsgPreVote:
		return !v.members.Mute() || v.members.Comparison.MayVoteFor(m.GetLogTerm(), m.GetIndex())
	case pb.MsgTimeoutNow:
		return !v.members.Mute()
	}
	return true
}
