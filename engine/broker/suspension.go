package broker

import (
	"sync"
	"time"

	"cairn/engine/broker/delays"
	"cairn/engine/broker/logdirs"
	"cairn/engine/kafka/catalog"
)

// watchDelays returns replica.Deps.Delays, which reports a slow broker to the controller.
func (b *Broker) watchDelays() func(time.Duration, map[int32]time.Duration, int64) {
	var mu sync.Mutex // protects history
	history := delays.History{Self: b.cfg.ID}
	return func(now time.Duration, longest map[int32]time.Duration, bytes int64) {
		s := b.catalog.Current().Settings
		allowed := max(s.Milliseconds("cairn.commit.interval.ms"), logdirs.WearLimit(s))
		mu.Lock()
		verdict, ok := history.Observe(now, longest, bytes, allowed)
		mu.Unlock()
		if len(longest) > 0 {
			b.deps.Observer.Log.Debug("the longest times in which replicas have stored records", "by_node", longest)
		}
		if ok {
			b.router.Complain(verdict)
		}
	}
}

// followSuspension logs a change of the suspension. A suspended node also gives up the ensemble's
// leadership, if two other brokers are online.
func (b *Broker) followSuspension(before, after *catalog.Snapshot) {
	switch was, is, log := before.Suspension, after.Suspension, b.deps.Observer.Log; {
	case is == was:
	case is == catalog.Suspension{}:
		log.Info("a node may lead and be in sync again", "node", was.Broker)
	case is.Trial:
		log.Info("moving the leaderships of a node whose followers are all late, to find the cause", "node", is.Broker)
	default:
		log.Warn("a node is suspended because it delays commits", "node", is.Broker, "delay_ms", is.DelayMs, "peers_ms", is.PeersMs)
	}
	if self := b.cfg.ID; after.Suspended(self) && !after.Suspension.Trial && after.ControllerID == self && after.BrokerCount() > 2 && b.deps.Resign != nil {
		b.deps.Resign(func() {})
	}
}
