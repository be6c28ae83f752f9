package kafkaimport

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/control/backup"
	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/kafkaread"
	"cairn/engine/kafka/retry"
	"cairn/engine/storage/backup/archive"
)

const (
	fetchBytes = 1 << 20
	keepAlive  = 5 * time.Second
)

var errOldFormat = errors.New("only MirrorMaker can copy records in a format from before Kafka 0.11")

func (x *Import) reader(topic string, retry func(context.Context, func() error) error) *kafkaread.Reader {
	return &kafkaread.Reader{Topic: topic, Metadata: x.client, Retry: retry, Broker: func(id int32) kmsg.Requestor { return x.client.Broker(int(id)) }}
}

// checkFormats reads the oldest batch of each partition, which also proves the right to read it.
func (x *Import) checkFormats(ctx context.Context) error {
	var old []string
	for _, t := range x.manifest.Topics {
		in := x.reader(t.Name, retry.For(retry.Window))
		for i, r := range t.Partitions {
			if r.Start == r.End {
				continue
			}
			c, err := in.Fetch(ctx, int32(i), r.Start, r.End, 1, false)
			if err != nil {
				return fmt.Errorf("read partition %s-%d: %w", t.Name, i, err)
			}
			if batch.IsMessageSet(c.RecordBatches) {
				old = append(old, t.Name)
			}
		}
	}
	x.refuse(errOldFormat.Error()+", which these topics have", old)
	return nil
}

// copier writes the records.
type copier struct {
	*Import
	out      *archive.Writer
	progress func(bytes int64, done float64)
	fetched  int64    // bytes
	trimmed  []string // topics

	// current is the partition that is being copied, and start its log start offset.
	current archive.Partition
	start   int64
}

func (c *copier) copyTopics(ctx context.Context) error {
	for i, t := range c.manifest.Topics {
		in := c.reader(t.Name, c.retry)
		for index, r := range t.Partitions {
			c.current, c.start = archive.Partition{Topic: int32(i), Index: int32(index)}, r.Start
			if err := c.copyPartition(ctx, in, r.End); err != nil {
				return fmt.Errorf("copy partition %s-%d: %w", t.Name, index, err)
			}
		}
	}
	c.note("Kafka has deleted the oldest records of these topics during the copy", c.trimmed)
	return nil
}

func (c *copier) copyPartition(ctx context.Context, in *kafkaread.Reader, end int64) error {
	for from := c.start; from < end; {
		chunk, err := in.Fetch(ctx, c.current.Index, from, end, fetchBytes, true)
		if err != nil {
			return err
		}
		from, c.fetched = chunk.Next, c.fetched+int64(len(chunk.RecordBatches))
		if chunk.Deleted {
			c.start, c.trimmed = from, append(c.trimmed, in.Topic)
		}
		batches, err := backup.Committed(&chunk, end)
		if errors.Is(err, batch.ErrMagic) {
			return errOldFormat
		}
		if err := errors.Join(err, c.write(batches)); err != nil {
			return err
		}
		c.progress(c.fetched, float64(c.fetched)/float64(max(c.Bytes, c.fetched, 1)))
	}
	return nil
}

// write writes batches or, if there are none, the log start offset.
func (c *copier) write(batches []byte) error {
	if len(batches) == 0 {
		return c.out.Start(c.current, c.start)
	}
	for scan := batch.Scan(batches); scan.Next(); {
		c.Records += int64(scan.Header().Count)
	}
	return c.out.Records(c.current, batches)
}

// retry waits for the source, and meanwhile writes frames so that the node's request does not time out.
func (c *copier) retry(ctx context.Context, attempt func() error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan error, 1)
	go func() {
		done <- retry.For(outageMax)(ctx, func() error {
			err := attempt()
			if errors.Is(err, kafkaread.ErrTopicDeleted) { // a Kafka broker knows no topic while it starts
				return retry.Mark(err)
			}
			return err
		})
	}()
	for pace := time.Tick(keepAlive); len(c.Topics) > 0; {
		select {
		case err := <-done:
			return err
		case <-pace:
			if err := c.write(nil); err != nil {
				cancel()
				return errors.Join(err, <-done)
			}
		}
	}
	return <-done
}
