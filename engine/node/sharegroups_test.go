package node

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/broker"
	"cairn/platform/timetest"
	"cairn/platform/unixsocket"
)

// The acknowledgement types.
const (
	shareAccept int8 = iota + 1
	shareRelease
	shareReject
	shareRenew
)

// shareMember is a member of the share group "g", which reads the topic "t" on a single node.
type shareMember struct {
	*testing.T
	client *kgo.Client
	topic  [16]byte
	id     string
	epoch  int32
}

func newShareMember(t *testing.T, n *Node, id string) *shareMember {
	c := kafkaClient(t, n, kgo.ProducerBatchCompression(kgo.GzipCompression()))
	topic := created(t, c, "t")
	eventually(t, "the replica leads", func() bool { // the metadata names its leader earlier
		ends, err := kadm.NewClient(c).ListEndOffsets(inTime(t), "t")
		return err == nil && ends.Error() == nil
	})
	return &shareMember{T: t, client: c, topic: topic.ID, id: id}
}

func (m *shareMember) want(got any, want string) {
	m.Helper()
	if text := fmt.Sprint(got); !strings.Contains(text, want) {
		m.Fatalf("got %s, want %s", text, want)
	}
}

func (m *shareMember) request(req kmsg.Request) kmsg.Response {
	m.Helper()
	resp, err := m.client.SeedBrokers()[0].Request(inTime(m.T), req)
	m.want(err, "<nil>")
	return resp
}

func (m *shareMember) configure(settings ...string) {
	m.Helper()
	m.want(m.tryConfigure(settings...), "<nil>")
}

func (m *shareMember) tryConfigure(settings ...string) error {
	group := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g"}
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		group.Configs = append(group.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	resp := m.request(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{group}})
	return kerr.ErrorForCode(resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode)
}

// beat returns the heartbeat interval and the error.
func (m *shareMember) beat(epoch int32) (outcome string) {
	eventually(m.T, "the coordinator", func() bool {
		m.request(&kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{"g"}})
		resp := m.request(&kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: m.id, MemberEpoch: epoch, SubscribedTopicNames: []string{"t"}}).(*kmsg.ShareGroupHeartbeatResponse)
		err := kerr.ErrorForCode(resp.ErrorCode)
		outcome = fmt.Sprint(resp.HeartbeatIntervalMillis, err)
		return !kerr.IsRetriable(err)
	})
	return outcome
}

func (m *shareMember) fetchRequest() *kmsg.ShareFetchRequest {
	m.epoch++
	return &kmsg.ShareFetchRequest{
		GroupID: new("g"), MemberID: &m.id, ShareSessionEpoch: m.epoch - 1, MaxBytes: 1 << 20, MaxRecords: 500, ShareAcquireMode: 1,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: m.topic, Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1)}},
	}
}

// fetch returns the error, or the acquired ranges with their delivery counts.
func (m *shareMember) fetch(wait time.Duration, bytesMin int32) any {
	req := m.fetchRequest()
	req.MaxWaitMillis, req.MinBytes = int32(wait.Milliseconds()), bytesMin
	resp := m.request(req).(*kmsg.ShareFetchResponse)
	code, ranges := resp.ErrorCode, []string{}
	for _, t := range resp.Topics {
		code = t.Partitions[0].ErrorCode
		for _, a := range t.Partitions[0].AcquiredRecords {
			ranges = append(ranges, fmt.Sprintf("%d-%d:%d", a.FirstOffset, a.LastOffset, a.DeliveryCount))
		}
	}
	if code != 0 {
		return kerr.ErrorForCode(code)
	}
	return ranges
}

func (m *shareMember) acknowledge(first, last int64, kind int8) error {
	m.epoch++
	resp := m.request(&kmsg.ShareAcknowledgeRequest{
		GroupID: new("g"), MemberID: &m.id, ShareSessionEpoch: m.epoch - 1, IsRenewAck: kind == shareRenew,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: m.topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
			AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{FirstOffset: first, LastOffset: last, AcknowledgeTypes: []int8{kind}}},
		}}}},
	})
	return kerr.ErrorForCode(resp.(*kmsg.ShareAcknowledgeResponse).Topics[0].Partitions[0].ErrorCode)
}

