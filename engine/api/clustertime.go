package api

// ClusterTime is the time that a node uses for timestamps and for expiry.
type ClusterTime struct {
	TimeMs        Int64       `json:"time_ms"`
	Source        string      `json:"source" enum:"majority,ntp,admin,running-time,unknown" doc:"What the time rests on. While it is unknown, nothing is deleted by age."`
	UnconfirmedMs Int64       `json:"unconfirmed_ms" doc:"The sum of the steps that the time has followed, but that do not count towards expiry."`
	Clocks        []NodeClock `json:"clocks" doc:"The clocks of the nodes that have responded, starting with this node."`
}

// NodeClock is the clock of a node's machine.
type NodeClock struct {
	Node         int32 `json:"node"`
	AheadMs      Int64 `json:"ahead_ms" doc:"How far the clock is ahead of the cluster's time. Negative if it is behind."`
	Synchronised bool  `json:"synchronised" doc:"The kernel reports the clock as synchronised, or the node was started with --clock trusted."`
}

// TimeConfirmation is an admin's statement of the present time.
type TimeConfirmation struct {
	TimeMs Int64 `json:"time_ms" doc:"The present time. The clock of a reachable node must show it, within five minutes."`
}
