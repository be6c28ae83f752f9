package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"cairn/test/bench/stream"
)

// The topic settings of natsClient. Any value enables them.
const (
	streamPerPartition = "stream.per.partition" // each subject gets its own stream
	atomicBatches      = "atomic.batches"       // the producer uses natsBatcher
)

// natsClient maps a topic to one file-backed stream, and a partition to a subject of that stream.
// NATS thus writes a single log, whatever the number of partitions. It has one topic at a time.
type natsClient struct {
	servers []string // indexed by server name
	streams []string // of the current topic
	leader  string   // the address of the last created stream's leader
	batches bool     // the current topic has atomicBatches
	admin   jetstream.JetStream
}

func connectNATS(ctx context.Context, c *cluster, servers []string) error {
	return c.await(ctx, func(ctx context.Context) error {
		js, err := dialNATS(servers[0])
		if err != nil {
			return err
		}
		if _, err := js.AccountInfo(ctx); err != nil {
			js.Conn().Close()
			return err
		}
		c.client = &natsClient{servers: servers, leader: servers[0], admin: js}
		return nil
	})
}

func dialNATS(address string, options ...jetstream.JetStreamOpt) (jetstream.JetStream, error) {
	conn, err := nats.Connect("nats://"+address, nats.NoReconnect())
	if err != nil {
		return nil, err
	}
	js, err := jetstream.New(conn, options...)
	if err != nil {
		conn.Close()
	}
	return js, err
}

func (n *natsClient) createTopic(ctx context.Context, topic string, partitions int, settings map[string]string) error {
	n.streams, n.batches = nil, settings[atomicBatches] != ""
	if settings[streamPerPartition] == "" {
		return n.createStream(ctx, topic, topic+".*")
	}
	for i := range partitions {
		if err := n.createStream(ctx, fmt.Sprintf("%s-%d", topic, i), fmt.Sprintf("%s.%d", topic, i)); err != nil {
			return err
		}
	}
	return nil
}

func (n *natsClient) createStream(ctx context.Context, name, subject string) error {
	n.streams = append(n.streams, name)
	return retry(ctx, func(ctx context.Context) error { // a new cluster may not know all its servers yet
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		s, err := n.admin.CreateStream(ctx, jetstream.StreamConfig{Name: name, Subjects: []string{subject},
			Storage: jetstream.FileStorage, Replicas: len(n.servers), AllowAtomicPublish: n.batches})
		if err != nil || len(n.servers) == 1 {
			return err
		}
		info, err := s.Info(ctx)
		if err != nil {
			return err
		}
		leader, err := strconv.Atoi(info.Cluster.Leader)
		if err != nil {
			return fmt.Errorf("stream %s has no leader", name)
		}
		n.leader = n.servers[leader]
		return nil
	})
}

// producer publishes asynchronously to the stream's leader, which saves NATS a network hop.
func (n *natsClient) producer(topic string, r row, done func(int, error)) (stream.Send, func(), error) {
	js, err := dialNATS(n.leader, jetstream.WithPublishAsyncMaxPending(1<<30),
		jetstream.WithPublishAsyncAckHandler(func(_ jetstream.JetStream, m *nats.Msg, _ *jetstream.PubAck) {
			for i := range covered(m) {
				done(recordID(m)-i, nil)
			}
		}),
		jetstream.WithPublishAsyncErrHandler(func(_ jetstream.JetStream, m *nats.Msg, err error) { done(recordID(m), err) }))
	if err != nil {
		return nil, nil, err
	}
	subjects := make([]string, r.partitions)
	for i := range subjects {
		subjects[i] = topic + "." + strconv.Itoa(i)
	}
	batcher, batches := &natsBatcher{js: js, fail: done}, n.batches
	return func(_, partition int, value []byte) error {
		if batches {
			batcher.add(&nats.Msg{Subject: subjects[partition], Data: value})
			return nil
		}
		_, err := js.PublishAsync(subjects[partition], value)
		return err
	}, js.Conn().Close, nil
}

// recordID returns the ID with which each value of a stream.Stream starts.
func recordID(m *nats.Msg) int { return int(binary.BigEndian.Uint64(m.Data)) }

// stored asks all streams at once, because a stream answers only between two flushes.
func (n *natsClient) stored(ctx context.Context, _ string) (total int, err error) {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	counts, failures := make([]int, len(n.streams)), make([]error, len(n.streams))
	var group sync.WaitGroup
	for i, name := range n.streams {
		group.Go(func() {
			s, err := n.admin.Stream(ctx, name)
			if failures[i] = err; err == nil {
				counts[i] = int(s.CachedInfo().State.Msgs)
			}
		})
	}
	group.Wait()
	for _, count := range counts {
		total += count
	}
	return total, errors.Join(failures...)
}

func (n *natsClient) read(ctx context.Context, _ string, visit func([]byte) error) (total int, err error) {
	js, err := dialNATS(n.leader)
	if err != nil {
		return 0, err
	}
	defer js.Conn().Close()
	for _, name := range n.streams {
		count, err := readStream(ctx, js, name, visit)
		if total += count; err != nil {
			return total, err
		}
	}
	return total, nil
}

// readStream uses an ordered consumer, which sends no acknowledgements.
func readStream(ctx context.Context, js jetstream.JetStream, name string, visit func([]byte) error) (count int, err error) {
	s, err := js.Stream(ctx, name)
	if err != nil {
		return 0, err
	}
	consumer, err := s.OrderedConsumer(ctx, jetstream.OrderedConsumerConfig{})
	if err != nil {
		return 0, err
	}
	messages, err := consumer.Messages(jetstream.PullMaxMessages(8192))
	if err != nil {
		return 0, err
	}
	defer messages.Stop()
	defer context.AfterFunc(ctx, messages.Stop)()
	for total := int(s.CachedInfo().State.Msgs); count < total; count++ {
		m, err := messages.Next()
		if err == nil {
			err = visit(m.Data())
		}
		if err != nil {
			return count, fmt.Errorf("after %d of %d records: %w", count, total, err)
		}
	}
	return count, nil
}

func (n *natsClient) deleteTopic(ctx context.Context, _ string) (err error) {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	for _, name := range n.streams {
		err = errors.Join(err, n.admin.DeleteStream(ctx, name))
	}
	return err
}

func (n *natsClient) close() { n.admin.Conn().Close() }
