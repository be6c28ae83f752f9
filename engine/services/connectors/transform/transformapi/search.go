package transformapi

import (
	"context"
	"errors"
	"net/http"

	"cairn/engine/servicekit/records"
	"cairn/engine/servicekit/route"
	"cairn/engine/services/connectors/transform"
)

// JQ returns the filter for searches. It admits the same callers as a preview.
func JQ(node *transform.Node) records.JQ { return routes{node: node}.predicate }

func (c routes) predicate(ctx context.Context, topic, expr string) (records.Predicate, error) {
	caller := c.caller(ctx)
	if !caller.MayRunSteps() {
		return nil, problemOf(c.node.Enroll(ctx, caller))
	}
	run := c.node.Predicate(caller, topic, expr)
	return func(ctx context.Context, f func(records.Test) error) (*records.Warnings, error) {
		warnings, err := run(ctx, f)
		if fault, ok := errors.AsType[transform.FilterError](err); ok {
			p := route.Errorf(http.StatusBadRequest, "invalid_filter", "%v", fault)
			p.Details = []route.ProblemDetail{{Location: "query.jq", Message: string(fault)}}
			return nil, p
		}
		return warnings, err
	}, nil
}
