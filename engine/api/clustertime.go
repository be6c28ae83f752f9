package api

// ClusterTime is the time that a node uses for timestamps and for expiry.
type ClusterTime struct {
	TimeMs         Int64           `json:"time_ms"`
	Source         string          `json:"source" enum:"majority,ntp,admin,running-time,unknown" doc:"What confirms the time; running-time means that nothing does. While it is unknown, nothing is deleted by age."`
	UnconfirmedMs  Int64           `json:"unconfirmed_ms" doc:"The sum of the steps that the time has followed, but that do not count towards expiry."`
	Clocks         []NodeClock     `json:"clocks" doc:"The clocks of the nodes that have responded, starting with this node."`
	Guessed        bool            `json:"guessed" doc:"No clock has kept the time, so it continues from the last known time."`
	GuessedPeriods []GuessedPeriod `json:"guessed_periods" doc:"The periods whose timestamps may be wrong, oldest first. While the time is a guess, the last one ends now."`
}

// GuessedPeriod is a range of timestamps that may be wrong.
type GuessedPeriod struct {
	FromMs       Int64 `json:"from_ms"`
	UntilMs      Int64 `json:"until_ms"`
	CorrectionMs Int64 `json:"correction_ms" doc:"How far the time was then corrected. Negative if it was set back, and 0 while the period lasts."`
}

// NodeClock is the clock of a node's machine.
type NodeClock struct {
	Node         int32  `json:"node"`
	AheadMs      Int64  `json:"ahead_ms" doc:"How far the clock is ahead of the cluster's time. Negative if it is behind."`
	Synchronised bool   `json:"synchronised" doc:"The kernel reports the clock as synchronised, or the node was started with --clock trusted."`
	NoVote       string `json:"no_vote,omitempty" enum:"implausible,stopped,overruled" doc:"Why the clock has no vote."`
}

// TimeConfirmation is an admin's statement of the present time.
type TimeConfirmation struct {
	TimeMs Int64 `json:"time_ms" doc:"The present time. The clock of a reachable node must show it within five minutes, unless the request sets that clock."`
}
