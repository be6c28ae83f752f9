package transform

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/base/backoff"
	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/task"
)

const (
	// transactionTimeout is how long a transaction of a failed node blocks read_committed consumers
	// if no other node takes the transform over.
	transactionTimeout = time.Minute
	// abortTimeout fits into the time that the runtime gives a task to stop.
	abortTimeout = 3 * time.Second

	// flushBytes is the memory of the buffered records at which they are sent before the commit.
	flushBytes = 1 << 20
	// recordMemory is the memory of a buffered record apart from its contents, and batchOverhead exceeds
	// the size of a batch apart from the contents of its one record.
	recordMemory  = 256
	batchOverhead = 128
	// batchBytesMax and batchBytesMin bound the batches, whatever a topic allows.
	batchBytesMax = 5 << 20
	batchBytesMin = 512
	// clockMargin covers the time that a record is buffered, and the difference between nodes' clocks.
	clockMargin = time.Minute
)

// rules are the settings of a topic by which a broker refuses records. One refused record would fail
// the whole transaction, so the task applies them first.
type rules struct {
	batchBytes int
	compacted  bool
	// beforeMs and afterMs limit the distance of a timestamp from the clock, unless they are negative.
	beforeMs, afterMs int64
	// unflushed means that the topic acknowledges records before it flushes them.
	unflushed bool
}

// refusal returns why the topic would refuse a record, or "".
func (t *rules) refusal(r *kgo.Record, timeMs, nowMs int64) string {
	within := func(limit int64) float64 { return float64(limit - min(limit/2, clockMargin.Milliseconds())) }
	switch size, ahead := task.RecordBytes(r), float64(timeMs)-float64(nowMs); {
	case size > t.batchBytes-batchOverhead:
		return fmt.Sprintf("the output has %d bytes, and topic %s takes at most %d", size, r.Topic, t.batchBytes-batchOverhead)
	case r.Key == nil && t.compacted:
		return fmt.Sprintf("the output has no key, and topic %s is compacted", r.Topic)
	case t.afterMs >= 0 && ahead > within(t.afterMs):
		return fmt.Sprintf("the output's timestamp is too far in the future for message.timestamp.after.max.ms of topic %s", r.Topic)
	case t.beforeMs >= 0 && -ahead > within(t.beforeMs):
		return fmt.Sprintf("the output's timestamp is too old for message.timestamp.before.max.ms of topic %s", r.Topic)
	}
	return ""
}

// describeOutputs returns the rules of a transform's outputs by topic.
func describeOutputs(ctx context.Context, open opener, s *Spec) (map[string]*rules, error) {
	client, err := open()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	request := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range s.outputs() {
		request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name})
	}
	for tries := 0; ; tries++ { // the broker may not know a new topic yet
		response, err := request.RequestWith(ctx, client)
		if err != nil {
			return nil, fmt.Errorf("describe the output topics: %w", err)
		}
		all, err := rulesIn(response, s)
		if !kerr.IsRetriable(err) || tries == 6 || !backoff.Sleep(ctx, backoff.Delay(tries)) {
			return all, err
		}
	}
}

// checkOutput refuses an output topic whose settings do not suit a transform.
func (s *Spec) checkOutput(name string, config map[string]string) error {
	switch {
	case config["cairn.append"] == "conditional":
		return settings.Invalid(s.settingOf(name), "topic %s has cairn.append=conditional, and so refuses transactions", name)
	case name == s.DeadLetters && strings.Contains(config["cleanup.policy"], "compact"):
		return settings.Invalid(task.DeadLettersSetting, "topic %s is compacted, so it would lose dead letters", name)
	}
	return nil
}

func rulesIn(response *kmsg.DescribeConfigsResponse, s *Spec) (map[string]*rules, error) {
	all := map[string]*rules{}
	for _, resource := range response.Resources {
		name, settings := resource.ResourceName, map[string]string{}
		if err := kerr.ErrorForCode(resource.ErrorCode); err != nil {
			return nil, fmt.Errorf("describe topic %s: %w", name, err)
		}
		for _, c := range resource.Configs {
			if c.Value != nil {
				settings[c.Name] = *c.Value
			}
		}
		number := func(key string) int64 {
			if n, err := strconv.ParseInt(settings[key], 10, 64); err == nil {
				return n
			}
			return -1
		}
		t := &rules{
			int(min(max(number("max.message.bytes"), batchBytesMin), batchBytesMax)), strings.Contains(settings["cleanup.policy"], "compact"),
			number("message.timestamp.before.max.ms"), number("message.timestamp.after.max.ms"), settings["cairn.durability"] == "replicated",
		}
		switch err := s.checkOutput(name, settings); {
		case err != nil:
			return nil, err
		case settings["message.timestamp.type"] == "LogAppendTime":
			t.beforeMs, t.afterMs = -1, -1
		}
		all[name] = t
	}
	return all, nil
}

