// Package bucket is the objects.Store in S3-compatible storage. It is a package of its own, so that
// only the service that uses it links the S3 client. It starts no goroutine.
package bucket

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"

	"cairn/engine/storage/backup/objects"
)

// Bucket is a Store in S3-compatible storage. It follows no redirect, and is safe for concurrent
// use.
type Bucket struct {
	cfg objects.BucketConfig
	// byPath and byHost are the two readings of the URL. One that it cannot have is nil. If both
	// are possible, they give an object the same address, and differ only in listings.
	byPath, byHost *route
	// listed is the reading with which a listing has found objects.
	listed atomic.Pointer[route]

	reached   atomic.Bool // the server has responded
	versioned atomic.Bool // a response has named a version
	// opaqueETags means that an intact object had an ETag other than its MD5.
	opaqueETags atomic.Bool
	readable    atomic.Pointer[string]    // the object that was read last
	announced   atomic.Pointer[time.Time] // the last call of cfg.Waiting
}

// Open implements objects.OpenBucket.
func Open(cfg objects.BucketConfig) (objects.Store, error) {
	u, err := ParseURL(cfg.URL)
	if err != nil {
		return nil, err
	}
	cfg.AccessKey, cfg.SecretKey = strings.TrimSpace(cfg.AccessKey), strings.TrimSpace(cfg.SecretKey)
	if cfg.AccessKey == "" || cfg.SecretKey == "" {
		return nil, errors.New("a bucket needs an access key ID and a secret access key")
	}
	// Without a region, the client would need the permission to ask for the bucket's location.
	cfg.Region = cmp.Or(strings.TrimSpace(cfg.Region), regionOf(u), "us-east-1")
	if cfg.Transport == nil {
		if cfg.Transport, err = minio.DefaultTransport(u.Scheme == "https"); err != nil {
			return nil, err
		}
	}
	b := &Bucket{cfg: cfg}
	if err := b.addRoutes(u); err != nil {
		return nil, err
	}
	return b, nil
}

// route returns the best known reading of the URL.
func (b *Bucket) route() *route { return cmp.Or(b.listed.Load(), b.byPath, b.byHost) }

// Put implements Store. It sends one plain request, because some providers reject chunked signatures
// and trailing checksums. Buckets with Object Lock require the MD5.
func (b *Bucket) Put(ctx context.Context, name string, data []byte) error {
	r, weak, strong := b.route(), md5.Sum(data), sha256.Sum256(data)
	var stored minio.UploadInfo
	err := b.retry(ctx, b.cfg.Timeout+b.transferTime(len(data)), func(ctx context.Context) (err error) {
		stored, err = r.client.PutObject(ctx, r.bucket, path.Join(r.prefix, name), bytes.NewReader(data), int64(len(data)),
			base64.StdEncoding.EncodeToString(weak[:]), hex.EncodeToString(strong[:]), minio.PutObjectOptions{DisableContentSha256: true})
		return err
	})
	if err != nil || !b.cfg.Confirm {
		return err
	}
	suspect := len(stored.ETag) == 2*md5.Size && !strings.EqualFold(stored.ETag, hex.EncodeToString(weak[:]))
	return b.confirm(ctx, name, data, suspect)
}

// Get implements Store. It continues a download that breaks off.
func (b *Bucket) Get(ctx context.Context, name string, bytesMax int64) ([]byte, error) {
	var data []byte
	longest := 0
	err := b.retry(ctx, b.idleTimeout(), func(ctx context.Context) error {
		err := b.download(ctx, name, &data, bytesMax)
		if err != nil && len(data) > longest {
			longest = len(data)
			return advanced{err}
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return data, nil
}

// download appends the rest of an object to data, or as much as arrives.
func (b *Bucket) download(ctx context.Context, name string, data *[]byte, bytesMax int64) error {
	span := ""
	if len(*data) > 0 {
		span = fmt.Sprintf("%d-", len(*data))
	}
	body, size, header, err := b.open(ctx, name, span)
	if span != "" && errors.Is(explain(err), errRange) { // only the end of the response was missing
		return nil
	} else if err != nil {
		return err
	}
	defer body.Close()
	if header.Get("Content-Range") == "" { // a server may ignore the range
		*data = nil
	}
	rest, err := objects.ReadAll(body, size, bytesMax-int64(len(*data)))
	if *data == nil {
		*data = rest
	} else {
		*data = append(*data, rest...)
	}
	return err
}

// open requests an object, or a span of its bytes such as "0-9". size is that of the body, or -1.
func (b *Bucket) open(ctx context.Context, name, span string) (body io.ReadCloser, size int64, _ http.Header, _ error) {
	var options minio.GetObjectOptions
	if span != "" {
		options.Set("Range", "bytes="+span)
	}
	r := b.route()
	body, info, header, err := r.client.GetObject(ctx, r.bucket, path.Join(r.prefix, name), options)
	if isForeignNotFound(err) && b.responds(ctx, name) {
		// Either an outage has just ended, or a proxy replaces the error for a missing object.
		body, info, header, err = r.client.GetObject(ctx, r.bucket, path.Join(r.prefix, name), options)
		if isForeignNotFound(err) {
			err = objects.ErrMissing
		}
	}
	if err == nil {
		b.readable.Store(&name)
	}
	return body, info.Size, header, err
}

// responds reports whether the bucket serves or denies the listing below an object, which is empty.
func (b *Bucket) responds(ctx context.Context, name string) bool {
	_, err := b.list(ctx, b.route(), name)
	return err == nil || errors.Is(explain(err), objects.ErrDenied)
}

// Probe implements Store. The response to HEAD would tell neither a wrong key from a missing
// permission, nor an archived object from a readable one.
func (b *Bucket) Probe(ctx context.Context, name string) error {
	err := b.retry(ctx, b.idleTimeout(), func(ctx context.Context) error {
		body, _, _, err := b.open(ctx, name, "0-0")
		if err != nil {
			return err
		}
		_, _ = io.CopyN(io.Discard, body, 2) // reaching the end keeps the connection open
		return body.Close()
	})
	if errors.Is(err, errRange) { // the object is empty
		return nil
	}
	return err
}

// Delete implements Store.
func (b *Bucket) Delete(ctx context.Context, name string) error {
	r := b.route()
	err := b.retry(ctx, b.idleTimeout(), func(ctx context.Context) error {
		return r.client.RemoveObject(ctx, r.bucket, path.Join(r.prefix, name), minio.RemoveObjectOptions{})
	})
	if errors.Is(err, objects.ErrMissing) { // an attempt whose response was lost has deleted it
		return nil
	}
	return err
}

// Versioned implements objects.Versioner. The responses so far tell even if the key may not read
// the bucket's configuration.
func (b *Bucket) Versioned(ctx context.Context) bool {
	if b.versioned.Load() {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, b.idleTimeout())
	defer cancel()
	r := b.route()
	config, err := r.client.GetBucketVersioning(ctx, r.bucket)
	return err == nil && (config.Enabled() || config.Suspended())
}
