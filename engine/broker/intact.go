package broker

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/broker/controller"
	"cairn/engine/broker/logrepair"
	"cairn/engine/broker/peer"
	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/seglog"
)

// rpcIntact asks a broker for CRC-checked batches from its replica, to repair a corrupt replica.
const rpcIntact = "intact batches"

// intactBytesMax limits the batch bytes in one response, which must fit in a 64 KiB inter-node
// message after base64 encoding. A larger batch takes several requests.
const intactBytesMax = 44 << 10

type (
	intactRequest struct {
		Topic     catalog.UUID `json:"Topic"`
		Partition int32        `json:"Partition"`
		Offset    int64        `json:"Offset"`
		Skip      int          `json:"Skip"` // number of batch bytes already received
	}
	intactResponse struct {
		seglog.Intact
		Size     int  `json:"Size"` // total size of the batches, which may span several responses
		NoCopy   bool `json:"NoCopy,omitempty"`
		Outdated bool `json:"Outdated,omitempty"`
	}
)

func (b *Broker) handleIntact(_ int32, q intactRequest, done func(intactResponse, error)) {
	got, err := b.localIntact(q)
	switch {
	case errors.Is(err, seglog.ErrNotExist), errors.Is(err, logrepair.ErrOutdated):
		done(intactResponse{NoCopy: errors.Is(err, seglog.ErrNotExist), Outdated: errors.Is(err, logrepair.ErrOutdated)}, nil)
	case err != nil:
		done(intactResponse{}, &controller.Error{Kind: kerr.KafkaStorageError, Message: err.Error()})
	default:
		size := len(got.Batches)
		from := min(max(q.Skip, 0), size)
		got.Batches = got.Batches[from:min(from+intactBytesMax, size)]
		done(intactResponse{Intact: got, Size: size}, nil)
	}
}

// localIntact reads CRC-checked batches from this broker's replica.
func (b *Broker) localIntact(q intactRequest) (seglog.Intact, error) {
	t := b.catalog.Current().TopicByID(q.Topic)
	if t == nil || t.Partition(q.Partition) == nil {
		return seglog.Intact{}, errors.New("this broker does not know the partition yet")
	}
	got, err := b.dirs.ReadIntact(t, q.Partition, q.Offset, intactBytesMax)
	if trimmed, ok := b.catalog.Current().Trimmed(t.Partition(q.Partition), b.cfg.ID); ok {
		// The requesting replica gives up its corrupt records below Start without reporting a loss.
		got.Start = min(got.Start, trimmed.From)
	}
	return got, err
}

// readIntact implements topics.Deps.ReadIntact.
func (b *Broker) readIntact(broker int32, topic catalog.UUID, partition int32, offset int64) (seglog.Intact, error) {
	q := intactRequest{Topic: topic, Partition: partition, Offset: offset}
	var batches []byte
	for {
		r, err := await[intactResponse](b, broker, rpcIntact, q)
		switch {
		case err != nil:
			return seglog.Intact{}, err
		case r.Outdated:
			return seglog.Intact{}, logrepair.ErrOutdated
		case r.NoCopy:
			return seglog.Intact{}, logrepair.ErrNoCopy
		case r.Size > b.cfg.Limits.Kafka.FrameBytesMax || len(r.Batches) == 0 && len(batches) < r.Size:
			return seglog.Intact{}, fmt.Errorf("node %d announced %d bytes of batches but sent %d", broker, r.Size, len(batches))
		}
		if batches = append(batches, r.Batches...); len(batches) >= r.Size {
			r.Batches = batches
			return r.Intact, nil
		}
		q.Skip = len(batches)
	}
}

// await sends a request to another broker and waits for its response, or until this broker stops.
func await[R, Q any](b *Broker, broker int32, what string, q Q) (R, error) {
	type result struct {
		response R
		err      error
	}
	var none R
	if b.deps.Peers == nil {
		return none, errStandalone
	}
	if b.running.Err() != nil {
		return none, logrepair.ErrStopped
	}
	results := make(chan result, 1)
	peer.Request(b.deps.Peers, broker, what, q, func(r R, err error) { results <- result{r, err} })
	select {
	case r := <-results:
		return r.response, r.err
	case <-b.running.Done():
		return none, logrepair.ErrStopped
	}
}
