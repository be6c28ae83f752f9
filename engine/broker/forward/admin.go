package forward

import (
	"encoding/json"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/auth/acl"
	"cairn/engine/broker/controller"
)

// A Router implements the Kafka server's controller interface by forwarding requests to the
// active controller. Every broker must accept controller requests, because Kafka's tools send
// changes of a broker's settings to that broker, wherever the controller runs.
//
// If a request cannot be forwarded, because it exceeds the size limit of the peer protocol or gets
// no response, the result is NOT_CONTROLLER. The client then finds the controller itself.

// The requests that are forwarded, named after their Kafka APIs.
const (
	forwardCreateTopics     = "CreateTopics"
	forwardDeleteTopics     = "DeleteTopics"
	forwardCreatePartitions = "CreatePartitions"
	forwardAlterConfigs     = "AlterConfigs"
	forwardElectLeaders     = "ElectLeaders"
	forwardReassignments    = "AlterPartitionReassignments"
	forwardCreateACLs       = "CreateAcls"
	forwardDeleteACLs       = "DeleteAcls"
	forwardAlterQuotas      = "AlterClientQuotas"
)

// rpcForward is the name of all forwarded requests in the peer protocol.
const rpcForward = "forward"

type (
	// forwarded is the envelope of a forwarded request. Body is encoded as JSON.
	forwarded[Body any] struct {
		Forward struct {
			API  string `json:"API"`
			Body Body   `json:"Body"`
		} `json:"Forward"`
	}
	forwardResponse struct {
		Forward json.RawMessage `json:"Forward,omitempty"`
	}
	// elected is the response to ElectLeaders.
	elected struct {
		Results []controller.PartitionResult `json:"Results"`
		Err     *controller.Error            `json:"Err"`
	}
)

// forward runs request q on the local controller by calling own(). If that yields NOT_CONTROLLER,
// it sends q to the active controller. refusal() extracts the request-level error from a response.
func forward[Q, R any](f *Router, api string, q Q, own func(Q, func(R)), refusal func(R) *controller.Error, done func(R)) {
	var here R
	req := request[forwarded[Q], forwardResponse]{rpcForward,
		func(_ *controller.Controller, _ int32, _ forwarded[Q], respond func(forwardResponse, error)) {
			own(q, func(r R) {
				here = r
				if err := refusal(r); err != nil {
					respond(forwardResponse{}, err)
					return
				}
				respond(forwardResponse{}, nil)
			})
		}}
	var envelope forwarded[Q]
	envelope.Forward.API, envelope.Forward.Body = api, q
	callController(f, req, envelope, func(a forwardResponse, _ error) {
		var there R
		if a.Forward == nil || json.Unmarshal(a.Forward, &there) != nil {
			done(here)
			return
		}
		done(there)
	})
}

// handleForward serves a client request that another broker has forwarded.
func (f *Router) handleForward(_ int32, q forwarded[json.RawMessage], done func(forwardResponse, error)) {
	c, body := f.Local, q.Forward.Body
	switch q.Forward.API {
	case forwardCreateTopics:
		runForwarded(body, c.CreateTopics, done)
	case forwardDeleteTopics:
		runForwarded(body, c.DeleteTopics, done)
	case forwardCreatePartitions:
		runForwarded(body, c.CreatePartitions, done)
	case forwardAlterConfigs:
		runForwarded(body, c.AlterConfigs, done)
	case forwardReassignments:
		runForwarded(body, c.AlterReassignments, done)
	case forwardCreateACLs:
		runForwarded(body, c.CreateACLs, done)
	case forwardAlterQuotas:
		runForwarded(body, c.AlterQuotas, done)
	case forwardDeleteACLs:
		runForwarded(body, c.DeleteACLs, done)
	case forwardElectLeaders:
		runForwarded(body, electLeaders(c), done)
	default:
		done(forwardResponse{}, &controller.Error{Kind: kerr.UnsupportedVersion, Message: "this broker does not support the forwarded request " + q.Forward.API})
	}
}

func runForwarded[Q, R any](body json.RawMessage, request func(Q, func(R)), done func(forwardResponse, error)) {
	var q Q
	if err := json.Unmarshal(body, &q); err != nil {
		done(forwardResponse{}, &controller.Error{Kind: kerr.InvalidRequest, Message: err.Error()})
		return
	}
	request(q, func(r R) {
		out, err := json.Marshal(r)
		done(forwardResponse{out}, err)
	})
}

