package limits

import "time"

// Limits of audit trails.
const (
	// AuditInterval is the least time between two of a node's periodic rounds of checkpoints.
	AuditInterval = time.Minute
	// AuditUnsignedMax is the number of unsigned offsets at which a partition is signed early.
	AuditUnsignedMax = 1 << 20
	// AuditStepBytes is how much of a partition is hashed for one checkpoint. A longer backlog takes
	// several checkpoints, so that it does not delay other partitions.
	AuditStepBytes = 128 << 20
	// AuditWritePartitionsMax is the number of partitions whose checkpoints share one transaction.
	AuditWritePartitionsMax = 32
)

// AuditSubtrees returns the number of subtrees into which the retained records of a partition are
// divided, if the cluster audits so many partitions. A proof reads the records of one subtree, and
// each subtree takes about 40 bytes on every node.
func AuditSubtrees(partitions int) int { return min(max(8192/max(partitions, 1), 4), 128) }
