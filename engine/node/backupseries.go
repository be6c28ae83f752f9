package node

import (
	"time"

	"cairn/engine/internal/storage/objects"
	"cairn/engine/internal/storage/series"
	"cairn/platform/vfs"
)

// These names let the command line use scheduled backups without a running node.
type (
	// BackupRepository lists, verifies, prunes and reads the scheduled backups at one location.
	BackupRepository = series.Repository
	// BackupSnapshot is one verified run.
	BackupSnapshot = series.Snapshot
	// BackupBucket describes a location in S3-compatible storage.
	BackupBucket = objects.BucketConfig
)

// InitBackupDirectory prepares the directory at an absolute path for scheduled backups.
func InitBackupDirectory(dir string) error { return objects.NewDirectory(vfs.OS(), dir, 0).Init() }

// BackupsInDirectory returns the backups at an absolute path. The timeout applies to each file.
func BackupsInDirectory(dir string, timeout time.Duration) *BackupRepository {
	return &BackupRepository{Store: objects.NewDirectory(vfs.OS(), dir, timeout)}
}

// BackupsInBucket returns the backups in a bucket. It sends no request.
func BackupsInBucket(cfg BackupBucket) (*BackupRepository, error) {
	bucket, err := objects.NewBucket(cfg)
	if err != nil {
		return nil, err
	}
	return &BackupRepository{Store: bucket}, nil
}
