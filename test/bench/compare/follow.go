package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kgo"
)

// follower is a client that can start consumers.
type follower interface {
	follow(ctx context.Context, topic string, count int) (*consumers, error)
}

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

// follow starts ordered consumers, which send no acknowledgements.
func (n *natsClient) follow(ctx context.Context, topic string, count int) (*consumers, error) {
	c := &consumers{received: make([]atomic.Int64, count)}
	ctx, c.cancel = context.WithCancel(ctx)
	for i := range count {
		js, err := dialNATS(n.leader)
		var consumer jetstream.Consumer
		if err == nil {
			c.running.Go(func() {
				<-ctx.Done()
				js.Conn().Close()
			})
			consumer, err = js.OrderedConsumer(ctx, topic, jetstream.OrderedConsumerConfig{})
		}
		var consuming jetstream.ConsumeContext
		if err == nil {
			consuming, err = consumer.Consume(func(jetstream.Msg) { c.received[i].Add(1) })
		}
		if err != nil {
			c.stop()
			return nil, err
		}
		context.AfterFunc(ctx, consuming.Stop)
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
