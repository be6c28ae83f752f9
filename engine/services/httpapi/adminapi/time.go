package adminapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	v1 "cairn/engine/api"
	"cairn/engine/control/clustertime/agreement"
	"cairn/engine/control/doctor"
	"cairn/engine/servicekit/route"
)

func (n routes) addTimeRoutes(t *route.Table) {
	route.Handle(t, route.Route{
		ID: "getClusterTime", Method: http.MethodGet, Path: "/cluster/time", Tag: "Nodes", Access: route.Viewers, Summary: "Get the cluster's time, and the clock of each node",
	}, n.describeTime)
	route.Handle(t, route.Route{
		ID: "setClusterTime", Method: http.MethodPut, Path: "/cluster/time", Tag: "Nodes", Access: route.Admins, Summary: "Set and confirm the cluster's time",
		Description: "Sets the clocks of the machines that run the cairn image, and overrules other clocks that differ. Downtime then counts towards expiry. The status is 409 if no node's clock shows the time.",
	}, func(ctx context.Context, in *timeRequest) (v1.ClusterTime, error) {
		return n.changeTime(ctx, in, n.Time.Set)
	})
	route.Handle(t, route.Route{
		ID: "confirmClusterTime", Method: http.MethodPost, Path: "/cluster/time/confirm", Tag: "Nodes", Access: route.Admins, Summary: "Confirm the time that a node's clock shows",
		Description: "Like PUT /cluster/time, but the status is 409 unless a node's clock already shows the time.",
	}, func(ctx context.Context, in *timeRequest) (v1.ClusterTime, error) {
		return n.changeTime(ctx, in, n.Time.Confirm)
	})
}

type timeRequest = struct{ Body v1.TimeConfirmation }

func (n routes) describeTime(context.Context, *struct{}) (v1.ClusterTime, error) {
	s := n.Time.Status()
	guessed := !s.GuessedSince.IsZero()
	if guessed {
		s.Guesses = append(s.Guesses, doctor.GuessedPeriod{From: s.GuessedSince, Until: s.Time})
	}
	return v1.ClusterTime{
		TimeMs: v1.Int64(s.Time.UnixMilli()), Source: cmp.Or(s.Source, "unknown"), UnconfirmedMs: v1.Int64(s.Unconfirmed.Milliseconds()),
		Clocks: route.Convert(s.Clocks, describeClock), Guessed: guessed,
		GuessedPeriods: route.Convert(s.Guesses, func(g doctor.GuessedPeriod) v1.GuessedPeriod {
			return v1.GuessedPeriod{FromMs: v1.Int64(g.From.UnixMilli()), UntilMs: v1.Int64(g.Until.UnixMilli()), CorrectionMs: v1.Int64(g.Correction.Milliseconds())}
		}),
	}, nil
}

func describeClock(c doctor.NodeClock) v1.NodeClock {
	out := v1.NodeClock{Node: int32(c.Node), AheadMs: v1.Int64(c.Ahead.Milliseconds()), Synchronised: c.Synchronised}
	switch {
	case !c.Plausible:
		out.NoVote = "implausible"
	case c.Stopped:
		out.NoVote = "stopped"
	case c.Overruled:
		out.NoVote = "overruled"
	}
	return out
}

func (n routes) changeTime(ctx context.Context, in *timeRequest, change func(context.Context, time.Time) error) (v1.ClusterTime, error) {
	at := time.UnixMilli(int64(in.Body.TimeMs)).UTC()
	if at.Year() < 1970 || at.Year() > 9999 {
		return v1.ClusterTime{}, route.Invalid("time_ms is %d, but must lie between the years 1970 and 9999", in.Body.TimeMs)
	}
	err := change(ctx, at)
	if errors.Is(err, agreement.ErrNoClock) {
		return v1.ClusterTime{}, route.WithStatus(http.StatusConflict, fmt.Errorf("cannot confirm %s: %w; first correct one of the clocks that `cairn cluster time` lists", at.Format(time.RFC3339), err))
	} else if err != nil {
		return v1.ClusterTime{}, route.WithStatus(http.StatusServiceUnavailable, err)
	}
	return n.describeTime(ctx, nil)
}
