package broker

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/broker/controller"
	"cairn/engine/broker/peer"
)

const (
	// leaveTime is how long a controlled shutdown waits for leadership to move to other brokers
	// (compare Kafka's controlled.shutdown.max.retries).
	leaveTime = 4 * time.Second
	// leaveRetryInterval is the delay between controlled shutdown attempts, which fail while there
	// is no controller.
	leaveRetryInterval = 50 * time.Millisecond
)

// leave performs a controlled shutdown: it moves this broker's leaderships to other brokers, so
// that clients find a new leader immediately. It gives up if the ensemble has no quorum or no other
// replica is in sync. Partitions that were not moved get a new leader when the cluster marks this
// broker offline, or when this node returns.
func (b *Broker) leave() {
	epoch := b.brokerEpoch.Load()
	if b.deps.Peers == nil || epoch == 0 {
		return
	}
	b.stopping.Store(true)
	log := b.deps.Observer.Log
	began := time.Now()
	var led int
	var err error
	for time.Since(began) < leaveTime && b.deps.Serving() {
		type left struct {
			led int
			err error
		}
		done := make(chan left, 1)
		callController(b, requestLeave, leaveRequest{controller.Leave{Broker: b.cfg.ID, BrokerEpoch: epoch}}, func(a stillLed, err error) { done <- left{int(a.Count), err} })
		select {
		case l := <-done:
			led, err = l.led, l.err
		case <-time.After(leaveTime - time.Since(began)):
			led, err = 0, context.DeadlineExceeded
		}
		if err == nil || errors.Is(err, kerr.StaleBrokerEpoch) {
			break
		}
		time.Sleep(leaveRetryInterval)
	}
	switch {
	case err != nil:
		log.Warn("controlled shutdown failed; this broker may still lead partitions", "error", err)
	case led > 0:
		log.Warn("broker is stopping but still leads partitions that have no other in-sync replica", "partitions", led)
	default:
		log.Info("partition leadership moved to other brokers", "after", time.Since(began).Round(time.Millisecond))
	}
	// Stop reporting flushed offsets to leaders, or they would add this broker to the ISR again.
	b.fetcher.Registered(0)
}

// HandOver asks the controller on another node to move the leaderships of a broker that keeps
// running. The broker stays out of the ISRs until it has a new epoch. The done callback receives the
// number of partitions that the broker still leads.
func HandOver(b *Broker, controllerID int32, epoch int64, done func(led int, err error)) {
	b.fetcher.Registered(0)
	q := leaveRequest{controller.Leave{Broker: b.cfg.ID, BrokerEpoch: epoch}}
	peer.Ask(b.deps.Peers, controllerID, requestLeave.name, q, func(a stillLed, err error) { done(int(a.Count), err) })
}
