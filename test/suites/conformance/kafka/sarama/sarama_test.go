package sarama

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/IBM/sarama"
)

var codecs = []sarama.CompressionCodec{
	sarama.CompressionNone, sarama.CompressionGZIP, sarama.CompressionSnappy, sarama.CompressionLZ4, sarama.CompressionZSTD,
}

// config is that of a producer that does not try again.
func config(codec sarama.CompressionCodec) *sarama.Config {
	c := sarama.NewConfig()
	c.Version = sarama.V3_6_0_0
	c.Producer.RequiredAcks = sarama.WaitForAll
	c.Producer.Return.Successes = true
	c.Producer.Compression = codec
	c.Producer.Retry.Max = 0
	return c
}

func connect(t *testing.T, c *sarama.Config) sarama.Client {
	t.Helper()
	client, err := sarama.NewClient([]string{os.Getenv("CAIRN_BOOTSTRAP")}, c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	return client
}

func create(t *testing.T, client sarama.Client, topic string, settings map[string]string) {
	t.Helper()
	admin, err := sarama.NewClusterAdminFromClient(client)
	if err != nil {
		t.Fatal(err)
	}
	detail := &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: -1, ConfigEntries: map[string]*string{}}
	for name, value := range settings {
		detail.ConfigEntries[name] = &value
	}
	if err := admin.CreateTopic(topic, detail, false); err != nil {
		t.Fatal(err)
	}
}

func send(t *testing.T, client sarama.Client, messages ...*sarama.ProducerMessage) error {
	t.Helper()
	producer, err := sarama.NewSyncProducerFromClient(client)
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close() //nolint:errcheck // every message was answered
	return producer.SendMessages(messages)
}

// begins waits until the log begins at an offset, which is when retention has removed what is
// before.
func begins(t *testing.T, client sarama.Client, topic string, offset int64) {
	t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		at, err := client.GetOffset(topic, 0, sarama.OffsetOldest)
		if err == nil && at == offset {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("%s begins at %d (%v) and not at %d after a minute", topic, at, err, offset)
		}
	}
}

// Records are found by their time, and go when that has come.
func TestTimestamps(t *testing.T) {
	for _, codec := range codecs {
		t.Run(codec.String(), func(t *testing.T) {
			client := connect(t, config(codec))
			kept, gone := fmt.Sprint("kept-", codec), fmt.Sprint("gone-", codec)
			create(t, client, kept, nil)
			create(t, client, gone, map[string]string{"retention.ms": "1000"})
			before := time.Now().Add(-time.Second)
			for _, topic := range []string{kept, gone} {
				if err := send(t, client, &sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder("a")},
					&sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder("b")}); err != nil {
					t.Fatal(err)
				}
			}
			if at, err := client.GetOffset(kept, 0, before.UnixMilli()); err != nil || at != 0 {
				t.Errorf("the first record since a second before is at offset %d: %v", at, err)
			}
			begins(t, client, gone, 2)
			if at, err := client.GetOffset(kept, 0, sarama.OffsetOldest); err != nil || at != 0 {
				t.Errorf("the topic that keeps its records begins at %d: %v", at, err)
			}
		})
	}
}

// An idempotent producer is known after retention has run: a batch that it sends again is not
// written twice, and its sequence goes on.
func TestIdempotence(t *testing.T) {
	c := config(sarama.CompressionGZIP)
	c.Producer.Idempotent, c.Producer.Retry.Max, c.Net.MaxOpenRequests = true, 1, 1
	client := connect(t, c)
	create(t, client, "idempotent", nil)
	create(t, client, "round", map[string]string{"retention.ms": "1"})
	producer, err := sarama.NewSyncProducerFromClient(client)
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close() //nolint:errcheck // every message was answered
	plain := connect(t, config(sarama.CompressionNone))
	for i := range int64(4) {
		if _, at, err := producer.SendMessage(&sarama.ProducerMessage{Topic: "idempotent", Value: sarama.StringEncoder("v")}); err != nil || at != i {
			t.Fatalf("record %d is at offset %d: %v", i, at, err)
		}
		if err := send(t, plain, &sarama.ProducerMessage{Topic: "round", Value: sarama.StringEncoder("v")}); err != nil {
			t.Fatal(err)
		}
		begins(t, plain, "round", i+1) // retention has run
	}
}

