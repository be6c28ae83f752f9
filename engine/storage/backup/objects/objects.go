// Package objects stores immutable objects for scheduled backups. It has the store in a directory,
// and package bucket has the one in S3.
//
// A directory runs each operation on a goroutine of its own, so that a hung mount cannot block the
// caller. The package must not interpret objects, or look for credentials that it was not given.
package objects

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

// Errors of a Store.
var (
	// ErrMissing means that the store works, and does not have the object.
	ErrMissing = errors.New("the object is missing")
	// ErrDenied means that the credentials do not permit the operation.
	ErrDenied = errors.New("access is denied")
	// ErrTooLarge means that an object exceeds the caller's limit.
	ErrTooLarge = errors.New("the object is too large")
	// ErrArchived means that the object exists, but its provider must restore it before it can be read.
	ErrArchived = errors.New("the object is archived")
	// ErrNotStored means that the store has acknowledged a write, but does not return what was
	// written.
	ErrNotStored = errors.New("the target has acknowledged an object, but does not return it")
)

// Store holds objects, whose names are relative paths with slashes. Callers must validate the names.
type Store interface {
	// Put stores an object atomically and durably. After an error the store may still be reading the
	// data, so the caller must not reuse it.
	Put(ctx context.Context, name string, data []byte) error
	// Get returns an object of at most bytesMax bytes.
	Get(ctx context.Context, name string, bytesMax int64) ([]byte, error)
	// Probe returns nil if the object exists and can be read.
	Probe(ctx context.Context, name string) error
	// List returns the objects and folders directly in a folder, which is "" for the top.
	List(ctx context.Context, folder string) ([]Entry, error)
	// Delete deletes an object, if it exists.
	Delete(ctx context.Context, name string) error
}

// Versioner is a Store that may keep the objects that are deleted from it.
type Versioner interface {
	// Versioned reports whether the store is known to keep them.
	Versioned(ctx context.Context) bool
}

// Entry is an object or a folder. Its name has no slash.
type Entry struct {
	Name  string
	Bytes int64
	// Archived means that the object's storage class can require a restore by the provider. Only a read
	// tells for certain: Probe and Get succeed for a restored copy, and otherwise return ErrArchived.
	Archived bool
}

// ReadAll reads an object whose size is announced, or is -1.
func ReadAll(r io.Reader, size, bytesMax int64) ([]byte, error) {
	if size <= bytesMax {
		b := bytes.NewBuffer(make([]byte, 0, max(size, 0)+bytes.MinRead))
		if n, err := b.ReadFrom(io.LimitReader(r, bytesMax+1)); err != nil || n <= bytesMax {
			return b.Bytes(), err
		}
	}
	return nil, fmt.Errorf("%w: the limit is %d bytes", ErrTooLarge, bytesMax)
}

// BucketConfig describes a folder in an S3 bucket.
type BucketConfig struct {
	// URL has the form https://HOST/BUCKET/PREFIX or https://BUCKET.HOST/PREFIX. The prefix is
	// optional.
	URL string
	// Region defaults to the one in an AWS host name, or else us-east-1.
	Region string
	// AccessKey and SecretKey are required. No file, variable or metadata service is consulted.
	AccessKey, SecretKey, SessionToken string
	// Transport may be nil. Timeout applies to each upload. Other requests fail after that time,
	// or a minute at most, without progress.
	Transport http.RoundTripper
	Timeout   time.Duration
	// BytesPerSecond, unless 0, is the rate to which the transport is limited. It extends the
	// timeouts.
	BytesPerSecond int64
	// Confirm makes Put read back a sample of each object, if the key may read. See ErrNotStored.
	Confirm bool
	// OutageMax, unless 0, is how long a request is retried once the server has responded to any.
	// Meanwhile Waiting, unless nil, is called about every 30 seconds, from the request's
	// goroutine.
	OutageMax time.Duration
	Waiting   func(cause error, waited time.Duration)
}

// OpenBucket returns a store in a bucket, and sends no request. Package bucket implements it.
type OpenBucket func(BucketConfig) (Store, error)
