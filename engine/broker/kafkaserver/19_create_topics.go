package kafkaserver

import (
	"cairn/engine/auth/acl"
	"cairn/engine/broker/controller"
	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// CreateTopics (19), versions 0 to 7: creates topics.
//
// The controller validates each topic separately. The response is sent once the topics are in this
// node's copy of the cluster metadata, so the client's next Metadata request finds them. From
// version 4 on, a partition count or replication factor of -1 selects the broker's default. From
// version 5 on, the response includes the topic's settings if the client may describe them. From
// version 7 on, it also includes the topic's id.

func (s *Server) handle19CreateTopics(r *request) {
	req := r.body.(*kmsg.CreateTopicsRequest)
	request := controller.CreateTopics{ValidateOnly: req.ValidateOnly, Timeout: millis(req.TimeoutMillis)}
	denied := named[string]{}
	var reserved []controller.CreatedTopic
	everywhere := r.permitsCluster(acl.Create)
	for i := range req.Topics {
		t := &req.Topics[i]
		if !everywhere && !r.may(acl.Create, acl.Topic, t.Topic) {
			denied.first(t.Topic)
			continue
		}
		if r.isReservedName(t.Topic) {
			reserved = append(reserved, controller.CreatedTopic{Name: t.Topic, Err: errReservedName(t.Topic)})
			continue
		}
		topic := controller.NewTopic{Name: t.Topic, Partitions: t.NumPartitions, ReplicationFactor: t.ReplicationFactor}
		for _, a := range t.ReplicaAssignment {
			topic.Assignments = append(topic.Assignments, controller.Assignment{Partition: a.Partition, Brokers: a.Replicas})
		}
		for _, c := range t.Configs {
			topic.Configs = append(topic.Configs, controller.ConfigValue{Name: c.Name, Value: c.Value})
		}
		request.Topics = append(request.Topics, topic)
	}
	sees := r.permits(acl.DescribeConfigs, acl.Topic)
	r.createTopics(request, func(topics []controller.CreatedTopic) {
		resp := kmsg.NewPtrCreateTopicsResponse()
		snap := s.deps.Catalog.Current()
		topics = append(topics, reserved...)
		for i := range topics {
			resp.Topics = append(resp.Topics, createdTopic(snap, &topics[i], r.version, sees(topics[i].Name)))
		}
		for name := range denied {
			out := kmsg.NewCreateTopicsResponseTopic()
			out.Topic, out.ErrorCode, out.ErrorMessage = name, kerr.TopicAuthorizationFailed.Code, &textDenied
			resp.Topics = append(resp.Topics, out)
		}
		r.respond(resp)
	})
}

var textDenied = "Authorization failed."

func createdTopic(snap *catalog.Snapshot, t *controller.CreatedTopic, version int16, configs bool) kmsg.CreateTopicsResponseTopic {
	out := kmsg.NewCreateTopicsResponseTopic()
	out.Topic = t.Name
	out.ErrorCode, out.ErrorMessage = refusal(t.Err)
	if t.Err != nil {
		out.NumPartitions, out.ReplicationFactor = -1, -1
		return out
	}
	out.TopicID = t.ID
	if !configs {
		out.ConfigErrorCode = kerr.TopicAuthorizationFailed.Code
		return out
	}
	out.NumPartitions, out.ReplicationFactor = t.Partitions, t.ReplicationFactor
	if version < 5 {
		return out
	}
	for _, e := range snap.Settings.DescribeTopic(t.Overrides, int(t.ReplicationFactor), nil) {
		c := kmsg.NewCreateTopicsResponseTopicConfig()
		c.Name, c.Value, c.Source, c.ReadOnly, c.IsSensitive = e.Name, e.Value, int8(e.Source), e.ReadOnly, e.Sensitive
		out.Configs = append(out.Configs, c)
	}
	return out
}
