//go:build hardware

package hardware

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/base/backoff"
)

// keepProducing writes two records a second with one client. The returned function stops it, and
// checks that each record was acknowledged and is stored once.
func keepProducing(t *testing.T, all []*vm) (finish func()) {
	const topic = "steady"
	run(t, "cairn", "topic", "create", topic, "--partitions", "1", "--address", all[0].Address)
	var seeds []string
	for _, v := range all {
		seeds = append(seeds, v.Address)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.DefaultProduceTopic(topic), kgo.RecordDeliveryTimeout(timeout))
	check(t, err)
	t.Cleanup(client.Close)
	var (
		sent     []string
		longest  time.Duration
		producer sync.WaitGroup
	)
	ctx, stop := context.WithCancel(t.Context())
	producer.Go(func() {
		for err == nil && backoff.Sleep(ctx, time.Second/2) {
			began, value := time.Now(), fmt.Sprint(len(sent))
			err = client.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr()
			sent, longest = append(sent, value), max(longest, time.Since(began))
		}
	})
	return func() {
		stop()
		producer.Wait()
		check(t, err)
		got := run(t, "cairn", "consume", topic, "--from-beginning", "-n", fmt.Sprint(len(sent)), "--address", all[0].Address)
		if got != strings.Join(sent, "\n")+"\n" {
			t.Errorf("%d records were acknowledged, and the topic has %q", len(sent), got)
		}
		t.Logf("%d records; the slowest was acknowledged after %v", len(sent), longest)
	}
}
