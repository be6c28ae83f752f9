package topics

import (
	"context"
	"testing"
	"time"

	"cairn/engine/kafka/catalog"
	"cairn/platform/vfs"
)

// A wait for leadership ends when the partition is led, at whatever moment it began, and at once
// where nothing will come of it.
func TestAwaitLeader(t *testing.T) {
	for seed := range uint64(20) {
		g := started(t, vfs.NewMem(), seed)
		led := func(topic string) func() bool {
			over := false
			g.topics.AwaitLeader(context.Background(), topic, 0, func() { over = true })
			return func() bool { return over }
		}
		g.feed(g.topic("new", id(1), 1)...)
		waits := []func() bool{led("new")}
		for range seed % 5 {
			g.sched.RunFor(time.Microsecond)
			waits = append(waits, led("new"))
		}
		for _, over := range waits {
			g.until("the wait is over", over)
			if r, err := g.topics.Lookup("new", 0); err != nil || !r.View().Leader {
				t.Fatalf("seed %d: the wait is over, and the partition is not led: %v", seed, err)
			}
		}
		other := catalog.EncodeState(catalog.PartitionState{Leader: 2, LeaderEpoch: 1, LeaderBrokerEpoch: g.epoch, ISR: []int32{2}})
		g.feed(append(g.topic("away", id(2), 1), catalog.Change{Path: catalog.StatePath("away", 0), Data: other})...)
		for _, topic := range []string{"nowhere", "away", "new"} {
			before := g.sched.Clock().Now().Mono
			g.until(topic+" is not waited for", led(topic))
			if took := g.sched.Clock().Now().Mono - before; took > 100*time.Millisecond {
				t.Errorf("seed %d: %s was waited for: %v", seed, topic, took)
			}
		}
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		g.topics.AwaitLeader(ctx, "new", 0, func() { t.Error("called for nobody") })
		last := led("new")
		g.until("the last wait is over", last)
		g.close()
	}
}
