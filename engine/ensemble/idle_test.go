package ensemble

import (
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"cairn/engine/base/limits"
)

// heartbeatsDuring runs the ensemble and counts the heartbeats that a node receives.
func (n *network) heartbeatsDuring(d time.Duration, node uint64) (count int) {
	n.received = func(_, to uint64, message []byte) {
		var m raftpb.Message
		if to == node && message[0] == frameRaft && proto.Unmarshal(message[1:], &m) == nil && m.GetType() == raftpb.MsgHeartbeat {
			count++
		}
	}
	n.s.RunFor(d)
	n.received = nil
	return count
}

func TestAnIdleLeaderHalvesItsHeartbeats(t *testing.T) {
	net := three(t, 1, limits.ZooKeeper{})
	leader, follower, _ := net.followers(t)
	expect := func(state string, d time.Duration, want int) {
		t.Helper()
		if got := net.heartbeatsDuring(d, follower.cfg.NodeID); got < want-1 || got > want+1 {
			t.Errorf("%s: %d heartbeats in %v, want %d", state, got, d, want)
		}
	}
	net.s.RunFor(5 * time.Second)
	expect("idle", 3*time.Second, 30)
	net.resumed(t, follower, "/write")
	expect("after a write", 800*time.Millisecond, 16)

	// A slow ensemble has ticks of 100 ms, and the leader must not skip any of them.
	net.stall(leader.cfg.NodeID, 400*time.Millisecond)
	net.s.RunFor(5 * time.Second)
	expect("slow", 3*time.Second, 30)
}

// Deferred ticks do not delay an election, whichever tick the leader fails in.
func TestAnIdleLeaderIsReplacedInTime(t *testing.T) {
	for seed := uint64(1); seed <= seedCount(8); seed++ {
		net := three(t, seed, limits.ZooKeeper{})
		leader, follower, _ := net.followers(t)
		net.s.RunFor(3*time.Second + time.Duration(seed)*13*time.Millisecond)
		net.cut[leader.cfg.NodeID] = true
		if took := net.resumed(t, follower, "/after"); took < 400*time.Millisecond || took > 850*time.Millisecond {
			t.Errorf("seed %d: a write was acknowledged after %v", seed, took)
		}
	}
}
