package kafkaserver

import (
	"cairn/engine/broker/controller"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// IncrementalAlterConfigs (44), versions 0 and 1: sets, deletes, appends to or subtracts from
// individual settings of topics, brokers and groups. The changes to each resource are atomic, and
// are in effect when the response is sent.

func (s *Server) handle44IncrementalAlterConfigs(r *request) {
	req := r.body.(*kmsg.IncrementalAlterConfigsRequest)
	request := controller.AlterConfigs{Incremental: true, ValidateOnly: req.ValidateOnly}
	var denied []controller.ResourceResult
	for i := range req.Resources {
		res := &req.Resources[i]
		change := controller.ResourceChange{Type: controller.ResourceType(res.ResourceType), Name: res.ResourceName}
		for _, c := range res.Configs {
			change.Changes = append(change.Changes, controller.ConfigChange{Name: c.Name, Op: controller.ConfigOp(c.Op), Value: c.Value})
		}
		if err := r.mayAlterSettings(&change); err != nil {
			denied = append(denied, controller.ResourceResult{Type: change.Type, Name: change.Name, Err: controller.AsError(err)})
			continue
		}
		request.Resources = append(request.Resources, change)
	}
	s.deps.Controller.AlterConfigs(request, func(results []controller.ResourceResult) {
		resp := kmsg.NewPtrIncrementalAlterConfigsResponse()
		for _, res := range append(results, denied...) {
			out := kmsg.NewIncrementalAlterConfigsResponseResource()
			out.ResourceType, out.ResourceName = kmsg.ConfigResourceType(res.Type), res.Name
			out.ErrorCode, out.ErrorMessage = refusal(res.Err)
			resp.Resources = append(resp.Resources, out)
		}
		r.respond(resp)
	})
}
