package limits

import "fmt"

// ZooKeeper holds the limits of the ensemble and of the ZooKeeper listeners.
type ZooKeeper struct {
	// FrameBytesMax is the maximum request size (jute.maxbuffer). As in ZooKeeper, the default is
	// 0xfffff, and a larger request closes the connection without a response.
	FrameBytesMax int
	// ConnectionsMax is the maximum number of connections across all ZooKeeper listeners. Further
	// connections are accepted and closed immediately.
	ConnectionsMax int
	// ConnectionsPerAddressMax is the maximum number of connections from one client address
	// (maxClientCnxns). 0 means unlimited.
	ConnectionsPerAddressMax int
	// OutboxBytesMax limits the unsent responses and watch events of one connection. A client that
	// falls further behind is disconnected; it then reconnects and sets its watches again.
	OutboxBytesMax int
	// OutboxesBytesMax limits the unsent bytes across all connections. Beyond it, the connections
	// with the most unsent bytes are closed.
	OutboxesBytesMax int64
	// LargeFramesBytesMax limits the total size of requests over 64 KiB that are being received.
	// Beyond it, a connection with another large request is not read until earlier ones finish.
	LargeFramesBytesMax int64
	// PipelineMax is the maximum number of in-flight requests per connection. At the limit, the
	// connection is not read.
	PipelineMax int
	// AuthIDsMax is the maximum number of identities that one connection may add with addAuth.
	AuthIDsMax int
	// MultiOpsMax is the maximum number of operations in one multi.
	MultiOpsMax int

	// SessionsMax is the maximum number of sessions in the ensemble. Further sessions are rejected.
	SessionsMax int
	// WatchesMax is the maximum number of watches (watcher and path pairs) on this node.
	WatchesMax int
	// WatchesPerConnectionMax is the maximum number of watches per connection.
	WatchesPerConnectionMax int
	// SubscribersMax is the maximum number of in-process subscribers to tree changes.
	SubscribersMax int

	// TreeBytesMax is the maximum size of the znode tree, as estimated by package znode. The leader
	// rejects writes that would exceed it. A backup that is being restored is held next to the
	// current tree and has the same limit, so memory use can reach twice this value until the
	// restore is complete.
	TreeBytesMax int64
	// ProposalBytesMax is the maximum size of an encoded raft proposal: a request plus the fields
	// that the leader adds.
	ProposalBytesMax int
	// ProposalsMax is the maximum number of raft proposals from this node that may be in flight.
	// Further proposals fail with ErrFull.
	ProposalsMax int
	// ProposalsBytesMax limits the total encoded size of in-flight proposals.
	ProposalsBytesMax int64
	// ReadIndexesMax is the maximum number of pending read-index requests.
	ReadIndexesMax int
	// MailboxMax is the capacity of the message queue of the goroutine that runs raft on this node,
	// in messages.
	MailboxMax int

	// LogSegmentBytes is the size at which the raft log rolls to a new segment. The newest segment
	// is also kept in memory.
	LogSegmentBytes int
	// SnapshotEntries and SnapshotLogBytes are the number of raft entries and of log bytes after
	// which a new snapshot of the znode tree is taken. The raft log is then truncated up to the
	// snapshot before the new one.
	SnapshotEntries  uint64
	SnapshotLogBytes int64
	// BallastBytes is disk space reserved for the raft log, so that deletes and elections still
	// work on a full disk. It is capped at 1/32 of the device.
	BallastBytes int64
	// CatchUpEntries is the number of applied entries kept in memory for lagging followers.
	CatchUpEntries uint64
	// RaftMessageBytesMax is the maximum size of the entries in one raft message.
	RaftMessageBytesMax uint64
	// RaftInflightMax is the maximum number of unacknowledged append messages to one node.
	RaftInflightMax int
}

// proposalOverhead is the maximum number of bytes that a raft proposal adds to a client's request,
// for the originating node, the timestamp, the client's identities and framing.
const proposalOverhead = 64 << 10

