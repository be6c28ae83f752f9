package api

// ScrubRequest is the body of a request to start a scrub.
type ScrubRequest struct {
	Topic      string `json:"topic,omitempty" doc:"Verify only this topic. The default is all files."`
	AcceptLoss bool   `json:"accept_loss,omitempty" doc:"Instead, discard the topic's corrupt records for which no reachable replica has an intact copy."`
	Znodes     bool   `json:"znodes,omitempty" doc:"With accept_loss and without a topic, clear the reports of lost znode writes and rolled-back raft logs."`
}

// ScrubStatus is the state of the scrub on all nodes.
type ScrubStatus struct {
	Nodes []NodeScrub `json:"nodes"`
}

// NodeScrub is the state of the scrub on one node.
type NodeScrub struct {
	Node        int32         `json:"node"`
	Error       string        `json:"error,omitempty" doc:"Why the node has not responded, or has refused the request. The other fields are then empty."`
	Running     bool          `json:"running"`
	Requested   bool          `json:"requested" doc:"An admin has started the running pass."`
	Passes      int32         `json:"passes" doc:"The requested passes that have ended since the node started."`
	Bytes       Int64         `json:"bytes" doc:"How much the current or the latest pass has verified."`
	BytesTotal  Int64         `json:"bytes_total"`
	Skipped     int32         `json:"skipped_partitions" doc:"The partitions that were offline or still corrupt."`
	CompletedMs Int64         `json:"completed_ms,omitempty" doc:"When the last pass over all files ended."`
	Damage      []DamagedFile `json:"damage" doc:"The unrepaired files, followed by the latest repairs."`
	Omitted     int32         `json:"omitted,omitempty" doc:"The number of further such files."`
	Accepted    []DamagedFile `json:"accepted" doc:"The losses that the last request with accept_loss has acknowledged."`
	Orphans     int32         `json:"orphans,omitempty" doc:"The number of logs whose partitions the cluster no longer has."`
	OrphanPath  string        `json:"orphan_path,omitempty" doc:"The directory of one such log."`
}

// DamagedFile is a file in which a node has found corruption.
type DamagedFile struct {
	Kind      string `json:"kind,omitempty" doc:"What the file holds."`
	Partition string `json:"partition,omitempty" doc:"The topic and the partition's number, such as sensors-0."`
	Path      string `json:"path"`
	Position  Int64  `json:"position" doc:"The byte at which the corruption starts, or 0 if that is unknown."`
	Cause     string `json:"cause"`
	State     string `json:"state" enum:"repairing,waiting,repaired,lost,unrepairable"`
	Detail    string `json:"detail,omitempty" doc:"How the file was repaired, what was lost, or what an admin has to do."`
}