// A compacted topic refuses records without a key, compressed or not.
func TestKeys(t *testing.T) {
	create(t, connect(t, config(sarama.CompressionNone)), "compacted", map[string]string{"cleanup.policy": "compact"})
	for _, codec := range codecs {
		client := connect(t, config(codec))
		err := send(t, client, &sarama.ProducerMessage{Topic: "compacted", Value: sarama.StringEncoder("v")})
		var refused sarama.ProducerErrors
		if !errors.As(err, &refused) || !errors.Is(refused[0].Err, sarama.KError(87)) { // INVALID_RECORD
			t.Errorf("%v: a record without a key is answered with %v", codec, err)
		}
		if err := send(t, client, &sarama.ProducerMessage{Topic: "compacted", Key: sarama.StringEncoder("k"), Value: sarama.StringEncoder("v")}); err != nil {
			t.Errorf("%v: a record with a key: %v", codec, err)
		}
	}
}

// A topic takes its first record as soon as it was created, without a retry.
func TestFirstRecords(t *testing.T) {
	client := connect(t, config(sarama.CompressionNone))
	for i := range 40 {
		topic := fmt.Sprint("first-", i)
		create(t, client, topic, nil)
		if err := send(t, client, &sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder("v")}); err != nil {
			t.Errorf("%s: %v", topic, err)
		}
	}
}

// Readers see what was committed, and nothing of what was aborted.
func TestTransactions(t *testing.T) {
	c := config(sarama.CompressionNone)
	c.Producer.Idempotent, c.Producer.Retry.Max, c.Net.MaxOpenRequests = true, 5, 1
	c.Producer.Transaction.ID = "t"
	c.Consumer.IsolationLevel = sarama.ReadCommitted
	client := connect(t, c)
	create(t, client, "committed", nil)
	producer, err := sarama.NewSyncProducerFromClient(client)
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close() //nolint:errcheck // every message was answered
	for _, value := range []string{"a", "aborted", "b"} {
		end, offset := producer.CommitTxn, int64(7)
		if value == "aborted" {
			end, offset = producer.AbortTxn, 99
		}
		if err := producer.BeginTxn(); err != nil {
			t.Fatal(err)
		}
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: "committed", Value: sarama.StringEncoder(value)})
		err = errors.Join(err, producer.AddOffsetsToTxn(map[string][]*sarama.PartitionOffsetMetadata{"committed": {{Offset: offset, LeaderEpoch: -1}}}, "g"), end())
		if err != nil {
			t.Fatalf("%s: %v", value, err)
		}
	}
	admin, err := sarama.NewClusterAdminFromClient(client)
	if err != nil {
		t.Fatal(err)
	}
	offsets, err := admin.ListConsumerGroupOffsets("g", map[string][]int32{"committed": {0}})
	if err != nil || offsets.GetBlock("committed", 0).Offset != 7 {
		t.Errorf("offsets: %+v %v", offsets, err)
	}
	consumer, err := sarama.NewConsumerFromClient(client)
	if err != nil {
		t.Fatal(err)
	}
	reader, err := consumer.ConsumePartition("committed", 0, sarama.OffsetOldest)
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close() //nolint:errcheck // it has read all
	for _, want := range []string{"a", "b"} {
		select {
		case m := <-reader.Messages():
			if string(m.Value) != want {
				t.Errorf("read %s, want %s", m.Value, want)
			}
		case <-time.After(20 * time.Second):
			t.Fatalf("%s does not come", want)
		}
	}
}
