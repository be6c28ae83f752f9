package main

import (
	"context"

	"cairn/test/bench/frames"
	"cairn/test/bench/load"
	"cairn/test/bench/results"
)

// rawLoad sends one prebuilt batch repeatedly. A client library would use as much CPU time as the
// server, and so hide small differences between two builds of cairn.
type rawLoad struct {
	batchRecords        int
	connections, window int // window is the number of requests in flight on each connection
	requests            int
}

// rawTrial measures a row's rawLoad on an empty topic, and reads the records back.
func (b *bench) rawTrial(ctx context.Context, c *cluster, topic string, r row) (sample results.Sample, err error) {
	leaders, err := c.client.(*kafkaClient).leaders(ctx, topic)
	if err != nil {
		return sample, err
	}
	batch := frames.Batch(r.raw.batchRecords, r.recordBytes, 1)
	send := func(requests int) (load.Result, error) {
		return load.Run(ctx, load.Plan{Addresses: leaders, Connections: r.raw.connections, Window: r.raw.window, Requests: uint64(requests),
			Talker: func(i int) load.Talker {
				return &load.Producer{Request: frames.Produce(topic, int32(i%r.partitions), batch), Topic: topic, Batch: len(batch)}
			}})
	}
	requests := r.raw.requests
	if b.short {
		requests /= 10
	}
	warm, err := send(requests / 10)
	if err != nil {
		return sample, err
	}
	before, err := c.syncedUsage()
	if err != nil {
		return sample, err
	}
	result, err := send(requests)
	if err != nil {
		return sample, err
	}
	after, err := c.usage()
	if err != nil {
		return sample, err
	}
	sample = after.since(before, int(result.Requests)*r.raw.batchRecords)
	sample.Rate = result.PerSecond() * float64(r.raw.batchRecords)
	sample.P50, sample.P99 = milliseconds(result.P50), milliseconds(result.P99)
	sample.Acknowledged = int(warm.Requests+result.Requests) * r.raw.batchRecords
	err = c.readBack(ctx, topic, func([]byte) error { return nil }, &sample)
	return sample, err
}
