package node

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"cairn/engine/kafka/batch"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// produceOnce sends one record to the leader of partition 0 and does not try again.
func produceOnce(t *testing.T, client *kgo.Client, topic kadm.TopicDetail, at time.Time) error {
	t.Helper()
	b := batch.NewBuilder(batch.NewOptions())
	b.Append(at.UnixMilli(), nil, []byte("v"))
	records, err := b.Build(nil)
	if err != nil {
		t.Fatal(err)
	}
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, 10_000
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: topic.Topic, TopicID: topic.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}}}
	resp, err := client.Broker(int(topic.Partitions[0].Leader)).Request(inTime(t), req)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
}

// created makes a topic of one partition, and asks until somebody names its leader.
func created(t *testing.T, client *kgo.Client, topic string) kadm.TopicDetail {
	t.Helper()
	adm := kadm.NewClient(client)
	_, err := adm.CreateTopic(inTime(t), 1, -1, nil, topic)
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) { // the client asks again where the first answer was lost on its way
		t.Fatal(err)
	}
	for ctx := inTime(t); ; {
		meta, err := adm.Metadata(ctx, topic)
		if err != nil {
			t.Fatal(err)
		}
		if p, ok := meta.Topics[topic].Partitions[0]; ok && p.Leader >= 0 {
			return meta.Topics[topic]
		}
	}
}

// Once CreateTopics has answered and Metadata names a leader, that leader takes records.
func TestANewTopicTakesItsFirstRecord(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	check := func(t *testing.T, client *kgo.Client, topics int) {
		refused := 0
		for i := range topics {
			if err := produceOnce(t, client, created(t, client, fmt.Sprint("t", i)), time.Now()); err != nil {
				refused++
				t.Log(err)
			}
		}
		if refused > 0 {
			t.Errorf("%d of %d first records were refused", refused, topics)
		}
	}
	t.Run("one node", func(t *testing.T) {
		n := open(t, testConfig(t.TempDir()))
		defer closeNode(t, n)
		check(t, kafkaClient(t, n), 60)
	})
	t.Run("three nodes", func(t *testing.T) {
		check(t, threeBrokers(t).kafka(), 30)
	})
}

// Nothing sets this clock. It may be behind, and refuses nobody's timestamps; one that is kept
// right does.
func TestFutureTimestampsUnderAClockThatNobodySets(t *testing.T) {
	t.Parallel()
	for _, kept := range []bool{false, true} {
		deps := testDeps()
		deps.Synchronised = func() bool { return kept }
		n, err := Open(testConfig(t.TempDir()), deps)
		if err != nil {
			t.Fatal(err)
		}
		<-n.Ready()
		client := kafkaClient(t, n)
		err = produceOnce(t, client, created(t, client, "t"), time.Now().Add(2*time.Hour))
		if want := map[bool]error{true: kerr.InvalidTimestamp}[kept]; err != want {
			t.Errorf("the clock is kept right: %v, a record of in two hours: %v", kept, err)
		}
		closeNode(t, n)
	}
}
