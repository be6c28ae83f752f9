package delivery

import (
	"context"
	"errors"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/kafka/batch"
	"cairn/engine/servicekit/kafkaclient"
)

// probeBytes spans several packets, so that a path that drops full packets counts as an outage.
const probeBytes = 3 << 10

// NoResponse reports whether a request has begun, and its connection has ended without a response.
func NoResponse(err error) bool {
	_, responded := errors.AsType[*kerr.Error](err)
	return err != nil && !responded && !kafkaclient.Is(err, kafkaclient.ErrNotSent, kafkaclient.ErrUnsupported,
		kafkaclient.ErrUnreadable, kafkaclient.ErrOmitted, context.Canceled)
}

// Probe reports whether the link carries a small produce request, but not the flight's batch. Both
// go to a partition that does not exist, so nothing is stored. A broker whose disk hangs responds to
// both, and a gateway that has lost its brokers to neither.
func (c *Cluster) Probe(ctx context.Context, f *Flight) bool {
	if c.Describe(ctx, []string{f.Topic}) != nil {
		return false
	}
	send := func(data []byte) error {
		b := kafkaclient.Batch{Partition: kafkaclient.Partition{Topic: f.Topic, Index: math.MaxInt32}, Data: data, ExtraTime: f.ExtraTime}
		return c.Client.Produce(ctx, c.topics[f.Topic].LeaderOf(f.Index).Broker, []kafkaclient.Batch{b}, false)[0].Err
	}
	var e Encoder
	e.Reset(batch.None, probeBytes)
	e.Add(&Record{Timestamp: f.MaxTimestamp, Value: make([]byte, min(len(f.Data), probeBytes))})
	small := e.Finish()
	stampProducer(small, Producer{ID: batch.NoProducerID}, 0)
	err := send(small)
	return !errors.Is(err, kafkaclient.ErrNotSent) && !NoResponse(err) && NoResponse(send(f.Data))
}
