package node

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/catalog"
)

// configured is a node that was started with settings, and a client of it.
func configured(t *testing.T, settings map[string]string) (*Node, *kgo.Client) {
	t.Helper()
	cfg := testConfig(t.TempDir())
	cfg.ClockTrusted = true // else timestamps are taken as they come
	for name, value := range settings {
		cfg.Kafka.Settings[name] = value
	}
	n := open(t, cfg)
	t.Cleanup(func() { closeNode(t, n) })
	return n, kafkaClient(t, n)
}

// Settings: auto.create.topics.enable, num.partitions, delete.topic.enable,
// default.replication.factor.
func TestSettingsOfNewTopicsHold(t *testing.T) {
	t.Parallel()
	n, c := configured(t, map[string]string{
		"auto.create.topics.enable": "false", "num.partitions": "3", "delete.topic.enable": "false", "default.replication.factor": "1",
	})
	ctx, adm := inTime(t), kadm.NewClient(c)
	if err := c.ProduceSync(ctx, &kgo.Record{Topic: "missing"}).FirstErr(); !errors.Is(err, kerr.UnknownTopicOrPartition) {
		t.Errorf("a record to a topic that is not there: %v", err)
	}
	if _, err := adm.CreateTopic(ctx, -1, -1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	if topic := n.broker.Catalog().Topic("t"); len(topic.Partitions) != 3 || topic.AutoReplication {
		t.Errorf("%d partitions, whose replicas grow: %v", len(topic.Partitions), topic.AutoReplication)
	}
	if _, err := adm.DeleteTopic(ctx, "t"); !errors.Is(err, kerr.TopicDeletionDisabled) {
		t.Errorf("deletion: %v", err)
	}
}

// Settings: group.min.session.timeout.ms, group.max.session.timeout.ms, group.max.size,
// group.initial.rebalance.delay.ms, offset.metadata.max.bytes, offsets.retention.minutes,
// offsets.topic.num.partitions, offsets.topic.replication.factor, offsets.topic.segment.bytes.
func TestSettingsOfGroupsHold(t *testing.T) {
	t.Parallel()
	const delay = 300 * time.Millisecond
	n, c := configured(t, map[string]string{
		"group.min.session.timeout.ms": "7000", "group.max.session.timeout.ms": "8000", "group.max.size": "1",
		"group.initial.rebalance.delay.ms": strconv.Itoa(int(delay.Milliseconds())), "offset.metadata.max.bytes": "4", "offsets.retention.minutes": "7",
		"offsets.topic.num.partitions": "3", "offsets.topic.replication.factor": "1", "offsets.topic.segment.bytes": "2097152",
	})
	ctx := inTime(t)
	join := func(session int32) error {
		q := kmsg.NewPtrJoinGroupRequest()
		q.Group, q.SessionTimeoutMillis, q.RebalanceTimeoutMillis, q.ProtocolType = "g", session, 10_000, "consumer"
		q.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
		for {
			r, err := q.RequestWith(ctx, c)
			if err == nil {
				err = kerr.ErrorForCode(r.ErrorCode)
			}
			if !errors.Is(err, kerr.MemberIDRequired) {
				return err
			}
			q.MemberID = r.MemberID
		}
	}
	for _, session := range []int32{6999, 8001} {
		if err := join(session); !errors.Is(err, kerr.InvalidSessionTimeout) {
			t.Errorf("a session of %d ms: %v", session, err)
		}
	}
	began := time.Now()
	if err := join(7500); err != nil || time.Since(began) < delay {
		t.Errorf("the first member joined after %v: %v", time.Since(began), err)
	}
	if err := join(7500); !errors.Is(err, kerr.GroupMaxSizeReached) {
		t.Errorf("a second member: %v", err)
	}
	if _, err := kadm.NewClient(c).CreateTopic(ctx, 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	for metadata, want := range map[string]error{"1234": nil, "12345": kerr.OffsetMetadataTooLarge} {
		offsets := kadm.Offsets{}
		offsets.Add(kadm.Offset{Topic: "t", At: 0, LeaderEpoch: -1, Metadata: metadata})
		if err := kadm.NewClient(c).CommitAllOffsets(ctx, "other", offsets); !errors.Is(err, want) {
			t.Errorf("metadata %q: %v", metadata, err)
		}
	}
	if got := n.broker.Components(t).GroupSettings().Retention; got != 7*time.Minute { // what comes of it, package group tests
		t.Errorf("offsets are kept for %v", got)
	}
	topic := n.broker.Catalog().Topic(catalog.GroupOffsetsTopic)
	if len(topic.Partitions) != 3 || topic.AutoReplication || topic.Settings.SegmentBytes != 2<<20 {
		t.Errorf("%d partitions, whose replicas grow: %v, in segments of %d", len(topic.Partitions), topic.AutoReplication, topic.Settings.SegmentBytes)
	}
}

// Settings: transaction.state.log.num.partitions, transaction.state.log.replication.factor,
// transaction.state.log.min.isr, transaction.state.log.segment.bytes, transaction.max.timeout.ms,
// transactional.id.expiration.ms.
func TestSettingsOfTransactionsHold(t *testing.T) {
	n, c := configured(t, map[string]string{
		"transaction.max.timeout.ms": "5000", "transactional.id.expiration.ms": "7000",
		"transaction.state.log.num.partitions": "3", "transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1",
		"transaction.state.log.segment.bytes": "2097152",
	})
	done := make(chan error, 1)
	n.broker.Components(t).EnsureTopic(catalog.TransactionStateTopic, func(err error) { done <- err })
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if got := n.broker.Components(t).TransactionSettings().Expiration; got != 7*time.Second { // what comes of it, package txn tests
		t.Errorf("transactional ids are kept for %v", got)
	}
	q := kmsg.NewPtrInitProducerIDRequest()
	q.TransactionalID = kmsg.StringPtr("a")
	for timeout, want := range map[int32]error{5000: nil, 5001: kerr.InvalidTransactionTimeout} {
		q.TransactionTimeoutMillis = timeout
		if r, err := q.RequestWith(inTime(t), c); err != nil || !errors.Is(kerr.ErrorForCode(r.ErrorCode), want) {
			t.Errorf("a timeout of %d ms: %+v %v", timeout, r, err)
		}
	}
	topic := n.broker.Catalog().Topic(catalog.TransactionStateTopic)
	if len(topic.Partitions) != 3 || topic.AutoReplication || topic.Settings.SegmentBytes != 2<<20 || topic.Overrides["min.insync.replicas"] != "1" {
		t.Errorf("%d partitions, whose replicas grow: %v, %v", len(topic.Partitions), topic.AutoReplication, topic.Overrides)
	}
}

// Settings: fetch.max.bytes, connections.max.idle.ms.
func TestSettingsOfConnectionsHold(t *testing.T) {
	t.Parallel()
	n, c := configured(t, map[string]string{"fetch.max.bytes": "1024", "connections.max.idle.ms": "400"})
	ctx := inTime(t)
	for range 2 {
		if err := c.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte(strings.Repeat("v", 1000))}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	q := kmsg.NewPtrFetchRequest()
	q.MaxBytes = 1 << 20
	topic, partition := kmsg.NewFetchRequestTopic(), kmsg.NewFetchRequestTopicPartition()
	topic.Topic, topic.TopicID, partition.PartitionMaxBytes = "t", n.broker.Catalog().Topic("t").ID, 1<<20
	topic.Partitions = append(topic.Partitions, partition)
	q.Topics = append(q.Topics, topic)
	r, err := c.Broker(1).Request(ctx, q)
	if err != nil {
		t.Fatal(err)
	}
	if got := len(r.(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches); got == 0 || got > 1200 {
		t.Errorf("%d bytes of two batches of 1000", got)
	}
	idle, err := net.Dial("tcp", n.Addresses()["kafka"].String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = idle.Close() }()
	_ = idle.SetReadDeadline(time.Now().Add(20 * time.Second))
	if _, err := idle.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("an idle connection: %v", err)
	}
}

// Settings: max.message.bytes, message.timestamp.type, message.timestamp.before.max.ms,
// message.timestamp.after.max.ms, min.insync.replicas.
func TestSettingsOfRecordsHold(t *testing.T) {
	t.Parallel()
	n, c := configured(t, nil)
	ctx, adm, now := inTime(t), kadm.NewClient(c), time.Now()
	for _, x := range []struct {
		setting, value string
		record         kgo.Record
		want           error
	}{
		{"max.message.bytes", "500", kgo.Record{Value: make([]byte, 600)}, kerr.MessageTooLarge},
		{"message.timestamp.before.max.ms", "60000", kgo.Record{Timestamp: now.Add(-time.Hour)}, kerr.InvalidTimestamp},
		{"message.timestamp.after.max.ms", "60000", kgo.Record{Timestamp: now.Add(30 * time.Minute)}, kerr.InvalidTimestamp},
		{"message.timestamp.type", "LogAppendTime", kgo.Record{Timestamp: now.Add(-time.Hour)}, nil},
		{"min.insync.replicas", "2", kgo.Record{}, nil}, // capped at the replication factor
	} {
		with, without := x.setting, "no-"+x.setting
		if _, err := adm.CreateTopic(ctx, 1, 1, map[string]*string{x.setting: &x.value}, with); err != nil {
			t.Fatal(err)
		}
		if _, err := adm.CreateTopic(ctx, 1, 1, nil, without); err != nil {
			t.Fatal(err)
		}
		// One client for each, because a refused record is tried again.
		once := kafkaClient(t, n, kgo.RecordRetries(0), kgo.AllowIdempotentProduceCancellation(), kgo.ProducerBatchCompression(kgo.NoCompression()))
		refused, taken := x.record, x.record
		refused.Topic, taken.Topic = with, without
		got := once.ProduceSync(ctx, &refused)
		if err := got.FirstErr(); !errors.Is(err, x.want) {
			t.Errorf("%s=%s: %v, want %v", x.setting, x.value, err, x.want)
		}
		if err := c.ProduceSync(ctx, &taken).FirstErr(); err != nil {
			t.Errorf("without %s: %v", x.setting, err)
		}
	}
	recent, err := adm.ListOffsetsAfterMilli(ctx, now.Add(-time.Minute).UnixMilli(), "message.timestamp.type", "no-message.timestamp.type")
	if err != nil {
		t.Fatal(err)
	}
	for topic, want := range map[string]int64{"message.timestamp.type": 0, "no-message.timestamp.type": 1} {
		if o, _ := recent.Lookup(topic, 0); o.Offset != want {
			t.Errorf("%s: the first record of the last minute is %d, want %d", topic, o.Offset, want)
		}
	}
}

// Settings: log.retention.check.interval.ms.
func TestRetentionIsLookedAtAsOftenAsSaid(t *testing.T) {
	t.Parallel()
	_, c := configured(t, map[string]string{"log.retention.check.interval.ms": "100"})
	ctx, adm, one := inTime(t), kadm.NewClient(c), "1"
	if _, err := adm.CreateTopic(ctx, 1, 1, map[string]*string{"segment.ms": &one, "retention.ms": &one}, "t"); err != nil {
		t.Fatal(err)
	}
	if err := c.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	for at := int64(0); at == 0; time.Sleep(time.Millisecond) {
		starts, err := adm.ListStartOffsets(ctx, "t")
		if err != nil {
			t.Fatalf("the record is not removed within 30 s, and the usual interval is 5 min: %v", err)
		}
		o, _ := starts.Lookup("t", 0)
		at = o.Offset
	}
}

// Settings: log.dir.
func TestLogsAreWhereLogDirSays(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "logs")
	_, c := configured(t, map[string]string{"log.dir": dir})
	if _, err := kadm.NewClient(c).CreateTopic(inTime(t), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	produce(t, c, "t", 0, 1) // the answer comes before the log is there
	if _, err := os.Stat(filepath.Join(dir, "t-0")); err != nil {
		t.Error(err)
	}
}

// A promise that nobody would keep is refused.
//
// Settings: flush.messages, flush.ms.
func TestFlushSettingsAreRefusedWhereNobodyFlushes(t *testing.T) {
	_, c := configured(t, nil)
	for _, setting := range []string{"flush.messages", "flush.ms"} {
		one, replicated := "1", "replicated"
		_, err := kadm.NewClient(c).CreateTopic(inTime(t), 1, 1, map[string]*string{setting: &one, "cairn.durability": &replicated}, "t")
		if !errors.Is(err, kerr.InvalidConfig) {
			t.Errorf("%s: %v", setting, err)
		}
	}
}

// What throttled followers do, package fetcher tests.
//
// Settings: follower.replication.throttled.rate, follower.replication.throttled.replicas.
func TestSettingsOfThrottledFollowersHold(t *testing.T) {
	n, c := configured(t, nil)
	ctx, adm, all, rate := inTime(t), kadm.NewClient(c), "0:1", "4321"
	if _, err := adm.CreateTopic(ctx, 2, 1, map[string]*string{"follower.replication.throttled.replicas": &all}, "t"); err != nil {
		t.Fatal(err)
	}
	if _, err := adm.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Op: kadm.SetConfig, Name: "follower.replication.throttled.rate", Value: &rate}}, 1); err != nil {
		t.Fatal(err)
	}
	got := ""
	for partition := range int32(2) {
		rate, throttled := n.broker.Components(t).Throttled("t", partition)
		got += fmt.Sprint(rate, throttled, " ")
	}
	if got != "4321 true 0 false " {
		t.Error(got)
	}
}
