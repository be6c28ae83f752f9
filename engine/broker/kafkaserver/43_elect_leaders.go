package kafkaserver

import (
	"cairn/engine/auth/acl"
	"cairn/engine/broker/controller"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ElectLeaders (43), versions 0 to 2: runs a preferred leader election or, from version 1 on, an
// unclean election, which may choose any live replica of a leaderless partition. A null list
// selects all partitions, and the response then omits those that need no election.

func (s *Server) handle43ElectLeaders(r *request) {
	req := r.body.(*kmsg.ElectLeadersRequest)
	request := controller.ElectLeaders{All: req.Topics == nil, Timeout: millis(req.TimeoutMillis)}
	if r.version >= 1 {
		request.Type = controller.ElectionType(req.ElectionType)
	}
	for i := range req.Topics {
		for _, p := range req.Topics[i].Partitions {
			request.Partitions = append(request.Partitions, controller.TopicPartition{Topic: req.Topics[i].Topic, Partition: p})
		}
	}
	respond := func(results []controller.PartitionResult, err *controller.Error) {
		resp := kmsg.NewPtrElectLeadersResponse()
		resp.ErrorCode, _ = refusal(err)
		byTopic := map[string]int{}
		for _, p := range results {
			i, ok := byTopic[p.Topic]
			if !ok {
				i = len(resp.Topics)
				byTopic[p.Topic] = i
				t := kmsg.NewElectLeadersResponseTopic()
				t.Topic = p.Topic
				resp.Topics = append(resp.Topics, t)
			}
			out := kmsg.NewElectLeadersResponseTopicPartition()
			out.Partition = p.Partition
			out.ErrorCode, out.ErrorMessage = refusal(p.Err)
			resp.Topics[i].Partitions = append(resp.Topics[i].Partitions, out)
		}
		r.respond(resp)
	}
	if !r.mayCluster(acl.Alter) {
		err := &controller.Error{Kind: kerr.ClusterAuthorizationFailed}
		var denied []controller.PartitionResult
		for _, p := range request.Partitions {
			denied = append(denied, controller.PartitionResult{TopicPartition: p, Err: err})
		}
		respond(denied, err)
		return
	}
	s.deps.Controller.ElectLeaders(request, respond)
}
