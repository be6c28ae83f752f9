package kafkaserver

import (
	"cairn/engine/auth/acl"
	"cairn/engine/broker/controller"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// CreatePartitions (37), versions 0 to 3: increases the partition count of topics. The count cannot
// be decreased. The response is sent once every new partition has a leader.

func (s *Server) handle37CreatePartitions(r *request) {
	req := r.body.(*kmsg.CreatePartitionsRequest)
	request := controller.CreatePartitions{ValidateOnly: req.ValidateOnly, Timeout: millis(req.TimeoutMillis)}
	denied := named[string]{}
	var protected []controller.TopicResult
	for i := range req.Topics {
		t := &req.Topics[i]
		if !r.may(acl.Alter, acl.Topic, t.Topic) {
			denied.first(t.Topic)
			continue
		}
		if r.isProtected(t.Topic) {
			protected = append(protected, controller.TopicResult{Topic: t.Topic, Err: errStatePartitions(t.Topic)})
			continue
		}
		more := controller.MorePartitions{Topic: t.Topic, Count: t.Count}
		if t.Assignment != nil {
			more.Assignments = make([][]int32, 0, len(t.Assignment))
			for _, a := range t.Assignment {
				more.Assignments = append(more.Assignments, a.Replicas)
			}
		}
		request.Topics = append(request.Topics, more)
	}
	r.createPartitions(request, func(topics []controller.TopicResult) {
		resp := kmsg.NewPtrCreatePartitionsResponse()
		for _, t := range append(topics, protected...) {
			out := kmsg.NewCreatePartitionsResponseTopic()
			out.Topic = t.Topic
			out.ErrorCode, out.ErrorMessage = refusal(t.Err)
			resp.Topics = append(resp.Topics, out)
		}
		for name := range denied {
			out := kmsg.NewCreatePartitionsResponseTopic()
			out.Topic, out.ErrorCode = name, kerr.TopicAuthorizationFailed.Code
			resp.Topics = append(resp.Topics, out)
		}
		r.respond(resp)
	})
}
