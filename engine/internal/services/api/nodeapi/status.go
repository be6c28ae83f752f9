package nodeapi

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"cairn/engine/doctor"
	"cairn/engine/ensemble"
	"cairn/engine/internal/health"
	"cairn/engine/internal/services/api"
)

func statusRoute(id, path, summary string) api.Route {
	return api.Route{
		ID: id, Method: http.MethodGet, Path: path, Summary: summary, Tag: "Status", Access: api.Viewers, Description: "This works without a quorum.",
	}
}

func (n *Node) addStatusRoutes(t *api.Table) {
	api.Handle(t, statusRoute("getCluster", "/cluster", "Describe the cluster and its nodes"), n.describeCluster)
	api.Handle(t, statusRoute("getDoctor", "/doctor", "List problems and what to do about them"), n.diagnose)
}

// ClusterStatus is the cluster as one node sees it.
type ClusterStatus struct {
	ID        string         `json:"id"`
	Node      int32          `json:"node" doc:"The node that serves the request."`
	Version   string         `json:"version" doc:"That node's release."`
	Kafka     bool           `json:"kafka" doc:"Whether that node serves Kafka."`
	ZooKeeper bool           `json:"zookeeper" doc:"Whether that node serves ZooKeeper."`
	Ready     bool           `json:"ready" doc:"Whether that node can serve clients."`
	Quorum    bool           `json:"quorum"`
	Leader    int32          `json:"leader,omitempty" doc:"The raft leader, if it is known."`
	Trouble   string         `json:"trouble,omitempty" doc:"What is wrong with the ensemble, or why the node is not ready."`
	Nodes     []ClusterNode  `json:"nodes"`
	Events    []ClusterEvent `json:"events" doc:"The leader's recent automatic changes of membership."`
}

// ClusterNode is a member of the cluster.
type ClusterNode struct {
	ID      int32        `json:"id"`
	Role    string       `json:"role" doc:"participant or observer."`
	State   string       `json:"state" doc:"leader, follower, observer, joining, leaving or waiting."`
	Alive   bool         `json:"alive"`
	Behind  *api.Int64   `json:"behind,omitempty" doc:"How many raft entries the node lags behind the leader, if that is known."`
	Address string       `json:"address,omitempty" doc:"Where other nodes connect to it."`
	Version string       `json:"version,omitempty"`
	Summary *NodeSummary `json:"summary,omitempty" doc:"Missing if the node did not respond."`
}

// NodeSummary is what a node reports about itself.
type NodeSummary struct {
	ClockSynchronised bool      `json:"clock_synchronised"`
	ClockAhead        api.Int64 `json:"clock_ahead_ms" doc:"Compared with the node that serves the request."`
	DiskUsedPercent   int32     `json:"disk_used_percent" doc:"Of the fullest disk."`
	Replicas          int32     `json:"replicas"`
	Leaders           int32     `json:"leaders"`
	LogDirFailed      bool      `json:"log_dir_failed"`
	NeededBy          string    `json:"needed_by,omitempty" doc:"A partition that would have too few in-sync replicas without this node."`
	Kafka             string    `json:"kafka,omitempty" doc:"The address to which the listener is bound."`
	ZooKeeper         string    `json:"zookeeper,omitempty"`
	HTTP              string    `json:"http,omitempty"`
}

// ClusterEvent is something that the cluster has done automatically.
type ClusterEvent struct {
	Time api.Int64 `json:"time_ms"`
	Text string    `json:"text"`
}

func (n *Node) describeCluster(ctx context.Context, _ *struct{}) (ClusterStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, health.StatusTimeout)
	defer cancel()
	summaries := make(chan []health.Condition, 1)
	go func() { summaries <- n.Health.Conditions(ctx) }()
	c, err := n.Cluster.AwaitStatus(ctx)
	if err != nil {
		c = ensemble.Cluster{Trouble: "the ensemble does not respond: " + err.Error(), Members: []ensemble.ClusterMember{{Server: uint64(n.ID), Alive: true, Behind: -1}}}
	}
	s := ClusterStatus{
		ID: n.KafkaClusterID(), Node: n.ID, Version: n.Version, Kafka: n.Broker != nil, ZooKeeper: n.ZooKeeper,
		Ready: true, Quorum: c.Serving, Leader: int32(c.Leader), Trouble: c.Trouble,
		Events: api.Convert(c.Acts, func(a ensemble.Act) ClusterEvent { return ClusterEvent{api.Int64(a.At.UnixMilli()), a.What} }),
	}
	if err := n.Health.CheckReady(); err != nil {
		s.Ready, s.Trouble = false, cmp.Or(s.Trouble, err.Error())
	}
	conditions := <-summaries
	s.Nodes = api.Convert(c.Members, func(m ensemble.ClusterMember) ClusterNode { return describeMember(m, conditions) })
	return s, nil
}

// KafkaClusterID returns the cluster's ID, or "" if this node does not know it.
func (n *Node) KafkaClusterID() string {
	if n.Broker == nil {
		return ""
	}
	return n.Broker.Catalog().ClusterID
}

func describeMember(m ensemble.ClusterMember, conditions []health.Condition) ClusterNode {
	node := ClusterNode{ID: int32(m.Server), Role: m.Role, State: m.State, Alive: m.Alive, Address: m.Peer, Version: m.Build}
	if m.Behind >= 0 {
		node.Behind = new(api.Int64(m.Behind))
	}
	if i := slices.IndexFunc(conditions, func(c health.Condition) bool { return c.Server == m.Server }); i >= 0 {
		c := conditions[i]
		node.Summary = &NodeSummary{
			ClockSynchronised: c.KeptClock, ClockAhead: api.Int64(c.AheadMs), DiskUsedPercent: int32(c.DiskUsed), Replicas: int32(c.Partitions), Leaders: int32(c.Leads),
			LogDirFailed: c.LogDirFailed, NeededBy: c.Needed, Kafka: c.Kafka, ZooKeeper: c.ZooKeeper, HTTP: c.HTTP,
		}
	}
	return node
}

// DoctorReport is the diagnosis of the cluster and of one node.
type DoctorReport struct {
	Healthy  bool      `json:"healthy" doc:"Whether no finding is bad."`
	Findings []Finding `json:"findings" doc:"The most severe first."`
}

// Finding is one result of the diagnosis.
type Finding struct {
	Grade   string    `json:"grade" enum:"bad,note,ok"`
	Text    string    `json:"text"`
	Code    string    `json:"code" doc:"The kind of finding, which never changes."`
	Subject string    `json:"subject" doc:"What the finding is about, such as cluster, node/2 or connector/cloud."`
	Effect  string    `json:"effect,omitempty" doc:"What has happened to records of a connector."`
	Records api.Int64 `json:"records,omitempty" doc:"The number of those records, if it is known."`
}

func (n *Node) diagnose(context.Context, *struct{}) (DoctorReport, error) {
	findings := doctor.Diagnose(n.Health.Facts())
	return DoctorReport{
		Healthy:  !slices.ContainsFunc(findings, func(f doctor.Finding) bool { return f.Grade == doctor.Bad }),
		Findings: api.Convert(findings, FindingOf),
	}, nil
}

// FindingOf converts a finding of package doctor.
func FindingOf(f doctor.Finding) Finding {
	return Finding{string(f.Grade), f.Text, string(f.Code), f.Subject, f.Effect, api.Int64(f.Records)}
}
