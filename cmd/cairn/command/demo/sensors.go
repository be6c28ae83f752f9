package demo

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/engine/base/backoff"
	"cairn/engine/kafka/kafkaadmin"
	"cairn/engine/kafka/retry"

	"github.com/twmb/franz-go/pkg/kgo"
)

const topic = "sensors"

// keys has one sensor for each partition, so that every node leads one.
var keys = [...]string{"plant/boiler", "plant/pump", "plant/fan"}

type reading struct {
	Sequence    *int    `json:"sequence"`
	Temperature float64 `json:"temperature"`
}

// sensors are an ordinary Kafka producer with acks=all, and a consumer.
type sensors struct {
	brokers []string
	stop    func()

	mu      sync.Mutex // protects tallies
	tallies [len(keys)]tally
}

func (s *sensors) connect() (*kgo.Client, error) {
	return kgo.NewClient(kgo.SeedBrokers(s.brokers...), kgo.MetadataMinAge(kafkaops.RetryPause), kgo.AlwaysRetryEOF(), kgo.UnknownTopicRetries(-1),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(time.Second))
}

func startSensors(ctx context.Context, brokers []string) (*sensors, error) {
	s := &sensors{brokers: brokers}
	client, err := s.connect()
	if err != nil {
		return nil, err
	}
	created, err := kafkaadmin.Only(retry.CreateTopics(ctx, client, kafkaadmin.NewTopic(topic, int32(len(keys)), 3, map[string]string{"retention.ms": "-1"}), topic))
	if err = cmp.Or(err, created.Err); err != nil {
		client.Close()
		return nil, fmt.Errorf("create topic %s: %w", topic, err)
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	s.stop = sync.OnceFunc(func() {
		cancel()
		client.Close()
		running.Wait()
	})
	for i := range keys {
		running.Go(func() { s.write(ctx, client, i) })
	}
	running.Go(func() {
		for ctx.Err() == nil {
			client.PollFetches(ctx).EachRecord(s.count)
		}
	})
	return s, nil
}

func (s *sensors) write(ctx context.Context, client *kgo.Client, sensor int) {
	for sequence := 0; backoff.Sleep(ctx, 200*time.Millisecond); {
		temperature := math.Round(700-200*float64(sensor)+50*math.Sin(float64(sequence)/40)) / 10
		value, _ := json.Marshal(reading{&sequence, temperature}) // it has only finite numbers
		record := &kgo.Record{Topic: topic, Partition: int32(sensor), Key: []byte(keys[sensor]), Value: value}
		if client.ProduceSync(ctx, record).FirstErr() == nil {
			sequence++
			s.mu.Lock()
			s.tallies[sensor].acknowledged = sequence
			s.mu.Unlock()
		}
	}
}

// count ignores the records that the user has produced.
func (s *sensors) count(r *kgo.Record) {
	var value reading
	if i := slices.Index(keys[:], string(r.Key)); i >= 0 && json.Unmarshal(r.Value, &value) == nil && value.Sequence != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.tallies[i].read(*value.Sequence)
	}
}

func (s *sensors) counts() counts {
	s.mu.Lock()
	defer s.mu.Unlock()
	return sum(s.tallies[:])
}

// verify counts again with a new consumer, after stop. A record could have been lost after it was read.
func (s *sensors) verify(ctx context.Context) (counts, error) {
	client, err := s.connect()
	if err != nil {
		return counts{}, err
	}
	defer client.Close()
	for i, t := range s.tallies {
		s.tallies[i] = tally{acknowledged: t.acknowledged}
	}
	limited, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for n := s.counts(); n.Read+n.Lost < n.Acknowledged && limited.Err() == nil; n = s.counts() {
		client.PollFetches(limited).EachRecord(s.count)
	}
	for i := range s.tallies {
		s.tallies[i].end()
	}
	return s.counts(), context.Cause(ctx)
}
