package nodeapi

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"slices"
	"time"

	"cairn/engine/doctor"
	"cairn/engine/ensemble"
	"cairn/engine/internal/health"
	"cairn/engine/internal/services/api"
	"cairn/engine/internal/services/history"
	"cairn/engine/strain"
)

func (n *Node) addStatusRoutes(t *api.Table) {
	route := func(id, path, summary string) api.Route {
		return api.Route{
			ID: id, Method: http.MethodGet, Path: path, Summary: summary, Tag: "Status", Access: api.Viewers, Description: "This works without a quorum.",
		}
	}
	api.Handle(t, route("getCluster", "/cluster", "Describe the cluster and its nodes"), n.describeCluster)
	api.Handle(t, route("getDoctor", "/doctor", "List problems and what to do about them"), n.diagnose)
	api.Handle(t, route("getMachine", "/machine", "Describe this node's disks, flash wear, memory and temperature"), n.describeMachine)
	api.Handle(t, route("getMetricHistory", "/machine/history", "Get this node's main metrics of the last 24 hours"), n.metricHistory)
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
		ID: n.ClusterID, Node: n.ID, Version: n.Version, Kafka: n.Broker != nil, ZooKeeper: n.ZooKeeper,
		Ready: true, Quorum: c.Serving, Leader: int32(c.Leader), Trouble: c.Trouble,
		Events: convert(c.Acts, func(a ensemble.Act) ClusterEvent { return ClusterEvent{api.Int64(a.At.UnixMilli()), a.What} }),
	}
	if err := n.Health.CheckReady(); err != nil {
		s.Ready, s.Trouble = false, cmp.Or(s.Trouble, err.Error())
	}
	conditions := <-summaries
	s.Nodes = convert(c.Members, func(m ensemble.ClusterMember) ClusterNode { return describeMember(m, conditions) })
	return s, nil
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
	Grade string `json:"grade" enum:"bad,note,ok"`
	Text  string `json:"text"`
}

func (n *Node) diagnose(context.Context, *struct{}) (DoctorReport, error) {
	findings := doctor.Diagnose(n.Health.Facts())
	return DoctorReport{
		Healthy:  !slices.ContainsFunc(findings, func(f doctor.Finding) bool { return f.Grade == doctor.Bad }),
		Findings: convert(findings, func(f doctor.Finding) Finding { return Finding{string(f.Grade), f.Text} }),
	}, nil
}

// NodeMachine describes the machine of one node. Values that the machine does not report are missing.
type NodeMachine struct {
	Node            int32        `json:"node"`
	MemoryTotal     api.Int64    `json:"memory_total_bytes,omitempty"`
	MemoryAvailable api.Int64    `json:"memory_available_bytes,omitempty"`
	MemoryOwn       api.Int64    `json:"memory_own_bytes,omitempty" doc:"The anonymous memory of cairn's process."`
	MemoryLimit     api.Int64    `json:"memory_limit_bytes,omitempty" doc:"The limit of its cgroup."`
	UnderVoltage    bool         `json:"under_voltage"`
	Disks           []NodeDisk   `json:"disks"`
	Flash           []NodeFlash  `json:"flash"`
	Sensors         []NodeSensor `json:"sensors"`
}

// NodeDisk is a file system that holds data of the node.
type NodeDisk struct {
	Path         string    `json:"path"`
	Total        api.Int64 `json:"total_bytes"`
	Free         api.Int64 `json:"free_bytes"`
	FlushSeconds float64   `json:"flush_seconds" doc:"The recent mean latency of fsync."`
}

// NodeFlash is the wear of a flash device.
type NodeFlash struct {
	Name            string    `json:"name"`
	Kind            string    `json:"kind"`
	LifeUsedPercent int32     `json:"life_used_percent,omitempty"`
	LifeLeftSeconds float64   `json:"life_left_seconds,omitempty" doc:"At the recent write rate."`
	Spare           string    `json:"spare,omitempty" doc:"The state of the spare blocks: normal, warning or urgent."`
	WrittenPerDay   api.Int64 `json:"written_bytes_per_day,omitempty"`
}

// NodeSensor is a temperature sensor.
type NodeSensor struct {
	Name      string  `json:"name"`
	Celsius   float64 `json:"celsius"`
	Throttles float64 `json:"throttles_at_celsius,omitempty"`
}

func (n *Node) describeMachine(context.Context, *struct{}) (NodeMachine, error) {
	m := n.Machine()
	return NodeMachine{
		Node: n.ID, UnderVoltage: m.UnderVoltage,
		MemoryTotal: api.Int64(m.Total), MemoryAvailable: api.Int64(m.Available), MemoryOwn: api.Int64(m.Own), MemoryLimit: api.Int64(m.Limit),
		Disks: convert(m.Disks, func(d strain.Disk) NodeDisk {
			return NodeDisk{d.Path, api.Int64(d.Total), api.Int64(d.Free), d.Flush.Seconds()}
		}),
		Flash: convert(m.Flash, func(f strain.Flash) NodeFlash {
			return NodeFlash{f.Name, f.Kind, int32(f.UsedPercent), f.Left.Seconds(), f.Spare, api.Int64(f.Load.Written)}
		}),
		Sensors: convert(m.Heat, func(h strain.Heat) NodeSensor { return NodeSensor{h.Sensor, h.Celsius, h.Slower} }),
	}, nil
}

// MetricHistory holds metrics in columns, as charts need them.
type MetricHistory struct {
	Node            int32          `json:"node"`
	IntervalSeconds int32          `json:"interval_seconds"`
	Times           []float64      `json:"times" doc:"The end of each interval, in Unix seconds. The last interval is still in progress."`
	Series          []MetricSeries `json:"series"`
}

// MetricSeries holds the values of one metric.
type MetricSeries struct {
	Name   string     `json:"name"`
	Unit   string     `json:"unit"`
	Values []*float32 `json:"values" doc:"One for each time, or null if it is unknown."`
}

func (n *Node) metricHistory(_ context.Context, in *struct {
	Minutes int32 `query:"minutes" default:"1440" minimum:"1" maximum:"1440" doc:"How far to look back."`
},
) (MetricHistory, error) {
	samples := n.History.Samples()
	now := n.Clock.Now()
	samples = slices.DeleteFunc(samples, func(s history.Sample) bool { return now.Mono-s.End > time.Duration(in.Minutes)*time.Minute })
	h := MetricHistory{Node: n.ID, IntervalSeconds: int32(history.Interval.Seconds())}
	h.Times = convert(samples, func(s history.Sample) float64 { return float64(now.Wall.Add(s.End-now.Mono).UnixMilli()) / 1000 })
	for i, m := range history.Metrics {
		values := make([]*float32, len(samples))
		for j := range samples {
			if v := &samples[j].Values[i]; !math.IsNaN(float64(*v)) && !math.IsInf(float64(*v), 0) {
				values[j] = v
			}
		}
		h.Series = append(h.Series, MetricSeries{m.Name, m.Unit, values})
	}
	return h, nil
}
