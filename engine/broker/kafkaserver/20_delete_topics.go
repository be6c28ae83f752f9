package kafkaserver

import (
	"cairn/engine/auth/acl"
	"cairn/engine/broker/controller"
	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DeleteTopics (20), versions 0 to 6: deletes topics by name or, from version 6 on, by id.
//
// The response is sent once the topics are gone from the cluster metadata, so a topic of the same
// name can be created immediately. With delete.topic.enable=false, versions below 3 get
// INVALID_REQUEST, because they do not know TOPIC_DELETION_DISABLED.

func (s *Server) handle20DeleteTopics(r *request) {
	req := r.body.(*kmsg.DeleteTopicsRequest)
	request := controller.DeleteTopics{Timeout: millis(req.TimeoutMillis)}
	for i := range req.TopicNames {
		request.Topics = append(request.Topics, controller.TopicRef{Name: &req.TopicNames[i]})
	}
	for i := range req.Topics {
		request.Topics = append(request.Topics, controller.TopicRef{Name: req.Topics[i].Topic, ID: catalog.UUID(req.Topics[i].TopicID)})
	}
	var denied []controller.DeletedTopic
	if !r.permitsCluster(acl.Delete) {
		request.Topics, denied = r.deletable(request.Topics)
	}
	request.Topics, denied = r.keepProtected(request.Topics, denied)
	r.deleteTopics(request, func(topics []controller.DeletedTopic) {
		resp := kmsg.NewPtrDeleteTopicsResponse()
		for _, t := range append(topics, denied...) {
			out := kmsg.NewDeleteTopicsResponseTopic()
			out.Topic, out.TopicID = t.Name, t.ID
			out.ErrorCode, out.ErrorMessage = refusal(t.Err)
			if r.version < 3 && out.ErrorCode == kerr.TopicDeletionDisabled.Code {
				out.ErrorCode = kerr.InvalidRequest.Code
			}
			resp.Topics = append(resp.Topics, out)
		}
		r.respond(resp)
	})
}

// deletable returns the topics that the client may delete, and error results for the rest. A topic
// that this node does not know gets an unknown-topic error, if the client may describe it. Such a
// topic is not forwarded to the controller: the controller's metadata may be newer and contain the
// topic, which would then be deleted without an authorization check.
func (r *request) deletable(topics []controller.TopicRef) (may []controller.TopicRef, denied []controller.DeletedTopic) {
	snap := r.conn.server.deps.Catalog.Current()
	for _, t := range topics {
		byID := t.Name == nil
		if byID == t.ID.IsZero() {
			// The entry has both a name and an id, or neither. It is safe to forward, because the
			// controller rejects such an entry.
			may = append(may, t)
			continue
		}
		response := controller.DeletedTopic{Name: t.Name, ID: t.ID, Err: &controller.Error{Kind: kerr.TopicAuthorizationFailed}}
		found, code := r.findTopic(snap, orEmpty(t.Name), t.ID, byID, acl.Describe)
		switch {
		case found != nil && r.may(acl.Delete, acl.Topic, found.Name):
			may = append(may, t)
			continue
		case found != nil:
			response.Name = &found.Name
		case code != kerr.TopicAuthorizationFailed.Code:
			response.Err.Kind = kerr.TypedErrorForCode(code)
		}
		denied = append(denied, response)
	}
	return may, denied
}
