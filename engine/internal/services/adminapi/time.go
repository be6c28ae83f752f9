package adminapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	v1 "cairn/engine/api"
	"cairn/engine/doctor"
	"cairn/engine/internal/control/clustertime/agreement"
	"cairn/engine/internal/servicekit/api"
)

func (n routes) addTimeRoutes(t *api.Table) {
	api.Handle(t, api.Route{
		ID: "getClusterTime", Method: http.MethodGet, Path: "/cluster/time", Tag: "Nodes", Access: api.Viewers, Summary: "Get the cluster's time, and the clock of each node",
	}, n.describeTime)
	api.Handle(t, api.Route{
		ID: "confirmClusterTime", Method: http.MethodPost, Path: "/cluster/time/confirm", Tag: "Nodes", Access: api.Admins, Summary: "Confirm a step of the clock",
		Description: "Data that has expired by the confirmed time is then deleted. The status is 409 if most nodes agree on another time, or if no node's clock shows the time.",
	}, n.confirmTime)
}

func (n routes) describeTime(context.Context, *struct{}) (v1.ClusterTime, error) {
	s := n.Time.Status()
	return v1.ClusterTime{
		TimeMs: v1.Int64(s.Time.UnixMilli()), Source: cmp.Or(s.Source, "unknown"), UnconfirmedMs: v1.Int64(s.Unconfirmed.Milliseconds()),
		Clocks: api.Convert(s.Clocks, func(c doctor.NodeClock) v1.NodeClock {
			return v1.NodeClock{Node: int32(c.Node), AheadMs: v1.Int64(c.Ahead.Milliseconds()), Synchronised: c.Synchronised}
		}),
	}, nil
}

func (n routes) confirmTime(ctx context.Context, in *struct{ Body v1.TimeConfirmation }) (v1.ClusterTime, error) {
	at := time.UnixMilli(int64(in.Body.TimeMs)).UTC()
	if at.Year() < 1970 || at.Year() > 9999 {
		return v1.ClusterTime{}, api.Invalid("time_ms is %d, but must lie between the years 1970 and 9999", in.Body.TimeMs)
	}
	err := n.Time.Confirm(ctx, at)
	if errors.Is(err, agreement.ErrOutvoted) || errors.Is(err, agreement.ErrNoClock) {
		return v1.ClusterTime{}, api.WithStatus(http.StatusConflict, fmt.Errorf("cannot confirm %s: %w; correct the clocks, which `cairn cluster time` lists", at.Format(time.RFC3339), err))
	} else if err != nil {
		return v1.ClusterTime{}, api.WithStatus(http.StatusServiceUnavailable, err)
	}
	return n.describeTime(ctx, nil)
}
