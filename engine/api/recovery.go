package api

// RecoveryPlan says what a recovery from quorum loss, or a rejoin, would do on one node.
type RecoveryPlan struct {
	Node     int32  `json:"node"`
	Ensemble string `json:"ensemble" doc:"An ID that changes with a recovery or a rejoin."`
	Quorum   bool   `json:"quorum" doc:"Whether the node has a leader."`

	RecoveryRefusal string `json:"recovery_refusal,omitempty" doc:"Why the cluster cannot be recovered from this node."`
	RejoinRefusal   string `json:"rejoin_refusal,omitempty" doc:"Why this node cannot rejoin."`
	Fence           string `json:"fence,omitempty" doc:"Set if the cluster was recovered without this node."`

	Absent []RecoveryNode `json:"absent" doc:"The members that do not respond. They must be off during a recovery."`
	Rivals []RecoveryNode `json:"rivals" doc:"The members that now belong to another cluster with a leader."`
	Newest *RecoveryNode  `json:"newest,omitempty" doc:"The member with a newer log than this node's."`
	Losses []string       `json:"losses" doc:"What a recovery may lose, for people."`
}

// RecoveryNode is another member.
type RecoveryNode struct {
	Node int32  `json:"node"`
	Host string `json:"host"`
}

// RecoveryRequest confirms a recovery.
type RecoveryRequest struct {
	Off []int32 `json:"off" doc:"The nodes that are switched off. It must include every absent one."`
}
