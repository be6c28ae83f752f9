package centreclient

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/api/fleet/order"
	"cairn/engine/kafka/batch"
	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/servicekit/service"
)

const (
	// fetchesMax limits the traffic of one check for orders. The next check continues.
	fetchesMax = 8
	// skippedMax limits the records of other uploads between two chunks of a blob.
	skippedMax = 1024
)

var errCompressed = errors.New("it is compressed or corrupt; the topic needs compression.type=producer")

// Delivery is the newest record of one kind in the site's topic of orders. Both fields are nil if the
// record was deleted.
type Delivery struct {
	Sealed []byte
	Err    error // why the record cannot be read
}

// inbox is the position in the topic of orders. It is only in memory, because a restored centre
// reuses offsets.
type inbox struct {
	started  bool
	next     int64
	lastTime int64 // the timestamp of the record before next, or 0
	opened   int64 // the client's count of connections when the position was last known to be valid
	unread   map[string]Delivery
}

// Orders returns the newest record of each kind that has arrived since the last call. It returns none
// until it has reached the topic's end, so that an order that was replaced never runs.
func (c *Client) Orders(ctx context.Context) (newest map[string]Delivery, _ error) {
	in := &c.inbox
	err := c.with(ctx, order.TopicPrefix+c.site(), func(t *kafkaclient.Topic) error {
		for range fetchesMax {
			if err := c.locate(ctx, t); err != nil {
				return err
			}
			var found []record
			next, end, err := c.fetch(ctx, t, in.next, order.BytesMax/2, func(r record) error { found = append(found, r); return nil })
			switch {
			case errors.Is(err, kerr.OffsetOutOfRange):
				in.started = false
			case errors.Is(err, kafkaclient.ErrUnreadable):
				in.add(record{err: order.ErrTooLarge})
				in.next++
			case err != nil:
				return err
			case in.opened == c.meter.Opened.Load(): // otherwise the position must be checked first
				in.add(found...)
				in.next = next
				if next >= end {
					newest, err = c.takeUnread(ctx, t)
					return err
				}
			}
		}
		return errors.New("the topic of orders has too many records, or the centre does not send them")
	})
	return newest, err
}

// takeUnread refreshes ClusterID if there is an order, because the client may have reconnected to a
// restored centre since its last metadata request.
func (c *Client) takeUnread(ctx context.Context, t *kafkaclient.Topic) (map[string]Delivery, error) {
	unread := c.inbox.unread
	if slices.ContainsFunc(order.Kinds(), func(kind string) bool { return unread[kind].Sealed != nil }) {
		if _, err := c.kafka.Metadata(ctx, []string{t.Name}); err != nil {
			return nil, err
		}
		c.clusterID = c.kafka.Cluster()
	}
	c.inbox.unread = map[string]Delivery{}
	return unread, nil
}

// Rewind makes the next call of Orders return the current orders again.
func (c *Client) Rewind() { c.inbox = inbox{} }

func (in *inbox) add(records ...record) {
	for _, r := range records {
		in.lastTime = cmp.Or(r.timestamp, in.lastTime)
		if kind := string(r.key); slices.Contains(order.Kinds(), kind) {
			in.unread[kind], in.unread[order.Unknown] = Delivery{Sealed: bytes.Clone(r.value)}, Delivery{}
		} else {
			in.unread[order.Unknown] = Delivery{Err: cmp.Or(r.err, order.ErrFormat)}
		}
	}
}

// locate starts at the beginning of the topic, unless the last record is still there. Only a new
// connection can lead to a restored centre.
func (c *Client) locate(ctx context.Context, t *kafkaclient.Topic) error {
	in := &c.inbox
	if in.started && in.lastTime > 0 && in.opened != c.meter.Opened.Load() {
		found, err := c.lookUp(ctx, t, in.lastTime)
		if err != nil {
			return err
		}
		in.started = found.Found == in.lastTime && found.Offset < in.next
	}
	if !in.started {
		first, err := c.lookUp(ctx, t, kafkaclient.Earliest)
		if err != nil {
			return err
		}
		*in = inbox{started: true, next: first.Offset, unread: map[string]Delivery{order.Unknown: {}}}
		for _, kind := range order.Kinds() {
			in.unread[kind] = Delivery{}
		}
	}
	in.opened = c.meter.Opened.Load()
	return nil
}

