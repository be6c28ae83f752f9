package api

import "time"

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
	Problem   string         `json:"trouble,omitempty" doc:"What is wrong with the cluster, or why the node is not ready."`
	Nodes     []ClusterNode  `json:"nodes"`
	Events    []ClusterEvent `json:"events" doc:"The leader's recent automatic changes of membership."`
}

// ClusterNode is a member of the cluster.
type ClusterNode struct {
	ID      int32        `json:"id"`
	Role    string       `json:"role" doc:"participant or observer."`
	State   string       `json:"state" doc:"leader, follower, observer, joining, leaving or waiting."`
	Witness bool         `json:"witness,omitempty" doc:"The node stores no partitions."`
	Alive   bool         `json:"alive"`
	Behind  *Int64       `json:"behind,omitempty" doc:"How many raft entries the node lags behind the leader, if that is known."`
	Address string       `json:"address,omitempty" doc:"Where other nodes connect to it."`
	Version string       `json:"version,omitempty"`
	Summary *NodeSummary `json:"summary,omitempty" doc:"Missing if the node did not respond."`
}

// NodeSummary is what a node reports about itself.
type NodeSummary struct {
	ClockSynchronised bool   `json:"clock_synchronised"`
	ClockAhead        Int64  `json:"clock_ahead_ms" doc:"Compared with the node that serves the request."`
	DiskUsedPercent   int32  `json:"disk_used_percent" doc:"Of the fullest disk."`
	Replicas          int32  `json:"replicas"`
	Leaders           int32  `json:"leaders"`
	LogDirFailed      bool   `json:"log_dir_failed"`
	NeededBy          string `json:"needed_by,omitempty" doc:"A partition that would have too few in-sync replicas without this node."`
	Kafka             string `json:"kafka,omitempty" doc:"The address to which the listener is bound."`
	ZooKeeper         string `json:"zookeeper,omitempty"`
	HTTP              string `json:"http,omitempty"`
}

// ClusterEvent is something that the cluster has done automatically.
type ClusterEvent struct {
	Time Int64  `json:"time_ms"`
	Text string `json:"text"`
}

// DoctorReport is the diagnosis of the cluster and of one node.
type DoctorReport struct {
	Healthy  bool      `json:"healthy" doc:"Whether no finding is bad."`
	Findings []Finding `json:"findings" doc:"The most severe first."`
}

// Finding is one result of the diagnosis.
type Finding struct {
	Grade   string `json:"grade" enum:"bad,note,ok"`
	Text    string `json:"text"`
	Code    string `json:"code" doc:"The kind of finding, which never changes."`
	Subject string `json:"subject" doc:"What the finding is about, such as cluster, node/2 or connector/cloud."`
	Effect  string `json:"effect,omitempty" doc:"What has happened to records of a connector."`
	Records Int64  `json:"records,omitempty" doc:"The number of those records, if it is known."`
	Worsens bool   `json:"worsens,omitempty" doc:"The note is about a missing protection or stopped work, and becomes bad if it lasts."`
	Remedy  Remedy `json:"remedy,omitzero" required:"false"`
}

// Remedy says what to do about a finding.
type Remedy struct {
	Page    string `json:"page,omitempty" doc:"The page of the web console that shows or corrects the cause, such as /connectors/cloud."`
	Command string `json:"command,omitempty" doc:"The command that takes the action, or else shows the details, quoted for a POSIX shell."`
	Action  string `json:"action,omitempty" doc:"acknowledge, resume or restart."`
	Path    string `json:"path,omitempty" doc:"A POST request without a body to this path below /api/v1 takes the action."`
}

// Acknowledge is the Remedy.Action that clears a finding about something that has already happened.
const Acknowledge = "acknowledge"

// NodeDrain is the progress of a drain.
type NodeDrain struct {
	Node    int32  `json:"node"`
	Left    bool   `json:"left" doc:"The node is no longer a member. Its next start deletes its data."`
	Waiting string `json:"waiting,omitempty" doc:"What the drain is waiting for."`
}

// RestoreResult describes a completed restore.
type RestoreResult struct {
	Notes []string `json:"notes" doc:"What the admin should know, such as a reduced replication factor."`
}

// NodeCondition is a node's summary of its own state. The response to GET /cluster/nodes, which is
// outside Prefix, has one for each node that responded.
type NodeCondition struct {
	Server uint64 `json:"server"`
	// Clock is the node's wall time.
	Clock time.Time `json:"clock"`
	// KeptClock means that the clock is synchronised or trusted by the operator.
	KeptClock bool `json:"clock_kept"`
	// AheadMs is how many milliseconds the described node's clock is ahead of the clock of the node
	// that served the HTTP request.
	AheadMs int64 `json:"clock_ahead_ms"`
	// DiskUsed is the usage of the node's fullest disk, in percent.
	DiskUsed int `json:"disk_used_percent"`
	// Partitions is the number of replicas on the node, and Leads is how many of them are leaders.
	Partitions int `json:"partitions"`
	Leads      int `json:"leads"`
	// Kafka and ZooKeeper are the addresses of the node's client listeners, or empty if there are
	// none. If the node has several Kafka listeners, one on the network is preferred, and then one
	// without authentication.
	Kafka     string `json:"kafka,omitempty"`
	ZooKeeper string `json:"zookeeper,omitempty"`
	// HTTP is the address of the HTTP listener.
	HTTP string `json:"http,omitempty"`
	// Needed names a partition that would have too few in-sync replicas without this node, if any.
	// It counts on a suspended node, for which a rolling restart waits by itself. NeededNow does not.
	Needed    string `json:"needed,omitempty"`
	NeededNow string `json:"needed_now,omitempty"`
	// LogDirFailed means that a log directory is offline until the node restarts.
	LogDirFailed bool `json:"log_dir_failed,omitempty"`
}
