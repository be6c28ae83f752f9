package node

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"cairn/engine/auth/quota"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Clients that ask for ten times their quota get the quota, and others do not notice. Quotas for
// changes and connections refuse what is too much, and all of them survive a restart.
func TestQuotas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t.TempDir())
		n := open(t, cfg)
		admin := kadm.NewClient(kafkaClient(t, n))
		ctx := inTime(t)
		name := func(s string) *string { return &s }
		set := func(kind string, who *string, key string, value float64) {
			t.Helper()
			got, err := admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
				Entity: kadm.ClientQuotaEntity{{Type: kind, Name: who}}, Ops: []kadm.AlterClientQuotaOp{{Key: key, Value: value}},
			}})
			if err != nil || len(got) != 1 || got[0].Err != nil {
				t.Fatalf("%s: %+v %v", key, got, err)
			}
		}
		const rate = 200_000
		set("client-id", name("greedy"), "producer_byte_rate", rate)
		set("client-id", name("greedy"), "consumer_byte_rate", rate)
		if _, err := admin.CreateTopics(ctx, 1, 1, nil, "t", "large"); err != nil {
			t.Fatal(err)
		}
		// Each moves bytes for some seconds, and says how many a second.
		const lasts = 2 * time.Second
		moved := func(client string, step func(*kgo.Client) int) float64 {
			cl := kafkaClient(t, n, kgo.ClientID(client), kgo.ProducerBatchCompression(kgo.NoCompression()),
				kgo.ConsumeTopics("t"), kgo.ProducerLinger(0))
			began, bytes := time.Now(), 0
			for time.Since(began) < lasts && bytes < 20*rate {
				bytes += step(cl)
			}
			return float64(bytes) / time.Since(began).Seconds()
		}
		produceTo := func(topic string, size int) func(*kgo.Client) int {
			return func(cl *kgo.Client) int {
				if err := cl.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: make([]byte, size)}).FirstErr(); err != nil {
					t.Fatal(err)
				}
				return size
			}
		}
		produce := produceTo("t", 20_000)
		consume := func(cl *kgo.Client) (bytes int) {
			cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) { bytes += len(r.Value) })
			return bytes
		}
		const most = rate * float64(lasts+2*quota.Burst) / float64(lasts) // some may be had at once, and the last answer may be more
		free := moved("modest", produceTo("large", 500_000))
		for what, got := range map[string]float64{"produced": moved("greedy", produce), "consumed": moved("greedy", consume)} {
			if got < 0.8*rate || got > 1.1*most {
				t.Errorf("%s: %.0f bytes a second, want %d", what, got, rate)
			}
		}
		if free < 3*rate {
			t.Errorf("a client without a quota gets %.0f bytes a second", free)
		}
		set("client-id", name("maker"), "controller_mutation_rate", 1)
		maker := kadm.NewClient(kafkaClient(t, n, kgo.ClientID("maker"), kgo.RequestRetries(0)))
		if _, err := maker.CreateTopic(ctx, 20, 1, nil, "many"); err != nil {
			t.Errorf("the first topic: %v", err)
		}
		// A client waits out the throttle time after a rejection, so each rejection needs its own.
		grower := kadm.NewClient(kafkaClient(t, n, kgo.ClientID("maker"), kgo.RequestRetries(0)))
		if grown, err := grower.CreatePartitions(ctx, 1, "many"); err != nil || !errors.Is(grown["many"].Err, kerr.ThrottlingQuotaExceeded) {
			t.Errorf("one partition too many: %+v, %v", grown, err)
		}
		if _, err := maker.CreateTopic(ctx, 1, 1, nil, "more"); !errors.Is(err, kerr.ThrottlingQuotaExceeded) {
			t.Errorf("one too many: %v", err)
		}
		closeNode(t, n)
		n = open(t, cfg)
		defer closeNode(t, n)
		admin = kadm.NewClient(kafkaClient(t, n))
		got, err := admin.DescribeClientQuotas(ctx, false, []kadm.DescribeClientQuotaComponent{{Type: "client-id", MatchName: name("greedy")}})
		if err != nil || len(got) != 1 || len(got[0].Values) != 2 || got[0].Values[0].Value != rate {
			t.Errorf("after a restart: %+v %v", got, err)
		}
	})
}