// Download implements that of service.Centre. Call it before any other request, which would not obey
// the blob's rate.
func (c *Client) Download(ctx context.Context, b order.Blob, position int64, w io.Writer) error {
	c.meter.BytesPerSecond = max(b.BytesPerSecond, 0)
	offset, skipped := b.Offset+position/order.ChunkBytes, 0
	take := func(r record) error {
		if string(r.key) != b.ChunkKey(position) || int64(len(r.value)) != min(order.ChunkBytes, b.Bytes-position) {
			return nil
		}
		chunk := b.Crypt(position, r.value)
		position, skipped = position+int64(len(chunk)), 0
		_, err := w.Write(chunk)
		return err
	}
	err := c.with(ctx, order.BlobTopic, func(t *kafkaclient.Topic) error {
		for ; position < b.Bytes; skipped++ {
			next, end, err := c.fetch(ctx, t, offset, 1, take)
			switch {
			case err != nil:
				return err
			case offset >= end || skipped > skippedMax:
				return service.ErrBlobMissing
			case next == offset:
				return kafkaclient.ErrOmitted
			}
			offset = next
		}
		return nil
	})
	if kafkaclient.Is(err, kerr.OffsetOutOfRange, kafkaclient.ErrUnreadable, kerr.UnknownTopicOrPartition) {
		return fmt.Errorf("%w: %w", service.ErrBlobMissing, err)
	}
	return err
}

func (c *Client) lookUp(ctx context.Context, t *kafkaclient.Topic, timestamp int64) (*kafkaclient.Lookup, error) {
	l := &kafkaclient.Lookup{Partition: kafkaclient.Partition{Topic: t.Name}, Broker: t.LeaderOf(0).Broker, Timestamp: timestamp}
	c.kafka.ListOffsets(ctx, []*kafkaclient.Lookup{l}, false)
	return l, l.Err
}

// record points into a response. With err, it stands for a batch that cannot be read.
type record struct {
	key, value []byte
	timestamp  int64
	err        error
}

// fetch visits the records of one response, and returns the next offset and the topic's end. It
// decompresses nothing, so the centre cannot make a site use more memory than a response has.
func (c *Client) fetch(ctx context.Context, t *kafkaclient.Topic, offset int64, bytesMax int, visit func(record) error) (next, end int64, _ error) {
	read := kafkaclient.Read{Partition: kafkaclient.Partition{Topic: t.Name}, TopicID: t.ID, LeaderEpoch: -1, Offset: offset}
	results, err := c.kafka.Fetch(ctx, t.LeaderOf(0).Broker, kafkaclient.Fetch{Reads: []kafkaclient.Read{read}, BytesMax: bytesMax, PartitionBytesMax: bytesMax})
	if err != nil || results[0] == nil {
		return 0, 0, cmp.Or(err, kafkaclient.ErrOmitted)
	}
	p := results[0]
	next, err = offset, kafkaclient.Error(p.ErrorCode, nil)
	batches := batch.Scan(p.RecordBatches)
	for err == nil && batches.Next() {
		switch h := batches.Header(); {
		case h.NextOffset() <= next, h.Attributes.Control():
		case h.Attributes.Codec() != batch.None || batch.VerifyCRC(batches.Bytes()) != nil:
			err = visit(record{err: errCompressed})
		default:
			err = batch.Walk(h, batches.Bytes()[batch.HeaderSize:], func(r *batch.Record) error { return visit(record{r.Key, r.Value, r.Timestamp(h), nil}) })
		}
		next = max(next, batches.Header().NextOffset())
	}
	return next, p.HighWatermark, cmp.Or(err, batches.Err())
}
