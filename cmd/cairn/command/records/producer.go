package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/cmd/cairn/cli/recordfile"
	"cairn/cmd/cairn/cli/recordinput"
	"cairn/engine/base/backoff"
)

// producer writes records and counts acknowledgements. It stops at the first failure.
type producer struct {
	client   *kgo.Client
	retryLog *kafkaops.RetryLogger
	errs     io.Writer // safe for concurrent use
	quiet    bool
	topic    string
	// timeout is how long pending records may wait without any acknowledgement. If the streams
	// field is true, the timeout applies only after the end of the input, so that a log shipper
	// survives a long cluster outage.
	timeout time.Duration
	streams bool
	// awaitsRestore means that the user has chosen the timeout. The default one does not wait for a
	// restore or an import, which can take days.
	awaitsRestore bool

	mu    sync.Mutex // protects the fields below; nothing is called while it is held
	sent  int
	acked int
	ended bool // the input has ended
	err   error
	// refused is the record whose failure is stored in the err field.
	refused *kgo.Record
}

// lockedWriter lets the goroutines of a producer print messages.
type lockedWriter struct {
	mu sync.Mutex // protects w
	w  io.Writer
}

func (l *lockedWriter) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(b)
}

// run connects, checks the input if it is a file, produces the records and reports their number.
func (p *producer) run(in *input, opts ...kgo.Opt) (err error) {
	c := in.c
	var batchBytes atomic.Int32 // the client reads it when it first produces to the topic
	batchBytes.Store(recordinput.BatchBytesDefault)
	opts = append(opts, kgo.AllowAutoTopicCreation(), kgo.WithLogger(p.retryLog), kgo.MaxBufferedBytes(bufferedBytesMax),
		kgo.ProducerBatchMaxBytesFn(func(string) int32 { return batchBytes.Load() }))
	format := in.flags.Options.Format
	if in.file != nil {
		format = in.file.Format
	}
	if in.flags.Partition >= 0 || format == recordfile.Export && !in.flags.Repartition {
		opts = append(opts, kgo.RecordPartitioner(givenPartitions()))
	}
	if p.client, err = cli.Kafka(c, opts...); err != nil {
		return err
	}
	defer p.client.Close()
	if timed := in.flags.HasTimeField() || format == recordfile.Export; timed || in.file != nil {
		limits, err := recordinput.DescribeLimits(c.Context(), p.client, p.topic)
		if err != nil {
			return err
		}
		var times *recordinput.TimeCheck
		if timed {
			times = recordinput.NewTimeCheck(p.client, limits, in.flags, p.errs)
		}
		if in.file == nil {
			in.streamTimes = times
		} else if err := in.file.Check(c, in.flags, limits, times); err != nil {
			return err
		}
		if timed && in.file != nil {
			limits.BatchBytes = in.file.TimedBatchBytes(limits)
		}
		batchBytes.Store(clientBatchBytes(limits.BatchBytes, in.file))
	}
	n, err := p.all(c.Context(), in)
	err = explainRefusal(c.Context(), p.client, p.refusal(), err)
	if out := cli.NewPrinter(c); out.JSON {
		_ = out.Object(map[string]any{"topic": p.topic, "acknowledged": n})
	} else {
		_, _ = fmt.Fprintf(p.errs, "%s acknowledged\n", cli.Count(n, "record"))
	}
	return err
}

// clientBatchBytes converts the broker's limit on a batch to the client's, which also counts the
// length field before the batch. The field is a varint. Until the client knows the broker's version,
// it assumes four bytes, with which the largest record of the file must fit too. file may be nil.
func clientBatchBytes(limit int32, file *recordinput.InputFile) int32 {
	limit += int32(kbin.UvarintLen(uint32(limit) + 1))
	if file == nil {
		return limit
	}
	return max(limit, int32(file.LargestBatch)+4)
}

// givenPartitions returns a partitioner that keeps a record's partition, unless it is negative.
func givenPartitions() kgo.Partitioner {
	return kgo.BasicConsistentPartitioner(func(topic string) func(*kgo.Record, int) int {
		byKey := kgo.StickyKeyPartitioner(nil).ForTopic(topic)
		return func(r *kgo.Record, partitions int) int {
			if r.Partition >= 0 {
				return int(r.Partition)
			}
			return byKey.Partition(r, partitions)
		}
	})
}

func (p *producer) all(ctx context.Context, in *input) (int, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go p.watch(ctx, cancel)
	read := make(chan error, 1)
	go func() { // in a goroutine, because a read of standard input cannot be canceled
		read <- in.each("Producing", func(r *kgo.Record) error {
			if err := cmp.Or(p.failure(), ctx.Err()); err != nil {
				return err
			}
			p.send(ctx, r)
			return nil
		})
	}()
	var readErr error
	select {
	case readErr = <-read:
		p.mu.Lock()
		p.ended = true
		p.mu.Unlock()
	case <-ctx.Done():
	}
	flushErr := p.client.Flush(ctx)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, err := range []error{context.Cause(ctx), p.err, readErr, flushErr} {
		if err != nil {
			return p.acked, fmt.Errorf("produce to %s: %w", p.topic, err)
		}
	}
	return p.acked, nil
}