func deriveZooKeeper(memory uint64) ZooKeeper {
	m := int64(min(memory, 1<<46))
	const frame = 0xfffff
	return ZooKeeper{
		FrameBytesMax:            frame,
		ConnectionsMax:           int(clamp(m>>17, 256, 65536)),
		ConnectionsPerAddressMax: 60,
		OutboxBytesMax:           int(clamp(m/64, 4*frame, 16<<20)),
		OutboxesBytesMax:         clamp(m/8, 24<<20, 1<<30),
		LargeFramesBytesMax:      clamp(m/32, 4*frame, 256<<20),
		PipelineMax:              1000,
		AuthIDsMax:               64,
		MultiOpsMax:              20000,

		SessionsMax:             int(clamp(m>>15, 1024, 1<<20)),
		WatchesMax:              int(clamp(m>>10, 1<<16, 1<<24)),
		WatchesPerConnectionMax: int(clamp(m>>11, 1<<15, 1<<22)),
		SubscribersMax:          64,

		TreeBytesMax:      clamp(m/4, 16<<20, 64<<30),
		ProposalBytesMax:  frame + proposalOverhead,
		ProposalsMax:      int(clamp(m>>15, 1024, 16384)),
		ProposalsBytesMax: clamp(m/32, 4<<20, 256<<20),
		ReadIndexesMax:    int(clamp(m>>15, 1024, 65536)),
		MailboxMax:        int(clamp(m>>13, 8192, 65536)),

		LogSegmentBytes:     2 << 20,
		SnapshotEntries:     100_000,
		SnapshotLogBytes:    clamp(m/16, 8<<20, 256<<20),
		BallastBytes:        clamp(m/16, 8<<20, 32<<20),
		CatchUpEntries:      5000,
		RaftMessageBytesMax: 1 << 20,
		RaftInflightMax:     64,
	}
}

func (z ZooKeeper) check(memory uint64) error {
	switch {
	case z.ProposalBytesMax < z.FrameBytesMax:
		return fmt.Errorf("the proposal size limit (%d bytes) is below the request size limit (%d bytes)", z.ProposalBytesMax, z.FrameBytesMax)
	case z.ProposalsBytesMax < int64(z.ProposalBytesMax):
		return fmt.Errorf("the limit for all in-flight proposals (%d bytes) is below the limit for one proposal (%d bytes)", z.ProposalsBytesMax, z.ProposalBytesMax)
	case z.OutboxBytesMax < z.FrameBytesMax:
		return fmt.Errorf("the send buffer limit per connection (%d bytes) is below the size of one response (%d bytes)", z.OutboxBytesMax, z.FrameBytesMax)
	case z.OutboxesBytesMax < int64(z.OutboxBytesMax):
		return fmt.Errorf("the limit for all send buffers (%d bytes) is below the limit for one connection (%d bytes)", z.OutboxesBytesMax, z.OutboxBytesMax)
	case z.TreeBytesMax <= 0 || uint64(z.TreeBytesMax) > memory:
		return fmt.Errorf("the tree size limit (%d bytes) must be positive and fit in memory", z.TreeBytesMax)
	case z.MailboxMax < z.ProposalsMax:
		return fmt.Errorf("the ensemble's mailbox capacity (%d) is below the limit on in-flight proposals (%d)", z.MailboxMax, z.ProposalsMax)
	case z.WatchesMax < z.WatchesPerConnectionMax:
		return fmt.Errorf("the total watch limit (%d) is below the limit per connection (%d)", z.WatchesMax, z.WatchesPerConnectionMax)
	case z.LogSegmentBytes <= 0 || z.SnapshotEntries == 0 || z.SnapshotLogBytes <= 0:
		return fmt.Errorf("the raft log segment size (%d bytes) and the snapshot thresholds (%d entries, %d bytes) must be positive", z.LogSegmentBytes, z.SnapshotEntries, z.SnapshotLogBytes)
	case z.BallastBytes < 0 || z.BallastBytes > 0 && z.BallastBytes < 2*int64(z.LogSegmentBytes):
		return fmt.Errorf("the disk reserve for the raft log (%d bytes) must be 0 or hold two segments of %d bytes", z.BallastBytes, z.LogSegmentBytes)
	case z.SessionsMax <= 0 || z.ConnectionsMax <= 0 || z.PipelineMax <= 0 || z.MultiOpsMax <= 0 || z.AuthIDsMax <= 0:
		return fmt.Errorf("the limits on sessions (%d), connections (%d), pipelined requests (%d), multi operations (%d) and identities (%d) must be positive",
			z.SessionsMax, z.ConnectionsMax, z.PipelineMax, z.MultiOpsMax, z.AuthIDsMax)
	case z.ReadIndexesMax <= 0 || z.SubscribersMax <= 0 || z.RaftInflightMax <= 0 || z.RaftMessageBytesMax == 0:
		return fmt.Errorf("the limits on read-index requests (%d), subscribers (%d), in-flight raft messages (%d) and raft message size (%d bytes) must be positive",
			z.ReadIndexesMax, z.SubscribersMax, z.RaftInflightMax, z.RaftMessageBytesMax)
	}
	return nil
}
