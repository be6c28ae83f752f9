package broker

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/broker/controller"
	"cairn/engine/broker/logrepair"
	"cairn/engine/broker/peer"
	"cairn/engine/broker/topics"
	"cairn/engine/kafka/catalog"
)

// rpcFlushed tells a restarted broker what it had flushed (topics.Flushed).
const rpcFlushed = "flushed offsets"

const (
	// flushedMax limits the partitions in one request, so that it fits in an inter-broker message.
	flushedMax = 300
	// flushedRetries is how often a request that has timed out is repeated, at intervals of a second.
	flushedRetries = 10
)

type flushedRequest struct {
	Incarnation catalog.UUID     `json:"Incarnation"` // the run of the receiver
	Offsets     []topics.Flushed `json:"Offsets"`
}

func (b *Broker) handleFlushed(_ int32, q flushedRequest, done func(nothing, error)) {
	if q.Incarnation == b.incarnation {
		b.topics.CheckFlushed(q.Offsets)
	}
	done(nothing{}, nil)
}

// sendFlushed implements topics.Deps.SendFlushed.
func (k brokers) sendFlushed(to *catalog.Broker, list []topics.Flushed) {
	k.sendFlushedPage(to, list, flushedRetries)
}

func (k brokers) sendFlushedPage(to *catalog.Broker, list []topics.Flushed, retries int) {
	if len(list) == 0 || k.b.deps.Peers == nil || k.b.running.Err() != nil {
		return
	}
	n := min(len(list), flushedMax)
	peer.Request(k.b.deps.Peers, to.ID, rpcFlushed, flushedRequest{to.Incarnation, list[:n]}, func(_ nothing, err error) {
		switch {
		case err == nil:
			k.sendFlushedPage(to, list[n:], retries)
		case errors.Is(err, kerr.RequestTimedOut) && retries > 0:
			time.AfterFunc(time.Second, func() { k.sendFlushedPage(to, list, retries-1) })
		}
	})
}

// contest implements topics.Deps.Contest.
func (k brokers) contest(topic catalog.UUID, partition, leaderEpoch int32) error {
	b, result := k.b, make(chan error, 1)
	q := controller.Contest{Broker: b.cfg.ID, BrokerEpoch: b.registration.Epoch.Load(), Topic: topic, Partition: partition, LeaderEpoch: leaderEpoch}
	b.router.Contest(q, func(err error) { result <- err })
	select {
	case err := <-result:
		return err
	case <-b.running.Done():
		return logrepair.ErrStopped
	}
}
