package node

import (
	"bytes"
	"errors"
	"io"
	"time"

	"cairn/engine/ensemble/dump"
	"cairn/engine/ensemble/znode"
	"cairn/engine/servicekit/offer"
	"cairn/engine/services"
	"cairn/engine/storage/backup/objects"
	"cairn/engine/storage/backup/series"
	"cairn/platform/vfs"
)

// These names let the command line use scheduled backups without a running node.
type (
	// BackupRepository lists, verifies, prunes and reads the scheduled backups at one location.
	BackupRepository = series.Repository
	// BackupSnapshot is one verified run.
	BackupSnapshot = series.Snapshot
	// BackupLoss is something that a damaged object has cost.
	BackupLoss = series.Loss
	// BackupPeriod selects records by their timestamps.
	BackupPeriod = series.Period
	// BackupGap is a part of a period that no run has.
	BackupGap = series.Gap
	// BackupBucket describes a location in S3-compatible storage.
	BackupBucket = objects.BucketConfig
)

// bucketRequests is how many requests a command has in flight. A year of hourly runs can need 17,500.
const bucketRequests = 32

// ErrBackupSeriesInUse means that a connector may still write to the series that was to be deleted.
var ErrBackupSeriesInUse = series.ErrMaybeInUse

// SummarizeBackupLosses describes the first few losses in one line.
func SummarizeBackupLosses(losses []BackupLoss) string { return series.Summarize(losses) }

// InitBackupDirectory prepares the directory at an absolute path for scheduled backups.
func InitBackupDirectory(dir string) error { return objects.NewDirectory(vfs.OS(), dir, 0).Init() }

// BackupsInDirectory returns the backups at an absolute path. The timeout applies to each file.
func BackupsInDirectory(dir string, timeout time.Duration) *BackupRepository {
	return &BackupRepository{Store: objects.NewDirectory(vfs.OS(), dir, timeout), EmptyTree: emptyTree}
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
	return &BackupRepository{Store: bucket, Requests: bucketRequests, EmptyTree: emptyTree}, nil
}

// emptyTree returns a backup of znodes that consist of the root.
func emptyTree() (io.Reader, error) {
	b, encoded := znode.NewBackup(1, 0), new(bytes.Buffer)
	if err := b.Add(znode.Node{Path: "/", Kind: znode.Persistent}); err != nil {
		return nil, err
	}
	return encoded, dump.Write(encoded, b)
}
