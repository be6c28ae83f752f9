package limits

import "time"

// Limits of retention holds.
const (
	// HoldMarksMax is the number of counts of lost records that one node stores. Beyond it, the oldest
	// are dropped, and those losses are reported as upper bounds.
	HoldMarksMax = 4096
	// HoldQueryPartitionsMax is the number of partitions in one request between brokers.
	HoldQueryPartitionsMax = 100
	// HoldWriteInterval is the least time between two writes of a hold's advancing positions.
	HoldWriteInterval = 10 * time.Second
)
