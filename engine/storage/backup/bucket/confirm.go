package bucket

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"cairn/engine/storage/backup/objects"
)

// sampleBytes of each object are read back. That is all of most manifests and indexes, and 0.4 % of
// a pack.
const sampleBytes = 16 << 10

// confirm reads back an object that was just stored. suspect means that the server has returned
// another MD5 as the ETag. Encrypted buckets always do, so only the whole object can tell.
func (b *Bucket) confirm(ctx context.Context, name string, data []byte, suspect bool) error {
	err := b.retry(ctx, b.idleTimeout(), func(ctx context.Context) error {
		err := b.compareSample(ctx, name, data)
		if errors.Is(explain(err), objects.ErrMissing) {
			return temporary{objects.ErrMissing} // the store may be eventually consistent
		}
		return err
	})
	if err == nil && suspect && !b.opaqueETags.Load() {
		err = b.compareWhole(ctx, name, data)
		b.opaqueETags.Store(err == nil)
	}
	if errors.Is(err, objects.ErrDenied) {
		// Without the permission to list, S3 also denies the read of a missing object.
		if other := b.readable.Load(); other == nil || b.Probe(ctx, *other) != nil {
			return nil //nolint:nilerr // the key may not read, which series.Confirm reports
		}
		err = fmt.Errorf("other objects can be read, but for this one %w", err)
	}
	switch {
	case errors.Is(err, objects.ErrArchived): // it exists, and series.Confirm reports it
		return nil
	case errors.Is(err, errDiffers), errors.Is(err, errRange), errors.Is(err, objects.ErrTooLarge):
		err = errDiffers
	case !errors.Is(err, objects.ErrMissing) && !errors.Is(err, objects.ErrDenied):
		return err
	}
	return fmt.Errorf("%w: %s: %s", objects.ErrNotStored, name, err.Error())
}

var errDiffers = errors.New("the object has other content")

// compareSample compares an object's size and its first bytes.
func (b *Bucket) compareSample(ctx context.Context, name string, data []byte) error {
	body, size, header, err := b.open(ctx, name, fmt.Sprintf("0-%d", sampleBytes-1))
	if err != nil {
		return err
	}
	defer body.Close()
	if _, total, partial := strings.Cut(header.Get("Content-Range"), "/"); partial {
		if size, err = strconv.ParseInt(total, 10, 64); err != nil {
			size = -1 // the server need not know it
		}
	}
	sample, err := io.ReadAll(io.LimitReader(body, sampleBytes+1)) // reaching the end keeps the connection open
	if err != nil {
		return err
	}
	if (size >= 0 && size != int64(len(data))) || len(sample) < min(len(data), sampleBytes) || !bytes.HasPrefix(data, sample) {
		return errDiffers
	}
	return nil
}

func (b *Bucket) compareWhole(ctx context.Context, name string, data []byte) error {
	stored, err := b.Get(ctx, name, int64(len(data)))
	if err == nil && !bytes.Equal(stored, data) {
		return errDiffers
	}
	return err
}
