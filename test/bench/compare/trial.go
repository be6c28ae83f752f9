package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"cairn/test/bench/results"
	"cairn/test/bench/stream"
	"cairn/test/card"
	"cairn/test/nodes/box"
)

const (
	// setupTimeout limits each step that is not measured, such as a start or a topic's creation.
	setupTimeout = 2 * time.Minute
	// recordTimeout ends a trial early: the system has fallen behind. Each partition adds
	// partitionTimeout, because the kernel's writeback visits the partitions' files one by one.
	recordTimeout, partitionTimeout = 4 * time.Second, 4 * time.Millisecond
	// leadIn is the unmeasured load before each trial, which lets a server adapt to the disk's speed.
	leadIn = 300 * time.Millisecond
	// partitionSettle is added to a program's settle time for each partition of a new topic.
	partitionSettle = 8 * time.Millisecond
	// idleSettle is the time between the last record and the measurement of idle nodes.
	idleSettle = 15 * time.Second
)

// client is a connection to a cluster. Its topics are Kafka topics, JetStream streams or znodes.
type client interface {
	createTopic(ctx context.Context, topic string, partitions int, settings map[string]string) error
	// producer returns a function that sends records, and one that closes the producer.
	producer(topic string, r row, done func(id int, err error)) (stream.Send, func(), error)
	// stored returns the number of records in the topic.
	stored(ctx context.Context, topic string) (int, error)
	// read passes each record of the topic to visit, and returns their number.
	read(ctx context.Context, topic string, visit func(value []byte) error) (int, error)
	deleteTopic(ctx context.Context, topic string) error
	close()
}

// trial applies a row's load to a new topic, reads the records back and deletes the topic. The
// cards are slow only while the load runs. After an error, the caller must stop the cluster.
func (b *bench) trial(ctx context.Context, c *cluster, sys system, r row) (sample results.Sample, sustained bool, err error) {
	topic := b.name("bench")
	if err := c.client.createTopic(ctx, topic, r.partitions, sys.topic); err != nil {
		return sample, false, fmt.Errorf("create a topic of %d partitions: %w", r.partitions, err)
	}
	if measure := b.specialTrial(r); measure != nil {
		if sample, err = measure(ctx, c, topic, r); err != nil {
			return sample, false, err
		}
		return sample, false, c.deleteTopic(ctx, topic)
	}
	if r.broker != nil {
		admin := c.client.(*kafkaClient)
		if err := admin.configure(ctx, r.broker, true); err != nil {
			return sample, false, err
		}
		defer func() { err = errors.Join(err, admin.configure(ctx, r.broker, false)) }()
	}
	r.producers = sys.producers
	s := stream.New(r.partitions, r.recordBytes)
	if sample, sustained, err = b.produce(ctx, c, s, topic, r); err != nil {
		return sample, false, err
	}
	sample.Acknowledged = s.Acknowledged()
	if err := c.readBack(ctx, topic, s.Read, &sample); err != nil {
		return sample, false, err
	}
	if lost := s.Lost(); lost > 0 && r.client != goZookeeper { // a znode keeps only its last value
		return sample, false, fmt.Errorf("%d of %d acknowledged records were not read back", lost, sample.Acknowledged)
	}
	return sample, sustained, c.deleteTopic(ctx, topic)
}

// specialTrial returns the function that measures a row, or nil if its load is a stream of records.
func (b *bench) specialTrial(r row) func(context.Context, *cluster, string, row) (results.Sample, error) {
	switch {
	case r.client == rawFrames:
		return b.rawTrial
	case r.queue.records > 0:
		return b.queueTrial
	case r.lookup.records > 0:
		return b.lookupTrial
	}
	return nil
}

