//go:build uplink

package uplink

import (
	"context"
	"flag"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

var (
	full = flag.Bool("uplink.full", false, "run TestOutage for ten minutes with 30 kills")
	seed = flag.Uint64("uplink.seed", 1, "the seed of TestOutage's schedule")
)

// phase is a stretch of TestOutage. Its kills are a letter each: cairn (c) or Kafka (k) at a random
// time, or (C, K) when Kafka has appended a batch and cairn has not received the acknowledgement.
type phase struct {
	length time.Duration
	down   bool
	kills  string
}

func schedule() []phase {
	if *full {
		return []phase{{90 * time.Second, false, "CcKCcCkC"}, {7 * time.Minute, true, "ckcckckckcck"}, {90 * time.Second, false, "CKcCCkcCKC"}}
	}
	return []phase{{10 * time.Second, false, "CK"}, {15 * time.Second, true, "c"}, {10 * time.Second, false, "Cc"}}
}

// Under load, through an outage of the link and kills of both sides, every record arrives once and in
// order. The source keeps "sensors" for a far shorter time than the outage lasts.
func TestOutage(t *testing.T) {
	k, s := central(t), startSite(t, 1)
	random := rand.New(rand.NewPCG(*seed, 0))
	s.createTopic("sensors", 4, "retention.ms=2000", "segment.ms=3000")
	s.createTopic("orders", 2)
	k.link.setRoundTrip(100 * time.Millisecond)
	s.createUplink("shop7", "sensors,orders")
	stop, began, kills := s.startLoad(), time.Now(), 0
	k.awaitEnd("shop7.sensors", 1)
	k.awaitEnd("shop7.orders", 1)
	for _, p := range schedule() {
		if p.down {
			k.cutAfterNextBatch(func() {}, "shop7.sensors")
		}
		start, slot := time.Now(), p.length/time.Duration(len(p.kills))
		for i, kill := range p.kills {
			time.Sleep(time.Until(start.Add(time.Duration((float64(i) + random.Float64()/2) * float64(slot)))))
			if kill == 'C' || kill == 'K' {
				k.cutAfterNextBatch(func() {}, "shop7.sensors", "shop7.orders")
			}
			if kill == 'c' || kill == 'C' {
				s.Kill()
				k.link.down.Store(p.down)
				s.Start()
			} else {
				k.process.Kill()
				k.link.down.Store(p.down)
				k.start()
			}
			kills++
			t.Logf("%v: %c", time.Since(began).Round(time.Second), kill)
		}
		time.Sleep(time.Until(start.Add(p.length)))
		k.link.down.Store(false)
	}
	sensors := stop()
	took, orders := time.Since(began), s.read("orders", kgo.ReadCommitted())
	k.awaitEnd("shop7.sensors", sensors)
	k.awaitEnd("shop7.orders", len(orders))
	s.awaitDrained(0, 0)
	k.expectRecords("shop7.sensors", sequence("", 4, 0, sensors))
	k.expectRecords("shop7.orders", orders)
	aborted := len(s.read("orders", kgo.ReadUncommitted())) - len(orders)
	harness.Eventually(t, "retention", func() error {
		start, err := s.cluster.start("sensors")
		return harness.Expect(start > int64(sensors)/2, "retention has deleted only %d of %d delivered records: %v", start, sensors, err)
	})
	harness.Must(t, harness.Expect(aborted > 0, "no transaction was aborted"))
	t.Logf("%v of load, %d kills: %d plain and %d committed records arrived once; %d aborted records stayed",
		took.Round(time.Second), kills, sensors, len(orders), aborted)
}

// startLoad writes 500 records a second to "sensors", and transactions to "orders", of which every
// third is aborted. The function that it returns stops the load, and returns the count of "sensors".
func (s *site) startLoad() (stop func() int) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	s.t.Cleanup(running.Wait)
	sensors := 0
	running.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			for _, r := range sequence("sensors", 4, sensors, sensors+50) {
				s.client.Produce(s.t.Context(), r, nil) // a failure would leave a gap, which the test finds
			}
			sensors += 50
		}
	})
	order := func(client *kgo.Client, n int) error {
		ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
		defer cancel()
		return transact(ctx, client, n%3 != 2, sequence("orders", 2, 10*n, 10*n+10)...)
	}
	running.Go(func() {
		for n, failed := 0, false; (ctx.Err() == nil || failed) && s.t.Context().Err() == nil; { // end without an open transaction
			client, err := kgo.NewClient(s.options(kgo.TransactionalID("orders"))...)
			if err != nil {
				s.t.Error(err)
				return
			}
			for more := true; more; more = !failed && ctx.Err() == nil {
				failed, n = order(client, n) != nil, n+1
				time.Sleep(300 * time.Millisecond)
			}
			client.Close()
		}
	})
	return func() int {
		cancel()
		running.Wait()
		harness.Must(s.t, s.client.Flush(harness.Context(s.t)))
		return sensors
	}
}
