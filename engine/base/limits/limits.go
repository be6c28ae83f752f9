package limits

import "fmt"

// Limits holds all limits of one node.
type Limits struct {
	// Memory is the total number of bytes that the process may use. The other limits are derived
	// from it.
	Memory uint64
	// GarbageBytesMax is roughly how much garbage may accumulate between two garbage collections.
	// If a fifth of the live heap is larger, that amount applies instead. A higher value costs
	// memory, and a lower value costs CPU time.
	GarbageBytesMax uint64

	Kafka     Kafka
	ZooKeeper ZooKeeper
	Storage   Storage
	Group     Group

	ClientState ClientState
}

// MemoryMin is the smallest memory size for which limits are derived. A node with less memory gets
// the limits for MemoryMin, and so risks being killed by the kernel's OOM killer. The node warns
// about that at startup.
const MemoryMin = 64 << 20

// Derive computes the limits for a process that may use the given number of bytes of memory.
func Derive(memory uint64) Limits {
	memory = max(memory, MemoryMin)
	return Limits{
		Memory:          memory,
		GarbageBytesMax: clamp(memory/16, 8<<20, 32<<20),

		Kafka:     deriveKafka(memory),
		ZooKeeper: deriveZooKeeper(memory),
		Storage:   deriveStorage(memory),
		Group:     deriveGroup(memory),

		ClientState: deriveClientState(memory),
	}
}

// Check returns an error for the first inconsistency between the limits. It exists so that changing
// one limit in a way that breaks another is caught early, instead of causing a crash.
func (l Limits) Check() error {
	if l.GarbageBytesMax < 4<<20 || l.GarbageBytesMax > l.Memory/4 {
		return fmt.Errorf("limits for %d MiB of memory: the garbage limit (%d bytes) must be between 4 MiB and a quarter of the memory", l.Memory>>20, l.GarbageBytesMax)
	}
	for _, check := range []func(uint64) error{l.Kafka.check, l.ZooKeeper.check, l.Storage.check, l.Group.check, l.ClientState.check} {
		if err := check(l.Memory); err != nil {
			return fmt.Errorf("limits for %d MiB of memory: %w", l.Memory>>20, err)
		}
	}
	if l.Kafka.FollowSessionPartitionsMax < followersMin*l.Storage.PartitionsMax {
		return fmt.Errorf("limits for %d MiB of memory: follower fetch sessions hold %d partitions, too few to replicate the %d partitions that this node may lead",
			l.Memory>>20, l.Kafka.FollowSessionPartitionsMax, l.Storage.PartitionsMax)
	}
	return nil
}

// followersMin is used to check the size of the followers' fetch session cache: the cache must have
// room for this many followers of every partition that the node may lead.
const followersMin = 4

// clamp limits v to the range from low to high.
func clamp[T int | int64 | uint64](v, low, high T) T { return min(max(v, low), high) }
