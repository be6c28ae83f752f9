package kafkaserver

import (
	"encoding/binary"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/auth/acl"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/wire"
)

// DescribeQuorum (55), versions 0 to 2: describes the metadata quorum, for
// kafka-metadata-quorum.sh. In cairn that quorum is the ensemble, with its voters and observers.
// There is no __cluster_metadata topic to fetch; the offsets are indexes in the ensemble's raft
// log.
//
// A request with wire.TimeTag gets only the cluster's time, with which an uplink compares its own.
// That needs no permission, since the refusal of a timestamp tells a producer as much.

// Quorum is the state of the ensemble that DescribeQuorum reports.
type Quorum struct {
	Leader  int32 // -1 if unknown
	Epoch   int32
	End     int64 // index at which the leader's raft log ends
	Members []QuorumMember
}

// QuorumMember is one node of the ensemble.
type QuorumMember struct {
	ID    int32
	Votes bool
	Alive bool
	// Behind is the number of log entries that the node lacks, or -1 if unknown.
	Behind int64
	// Host and Port are the node's peer address. They are empty in a single-node cluster.
	Host string
	Port uint16
}

var errNoQuorum = errors.New("this broker has no metadata quorum to describe")

func (s *Server) handle55DescribeQuorum(r *request) {
	req := r.body.(*kmsg.DescribeQuorumRequest)
	if requestsTime(req) {
		resp := kmsg.NewPtrDescribeQuorumResponse()
		resp.UnknownTags.Set(wire.TimeTag, binary.BigEndian.AppendUint64(nil, uint64(s.deps.Clock.Now().UnixMilli())))
		r.respond(resp)
		return
	}
	if !r.mayCluster(acl.Describe) {
		resp := kmsg.NewPtrDescribeQuorumResponse()
		resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		r.respond(resp)
		return
	}
	if s.deps.Quorum == nil {
		s.respondWithQuorum(r, req, Quorum{}, errNoQuorum)
		return
	}
	s.deps.Quorum(func(q Quorum, err error) { s.respondWithQuorum(r, req, q, err) })
}

func requestsTime(req *kmsg.DescribeQuorumRequest) (found bool) {
	req.UnknownTags.Each(func(tag uint32, _ []byte) { found = found || tag == wire.TimeTag })
	return found
}

func (s *Server) respondWithQuorum(r *request, req *kmsg.DescribeQuorumRequest, q Quorum, err error) {
	resp := kmsg.NewPtrDescribeQuorumResponse()
	if err != nil {
		text := err.Error()
		resp.ErrorCode, resp.ErrorMessage = kerr.BrokerNotAvailable.Code, &text
		r.respondOwned(resp)
		return
	}
	described := false
	for _, t := range req.Topics {
		topic := kmsg.NewDescribeQuorumResponseTopic()
		topic.Topic = t.Topic
		for _, p := range t.Partitions {
			partition := kmsg.NewDescribeQuorumResponseTopicPartition()
			partition.Partition, partition.LeaderID, partition.LeaderEpoch = p.Partition, -1, -1
			switch {
			case t.Topic != catalog.MetadataTopic || p.Partition != 0:
				partition.ErrorCode = kerr.UnknownTopicOrPartition.Code
			case described:
				// The request lists the partition twice. Describing it again would let a small
				// request produce a huge response.
				partition.ErrorCode = kerr.InvalidRequest.Code
			case q.Leader < 0:
				// no leader is known; clients retry this code
				partition.ErrorCode = kerr.NotLeaderForPartition.Code
			default:
				described = true
				s.describeQuorum(&partition, q)
			}
			topic.Partitions = append(topic.Partitions, partition)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	for _, m := range q.Members {
		node := kmsg.NewDescribeQuorumResponseNode()
		node.NodeID = m.ID
		if m.Host != "" {
			node.Listeners = []kmsg.DescribeQuorumResponseNodeListener{{Name: "CONTROLLER", Host: m.Host, Port: m.Port}}
		}
		resp.Nodes = append(resp.Nodes, node)
	}
	r.respondOwned(resp)
}

func (s *Server) describeQuorum(out *kmsg.DescribeQuorumResponseTopicPartition, q Quorum) {
	out.LeaderID, out.LeaderEpoch, out.HighWatermark = q.Leader, q.Epoch, q.End
	now := s.deps.Clock.Now().UnixMilli()
	for _, m := range q.Members {
		state := kmsg.NewDescribeQuorumResponseTopicPartitionReplicaState()
		state.ReplicaID, state.LogEndOffset = m.ID, -1
		if m.Behind >= 0 {
			state.LogEndOffset = max(q.End-m.Behind, 0)
		}
		if m.Alive {
			state.LastFetchTimestamp = now
			if m.Behind == 0 {
				state.LastCaughtUpTimestamp = now
			}
		}
		if m.Votes {
			out.CurrentVoters = append(out.CurrentVoters, state)
		} else {
			out.Observers = append(out.Observers, state)
		}
	}
}
