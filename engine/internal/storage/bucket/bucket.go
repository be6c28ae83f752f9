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
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"cairn/engine/internal/storage/objects"
)

const (
	// attemptsMax is how often a request is sent before its error is returned.
	attemptsMax = 4
	// probeTimeout is short, because a probe transfers one byte.
	probeTimeout = time.Minute
	// entriesMax limits a listing. As many packs hold about 16 TB.
	entriesMax = 4 << 20
)

// Bucket is a Store in S3-compatible storage. It follows no redirect.
type Bucket struct {
	client       *minio.Core
	name, prefix string
	timeout      time.Duration
}

// ParseURL splits BucketConfig.URL. Its errors do not quote the text, which may hold a secret.
func ParseURL(text string) (u *url.URL, bucket, prefix string, err error) {
	const form = "https://HOST/BUCKET/PREFIX, such as https://s3.eu-west-1.amazonaws.com/backups/shop7"
	u, err = url.Parse(strings.TrimSpace(text))
	switch {
	case err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https":
		return nil, "", "", errors.New("expected " + form)
	case u.User != nil || u.RawQuery != "" || u.Fragment != "":
		return nil, "", "", errors.New("the URL must not contain credentials, a query or a fragment")
	}
	bucket, prefix, _ = strings.Cut(path.Clean("/" + u.Path)[1:], "/")
	if s3utils.CheckValidBucketName(bucket) != nil {
		return nil, "", "", errors.New("the URL's path does not begin with a valid bucket name; expected " + form)
	}
	return u, bucket, prefix, nil
}

// Open implements objects.OpenBucket.
func Open(cfg objects.BucketConfig) (objects.Store, error) {
	u, name, prefix, err := ParseURL(cfg.URL)
	if err != nil {
		return nil, err
	}
	access, secret := strings.TrimSpace(cfg.AccessKey), strings.TrimSpace(cfg.SecretKey)
	if access == "" || secret == "" {
		return nil, errors.New("a bucket needs an access key ID and a secret access key")
	}
	client, err := minio.NewCore(u.Host, &minio.Options{
		Creds: credentials.NewStaticV4(access, secret, cfg.SessionToken), Secure: u.Scheme == "https", Transport: cfg.Transport, MaxRetries: attemptsMax,
		// Without a region, the client would need the permission to ask for the bucket's location.
		Region: cmp.Or(strings.TrimSpace(cfg.Region), s3utils.GetRegionFromURL(*u), "us-east-1"),
	})
	if err != nil {
		return nil, err
	}
	return &Bucket{client: client, name: name, prefix: prefix, timeout: cfg.Timeout}, nil
}

// Put implements Store. It sends one plain request, because some providers reject chunked signatures
// and trailing checksums. Buckets with Object Lock require the MD5.
func (b *Bucket) Put(ctx context.Context, name string, data []byte) error {
	weak, strong := md5.Sum(data), sha256.Sum256(data)
	return within(ctx, b.timeout, func(ctx context.Context) error {
		_, err := b.client.PutObject(ctx, b.name, path.Join(b.prefix, name), bytes.NewReader(data), int64(len(data)),
			base64.StdEncoding.EncodeToString(weak[:]), hex.EncodeToString(strong[:]), minio.PutObjectOptions{DisableContentSha256: true})
		return err
	})
}

// Get implements Store.
func (b *Bucket) Get(ctx context.Context, name string, bytesMax int64) (data []byte, err error) {
	err = within(ctx, b.timeout, func(ctx context.Context) error {
		for attempt := 1; ; attempt++ { // the client does not retry a response that breaks off
			body, info, _, err := b.client.GetObject(ctx, b.name, path.Join(b.prefix, name), minio.GetObjectOptions{})
			if err != nil {
				return err
			}
			data, err = objects.ReadAll(body, info.Size, bytesMax)
			_ = body.Close() // read-only
			if err == nil || errors.Is(err, objects.ErrTooLarge) || attempt == attemptsMax {
				return err
			}
		}
	})
	return data, err
}

// Probe implements Store. The response to HEAD would not tell a wrong key from a missing permission.
func (b *Bucket) Probe(ctx context.Context, name string) error {
	var options minio.GetObjectOptions
	options.Set("Range", "bytes=0-0")
	return within(ctx, min(b.timeout, probeTimeout), func(ctx context.Context) error {
		body, _, _, err := b.client.GetObject(ctx, b.name, path.Join(b.prefix, name), options)
		if err != nil {
			return err
		}
		_, _ = io.CopyN(io.Discard, body, 2) // reaching the end keeps the connection open
		return body.Close()
	})
}

// List implements Store.
func (b *Bucket) List(ctx context.Context, folder string) (entries []objects.Entry, _ error) {
	prefix := strings.TrimPrefix(path.Join(b.prefix, folder)+"/", "/")
	for object := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: prefix}) {
		if object.Err != nil {
			return nil, explain(object.Err)
		}
		if len(entries) == entriesMax {
			return nil, fmt.Errorf("the folder %q has more than %d objects", prefix, entriesMax)
		}
		entries = append(entries, objects.Entry{Name: path.Base(object.Key), Bytes: object.Size, Archived: mayBeArchived(object.StorageClass)})
	}
	return entries, ctx.Err()
}

// Delete implements Store.
func (b *Bucket) Delete(ctx context.Context, name string) error {
	return within(ctx, b.timeout, func(ctx context.Context) error {
		return b.client.RemoveObject(ctx, b.name, path.Join(b.prefix, name), minio.RemoveObjectOptions{})
	})
}

// mayBeArchived reports whether objects of a storage class can need a restore. Providers disagree on
// the names: ARCHIVE is readable at Google, and not at Tencent.
func mayBeArchived(class string) bool {
	class = strings.ToUpper(class)
	return class == "GLACIER" || strings.Contains(class, "ARCHIVE") || class == "INTELLIGENT_TIERING"
}

func within(ctx context.Context, timeout time.Duration, request func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("the request did not complete within %v", timeout))
	defer cancel()
	err := request(ctx)
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return explain(err)
}

// explain adds the remedy to an S3 error, and quotes the server's text.
func explain(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Err
	}
	e, ok := errors.AsType[minio.ErrorResponse](err)
	if !ok {
		return err
	}
	text := fmt.Sprintf("the server responded with status %d, %.300q", e.StatusCode, e.Code+": "+e.Message)
	switch e.Code {
	case "NoSuchKey":
		return objects.ErrMissing
	case "InvalidObjectState":
		return objects.ErrArchived
	case "AccessDenied":
		return fmt.Errorf("%w: %s; check the key's permissions", objects.ErrDenied, text)
	case "RequestTimeTooSkewed":
		text += "; this machine's clock shows " + time.Now().UTC().Format(time.RFC3339) + ": set the clock"
	case "InvalidAccessKeyId", "SignatureDoesNotMatch":
		text += "; check the access key ID and the secret access key"
	case "NoSuchBucket":
		text += "; create the bucket, or correct the URL"
	case "AuthorizationHeaderMalformed", "PermanentRedirect", "InvalidRegion":
		text += "; check the region and the host name"
	}
	return errors.New(text)
}