// watch periodically prints why records are not acknowledged, and cancels the command when the
// timeout expires.
func (p *producer) watch(ctx context.Context, end context.CancelCauseFunc) {
	start, acked := time.Now(), 0
	asked := false // whether the cluster is restoring, during this stall
	for s := (kafkaops.Stall{}); backoff.Sleep(ctx, time.Second); {
		p.mu.Lock()
		waiting, progress, limit := p.sent-p.acked, p.acked > acked, p.limit()
		acked = p.acked
		p.mu.Unlock()
		stalled := waiting > 0 && !progress
		asks := stalled && limit > 0 && !p.awaitsRestore
		if asks && !asked && kafkaops.Restoring(ctx, p.client) {
			end(fmt.Errorf("%w; run `cairn doctor` for details", kafkaops.ErrRestoring))
			return
		}
		asked = asks
		report, over := s.Step(time.Since(start), stalled, limit)
		if !report && !over {
			continue
		}
		if err := p.retryLog.Fatal(); err != nil {
			end(fmt.Errorf("%s not acknowledged: %w", cli.Count(waiting, "record"), err))
			return
		}
		why := kafkaops.StallReason(ctx, p.client, p.retryLog, p.topic)
		if over {
			end(fmt.Errorf("%s not acknowledged within %v, and may or may not have been written: %s; run `cairn doctor` for details",
				cli.Count(waiting, "record"), p.timeout, why))
			return
		}
		_, _ = fmt.Fprintf(p.errs, "cairn: waiting for %s to be acknowledged: %s; run `cairn doctor` for details\n", cli.Count(waiting, "record"), why)
	}
}

// limit returns the timeout that currently applies, or 0 for none. The caller holds p.mu.
func (p *producer) limit() time.Duration {
	if p.streams && !p.ended {
		return 0
	}
	return p.timeout
}

func (p *producer) send(ctx context.Context, r *kgo.Record) {
	r.Topic = p.topic
	p.mu.Lock()
	p.sent++
	first := p.sent == 1
	p.mu.Unlock()
	// Not before the first record, so that an empty or invalid input creates no topic.
	if first && kafkaops.AwaitTopic(ctx, p.client, p.topic) && !p.quiet {
		_, _ = fmt.Fprintf(p.errs, "cairn: created topic %s (retention: %s)\n", p.topic, cmp.Or(kafkaops.RetentionOf(ctx, p.client, p.topic), "the cluster's default"))
	}
	p.client.Produce(ctx, r, func(r *kgo.Record, err error) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if err == nil {
			p.acked++
		} else if p.err == nil {
			p.err, p.refused = err, r
		}
	})
}

func (p *producer) failure() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err
}

func (p *producer) refusal() *kgo.Record {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.refused
}

// explainRefusal adds the likely reason why a broker rejected record r. The client exposes only the
// error code, not the broker's message.
func explainRefusal(ctx context.Context, client *kgo.Client, r *kgo.Record, err error) error {
	if errors.Is(err, kerr.PolicyViolation) {
		return fmt.Errorf("%w In a topic with cairn.append=conditional, each record needs a key, a unique header cairn-id, "+
			"and a header cairn-after with the cairn-id of the key's last record (empty for a new key): see `cairn get TOPIC KEY --json`. "+
			"A record that names its partition must name the one that Java's partitioner chooses for its key", err)
	}
	if errors.Is(err, kerr.InvalidTimestamp) {
		return fmt.Errorf("%w Compare the timestamps with the broker's clock, and with the topic's message.timestamp.after.max.ms and message.timestamp.before.max.ms", err)
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if errors.Is(err, kerr.UnknownTopicOrPartition) && kafkaops.Restoring(ctx, client) {
		return fmt.Errorf("the topic cannot be created: %w; run `cairn doctor` for details", kafkaops.ErrRestoring)
	}
	if errors.Is(err, kerr.UnknownTopicOrPartition) && kafkaops.AutoCreationDisabled(ctx, client) {
		return fmt.Errorf("%w The broker setting auto.create.topics.enable is false: run `cairn topic create` first", err)
	}
	if r == nil || len(r.Key) > 0 || !errors.Is(err, kerr.InvalidRecord) {
		return err
	}
	if policy := kafkaops.TopicSetting(ctx, client, r.Topic, "cleanup.policy"); strings.Contains(policy, "compact") {
		return fmt.Errorf("%w A record has no key, but a topic with cleanup.policy=%s requires keys: "+
			"use --key, or write records as KEY:VALUE and use --key-separator :", err, policy)
	}
	return err
}
