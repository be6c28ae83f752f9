package limits

import "fmt"

// Group holds the limits of consumer groups and of the group coordinator.
type Group struct {
	// GroupsMax is the maximum number of groups per partition of __consumer_offsets. Joins and
	// offset commits that would create another group are rejected.
	GroupsMax int
	// MembersMax is the maximum number of members per group, including pending members that have
	// received an id but not yet joined with it.
	MembersMax int
	// ProtocolsMax is the maximum number of assignors that one member may list.
	ProtocolsMax int
	// OffsetsMax is the maximum number of committed offsets per group.
	OffsetsMax int
	// GroupBytesMax is the maximum total size of one group's members, including their metadata and
	// assignments. All members of a group are stored in a single record.
	GroupBytesMax int64
	// BytesMax is the maximum memory for all groups on a node. It limits growth only: groups that
	// are already in the log are always loaded.
	BytesMax int64
	// ParkedMax is the maximum number of requests waiting at the coordinator: joins, syncs and
	// offset commits in progress.
	ParkedMax int
	// MailboxMax is the capacity of the message queue of the coordinator's event loop, in messages.
	MailboxMax int
	// AppendBytesMax is the maximum size of a batch that the group coordinator writes. A larger
	// append is split into several batches.
	AppendBytesMax int
	// LoadBytes is the size of each read from __consumer_offsets while the coordinator loads a
	// partition.
	LoadBytes int
	// OpenBatchBytesMax is the maximum decompressed size of one batch of __consumer_offsets.
	OpenBatchBytesMax int
}

func deriveGroup(memory uint64) Group {
	m := int64(min(memory, 1<<46))
	return Group{
		GroupsMax:         int(clamp(m>>13, 4096, 1<<20)),
		MembersMax:        int(clamp(m>>15, 1024, 1<<16)),
		ProtocolsMax:      64,
		OffsetsMax:        int(clamp(m>>11, 32<<10, 1<<20)),
		GroupBytesMax:     clamp(m/64, 2<<20, 64<<20),
		BytesMax:          clamp(m/8, 8<<20, 4<<30),
		ParkedMax:         int(clamp(m>>13, 8192, 1<<18)),
		MailboxMax:        int(clamp(m>>15, 2048, 16384)),
		AppendBytesMax:    512 << 10,
		LoadBytes:         256 << 10,
		OpenBatchBytesMax: int(clamp(m/16, 4<<20, 128<<20)),
	}
}

func (g Group) check(memory uint64) error {
	switch {
	case g.GroupsMax < 1 || g.MembersMax < 1 || g.ProtocolsMax < 1 || g.OffsetsMax < 1:
		return fmt.Errorf("the limits on groups (%d), members (%d), protocols (%d) and offsets (%d) must be positive", g.GroupsMax, g.MembersMax, g.ProtocolsMax, g.OffsetsMax)
	case g.BytesMax < g.GroupBytesMax || uint64(g.BytesMax) > memory/2:
		return fmt.Errorf("the limit for all groups (%d bytes) must be between the limit for one group (%d bytes) and half the memory", g.BytesMax, g.GroupBytesMax)
	case g.GroupBytesMax < 1<<20:
		return fmt.Errorf("the limit for one group (%d bytes) must be at least 1 MiB", g.GroupBytesMax)
	case g.ParkedMax < 1 || g.MailboxMax < 1:
		return fmt.Errorf("the coordinator's limits on waiting requests (%d) and mailbox messages (%d) must be positive", g.ParkedMax, g.MailboxMax)
	case g.AppendBytesMax < 16<<10 || g.LoadBytes < 16<<10 || uint64(g.OpenBatchBytesMax) > memory/2:
		return fmt.Errorf("the coordinator's append size (%d bytes) and read size (%d bytes) must be at least 16 KiB, and its decompressed batch size (%d bytes) at most half the memory", g.AppendBytesMax, g.LoadBytes, g.OpenBatchBytesMax)
	}
	return nil
}