// produce measures the row's load. When it returns, all records have been acknowledged.
func (b *bench) produce(ctx context.Context, c *cluster, s *stream.Stream, topic string, r row) (sample results.Sample, sustained bool, err error) {
	send, closeProducer, err := c.client.producer(topic, r, s.Done)
	if err != nil {
		return sample, false, err
	}
	defer closeProducer()
	if r.consumers > 0 {
		var following *consumers
		if following, err = c.client.(follower).follow(ctx, topic, r.consumers); err != nil {
			return sample, false, err
		}
		defer following.stop()
		defer func() { err = errors.Join(err, following.await(ctx, s.Acknowledged())) }()
	}
	if r.restart {
		err = errors.Join(touch(ctx, s, send, r.partitions), c.awaitIdle(ctx), touch(ctx, s, send, r.partitions))
		if err == nil {
			sample.RestartFlushes, err = b.restartFlushes(ctx, c, topic)
		}
		return sample, false, err
	}
	if err := b.prepare(ctx, c, s, send, r); err != nil {
		return sample, false, fmt.Errorf("before the measurement: %w", err)
	}
	load := b.loadOf(r)
	before, err := c.syncedUsage()
	if err != nil {
		return sample, false, err
	}
	first := s.Acknowledged()
	var writebacks []func() error
	if r.card && r.duration == wearDuration {
		for i := range 1 + r.repeats {
			writebacks = append(writebacks, c.writebackAfter(load.Duration*time.Duration(5*i+4)/5))
		}
		load.Duration *= time.Duration(1 + r.repeats)
	}
	result, err := s.Run(ctx, send, load)
	for _, wait := range writebacks {
		err = errors.Join(err, wait())
	}
	if err != nil {
		return sample, false, err
	}
	after, err := c.usage()
	if err != nil {
		return sample, false, err
	}
	records := result.Acknowledged
	if result.Behind {
		// A server with a backlog may have stored far more records than it has acknowledged.
		stored, err := c.client.stored(ctx, topic)
		if err != nil {
			return sample, false, err
		}
		if after, err = c.usage(); err != nil {
			return sample, false, err
		}
		records = stored - first
		result.Rate = float64(records) / after.at.Sub(before.at).Seconds()
	}
	sample = after.since(before, records)
	sample.Offered, sample.Rate, sample.Behind = r.rate, result.Rate, result.Behind
	sample.P50, sample.P99 = milliseconds(result.P50), milliseconds(result.P99)
	sample.Growth, sample.SendLag = milliseconds(result.Growth), milliseconds(result.SendLagP99)
	if r.card {
		if sample.Wear, err = c.wear(ctx, topic, before, first, r.recordBytes); err != nil {
			return sample, false, err
		}
		sample.Flushes = float64(after.flushes-before.flushes) / sample.Seconds / float64(c.nodes)
	}
	if r.powerCut {
		if err := c.cutPower(ctx, s, send, r.rate); err != nil {
			return sample, false, fmt.Errorf("cut the power: %w", err)
		}
	}
	if err := c.setModel(card.Model{}); err != nil {
		return sample, false, err
	}
	return sample, result.Sustained(), s.Drain(ctx, setupTimeout)
}

func (b *bench) loadOf(r row) stream.Load {
	load := stream.Load{Rate: r.rate, InFlight: r.inFlight, Duration: b.scale(r.duration),
		Timeout: recordTimeout + time.Duration(r.partitions)*partitionTimeout}
	switch {
	case r.kind == searched:
		load.Timeout = stream.SustainedTimeout
	case r.inFlight > 0: // the backlog is bounded, however slow the system is
		load.Timeout += r.duration
	}
	return load
}

// cutPower cuts the power of a single cairn node under load, and starts the node again. The records
// that were acknowledged just before are then on the card only in the commit journal.
func (c *cluster) cutPower(ctx context.Context, s *stream.Stream, send stream.Send, rate float64) error {
	const loadBefore = 3 * time.Second
	node, restarted := c.servers[0].(*box.Node), make(chan error, 1)
	time.AfterFunc(loadBefore, func() {
		err := c.cards[0].CutPower(node.Kill)
		if err == nil {
			err = node.Start(ctx)
		}
		restarted <- err
	})
	_, err := s.Run(ctx, send, stream.Load{Rate: rate, Duration: loadBefore + time.Second, Timeout: setupTimeout})
	return errors.Join(err, <-restarted)
}

// wear returns each card's bytes per payload byte, for the records after the first ones. Data that
// is still in the page cache counts too.
func (c *cluster) wear(ctx context.Context, topic string, before usage, first, recordBytes int) (float64, error) {
	after, err := c.syncedUsage()
	if err != nil {
		return 0, err
	}
	stored, err := c.client.stored(ctx, topic)
	return float64(after.written-before.written) / float64(max(stored-first, 1)*recordBytes*c.nodes), err
}

