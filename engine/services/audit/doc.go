// Package audit has the rules and the formats of audit trails: one RFC 6962 Merkle tree over the
// committed records of a partition, and its signed checkpoints. Package auditor runs these rules.
// This package is pure. docs/reference/audit.md specifies leaves and checkpoints, which must never
// change.
//
// # Subtrees
//
// A tree is stored as a short list of complete subtrees that together hold all leaves:
//
//	leaves     0                        Start                               Size
//	subtrees   |--------------|------|--|-|--|----|----|----|----|----|--|-|
//	            deleted: as few as possible    retained: a bounded number
//
// The list is enough to append leaves and to compute the root, and any node can continue it. A hash
// inside a subtree is computed from that subtree's records, which are checked against its hash.
//
// # Retention
//
// A retention hold keeps the records from State.StartOffset on. When retention has expired some of
// them, the subtree at the cut is split, a checkpoint states the new start, and only then does the
// hold move. DeleteRecords and the disk budget override holds. After them, the start moves to the
// next subtree that is intact, and the checkpoint counts the offsets as trimmed.
//
// # Znodes
//
//	/cairn/secret/audit/key                        the signing key, as package note encodes it
//	/cairn/secret/audit/heads/TOPIC-PARTITION      a State as JSON, with its last, small subtrees
//	/cairn/secret/audit/subtrees/TOPIC-PARTITION   the other subtrees, which change less often
//
// A subtree is its level (1 byte), its offset (a uvarint) and its hash (32 bytes). The two znodes
// of a partition change in one transaction, which checks the version of the head. A checkpoint is
// not published before that transaction has committed, so an origin has two histories only if the
// znodes are rolled back, as by a cold restore.
package audit
