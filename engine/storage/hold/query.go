package hold

// QueryName is the name of Query among the requests between brokers. Releases without holds
// respond with UNSUPPORTED_VERSION.
const QueryName = "unsent records"

// Query asks a broker about partitions that it leads.
type Query struct {
	// Hold is the hold's ID.
	Hold      int64      `json:"Hold"`
	Positions []Position `json:"Positions,omitempty"`
	// Count makes the broker count any deleted records that have no mark yet, before it responds.
	Count bool `json:"Count,omitempty"`
}

// Report is the response to a Query.
type Report struct {
	// Partitions has an element for each of the query's positions.
	Partitions []Unsent `json:"Partitions,omitempty"`
	// AvailableBytes is how much more the broker can write before its disk budget reaches unsent
	// records. It is -1 if the broker has no held partition, or if the query has positions.
	AvailableBytes int64 `json:"RoomBytes"`
}

// Unsent describes what follows a position in its partition.
type Unsent struct {
	// Led is false if the broker does not lead the partition. The other fields are then zero.
	Led     bool  `json:"Led"`
	Bytes   int64 `json:"Bytes"`
	Offsets int64 `json:"Offsets"`
	// Start is the mark at the log start offset, or at the position if that is higher.
	Start Mark `json:"Start"`
}
