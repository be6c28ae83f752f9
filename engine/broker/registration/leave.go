package registration

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	// leaveTime is how long a controlled shutdown waits for leadership to move to other brokers
	// (compare Kafka's controlled.shutdown.max.retries).
	leaveTime = 4 * time.Second
	// leaveRetryInterval is the delay between controlled shutdown attempts, which fail while there
	// is no controller.
	leaveRetryInterval = 50 * time.Millisecond
)

// Leave performs a controlled shutdown: it moves this broker's leaderships to other brokers, so
// that clients find a new leader immediately. It gives up if the ensemble has no quorum or no other
// replica is in sync. Partitions that were not moved get a new leader when the cluster marks this
// broker offline, or when this node returns.
func (reg *Registration) Leave() {
	epoch := reg.Epoch.Load()
	if reg.deps.Fetcher == nil || epoch == 0 {
		return
	}
	reg.stopping.Store(true)
	log := reg.deps.Observer.Log
	began := time.Now()
	var led int
	var err error
	for time.Since(began) < leaveTime && reg.deps.Serving() {
		type left struct {
			led int
			err error
		}
		done := make(chan left, 1)
		reg.deps.Controller.Leave(epoch, func(led int, err error) { done <- left{led, err} })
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
	reg.deps.Fetcher.Registered(0)
}

// HandOver is one attempt of Leave, through the given controller, for a broker that keeps running.
func (reg *Registration) HandOver(controllerID int32, epoch int64, done func(led int, err error)) {
	reg.deps.Fetcher.Registered(0)
	reg.deps.Controller.LeaveThrough(controllerID, epoch, done)
}