// progress returns the start offset and the lag.
func (m *shareMember) progress() string {
	resp := m.request(&kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "g"}}})
	for _, t := range resp.(*kmsg.DescribeShareGroupOffsetsResponse).Groups[0].Topics {
		return fmt.Sprint([]int64{t.Partitions[0].StartOffset, t.Partitions[0].Lag})
	}
	return "none"
}

func (m *shareMember) reset(offset int64) error {
	resp := m.request(&kmsg.AlterShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: "t", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: offset}}},
	}}).(*kmsg.AlterShareGroupOffsetsResponse)
	if resp.ErrorCode != 0 {
		return kerr.ErrorForCode(resp.ErrorCode)
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

// Settings: group.share.delivery.count.limit, share.delivery.count.limit, group.share.max.size,
// group.share.heartbeat.interval.ms, share.heartbeat.interval.ms, group.share.session.timeout.ms,
// share.session.timeout.ms, group.share.partition.max.record.locks,
// share.partition.max.record.locks, group.share.record.lock.duration.ms,
// share.record.lock.duration.ms, share.renew.acknowledge.enable, group.share.max.share.sessions.
func TestSettingsOfShareGroupsHold(t *testing.T) {
	own := []string{
		"share.delivery.count.limit=2", "share.heartbeat.interval.ms=6000", "share.session.timeout.ms=20000",
		"share.partition.max.record.locks=100", "share.record.lock.duration.ms=15000",
	}
	for _, on := range []string{"broker", "group"} {
		timetest.Run(t, on, func(t *testing.T) {
			settings := map[string]string{"group.share.max.size": "1", "group.share.max.share.sessions": "1", "group.share.min.session.timeout.ms": "20000"}
			for _, s := range own {
				if name, value, _ := strings.Cut(s, "="); on == "broker" {
					settings["group."+name] = value
				}
			}
			n, c := configured(t, settings)
			m, other := newShareMember(t, n, "a"), newShareMember(t, n, "b")
			if on == "group" {
				m.configure(own...)
			}
			m.want(m.beat(0), "6000 <nil>")
			m.want(other.beat(0), "GROUP_MAX_SIZE_REACHED")
			m.want(m.fetch(0, 1), "[]")
			m.want(other.fetch(0, 1), "SHARE_SESSION_LIMIT_REACHED")
			produce(t, c, "t", 0, 100)
			produce(t, c, "t", 100, 20)
			m.want(m.fetch(0, 1), "[0-99:1]")
			m.want(m.fetch(9*time.Second, 1), "[]")
			m.want(m.acknowledge(0, 9, shareRenew), "<nil>")
			m.want(m.fetch(9*time.Second, 1), "[10-99:2]")
			m.want(m.fetch(6*time.Second, 1), "[]")
			m.want(m.beat(1), "UNKNOWN_MEMBER_ID")
			m.configure("share.renew.acknowledge.enable=false")
			m.want(m.acknowledge(0, 9, shareRenew), "INVALID_RECORD_STATE")
			m.want(m.acknowledge(0, 99, shareRelease), "<nil>")
			m.want(m.progress(), "[0 30]")
			eventually(t, "the loss", func() bool { return shareReport(n).Exhausted == 90 })
		})
	}
}

// Settings: share.auto.offset.reset, share.isolation.level.
func TestWhereAShareGroupReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, c := configured(t, nil)
		m := newShareMember(t, n, "a")
		m.want(c.ProduceSync(inTime(t), &kgo.Record{Topic: "t", Timestamp: time.Now().Add(-2 * time.Hour)}).FirstErr(), "<nil>")
		aborter := kafkaClient(t, n, kgo.TransactionalID("x"))
		m.want(aborter.BeginTransaction(), "<nil>")
		produce(t, aborter, "t", 1, 2)
		m.want(aborter.EndTransaction(inTime(t), kgo.TryAbort), "<nil>")
		synctest.Wait()
		produce(t, c, "t", 4, 1)
		for _, step := range [][2]string{
			{"share.auto.offset.reset=latest", "[]"}, {"share.auto.offset.reset=by_duration:PT1H", "[1-4:1]"},
			{"share.auto.offset.reset=earliest", "[0-4:1]"}, {"share.isolation.level=read_committed", "[0-0:1 3-4:1]"},
		} {
			m = newShareMember(t, n, step[0][20:]) // the earlier sessions stay open, and keep the old state in memory
			m.configure(step[0])
			m.want(m.beat(0), "<nil>")
			m.want(m.fetch(time.Second, 1), step[1])
			m.want(m.reset(-1), "NON_EMPTY_GROUP")
			m.want(m.beat(-1), "<nil>")
			m.want(m.reset(-1), "<nil>")
		}
	})
}

func TestWaitingShareFetchesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, c := configured(t, nil)
		m, results := newShareMember(t, n, "a"), make(chan string, 3)
		m.want(m.beat(0), "<nil>")
		for i, bytesMin := range []int32{10_000, 1, 1} {
			w := newShareMember(t, n, fmt.Sprint(i))
			w.fetch(0, 1)
			go func() { results <- fmt.Sprint(i, w.fetch(8*time.Second, bytesMin)) }()
			synctest.Wait()
		}
		for i, want := range []string{"1 [0-0:1]", "2 [1-1:1]", "0 [2-2:1]"} {
			began := time.Now()
			produce(t, c, "t", i, 1)
			m.want(<-results, want)
			m.want(time.Since(began) > time.Second, fmt.Sprint(i == 2))
		}
	})
}

// Settings: errors.deadletterqueue.topic.name, errors.deadletterqueue.copy.record.enable,
// errors.deadletterqueue.group.enable, errors.deadletterqueue.topic.name.prefix,
// errors.deadletterqueue.auto.create.topics.enable.
func TestDeadLettersOfShareGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const setting = "errors.deadletterqueue."
		n, c := configured(t, map[string]string{setting + "topic.name.prefix": "dead", setting + "auto.create.topics.enable": "true"})
		m := newShareMember(t, n, "a")
		created(t, c, "dead-closed")
		produce(t, m.client, "t", 0, 50)
		created(t, c, "dead.a")
		for _, name := range []string{"dlq.t", "__dead", "dead letters", "dead_a", strings.Repeat("dead", 70)} {
			m.want(m.tryConfigure(setting+"topic.name="+name), "INVALID_CONFIG")
		}
		m.configure("share.auto.offset.reset=earliest", "share.delivery.count.limit=2", setting+"topic.name=dead-closed")
		m.want(m.beat(0), "<nil>")
		m.want(m.fetch(0, 1), "[0-49:1]")
		m.want(m.acknowledge(0, 0, shareReject), "<nil>")
		eventually(t, "the report", func() bool {
			return strings.Contains(shareReport(n).DeadLetterError, "does not accept dead letters")
		})
		m.want(m.progress(), "[0 50]")
		m.configure(setting + "topic.name=dead")
		eventually(t, "the first dead letter", func() bool { return m.progress() == "[1 49]" })
		described, _ := kadm.NewClient(c).DescribeTopicConfigs(inTime(t), "dead")
		if !slices.ContainsFunc(described[0].Configs, func(c kadm.Config) bool { return c.Key == "retention.ms" && c.MaybeValue() == "-1" }) {
			t.Error("the dead letters expire")
		}
		reader := kafkaClient(t, n, kgo.ConsumeTopics("dead"))
		next := func() string {
			r := reader.PollRecords(inTime(t), 1).Records()[0]
			return strings.ReplaceAll(fmt.Sprintf("%s=%s %s", r.Key, r.Value, r.Headers), "__dlq.errors.", "")
		}
		m.want(next(), "= [{topic t} {partition 0} {offset 0} {group g} {delivery.count 1} {message Offset rejected by client.}]")

		m.configure(setting + "copy.record.enable=true")
		_, err := kadm.NewClient(c).AlterTopicConfigs(inTime(t), []kadm.AlterConfig{{Name: "max.message.bytes", Value: new("1000")}}, "dead")
		m.want(err, "<nil>")
		m.want(m.acknowledge(7, 49, shareRelease), "<nil>")
		m.want(m.fetch(0, 1), "[7-49:2]")
		m.want(m.acknowledge(7, 49, shareRelease), "<nil>")
		for i := 7; i < 50; i++ {
			m.want(next(), fmt.Sprintf("%d=%[1]d [{topic t} {partition 0} {offset %[1]d} {group g} {delivery.count 2}", i))
		}
		m.want(c.ProduceSync(inTime(t), &kgo.Record{Topic: "t", Value: make([]byte, 2000)}).FirstErr(), "<nil>")
		m.want(m.fetch(0, 1), "[50-50:1]")
		m.want(m.acknowledge(50, 50, shareReject), "<nil>")
		m.want(next(), "= [{topic t} {partition 0} {offset 50}")
		headers := []kgo.RecordHeader{{Key: "__dlq.errors.topic", Value: []byte("old")}, {Key: "trace", Value: []byte("7")}}
		m.want(c.ProduceSync(inTime(t), &kgo.Record{Topic: "t", Headers: headers}).FirstErr(), "<nil>")
		m.want(m.fetch(0, 1), "[51-51:1]")
		m.want(m.acknowledge(51, 51, shareReject), "<nil>")
		m.want(next(), "by client.} {trace 7}]")
		eventually(t, "the report", func() bool {
			return shareReport(n) == broker.ShareReport{Group: "g", Topic: "t", Partition: -1, DeadLettered: 46}
		})
	})
}

func TestACLsAndQuotasOfShareGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, c := configured(t, map[string]string{"authorizer.class.name": standardAuthorizer, "allow.everyone.if.no.acl.found": "true"})
		m, admin := newShareMember(t, n, "a"), kadm.NewClient(c)
		allowOnly := func(b *kadm.ACLBuilder, o kadm.ACLOperation) {
			_, err := admin.CreateACLs(inTime(t), b.Allow("User:ANONYMOUS").Operations(o).ResourcePatternType(kadm.ACLPatternLiteral))
			m.want(err, "<nil>")
		}
		m.want(m.beat(0), "<nil>")
		m.want(m.fetch(0, 1), "[]")
		// The quota allows one batch, and a client splits records that wait for its metadata.
		producer := kafkaClient(t, n, kgo.ManualFlushing())
		for i := range 199 {
			producer.Produce(t.Context(), &kgo.Record{Topic: "t", Key: fmt.Append(nil, i), Value: fmt.Append(nil, i)}, nil)
		}
		time.Sleep(time.Second) // of virtual time
		produce(t, producer, "t", 199, 1)
		_, err := admin.AlterClientQuotas(inTime(t), []kadm.AlterClientQuotaEntry{
			{Entity: kadm.ClientQuotaEntity{{Type: "client-id"}}, Ops: []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 150}}},
		})
		m.want(err, "<nil>")
		m.want(m.request(m.fetchRequest()).(*kmsg.ShareFetchResponse).ThrottleMillis, "1000")
		produce(t, c, "t", 200, 1)
		m.want(m.acknowledge(0, 199, shareRenew), "<nil>")
		m.want(m.fetch(0, 1), "[]")
		eventually(t, "the quota", func() bool { return fmt.Sprint(m.fetch(time.Second, 1)) != "[]" })
		_, err = admin.AlterClientQuotas(inTime(t), []kadm.AlterClientQuotaEntry{
			{Entity: kadm.ClientQuotaEntity{{Type: "client-id"}}, Ops: []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Remove: true}}},
		})
		m.want(err, "<nil>")

		allowOnly(kadm.NewACLs().Topics("dlq.other"), kadm.OpRead)
		m.want(m.tryConfigure("errors.deadletterqueue.topic.name= dlq.other"), "TOPIC_AUTHORIZATION_FAILED")
		m.configure("errors.deadletterqueue.topic.name=dlq.own")
		allowOnly(kadm.NewACLs().Topics("t"), kadm.OpWrite)
		m.want(m.fetch(0, 1), "TOPIC_AUTHORIZATION_FAILED")
		m.want(m.acknowledge(0, 0, shareAccept), "TOPIC_AUTHORIZATION_FAILED")
		m.want(m.beat(-1), "<nil>")
		m.want(m.reset(5), "TOPIC_AUTHORIZATION_FAILED")
		allowOnly(kadm.NewACLs().Groups("g"), kadm.OpDescribe)
		deleted := m.request(&kmsg.DeleteShareGroupOffsetsRequest{GroupID: "g"}).(*kmsg.DeleteShareGroupOffsetsResponse)
		for _, got := range []any{m.beat(0), m.fetch(0, 1), m.reset(5), kerr.ErrorForCode(deleted.ErrorCode)} {
			m.want(got, "GROUP_AUTHORIZATION_FAILED")
		}
		m.want(m.progress(), "[0 201]")
	})
}

