package api

// ClusterEncryption describes the encryption of the nodes' data partitions.
type ClusterEncryption struct {
	Node        int32              `json:"node" doc:"The node that responds."`
	Converting  bool               `json:"converting" doc:"Whether that node waits to stop for its conversion."`
	Nodes       []NodeEncryption   `json:"nodes"`
	Revocations []UnlockRevocation `json:"revocations" doc:"The removals and evictions that are incomplete."`
	Unsettled   string             `json:"unsettled,omitempty" doc:"Why no machine can be converted at present."`
	OldSecret   bool               `json:"old_join_secret" doc:"The cluster has an encrypted node, and a plain disk has held its join secret."`
	OldCA       bool               `json:"old_ca" doc:"The same for the CA's private key."`
}

// NodeEncryption describes the data partition of one member.
type NodeEncryption struct {
	Node        int32   `json:"node"`
	Cipher      string  `json:"cipher,omitempty" doc:"Absent unless cairn has encrypted the partition."`
	UnlockedBy  []int32 `json:"unlocked_by" doc:"The nodes of which any one can unlock it."`
	TPM         bool    `json:"tpm" doc:"Whether its TPM can unlock it."`
	Locked      bool    `json:"locked" doc:"Whether it is known to be on and locked."`
	Fingerprint string  `json:"fingerprint,omitempty" doc:"The SHA-256 hash of the certificate that it presents while it is locked."`

	RecoveryKeyID string `json:"recovery_key_id,omitempty" doc:"The same on nodes with the same recovery key."`
}

// UnlockRevocation is a former member whose unlock keys still exist.
type UnlockRevocation struct {
	Node    int32   `json:"node"`
	Pending []int32 `json:"pending" doc:"The nodes that have not confirmed the deletion."`
}

// EncryptionRequest is the body of a request to convert a machine.
type EncryptionRequest struct {
	RecoveryKey string `json:"recovery_key"`
	TPM         bool   `json:"tpm,omitempty" doc:"Also let the machine's TPM unlock it."`
}