// prepare writes to every partition, so that the files and connections exist. It then slows the
// cards down, and sends the lead-in.
func (b *bench) prepare(ctx context.Context, c *cluster, s *stream.Stream, send stream.Send, r row) error {
	if err := touch(ctx, s, send, r.partitions); err != nil {
		return err
	}
	if r.settles {
		if err := c.awaitIdle(ctx); err != nil {
			return err
		}
	}
	if r.card {
		if r.duration == wearDuration && c.program.settle > 0 {
			pause(ctx, b.scale(c.program.settle+time.Duration(r.partitions)*partitionSettle))
		}
		if _, err := c.syncedUsage(); err != nil {
			return err
		}
		if err := c.setModel(card.A1); err != nil {
			return err
		}
	}
	if _, err := s.Run(ctx, send, stream.Load{InFlight: 1, Duration: leadIn, Timeout: setupTimeout}); err != nil {
		return err
	}
	if r.adapt > 0 {
		if _, err := s.Run(ctx, send, stream.Load{Rate: r.rate, Duration: b.scale(r.adapt), Timeout: setupTimeout}); err != nil {
			return err
		}
	}
	return s.Drain(ctx, setupTimeout)
}

// touch writes two records to each partition.
func touch(ctx context.Context, s *stream.Stream, send stream.Send, partitions int) error {
	if _, err := s.Run(ctx, send, stream.Load{InFlight: 1000, Records: 2 * partitions, Timeout: setupTimeout}); err != nil {
		return err
	}
	return s.Drain(ctx, setupTimeout)
}

// readBack consumes the topic, and adds the consumer's figures to the sample.
func (c *cluster) readBack(ctx context.Context, topic string, visit func([]byte) error, sample *results.Sample) error {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	before, err := c.usage()
	if err != nil {
		return err
	}
	if sample.ReadBack, err = c.client.read(ctx, topic, visit); err != nil {
		return fmt.Errorf("read the records back: %w", err)
	}
	if sample.ReadBack < sample.Acknowledged {
		return fmt.Errorf("%d records were acknowledged, but only %d were read back", sample.Acknowledged, sample.ReadBack)
	}
	after, err := c.usage()
	if err != nil {
		return err
	}
	consumed := after.since(before, sample.ReadBack)
	sample.ConsumeRate, sample.ConsumeCPU = float64(sample.ReadBack)/consumed.Seconds, consumed.CPUPerRecord
	return nil
}

// idleTopic creates a topic with records in every partition, and disconnects its producer.
func (b *bench) idleTopic(ctx context.Context, c *cluster, r row) (string, error) {
	topic, s := b.name("bench"), stream.New(r.partitions, r.recordBytes)
	if err := c.client.createTopic(ctx, topic, r.partitions, nil); err != nil {
		return "", err
	}
	send, closeProducer, err := c.client.producer(topic, r, s.Done)
	if err != nil {
		return "", err
	}
	defer closeProducer()
	return topic, touch(ctx, s, send, r.partitions)
}

// jitQuiet is the CPU time of a warm JVM's compiler threads, in ms per second of load.
const jitQuiet = 50

// warmUp loads a new cluster while its cards add no delay. It loads a JVM until the JIT compiler is
// almost idle, or for at most the program's warm-up time.
func (b *bench) warmUp(ctx context.Context, c *cluster) error {
	small := row{client: c.program.client, partitions: 64, recordBytes: 100, inFlight: 64, duration: time.Second}
	if c.program.warmUp == 0 {
		_, _, err := b.trial(ctx, c, system{}, small)
		return err
	}
	small.duration = 4 * time.Second
	large := small
	if c.program == &kafkaProgram {
		large.client, large.inFlight, large.duration = franzGo, 256, 2*time.Second
	}
	limit := b.scale(c.program.warmUp) * time.Duration(c.nodes+1) / 2
	for begin := time.Now(); ; {
		if _, _, err := b.trial(ctx, c, kafkaFlush, large); err != nil {
			return err
		}
		sample, _, err := b.trial(ctx, c, system{}, small)
		if err != nil {
			return err
		}
		if sample.JIT < jitQuiet || time.Since(begin) > limit {
			progress("  warmed up %s for %.0f s; its JIT compiler now uses %.0f ms/s", c.program.need, time.Since(begin).Seconds(), sample.JIT)
			return nil
		}
	}
}

// rowWarmUp is the longest warm-up of a JVM with the load of one row.
const rowWarmUp = 40 * time.Second

// whenWarm returns a result of measure. The cluster's own warm-up runs neither share groups nor
// lookups, so a JVM's first results in a row do not count while its JIT compiler is busy.
func (b *bench) whenWarm(c *cluster, r row, measure func() (results.Sample, error)) (results.Sample, error) {
	for begin := time.Now(); ; {
		sample, err := measure()
		if err != nil || c.warmFor == r.id || sample.JIT < jitQuiet || time.Since(begin) > b.scale(rowWarmUp) {
			c.warmFor = r.id
			return sample, err
		}
	}
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1e3 }
