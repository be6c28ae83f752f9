package api

// AuditKey is the cluster's public key.
type AuditKey struct {
	Key string `json:"key" doc:"An Ed25519 verifier key for signed notes (c2sp.org/signed-note)."`
}

// AuditOrigins is the result of starting new origins.
type AuditOrigins struct {
	Trails int32 `json:"trails" doc:"The number of partitions whose trail continues under a new origin."`
}

// Audit is the state of a topic's audit trails.
type Audit struct {
	Enabled    bool             `json:"enabled" doc:"New records are signed. The trails remain if auditing is turned off."`
	Key        string           `json:"key,omitempty"`
	Partitions []AuditPartition `json:"partitions" doc:"The partitions that have a checkpoint."`
}

// AuditPartition is the latest checkpoint of a partition.
type AuditPartition struct {
	Partition   int32      `json:"partition"`
	Checkpoint  string     `json:"checkpoint" doc:"The signed note. The other fields repeat it, and prove nothing."`
	Origin      string     `json:"origin"`
	Size        Int64      `json:"size" doc:"The number of records in the tree."`
	Root        string     `json:"root"`
	Offset      Int64      `json:"offset" doc:"The tree has the committed records below this offset."`
	StartOffset Int64      `json:"start_offset" doc:"Records below this offset can no longer be verified."`
	Trimmed     Int64      `json:"trimmed" doc:"Offsets that have left the trail other than by retention."`
	SignedMs    Int64      `json:"signed_ms"`
	Previous    *AuditLink `json:"previous,omitempty"`
}

// AuditLink names the last checkpoint of a partition's previous origin.
type AuditLink struct {
	Reason string `json:"reason" enum:"restored,truncated,changed"`
	Origin string `json:"origin"`
	Size   Int64  `json:"size"`
	Root   string `json:"root"`
}

// AuditTree is a partition's tree, as complete subtrees that hold all leaves in order.
type AuditTree struct {
	Checkpoint string         `json:"checkpoint"`
	Subtrees   []AuditSubtree `json:"subtrees"`
}

// AuditSubtree is a complete subtree.
type AuditSubtree struct {
	Level  int32  `json:"level" doc:"The subtree has 2^level leaves."`
	Offset Int64  `json:"offset" doc:"The offset of its first record."`
	Hash   string `json:"hash"`
}

// AuditProof is an inclusion proof or a consistency proof.
type AuditProof struct {
	Size       Int64    `json:"size" doc:"The size of the tree that the proof leads to."`
	Checkpoint string   `json:"checkpoint,omitempty" doc:"The checkpoint of that size, if it is the latest."`
	Hashes     []string `json:"hashes"`
	Index      *Int64   `json:"index,omitempty" doc:"The index of the record's leaf."`
	Leaf       string   `json:"leaf,omitempty" doc:"The record's leaf, in base64."`
}
