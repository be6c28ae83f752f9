package node

import (
	"errors"
	"time"

	"cairn/engine/internal/servicekit/offer"
	"cairn/engine/internal/services"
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
	open := offer.Find[objects.OpenBucket](services.Offers(services.List()))
	if open == nil {
		return nil, errors.New("this build has no connectors, and so no client for buckets")
	}
	bucket, err := open(cfg)
	if err != nil {
		return nil, err
	}
	return &BackupRepository{Store: bucket}, nil
}
