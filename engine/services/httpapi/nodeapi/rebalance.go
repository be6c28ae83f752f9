package nodeapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	v1 "cairn/engine/api"
	"cairn/engine/broker/controller"
	"cairn/engine/control/metastore"
	"cairn/engine/servicekit/route"
)

func (n *routes) addRebalanceRoutes(t *route.Table) {
	route.Handle(t, route.Route{
		ID: "getRebalance", Method: http.MethodGet, Path: "/rebalance", Tag: "Nodes", Access: route.Viewers,
		Summary: "List the replica moves in progress, and those that wait",
	}, n.describeRebalance)
	route.Handle(t, route.Route{
		ID: "setRebalance", Method: http.MethodPut, Path: "/rebalance", Tag: "Nodes", Access: route.Admins, Summary: "Pause or resume automatic rebalancing",
	}, n.controlRebalance)
}

// RebalanceStatus describes the automatic rebalancing of replicas.
type RebalanceStatus struct {
	Paused       bool               `json:"paused"`
	MovingCount  int32              `json:"moving_count"`
	MovingMax    int32              `json:"moving_max"`
	Moving       []RebalanceMove    `json:"moving" doc:"The first few moves in progress."`
	WaitingCount int32              `json:"waiting_count"`
	Waiting      []RebalanceWaiting `json:"waiting" doc:"The first few moves that have not started."`
	Absent       []RebalanceAbsence `json:"absent" doc:"The offline nodes and log directories that hold replicas."`
	Events       []v1.ClusterEvent  `json:"events" doc:"The controller's recent automatic actions."`
}

// RebalanceMove is a reassignment in progress.
type RebalanceMove struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Replicas  []int32 `json:"replicas"`
	Adding    []int32 `json:"adding"`
	Removing  []int32 `json:"removing"`
	InSync    []int32 `json:"in_sync"`
}

// RebalanceWaiting is a partition that needs a reassignment.
type RebalanceWaiting struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Replicas  []int32 `json:"replicas"`
	InSync    []int32 `json:"in_sync"`
	Wanted    int32   `json:"wanted_replicas"`
	Lost      []int32 `json:"lost" doc:"The nodes whose replica must be replaced."`
	Reason    string  `json:"reason" doc:"Why the move has not started."`
}

// RebalanceAbsence is an offline node or log directory.
type RebalanceAbsence struct {
	Node        int32   `json:"node"`
	Directory   string  `json:"directory,omitempty"`
	AwaySeconds float64 `json:"away_seconds"`
	LeftSeconds float64 `json:"left_seconds" doc:"The time until its replicas are replaced."`
}

var errNoKafka = errors.New("this node does not serve Kafka: run the command against a node that does")

func (n *routes) describeRebalance(ctx context.Context, _ *struct{}) (RebalanceStatus, error) {
	if n.Broker == nil {
		return RebalanceStatus{}, route.WithStatus(http.StatusNotImplemented, errNoKafka)
	}
	status, err := metastore.AwaitController(ctx, n.Broker.RebalanceStatus)
	if err != nil {
		return RebalanceStatus{}, route.WithStatus(http.StatusServiceUnavailable, err)
	}
	return rebalanceStatusOf(&status), nil
}

func rebalanceStatusOf(s *controller.RebalanceStatus) RebalanceStatus {
	ids := func(list []int32) []int32 { return append([]int32{}, list...) }
	return RebalanceStatus{
		Paused: s.Paused, MovingCount: int32(s.Moving), MovingMax: int32(s.MovesMax), WaitingCount: int32(s.Waiting),
		Moving: route.Convert(s.Moves, func(m controller.PartitionMove) RebalanceMove {
			return RebalanceMove{m.Topic, m.Partition, ids(m.Replicas), ids(m.Adding), ids(m.Removing), ids(m.InSync)}
		}),
		Waiting: route.Convert(s.Wanted, func(w controller.PartitionWanted) RebalanceWaiting {
			return RebalanceWaiting{w.Topic, w.Partition, ids(w.Replicas), ids(w.InSync), int32(w.Want), ids(w.Lost), w.Why}
		}),
		Absent: route.Convert(s.Absent, func(a controller.Absence) RebalanceAbsence {
			return RebalanceAbsence{a.Broker, a.Directory, float64(a.AwaySeconds), float64(a.LeftSeconds)}
		}),
		Events: route.Convert(s.Acts, func(a controller.Act) v1.ClusterEvent {
			return v1.ClusterEvent{Time: route.Int64(a.At.UnixMilli()), Text: fmt.Sprint(a.Count, " ", a.What)}
		}),
	}
}

func (n *routes) controlRebalance(ctx context.Context, in *struct{ Body v1.RebalanceControl }) (route.None, error) {
	if n.Broker == nil {
		return route.None{}, route.WithStatus(http.StatusNotImplemented, errNoKafka)
	}
	_, err := metastore.AwaitController(ctx, func(done func(struct{}, error)) {
		n.Broker.ControlRebalance(controller.RebalanceControl{Pause: in.Body.Paused}, func(err error) { done(struct{}{}, err) })
	})
	if err != nil {
		return route.None{}, route.WithStatus(http.StatusServiceUnavailable, err)
	}
	return route.None{}, nil
}
