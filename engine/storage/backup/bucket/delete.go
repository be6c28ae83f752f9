package bucket

import (
	"context"
	"fmt"
	"path"
	"slices"

	"github.com/minio/minio-go/v7"
)

// deleteObjectsMax is the limit of S3's DeleteObjects.
const deleteObjectsMax = 1000

// DeleteAll deletes objects in order, with one request for each 1,000. It does not retry, because
// providers that lack this request refuse it in many ways. After an error, use Delete.
func (b *Bucket) DeleteAll(ctx context.Context, names []string) error {
	for some := range slices.Chunk(names, deleteObjectsMax) {
		if _, err := b.attempt(ctx, b.idleTimeout(), func(ctx context.Context) error { return b.deleteObjects(ctx, some) }); err != nil {
			return err
		}
	}
	return nil
}

func (b *Bucket) deleteObjects(ctx context.Context, names []string) error {
	r := b.route()
	var list []minio.ObjectInfo
	for _, name := range names {
		list = append(list, minio.ObjectInfo{Key: path.Join(r.prefix, name)})
	}
	results, err := r.client.RemoveObjectsWithIter(ctx, r.bucket, slices.Values(list), minio.RemoveObjectsOptions{})
	if err != nil {
		return err
	}
	deleted := 0
	for result := range results {
		if result.Err != nil {
			return result.Err
		}
		deleted++
	}
	if deleted < len(names) {
		return fmt.Errorf("the server has confirmed %d of %d deletions", deleted, len(names))
	}
	return nil
}
