package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/minio/minio-go/v7"

	"cairn/engine/storage/backup/objects"
)

// entriesMax limits a listing. As many packs hold about 16 TB.
const entriesMax = 4 << 20

// List implements Store.
func (b *Bucket) List(ctx context.Context, folder string) (entries []objects.Entry, _ error) {
	err := b.retry(ctx, b.idleTimeout(), func(ctx context.Context) (err error) {
		if b.listed.Load() == nil && b.byPath != nil && b.byHost != nil {
			entries, err = b.listEither(ctx, folder)
		} else {
			entries, err = b.list(ctx, b.route(), folder)
		}
		return err
	})
	return entries, err
}

// listEither finds out which form the URL has. It begins with the host, because that cannot find
// objects by mistake: a server with buckets in its paths has no objects at its root.
func (b *Bucket) listEither(ctx context.Context, folder string) ([]objects.Entry, error) {
	entries, hostErr := b.list(ctx, b.byHost, folder)
	if entries != nil || ctx.Err() != nil {
		return entries, hostErr
	}
	entries, err := b.list(ctx, b.byPath, folder)
	// A bucket in the host name takes this request for the download of a missing or empty object.
	if errors.Is(explain(err), objects.ErrMissing) || err == io.EOF {
		return nil, hostErr
	}
	return entries, err
}

func (b *Bucket) list(ctx context.Context, r *route, folder string) (entries []objects.Entry, _ error) {
	prefix := strings.TrimPrefix(path.Join(r.prefix, folder)+"/", "/")
	for object := range r.client.ListObjectsIter(ctx, r.bucket, minio.ListObjectsOptions{Prefix: prefix, FetchOwner: new(false)}) {
		switch {
		case object.Err != nil:
			return nil, object.Err
		case len(entries) == entriesMax:
			return nil, fmt.Errorf("the folder %q has more than %d objects", prefix, entriesMax)
		}
		entries = append(entries, objects.Entry{Name: path.Base(object.Key), Bytes: object.Size, Archived: mayBeArchived(object.StorageClass)})
	}
	if err := ctx.Err(); err != nil { // the iterator ends without an error
		return nil, err
	}
	if entries != nil {
		b.listed.Store(r)
	}
	return entries, nil
}

// mayBeArchived reports whether objects of a storage class can need a restore. Providers disagree
// on the names, and a listing does not show the tier of INTELLIGENT_TIERING.
func mayBeArchived(class string) bool {
	class = strings.ToUpper(class)
	return class == "GLACIER" || strings.Contains(class, "ARCHIVE") || class == "INTELLIGENT_TIERING"
}
