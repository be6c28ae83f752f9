package nodeapi

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	v1 "cairn/engine/api"
	"cairn/engine/control/doctor"
	"cairn/engine/control/health"
	"cairn/engine/ensemble"
	"cairn/engine/servicekit/route"
)

func statusRoute(id, path, summary string) route.Route {
	return route.Route{
		ID: id, Method: http.MethodGet, Path: path, Summary: summary, Tag: "Status", Access: route.Viewers, Description: "This works without a quorum.",
	}
}

func (n *routes) addStatusRoutes(t *route.Table) {
	route.Handle(t, statusRoute("getCluster", "/cluster", "Describe the cluster and its nodes"), n.describeCluster)
	route.Handle(t, statusRoute("getDoctor", "/doctor", "List problems and what to do about them"), n.diagnose)
	route.Handle(t, statusRoute("listResolvedFindings", "/findings/resolved", "List the problems that have ended in the last seven days"), n.listResolved)
}

func (n *routes) describeCluster(ctx context.Context, _ *struct{}) (v1.ClusterStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, health.StatusTimeout)
	defer cancel()
	summaries := make(chan []v1.NodeCondition, 1)
	go func() { summaries <- n.Health.Conditions(ctx) }()
	c, err := n.Cluster.AwaitStatus(ctx)
	if err != nil {
		c = ensemble.Cluster{Problem: "the node does not respond: " + err.Error(), Members: []ensemble.ClusterMember{{Server: uint64(n.id), Alive: true, Behind: -1}}}
	}
	s := v1.ClusterStatus{
		ID: n.KafkaClusterID(), Node: n.id, Version: n.version, Kafka: n.Broker != nil, ZooKeeper: n.ZooKeeper != nil,
		Ready: true, Quorum: c.Serving, Leader: int32(c.Leader), Problem: c.Problem,
		Events: route.Convert(c.Acts, func(a ensemble.Act) v1.ClusterEvent {
			return v1.ClusterEvent{Time: route.Int64(a.At.UnixMilli()), Text: a.What}
		}),
	}
	if err := n.Health.CheckReady(); err != nil {
		s.Ready, s.Problem = false, cmp.Or(s.Problem, err.Error())
	}
	conditions := <-summaries
	s.Nodes = route.Convert(c.Members, func(m ensemble.ClusterMember) v1.ClusterNode { return describeMember(m, conditions) })
	return s, nil
}

func describeMember(m ensemble.ClusterMember, conditions []v1.NodeCondition) v1.ClusterNode {
	node := v1.ClusterNode{ID: int32(m.Server), Role: m.Role, State: m.State, Witness: m.Witness, Alive: m.Alive, Address: m.Peer, Version: m.Build}
	if m.Behind >= 0 {
		node.Behind = new(route.Int64(m.Behind))
	}
	if i := slices.IndexFunc(conditions, func(c v1.NodeCondition) bool { return c.Server == m.Server }); i >= 0 {
		c := conditions[i]
		node.Summary = &v1.NodeSummary{
			ClockSynchronised: c.KeptClock, ClockAhead: route.Int64(c.AheadMs), DiskUsedPercent: int32(c.DiskUsed), Replicas: int32(c.Partitions), Leaders: int32(c.Leads),
			LogDirFailed: c.LogDirFailed, NeededBy: cmp.Or(c.NeededNow, c.Needed), Kafka: c.Kafka, ZooKeeper: c.ZooKeeper, HTTP: c.HTTP,
		}
	}
	return node
}

func (n *routes) diagnose(context.Context, *struct{}) (v1.DoctorReport, error) {
	findings := n.Health.Diagnose(n.Health.Facts())
	return v1.DoctorReport{
		Healthy:  !slices.ContainsFunc(findings, func(f doctor.Finding) bool { return f.Grade == doctor.Bad }),
		Findings: route.Convert(findings, route.FindingOf),
	}, nil
}