func TestShareSessionsAreBoundedAndFreed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, c := configured(t, nil)
		m, greedy := newShareMember(t, n, "a"), newShareMember(t, n, "b")
		m.want(m.beat(0), "<nil>")
		m.want(m.fetch(0, 1), "[]")
		req := greedy.fetchRequest()
		req.IsRenewAck, req.MaxBytes, req.MaxRecords = true, 0, 0 // keeps the responses small
		for p := range int32(9000) {
			req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p})
		}
		var err error
		for ; err == nil && len(greedy.id) < 20; greedy.id += "b" {
			err = kerr.ErrorForCode(greedy.request(req).(*kmsg.ShareFetchResponse).ErrorCode)
		}
		m.want(err, "SHARE_SESSION_LIMIT_REACHED")
		produce(t, c, "t", 0, 1)
		m.want(m.fetch(0, 1), "[0-0:1]")
		m.client.Close()
		greedy.client.Close()
		eventually(t, "the memory to be freed", func() bool {
			time.Sleep(time.Second) // of virtual time; writing the metrics is slow
			var metrics strings.Builder
			n.deps.Observer.Metrics.Write(&metrics)
			return strings.Contains(metrics.String(), "cairn_share_memory_bytes 0\n")
		})
		m.want(newShareMember(t, n, "c").fetch(0, 1), "[0-0:2]")
	})
}

func TestShareGroupsAreInBackups(t *testing.T) {
	t.Parallel()
	dir, err := os.MkdirTemp("", "share") // short enough for a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	start := func(name string) (*Node, func(path, contentType string, body []byte) []byte) {
		deps := testDeps()
		socket := filepath.Join(dir, name)
		deps.Socket = func() (net.Listener, error) { return unixsocket.Listen(socket) }
		n, err := Open(testConfig(t.TempDir()), deps)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { closeNode(t, n) })
		<-n.Ready()
		client := http.Client{Transport: &http.Transport{
			DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return unixsocket.Dial(ctx, socket) },
		}}
		return n, func(path, contentType string, body []byte) []byte {
			resp, err := client.Post("http://localhost"+path, contentType, bytes.NewReader(body))
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			if body, err = io.ReadAll(resp.Body); err != nil || resp.StatusCode != http.StatusOK {
				t.Fatalf("%s: %s (%v)", path, body, err)
			}
			return body
		}
	}
	n, post := start("source")
	m := newShareMember(t, n, "a")
	produce(t, m.client, "t", 0, 10)
	m.configure("share.auto.offset.reset=earliest")
	m.want(m.beat(0), "<nil>")
	m.want(m.fetch(9*time.Second, 1), "[0-9:1]")
	m.want([]error{m.acknowledge(0, 1, shareAccept), m.acknowledge(4, 6, shareAccept), m.acknowledge(7, 7, shareRelease)}, "[<nil> <nil> <nil>]")
	backup := post("/api/v1/backup?unencrypted=true", "application/json", []byte("{}"))

	n, post = start("target")
	post("/api/v1/restore", "application/octet-stream", backup)
	m = newShareMember(t, n, "a")
	m.want(m.progress(), "[2 5]")
	m.want(m.fetch(9*time.Second, 1), "[2-3:1 7-7:2 8-9:1]")
}