// transaction is a transactional producer. It sends nothing until flush or commit.
type transaction struct {
	client *kgo.Client
	// authorize is called before each write.
	authorize func(context.Context) error
	open      bool
	buffered  int
	failure   atomic.Pointer[error] // of the first record that has failed
	onResult  func(*kgo.Record, error)
	// ends has the end offsets in unflushed topics, or is nil without such topics. onResult writes it
	// during a flush.
	ends map[kafkaclient.Partition]int64
}

// openTransaction fences the earlier producers of the ID, and ends their transaction.
func openTransaction(ctx context.Context, open opener, id string, topics map[string]*rules, authorize func(context.Context) error) (*transaction, error) {
	client, err := open(kgo.TransactionalID(id), kgo.TransactionTimeout(transactionTimeout), kgo.ManualFlushing(),
		kgo.MaxBufferedRecords(2*flushBytes/recordMemory), kgo.RecordPartitioner(kgo.BasicConsistentPartitioner(partitioner)),
		kgo.ProducerBatchMaxBytesFn(func(topic string) int32 {
			if t := topics[topic]; t != nil {
				return int32(t.batchBytes)
			}
			return stateBatchBytes
		}))
	if err != nil {
		return nil, err
	}
	t := &transaction{client: client, authorize: authorize}
	unflushed := maps.Clone(topics)
	if maps.DeleteFunc(unflushed, func(_ string, r *rules) bool { return !r.unflushed }); len(unflushed) > 0 {
		t.ends = map[kafkaclient.Partition]int64{}
	}
	t.onResult = func(r *kgo.Record, err error) {
		if len(unflushed) > 0 && err == nil && unflushed[r.Topic] != nil {
			t.ends[kafkaclient.Partition{Topic: r.Topic, Index: r.Partition}] = r.Offset + 1
		}
		if err != nil && t.failure.Load() == nil {
			t.failure.CompareAndSwap(nil, new(fmt.Errorf("write topic %s: %w", r.Topic, err)))
		}
	}
	if err = ensureStateTopic(ctx, client, id); err == nil {
		_, _, err = client.ProducerID(ctx)
	}
	if err != nil {
		client.Close()
		return nil, fmt.Errorf("start the transform's producer: %w", err)
	}
	return t, nil
}

// partitioner places a record with a key as Kafka's Java client does. A record without a key follows
// its input partition, which the record's Partition holds, so that a replay places it alike.
func partitioner(topic string) func(*kgo.Record, int) int {
	byKey := kgo.StickyKeyPartitioner(nil).ForTopic(topic)
	return func(r *kgo.Record, partitions int) int {
		if r.Key == nil {
			return int(r.Partition) % partitions
		}
		return byKey.Partition(r, partitions)
	}
}

// produce takes ownership of a record, and adds it to the transaction.
func (t *transaction) produce(ctx context.Context, r *kgo.Record) error {
	if !t.open {
		if err := t.client.BeginTransaction(); err != nil {
			return fmt.Errorf("begin a transaction: %w", err)
		}
		t.open = true
	}
	t.buffered += recordMemory + task.RecordBytes(r)
	t.client.Produce(context.Background(), r, t.onResult)
	if t.buffered < flushBytes {
		return nil
	}
	return t.flush(ctx)
}

func (t *transaction) flush(ctx context.Context) error {
	err := t.authorize(ctx)
	if err == nil {
		err = t.client.Flush(ctx)
	}
	if failure := t.failure.Load(); failure != nil {
		return errors.Join(*failure, err)
	}
	t.buffered = 0
	return err
}

// unflushedEnds returns where the records since its last call end in unflushed topics.
func (t *transaction) unflushedEnds(ctx context.Context) (ends map[kafkaclient.Partition]int64, err error) {
	if t.ends != nil {
		if err = t.flush(ctx); err == nil {
			ends = maps.Clone(t.ends)
			clear(t.ends)
		}
	}
	return ends, err
}

func (t *transaction) commit(ctx context.Context) error {
	if err := t.flush(ctx); err != nil {
		return err
	}
	t.open = false // after a failed commit, the next producer settles the outcome
	if err := t.client.EndTransaction(context.WithoutCancel(ctx), kgo.TryCommit); err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	return nil
}

// close aborts an open transaction if it can, so that consumers need not wait for its timeout.
func (t *transaction) close() {
	ctx, cancel := context.WithTimeout(context.Background(), abortTimeout)
	defer cancel()
	if t.open && t.client.AbortBufferedRecords(ctx) == nil {
		_ = t.client.EndTransaction(ctx, kgo.TryAbort) // otherwise the next producer or the timeout does it
	}
	t.client.Close()
}
