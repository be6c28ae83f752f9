package limits

// Limits of the list of clients that `cairn security enable` shows. They are the same for every
// memory size.
const (
	// RecentClientsMax is the number of disconnected clients that each of a node's Kafka and
	// ZooKeeper servers remembers.
	RecentClientsMax = 256
	// UnauthorizedOperationsMax is the number of operations without an ACL that are remembered per
	// client.
	UnauthorizedOperationsMax = 4
	// RefusedClientsMax is the number of clients that one node lists.
	RefusedClientsMax = 200
	// RefusedClientsBytesMax is the size of that list, which must fit into one response between nodes.
	RefusedClientsBytesMax = 60 << 10
)
