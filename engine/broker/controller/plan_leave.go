package controller

import (
	"slices"

	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Leave is a broker's request for a controlled shutdown (in Kafka, part of the broker heartbeat,
// KIP-631). The broker's leaderships move to other replicas. The broker also leaves every ISR that
// has other members, so that no write waits for it, and cannot rejoin an ISR until it has
// registered again.
type Leave struct {
	Broker int32 `json:"Broker"`
	// BrokerEpoch is the epoch of the broker that is shutting down.
	BrokerEpoch int64 `json:"BrokerEpoch"`
}

// Leave moves leaderships off a broker. The done callback receives the number of partitions that
// the broker still leads because no other replica is in sync, and for which it should stay
// registered as long as it can.
//
// That number is 0 if the broker blocks a partition: its ISR is below the minimum, and an eligible
// replica is online that can be elected once the broker's registration has ended.
func (c *Controller) Leave(req Leave, done func(led int, err error)) {
	c.submit(&leave{req: req, done: func(led int, err *Error) {
		if err != nil {
			done(led, err)
			return
		}
		done(led, nil)
	}}, requestTimeout)
}

// leave is the state of a controlled shutdown request.
type leave struct {
	req  Leave
	done func(led int, err *Error)
	led  int
	err  *Error
}

func (l *leave) step(w *work, f *facts) outcome {
	l.led, l.err = 0, nil
	if b := w.now.Broker(l.req.Broker); b == nil || b.Epoch != l.req.BrokerEpoch {
		l.err = &Error{Kind: kerr.StaleBrokerEpoch}
		return ready
	}
	f.leaving[l.req.Broker] = l.req.BrokerEpoch
	for t := range w.now.TopicsFrom("") {
		if w.full() || !reconcile(w, f, t.Name) {
			// the metadata transaction is full; the next call continues with the remaining topics
			return again
		}
	}
	for t := range w.now.Topics() {
		for _, p := range t.Partitions {
			if !p.HasState || w.now.LeaderOf(p) != l.req.Broker {
				continue
			}
			if slices.ContainsFunc(p.ELR, func(r int32) bool { return w.now.ReplicaOnline(p, r) && !f.leaving.has(w.now, r) }) {
				l.led = 0
				return ready
			}
			l.led++
		}
	}
	return ready
}

func (l *leave) respond() { l.done(l.led, l.err) }

func (l *leave) fail(err *Error) { l.done(0, err) }

// leaving maps the id of each broker that is shutting down to its broker epoch.
type leaving map[int32]int64

// has reports whether a broker has requested a shutdown in its current broker epoch.
func (l leaving) has(s *catalog.Snapshot, id int32) bool {
	epoch, ok := l[id]
	if !ok {
		return false
	}
	b := s.Broker(id)
	return b != nil && b.Epoch == epoch
}

// forget removes from the map the brokers that have finished shutting down: those that are no
// longer registered, or have registered again with a new epoch.
func (l leaving) forget(s *catalog.Snapshot) {
	for id := range l {
		if !l.has(s, id) {
			delete(l, id)
		}
	}
}
