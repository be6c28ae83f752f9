package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// consumers are independent clients that each follow all partitions of a topic during a trial.
type consumers struct {
	received []atomic.Int64
	cancel   context.CancelFunc
	running  sync.WaitGroup
}

// follow starts consumers with the fetch settings of Kafka's Java client. The caller must stop them.
func (k *kafkaClient) follow(ctx context.Context, topic string, count int) (*consumers, error) {
	c := &consumers{received: make([]atomic.Int64, count)}
	ctx, c.cancel = context.WithCancel(ctx)
	for i := range count {
		consumer, err := kgo.NewClient(kgo.SeedBrokers(k.brokers...), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(500*time.Millisecond),
			kgo.MetadataMinAge(50*time.Millisecond), kgo.DisableClientMetrics())
		if err != nil {
			c.stop()
			return nil, err
		}
		c.running.Go(func() {
			defer consumer.Close()
			for ctx.Err() == nil {
				c.received[i].Add(int64(consumer.PollFetches(ctx).NumRecords()))
			}
		})
	}
	return c, nil
}

// await waits until every consumer has received the given number of records.
func (c *consumers) await(ctx context.Context, records int) error {
	return retry(ctx, func(context.Context) (err error) {
		for i := range c.received {
			if n := c.received[i].Load(); n < int64(records) {
				err = errors.Join(err, fmt.Errorf("consumer %d has received %d of %d records", i+1, n, records))
			}
		}
		return err
	})
}

func (c *consumers) stop() {
	c.cancel()
	c.running.Wait()
}
