package limits

import "fmt"

// ClientState holds the memory budgets for state that Kafka clients create on a node. The budget
// for consumer groups is Group.BytesMax.
type ClientState struct {
	// ProducerBytesMax bounds the producer state of all partitions on the node, in bytes.
	ProducerBytesMax int64
	// TransactionalIDBytesMax bounds the transactional ids that the node keeps in memory, in bytes.
	TransactionalIDBytesMax int64
	// UsersMax is the maximum number of user accounts. Each is stored as a znode, and the limit
	// keeps them from using up the size limit of the znode tree.
	UsersMax int
}

func deriveClientState(memory uint64) ClientState {
	return ClientState{
		ProducerBytesMax:        int64(min(memory/8, 512<<20)),
		TransactionalIDBytesMax: int64(min(memory/16, 256<<20)),
		UsersMax:                int(min(memory/(8<<10), 1<<20)),
	}
}

// producerSnapshotBytesMax returns the maximum size of a producer state snapshot. If all producers
// write to one partition, its snapshot holds all producer state of the node. On a follower, that
// state can reach twice ProducerBytesMax. The state takes no more space on disk than in memory.
func (c ClientState) producerSnapshotBytesMax() int { return int(c.ProducerBytesMax / 4 * 9) }

func (c ClientState) check(memory uint64) error {
	if c.ProducerBytesMax < 1 || c.TransactionalIDBytesMax < 1 || uint64(c.ProducerBytesMax+c.TransactionalIDBytesMax) > memory/4 {
		return fmt.Errorf("the budgets for producer state (%d bytes) and transactional ids (%d bytes) must be positive, and together at most a quarter of the memory",
			c.ProducerBytesMax, c.TransactionalIDBytesMax)
	}
	return nil
}
