package ensemble

import (
	"fmt"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"cairn/engine/base/limits"
	"cairn/engine/ensemble/quorum"
)

// MessageBytesMax returns the maximum size of a message between nodes.
func MessageBytesMax(l limits.ZooKeeper) int {
	return int(l.RaftMessageBytesMax) + l.ProposalBytesMax + 64<<10
}

// receive decodes a message from another node and queues it. Raft's node-local message types are
// rejected.
func (e *Ensemble) receive(from uint64, b []byte) error {
	if bytesMax := MessageBytesMax(e.cfg.Limits); len(b) == 0 || len(b) > bytesMax {
		return fmt.Errorf("message of %d bytes from node %d; the size must be 1 to %d bytes: %w", len(b), from, bytesMax, ErrTooLarge)
	}
	if b[0] != frameRaft {
		frame, err := decodePeer(b)
		if err != nil {
			return fmt.Errorf("decode a message of length %d from node %d: %w", len(b), from, err)
		}
		return e.send(message{kind: msgPeer, nodeID: from, peer: frame})
	}
	b = b[1:]
	m, err := e.decodeRaft(from, b)
	if err != nil {
		return err
	}
	if m.GetTo() != e.raftID.Load() {
		// A node gets a new raft id each time it rejoins. Drop a message that is addressed to an
		// earlier or later raft id of this node.
		return nil
	}
	if e.withdrawal.ignores(m) {
		return nil
	}
	if m.GetType() == pb.MsgSnap {
		return fmt.Errorf("snapshot message from node %d arrived without a snapshot file", from)
	}
	return e.send(message{kind: msgReceive, nodeID: from, raft: m})
}

// decodeRaft decodes a raft message and validates its sender, recipient and type.
func (e *Ensemble) decodeRaft(from uint64, b []byte) (*pb.Message, error) {
	m := &pb.Message{}
	if err := proto.Unmarshal(b, m); err != nil {
		return nil, fmt.Errorf("decode a raft message of length %d: %w", len(b), err)
	}
	if quorum.ServerOf(m.GetTo()) != e.cfg.NodeID || quorum.ServerOf(m.GetFrom()) != from || from == e.cfg.NodeID || from == raft.None {
		return nil, fmt.Errorf("raft message is addressed from raft id %d to raft id %d, but was sent by node %d to node %d", m.GetFrom(), m.GetTo(), from, e.cfg.NodeID)
	}
	if raft.IsLocalMsg(m.GetType()) || m.GetType() == pb.MsgProp {
		return nil, fmt.Errorf("raft message type %v is not allowed from another node (raft id %d)", m.GetType(), m.GetFrom())
	}
	return m, nil
}
