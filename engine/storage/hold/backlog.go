package hold

// Backlog describes what a hold has not delivered.
type Backlog struct {
	// Bytes is the size of the unsent records as the leaders store them. Offsets is the distance to
	// the last stable offsets, which includes transaction markers and aborted records.
	Bytes, Offsets int64
	// Lost is the number of unsent records that are deleted, and that Resume has not yet returned.
	// Shortly after DeleteRecords it may be an upper bound.
	Lost int64
	// AvailableBytes is how much more the fullest node can write before unsent records are deleted
	// or writes are refused, or -1 if that is unknown.
	AvailableBytes int64
	// Topics has the selected topics and the deleted topics with a loss, sorted by name.
	Topics []TopicBacklog
	// Partial is true if a partition has no leader, or if a node did not respond.
	Partial bool
}

// TopicBacklog is one topic's share of a Backlog.
type TopicBacklog struct {
	Name                 string
	Bytes, Offsets, Lost int64
}
