package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/bench/frames"
	"cairn/test/bench/load"
	"cairn/test/bench/measure"
	"cairn/test/nodes/box"
)

const (
	memoryBytes = 64 << 20
	// partitions and consumers of the load.
	loadPartitions, loadConsumers = 3, 2
	// growthMost is how much more memory the last third of a run may take than the one before it.
	growthMost = 10
)

// memory has a node that may use 64 MB produce and consume as fast as it can.
func (s *suite) memory(ctx context.Context, dir string) ([]figure, error) {
	group, err := s.newGroup(memoryBytes)
	if err != nil {
		return nil, err
	}
	defer group.remove()
	node, err := s.start(ctx, dir, group.prefix(), nil)
	if err != nil {
		return nil, err
	}
	defer node.Kill()
	// What is kept is bounded: half an hour of this would fill a disk.
	settings := map[string]string{"retention.bytes": "67108864", "segment.bytes": "16777216"}
	if err := topic(ctx, node, "load", loadPartitions, 1, settings); err != nil {
		return nil, err
	}
	consumed := make(chan consumption, loadConsumers)
	reading, end := context.WithCancel(ctx)
	defer end()
	for range loadConsumers {
		go func() { consumed <- consume(reading, node.Kafka) }()
	}
	watching, enough := context.WithCancel(ctx)
	defer enough()
	seen := make(chan []float64, 1)
	go func() { seen <- watchMemory(watching, node) }()

	small, large := frames.Batch(1, 1<<10, 1), frames.Batch(16, 1<<10, 2)
	result, err := load.Run(ctx, load.Plan{
		Address: node.Kafka, Connections: 8, Window: 8, WarmUp: time.Second, Measure: s.watched(2*time.Minute, 30*time.Minute),
		Talker: func(i int) load.Talker {
			batch := small
			if i%4 == 3 {
				batch = large
			}
			return &load.Producer{Request: frames.Produce("load", int32(i%loadPartitions), batch), Topic: "load", Batch: len(batch)}
		},
	})
	enough()
	anon := <-seen
	end()
	var read consumption
	for range loadConsumers {
		one := <-consumed
		read.bytes += one.bytes
		read.err = errors.Join(read.err, one.err)
	}
	if err = errors.Join(err, read.err); !node.Running() {
		err = errors.Join(err, errors.New("the node has ended"))
	}
	third := len(anon) / 3
	if third == 0 {
		return nil, errors.Join(err, errors.New("too short to tell whether it grows"))
	}
	before, after := slices.Max(anon[third:2*third]), slices.Max(anon[2*third:])
	figures := []figure{
		{name: "killed for want of memory", value: float64(group.killed()), unit: "times", never: true},
		{name: "most memory of its own", value: slices.Max(anon) / 1e6, unit: "MB", most: memoryBytes / 1e6},
		{name: "growth from the middle third of the time to the last", value: 100 * (after/before - 1), unit: "%", most: growthMost},
		{name: "requests to produce", value: result.PerSecond(), unit: "/s", least: 1},
		{name: "produced", value: float64(result.Payload) / 1e6 / result.Elapsed.Seconds(), unit: "MB/s"},
		{name: "consumed", value: float64(read.bytes) / 1e6 / result.Elapsed.Seconds(), unit: "MB/s", least: 0.1},
	}
	return figures, err
}

// consumption is what a consumer has read.
type consumption struct {
	bytes int
	err   error
}

// consume reads the load as a member of a group, until the context ends. What retention takes before
// it was read is passed over.
func consume(ctx context.Context, address string) (c consumption) {
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ConsumeTopics("load"), kgo.ConsumerGroup("readers"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return consumption{err: err}
	}
	defer client.Close()
	for {
		fetched := client.PollFetches(ctx)
		if ctx.Err() != nil {
			return c
		}
		if err := fetched.Err(); err != nil {
			return consumption{c.bytes, fmt.Errorf("consume: %w", err)}
		}
		fetched.EachRecord(func(r *kgo.Record) { c.bytes += len(r.Value) })
	}
}

// watchMemory notes each second how much memory the node has that no file can replace.
func watchMemory(ctx context.Context, node *box.Node) (anon []float64) {
	for pause(ctx, time.Second) == nil {
		if m, err := measure.ResidentMemory(node.PID()); err == nil {
			anon = append(anon, float64(m.Anon))
		}
	}
	return anon
}
