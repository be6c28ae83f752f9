package kafkaserver

import (
	"strings"
	"time"

	"cairn/engine/kafka/batch"

	"github.com/twmb/franz-go/pkg/kerr"
)

// An idempotent producer has several batches in flight on one connection. The first may be rejected
// because this node is not the leader yet, while the second arrives just after the node has become
// leader. A partition accepts any sequence number from an unknown producer, so the second batch
// would be appended, and every retry of the first would then be out of order. (Kafka's brokers have
// this problem.) To prevent that, a connection remembers the batches that were rejected before they
// reached a replica. It passes their headers along with later appends, so that the replica can
// reject those too. A replica that was emptied in between cannot tell whether the retry is among the
// records that it skipped, and accepts the later batch, as Kafka does.

const (
	// refusedMax is the maximum number of rejected batches that a connection remembers.
	refusedMax = 1000
	// refusedFor is how long a connection remembers a rejected Produce batch, in order to reject
	// the batches that follow it. After that time, all batches that were in flight with it have
	// been handled. Remembering it longer could reject valid batches: the producer may have retried
	// on another leader in the meantime, and returned after those records were deleted.
	refusedFor = time.Minute
)

// sequenceOf identifies the sequence that a batch belongs to: one producer on one partition.
type sequenceOf struct {
	topic     string // the topic's name or id
	partition int32
	producer  int64
}

// refusedFirst holds, for each idempotent producer and partition, the first batch that this
// connection rejected with a retriable error. Later batches must not overtake the producer's retry
// of that batch. Only the connection's reader goroutine uses the map.
type refusedFirst map[sequenceOf]refusedHeader

type refusedHeader struct {
	*batch.Header
	at      time.Duration
	topicID [16]byte // zero if the topic was unknown
}

// blocks reports whether an append with the header h must wait for the retry of the rejected batch.
func (r refusedHeader) blocks(a *produceAppend, h *batch.Header) bool {
	recreated := r.topicID != [16]byte{} && a.topic != nil && r.topicID != a.topic.ID
	return !recreated && r.ProducerEpoch == h.ProducerEpoch && r.BaseSequence != h.BaseSequence && a.now()-r.at < refusedFor
}

// note remembers a batch that got a retriable error, unless an earlier batch of the same producer
// and partition is already remembered.
func (f *refusedFirst) note(a *produceAppend) {
	if e := kerr.TypedErrorForCode(a.out.ErrorCode); e == nil || !e.Retriable {
		return
	}
	h, err := batch.Parse(a.Batch)
	if err != nil || !h.HasProducerID() {
		return
	}
	at := a.sequence(&h)
	if was, ok := (*f)[at]; ok && was.blocks(a, &h) {
		return
	}
	if *f == nil || len(*f) >= refusedMax {
		*f = refusedFirst{}
	}
	at.topic = strings.Clone(at.topic) // the string points into the request's buffer, which will be reused
	refused := refusedHeader{Header: &h, at: a.now()}
	if a.topic != nil {
		refused.topicID = a.topic.ID
	}
	(*f)[at] = refused
}

// before returns the header of an earlier, rejected batch that the producer must retry before this
// append may succeed, and the time of its rejection. Usually there is none, and the header is nil.
func (f refusedFirst) before(a *produceAppend) (*batch.Header, time.Duration) {
	if len(f) == 0 {
		return nil, 0
	}
	h, err := batch.Parse(a.Batch)
	if err != nil {
		return nil, 0
	}
	at := a.sequence(&h)
	was, ok := f[at]
	switch {
	case !ok:
		return nil, 0
	case was.blocks(a, &h):
		return was.Header, was.at
	}
	delete(f, at) // this is the retry, the epoch or the topic is new, or the entry has expired
	return nil, 0
}

func (a *produceAppend) now() time.Duration { return a.p.s.deps.Clock.Now().Mono }

func (a *produceAppend) sequence(h *batch.Header) sequenceOf {
	topic := a.in.Topic
	if topic == "" {
		topic = string(a.in.TopicID[:])
	}
	return sequenceOf{topic, a.out.Partition, h.ProducerID}
}
