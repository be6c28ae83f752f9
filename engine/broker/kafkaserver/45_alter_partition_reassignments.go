package kafkaserver

import (
	"cairn/engine/auth/acl"
	"cairn/engine/broker/controller"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// AlterPartitionReassignments (45), versions 0 and 1: assigns new replicas to partitions. A null
// replica list cancels a reassignment.
//
// The response is sent once the reassignment has started; tools poll ListPartitionReassignments
// (46) for its completion. The added replicas copy the partition and join the ISR. When all target
// replicas are in the ISR, the other replicas are removed. From version 1 on, a request can forbid
// a change of the replication factor (KIP-860).

func (s *Server) handle45AlterPartitionReassignments(r *request) {
	req := r.body.(*kmsg.AlterPartitionAssignmentsRequest)
	request := controller.AlterReassignments{KeepFactor: r.version >= 1 && !req.AllowReplicationFactorChange, Timeout: millis(req.TimeoutMillis)}
	for i := range req.Topics {
		for _, p := range req.Topics[i].Partitions {
			request.Partitions = append(request.Partitions, controller.Reassignment{
				TopicPartition: controller.TopicPartition{Topic: req.Topics[i].Topic, Partition: p.Partition}, Replicas: p.Replicas,
			})
		}
	}
	allow := req.AllowReplicationFactorChange
	resp := kmsg.NewPtrAlterPartitionAssignmentsResponse()
	respond := func(results []controller.PartitionResult) {
		resp.AllowReplicationFactorChange = allow
		for _, p := range results {
			if n := len(resp.Topics); n == 0 || resp.Topics[n-1].Topic != p.Topic {
				t := kmsg.NewAlterPartitionAssignmentsResponseTopic()
				t.Topic = p.Topic
				resp.Topics = append(resp.Topics, t)
			}
			out := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
			out.Partition = p.Partition
			out.ErrorCode, out.ErrorMessage = refusal(p.Err)
			t := &resp.Topics[len(resp.Topics)-1]
			t.Partitions = append(t.Partitions, out)
		}
		r.respond(resp)
	}
	if !r.mayCluster(acl.Alter) {
		resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		var denied []controller.PartitionResult
		for _, p := range request.Partitions {
			denied = append(denied, controller.PartitionResult{TopicPartition: p.TopicPartition, Err: &controller.Error{Kind: kerr.ClusterAuthorizationFailed}})
		}
		respond(denied)
		return
	}
	s.deps.Controller.AlterReassignments(request, respond)
}
