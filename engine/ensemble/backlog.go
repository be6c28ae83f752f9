package ensemble

import pb "go.etcd.io/raft/v3/raftpb"

// superseded reports whether the first message is a heartbeat response that adds nothing to a later
// message. A follower that was paused responds to all the heartbeats of its pause at once. For each
// response, raft would send the same missing entries again, which can block the leader for longer
// than an election timeout.
//
// A response's context acknowledges all read index requests up to a position, so it is superseded
// only by another response with a context.
func superseded(batch []message) bool {
	m := batch[0].raft
	if batch[0].kind != msgReceive || m.GetType() != pb.MsgHeartbeatResp {
		return false
	}
	for i := 1; i < len(batch); i++ {
		later := batch[i].raft
		if batch[i].kind == msgReceive && later.GetType() == pb.MsgHeartbeatResp && later.GetFrom() == m.GetFrom() &&
			later.GetTerm() == m.GetTerm() && (len(m.GetContext()) == 0 || len(later.GetContext()) > 0) {
			return true
		}
	}
	return false
}
