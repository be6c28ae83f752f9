package broker

import (
	"io"
	"math"
	"time"

	"cairn/engine/storage/backup/archive"
)

// ErrDamagedBackup means that a full backup is truncated, corrupt, or contradicts itself.
var ErrDamagedBackup = archive.ErrDamaged

// BackupSummary describes a full backup.
type BackupSummary struct {
	// Time is the backup's consistency point, and ClusterID names the cluster that was backed up.
	Time      time.Time
	ClusterID string

	Topics, Partitions, Groups int
	Records, Znodes            int64
	// Bytes is the size of all record batches, and BatchBytesMax the size of the largest batch.
	Bytes, BatchBytesMax int64
	// Notes holds the node's remarks about the backup.
	Notes []string
}

// IsBackup reports whether a file's first bytes are those of an unencrypted full backup.
func IsBackup(head []byte) bool { return archive.HasMagic(head) }

// VerifyBackup reads an unencrypted full backup to its end, and validates it. Meanwhile it calls
// progress with the fraction of the records that it has read, from 0 to 1.
func VerifyBackup(r io.Reader, progress func(done float64)) (BackupSummary, error) {
	in, err := archive.Open(r, math.MaxInt32)
	for err == nil {
		progress(in.Progress())
		_, _, err = in.Next()
	}
	if err != io.EOF {
		return BackupSummary{}, err
	}
	m := in.Manifest
	return BackupSummary{
		Time: m.Header.Time, ClusterID: m.Header.ClusterID, Topics: len(m.Topics), Partitions: m.PartitionCount(), Groups: m.GroupCount(),
		Records: in.Totals.Records, Znodes: m.Header.Znodes, Bytes: in.Totals.Bytes, BatchBytesMax: in.Totals.BatchBytesMax, Notes: in.Notes,
	}, nil
}
