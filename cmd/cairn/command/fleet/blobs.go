package fleet

import (
	"context"
	"errors"
	"io"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/command/fleet/fleetdir"
	"cairn/engine/api/fleet/order"
)

// upload sets a blob's offset. It writes the content to the centre unless an earlier upload is still
// there.
func (o *owner) upload(ctx context.Context, b *order.Blob, content io.Reader, again bool) error {
	if span, known := o.dir.Blob(b.Name()); known && !again && o.at.hasBlob(ctx, b, span) {
		b.Offset = span.First
		return nil
	}
	if err := o.at.ensureTopic(ctx, order.BlobTopic, order.BlobSettings()); err != nil {
		return err
	}
	if b.Bytes > 1<<20 {
		cli.Note(o.c, "uploading %s to the centre", cli.Mebibytes(b.Bytes))
	}
	var last int64
	for position := int64(0); position < b.Bytes; position += order.ChunkBytes {
		r := &kgo.Record{Topic: order.BlobTopic, Key: []byte(b.ChunkKey(position)), Value: make([]byte, min(order.ChunkBytes, b.Bytes-position))}
		_, err := io.ReadFull(content, r.Value)
		if err == nil {
			r.Value = b.Crypt(position, r.Value)
			err = o.at.kafka.ProduceSync(ctx, r).FirstErr() // a batch for each chunk, because sites fetch whole batches
		}
		if err != nil {
			return failed("upload to "+order.BlobTopic, err)
		}
		last = r.Offset
		if position == 0 {
			b.Offset = r.Offset
		}
	}
	return o.dir.SetBlob(ctx, b.Name(), fleetdir.Span{First: b.Offset, Last: last})
}

// hasBlob returns false in doubt. Retention deletes a blob's start first, and a restore loses its end.
func (c centre) hasBlob(ctx context.Context, b *order.Blob, span fleetdir.Span) bool {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	start, end, err := c.bounds(ctx, order.BlobTopic)
	if err != nil || span.First < start || span.Last >= end {
		return false
	}
	defer c.consume(order.BlobTopic, span.Last)()
	records := c.kafka.PollRecords(ctx, 1).Records()
	return len(records) == 1 && string(records[0].Key) == b.ChunkKey((b.Bytes-1)/order.ChunkBytes*order.ChunkBytes)
}

func (c centre) bounds(ctx context.Context, topic string) (start, end int64, _ error) {
	starts, noStart := c.ListStartOffsets(ctx, topic)
	ends, noEnd := c.ListEndOffsets(ctx, topic)
	return starts[topic][0].Offset, ends[topic][0].Offset, errors.Join(noStart, noEnd, starts.Error(), ends.Error())
}

// consume makes the client's polls return a topic's records.
func (c centre) consume(topic string, from int64) (stop func()) {
	c.kafka.AddConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(from)}})
	return func() { c.kafka.PurgeTopicsFromConsuming(topic) }
}
