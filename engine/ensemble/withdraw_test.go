package ensemble

import (
	"errors"
	"testing"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"
)

func TestAWithdrawnLeaderIsReplacedAndReturns(t *testing.T) {
	for seed := range uint64(3) {
		n := three(t, seed, smallLimits())
		n.registered(t)
		stalled, other, _ := n.followers(t)
		client := &outbox{}
		session := n.openSession(t, stalled, client)
		registered := func(b *node) bool { _, _, ok := b.get(nodePath(stalled.cfg.NodeID)); return ok }

		stalled.Participate(SessionOnly)
		n.s.RunFor(300 * time.Millisecond) // less than an election timeout
		if leader := other.Status().Leader; leader == 0 || leader == stalled.cfg.NodeID || !errors.Is(client.death(), errStalled) {
			t.Fatalf("seed %d: leader %d, client closed by %v", seed, leader, client.death())
		}
		if err := n.moveSession(t, other, session, &outbox{}); err != nil {
			t.Fatal(err)
		}
		term := other.Status().Term
		if n.s.RunFor(10 * time.Second); !registered(other) || stalled.Serving() {
			t.Fatalf("seed %d: the node has lost its session, or serves", seed)
		}
		stalled.Participate(Withdrawn)
		if n.s.RunFor(4 * time.Second); registered(other) {
			t.Fatalf("seed %d: the session has not expired", seed)
		}
		stalled.Participate(Participating)
		if n.served(t); registered(stalled) || other.Status().Term != term {
			t.Fatalf("seed %d: the node serves a stale tree, or has caused an election", seed)
		}
	}
}

func TestDisconnectNeedsNoStepOfTheLoop(t *testing.T) {
	n := three(t, 1, smallLimits())
	_, b, _ := n.followers(t)
	client := &outbox{}
	n.openSession(t, b, client)
	if b.Disconnect(); b.Serving() || client.death() == nil {
		t.Fatal("the node still serves its client")
	}
	n.served(t)
}

func TestResponsesDoNotPileUpBehindAHungFlush(t *testing.T) {
	f := &flushes{loop: &loop{}, flushing: true}
	f.raft.ID = 1
	for range 3 * unflushedMax {
		f.sendAfterFlush([]*pb.Message{{Type: pb.MsgAppResp.Enum(), To: new(uint64(2))}})
	}
	f.sendAfterFlush([]*pb.Message{{Type: pb.MsgStorageAppendResp.Enum(), To: new(uint64(1))}})
	if len(f.inFlight) != unflushedMax+1 {
		t.Fatalf("%d responses wait", len(f.inFlight))
	}
}
