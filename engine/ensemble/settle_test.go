package ensemble

import (
	"fmt"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"cairn/engine/ensemble/jute"
)

// reconfigAt sends a reconfig request to one server, and waits for the response.
func (a *inFlight) reconfigAt(b *node, joining, leaving string) (code jute.Code) {
	a.t.Helper()
	responded := false
	b.Reconfigure(jute.ReconfigRequest{Joining: joining, Leaving: leaving, CurConfigID: -1}, func(out Applied, err error) {
		if code, responded = out.Err, true; err != nil {
			a.t.Error(err)
		}
	})
	a.until("the reconfig has a response", func() bool { return responded })
	return code
}

func voterLine(id uint64) string { return fmt.Sprintf("server.%d=%s", id, serverLine(id).Text()) }

// An operator who has added a third voter may stop one of the other two.
func TestAReconfigRespondsAfterThePromotion(t *testing.T) {
	for seed := range seedCount(32) {
		a := newRequesting(t, 2600+seed, 1, 2)
		a.begin(1, 2)
		if seed/2%2 == 0 {
			a.observe(3)
			a.serving(3)
		} else {
			a.start(3)
		}
		a.s.RunFor(time.Second)
		requested := a.nodes[1+seed%2]
		if code := a.reconfigAt(requested, voterLine(3), ""); code != jute.OK || !slices.Contains(requested.Status().Voters, 3) {
			t.Fatalf("seed %d: the response is %v, and the voters are %v", 2600+seed, code, requested.Status().Voters)
		}
		a.stop(2 - seed%2)
		a.put("/after")
	}
}

func TestAReconfigDoesNotWaitLongForAnOfflineVoter(t *testing.T) {
	for id := uint64(1); id <= 2; id++ {
		a := newRequesting(t, 2640, 1, 2)
		a.begin(1, 2)
		a.s.RunFor(time.Second)
		limit, began := 200*time.Millisecond, a.s.Clock().Now().Mono
		if a.nodes[id] != a.leader(t) {
			limit += promotionMax
		}
		code := a.reconfigAt(a.nodes[id], voterLine(3), "")
		if took := a.s.Clock().Now().Mono - began; code != jute.OK || took > limit {
			t.Errorf("server %d responded with %v after %v, want OK within %v", id, code, took, limit)
		}
	}
}

// The operator stops a server once its removal has succeeded, so the removal must not succeed while
// the quorum still needs that server.
func TestARemovalDoesNotCountOnAnUnpromotedVoter(t *testing.T) {
	a := newRequesting(t, 2650, 1, 2)
	a.begin(1, 2)
	a.mute, a.hold = 3, true // server 3 responds to heartbeats, but cannot catch up
	a.start(3)
	a.s.RunFor(time.Second)
	a.place(3, false)
	a.s.RunFor(time.Second)
	leader := a.leader(t)
	other := 3 - leader.cfg.NodeID
	if code := a.reconfigAt(leader, "", fmt.Sprint(other)); code != jute.ReconfigInProgress {
		t.Fatalf("the removal of server %d returned %v, and the voters are %v", other, code, leader.Status().Voters)
	}
	a.mute, a.hold = 0, false
	a.voting(3, 1, 2, 3)
	a.reconfig("", fmt.Sprint(other))
	a.stop(other)
	a.put("/after")
}

// During a leadership transfer, raft silently drops its own proposal to leave a joint configuration.
// Here the transfer fails, and no client writes afterwards.
func TestAJointConfigurationEndsAfterAFailedTransfer(t *testing.T) {
	a := newRequesting(t, 2660, 1, 2, 3)
	a.begin(1, 2, 3)
	a.observe(4)
	a.observe(5)
	a.serving(4, 5)
	a.s.RunFor(5 * time.Second)
	leader, transferred := a.leader(t), false
	a.loses = func(_, _ uint64, message []byte) bool {
		m := &pb.Message{}
		if message[0] != frameRaft || proto.Unmarshal(message[1:], m) != nil {
			return false
		}
		if !transferred && slices.ContainsFunc(m.GetEntries(), func(e *pb.Entry) bool { return e.GetType() == pb.EntryConfChangeV2 }) {
			transferred = true
			leader.Resign(func() {})
		}
		return m.GetType() == pb.MsgTimeoutNow
	}
	a.reconfig(voterLine(4)+","+voterLine(5), "")
	a.s.RunFor(2 * resignMax)
	if !transferred || a.leader(t) != leader {
		t.Fatal("no leadership transfer has failed")
	}
	a.stop(1, 2) // a majority of the old voters
	a.put("/after")
}

// The response to a heartbeat can depose the leader before its successor's vote request arrives.
func TestAResigningLeaderDoesNotCampaignAgainstItsSuccessor(t *testing.T) {
	a := newRequesting(t, 2660, 1, 2, 3)
	a.begin(1, 2, 3)
	a.s.RunFor(5 * time.Second)
	leader, campaigned, deposed := a.leader(t), false, false
	a.loses = func(from, _ uint64, message []byte) bool {
		m := &pb.Message{}
		if message[0] != frameRaft || proto.Unmarshal(message[1:], m) != nil {
			return false
		}
		campaigned = campaigned || from == leader.cfg.NodeID && m.GetType() == pb.MsgPreVote
		return m.GetType() == pb.MsgVote
	}
	leader.Resign(func() {})
	for i := 0; i < 100 && !deposed; i++ {
		leader.onLoop(func(o *owner) { deposed = !o.raft.Leads() })
		a.s.RunFor(20 * time.Millisecond)
	}
	if !deposed || campaigned {
		t.Errorf("deposed: %t, campaigned: %t", deposed, campaigned)
	}
}