func electLeaders(c *controller.Controller) func(controller.ElectLeaders, func(elected)) {
	return func(q controller.ElectLeaders, done func(elected)) {
		c.ElectLeaders(q, func(results []controller.PartitionResult, err *controller.Error) { done(elected{results, err}) })
	}
}

// first returns a function that extracts the error of the first result. Checking one result is
// enough, because a node that is not the controller fails all of them with NOT_CONTROLLER.
func first[R any](of func(R) *controller.Error) func([]R) *controller.Error {
	return func(results []R) *controller.Error {
		if len(results) == 0 {
			return nil
		}
		return of(results[0])
	}
}

// CreateTopics implements kafkaserver.Controller.
func (f *Router) CreateTopics(q controller.CreateTopics, done func([]controller.CreatedTopic)) {
	forward(f, forwardCreateTopics, q, f.Local.CreateTopics, first(func(r controller.CreatedTopic) *controller.Error { return r.Err }), done)
}

// DeleteTopics implements kafkaserver.Controller.
func (f *Router) DeleteTopics(q controller.DeleteTopics, done func([]controller.DeletedTopic)) {
	forward(f, forwardDeleteTopics, q, f.Local.DeleteTopics, first(func(r controller.DeletedTopic) *controller.Error { return r.Err }), done)
}

// CreatePartitions implements kafkaserver.Controller.
func (f *Router) CreatePartitions(q controller.CreatePartitions, done func([]controller.TopicResult)) {
	forward(f, forwardCreatePartitions, q, f.Local.CreatePartitions, first(func(r controller.TopicResult) *controller.Error { return r.Err }), done)
}

// AlterConfigs implements kafkaserver.Controller.
func (f *Router) AlterConfigs(q controller.AlterConfigs, done func([]controller.ResourceResult)) {
	for i := range q.Resources {
		// Check key stores before forwarding, because only this node can read their files.
		if err := f.CheckKeyStores(&q.Resources[i]); err != nil {
			results := make([]controller.ResourceResult, len(q.Resources))
			for i, r := range q.Resources {
				results[i] = controller.ResourceResult{Type: r.Type, Name: r.Name, Err: err}
			}
			done(results)
			return
		}
	}
	forward(f, forwardAlterConfigs, q, f.Local.AlterConfigs, first(func(r controller.ResourceResult) *controller.Error { return r.Err }), done)
}

// AlterReassignments implements kafkaserver.Controller.
func (f *Router) AlterReassignments(q controller.AlterReassignments, done func([]controller.PartitionResult)) {
	forward(f, forwardReassignments, q, f.Local.AlterReassignments, first(func(r controller.PartitionResult) *controller.Error { return r.Err }), done)
}

// AlterQuotas implements kafkaserver.Controller.
func (f *Router) AlterQuotas(q controller.AlterQuotas, done func([]controller.QuotaResult)) {
	forward(f, forwardAlterQuotas, q, f.Local.AlterQuotas, first(func(r controller.QuotaResult) *controller.Error { return r.Err }), done)
}

// CreateACLs implements kafkaserver.ACLs.
func (f *Router) CreateACLs(q []acl.Binding, done func([]controller.ACLResult)) {
	forward(f, forwardCreateACLs, q, f.Local.CreateACLs, first(func(r controller.ACLResult) *controller.Error { return r.Err }), done)
}

// DeleteACLs implements kafkaserver.ACLs.
func (f *Router) DeleteACLs(q []acl.Filter, done func([]controller.DeletedACLs)) {
	forward(f, forwardDeleteACLs, q, f.Local.DeleteACLs, first(func(r controller.DeletedACLs) *controller.Error { return r.Err }), done)
}

// ElectLeaders implements kafkaserver.Controller.
func (f *Router) ElectLeaders(q controller.ElectLeaders, done func([]controller.PartitionResult, *controller.Error)) {
	refusal := func(e elected) *controller.Error {
		if e.Err != nil && errors.Is(e.Err, kerr.NotController) {
			return e.Err
		}
		return first(func(r controller.PartitionResult) *controller.Error { return r.Err })(e.Results)
	}
	forward(f, forwardElectLeaders, q, electLeaders(f.Local), refusal, func(e elected) { done(e.Results, e.Err) })
}
