package sim

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/catalog"
)

// keyedTopic is compacted, and has one partition.
const keyedTopic = "k"

// keyWriter leaves tombstones and markers in all compacted topics. It writes and deletes keys, with
// and without transactions; it makes groups and deletes them; and it abandons transactional ids,
// which expire. It retries nothing: keyHistory learns from the logs what came of it.
type keyWriter struct {
	*kafkaClient
	turns    int
	draining bool
}

// keysAlive is for how many turns a key or a group lives at most.
const keysAlive = 60

func newKeyWriter(w *world) *keyWriter {
	x := &keyWriter{kafkaClient: newKafkaClient(w, "key writer", 80)}
	x.again(x.create)
	return x
}

func (x *keyWriter) create() {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis = 3000
	req.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: keyedTopic, NumPartitions: 1, ReplicationFactor: -1,
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "cleanup.policy", Value: kmsg.StringPtr("compact")}},
	}}
	x.request(x.pick(), req, 7, func(resp kmsg.Response, err error) {
		if err == nil {
			if code := resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode; code == 0 || code == kerr.TopicAlreadyExists.Code {
				x.turn()
				x.begin()
				return
			}
		}
		x.soon(x.create)
	})
}

// soon goes on after a pause, unless the run is ending.
func (x *keyWriter) soon(f func()) {
	next := func() {
		if !x.draining {
			f()
		}
	}
	if x.w.cfg.single { // each turn costs many steps
		x.w.sched.After(time.Second, x.name, func() { x.again(next) })
		return
	}
	x.again(next)
}

func (x *keyWriter) turn() {
	r := x.w.rand()
	x.turns++
	alive := keysAlive
	if x.w.cfg.single {
		alive /= singleFaultPace
	}
	old := x.turns - 1 - r.IntN(alive)
	b := batch.NewBuilder(batch.NewOptions())
	b.Append(x.w.clock.Now().UnixMilli(), fmt.Append(nil, "key ", x.turns), []byte("v"))
	b.Append(x.w.clock.Now().UnixMilli(), fmt.Append(nil, "key ", old), nil)
	x.produce(b, nil, func(bool) {})
	switch x.turns % 4 {
	case 0:
		req := kmsg.NewPtrOffsetCommitRequest()
		req.Group, req.Generation, req.RetentionTimeMillis = fmt.Sprint("throwaway ", x.turns/4), -1, -1
		req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: keyedTopic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1}}}}
		x.coordinate(0, req.Group, req, 2, func(kmsg.Response) {})
	case 1:
		req := kmsg.NewPtrDeleteGroupsRequest()
		req.Groups = []string{fmt.Sprint("throwaway ", old/4)}
		x.coordinate(0, req.Groups[0], req, 1, func(kmsg.Response) {})
	case 2:
		x.init(fmt.Sprint("abandoned ", x.turns), func(kmsg.Response) {})
	}
	x.soon(x.turn)
}

// coordinate sends a request to the coordinator of a key. The response is nil where none came.
func (x *keyWriter) coordinate(kind int8, key string, req kmsg.Request, version int16, done func(kmsg.Response)) {
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorKey, find.CoordinatorType = key, kind
	x.request(x.running(), find, 3, func(resp kmsg.Response, err error) {
		if err != nil || resp.(*kmsg.FindCoordinatorResponse).ErrorCode != 0 {
			done(nil)
			return
		}
		x.request(uint64(resp.(*kmsg.FindCoordinatorResponse).NodeID), req, version, func(resp kmsg.Response, _ error) { done(resp) })
	})
}

// running is a node that serves, if there is one: requests that hang would leave nothing to purge.
func (x *keyWriter) running() uint64 {
	id := x.pick()
	for range 4 {
		if _, serves := x.w.nodes[id].appliedIndex(); !serves {
			id = x.pick()
		}
	}
	return id
}

// produce sends a batch to the leader, as some node knows it.
func (x *keyWriter) produce(b *batch.Builder, transactionalID *string, done func(ok bool)) {
	records, err := b.Build(nil)
	if err != nil {
		x.w.failf("%v", err)
	}
	leader := catalog.NoLeader
	if p := x.w.nodes[x.running()].proc; p != nil {
		if s := p.Catalog(); s.Topic(keyedTopic) != nil {
			leader = s.LeaderOf(s.Topic(keyedTopic).Partition(0))
		}
	}
	if leader == catalog.NoLeader {
		done(false)
		return
	}
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis, req.TransactionID = -1, 500, transactionalID
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: keyedTopic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}}}
	x.request(uint64(leader), req, 12, func(resp kmsg.Response, err error) {
		done(err == nil && resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode == 0)
	})
}

// keyWriterID is the transactional id.
const keyWriterID = "key writer"

func (x *keyWriter) init(id string, done func(kmsg.Response)) {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis, req.ProducerID, req.ProducerEpoch = &id, 2000, -1, -1
	x.coordinate(1, id, req, 4, done)
}

// begin takes the transactional id, which aborts what was left open.
func (x *keyWriter) begin() {
	x.init(keyWriterID, func(resp kmsg.Response) {
		if r, ok := resp.(*kmsg.InitProducerIDResponse); ok && r.ErrorCode == 0 {
			x.transact(r.ProducerID, r.ProducerEpoch)
			return
		}
		x.soon(x.begin)
	})
}

// transact writes one of a few keys, so that the markers of committed transactions are purged too.
// The transaction stays open for a while, for an outage to begin in it.
func (x *keyWriter) transact(producer int64, epoch int16) {
	r := x.w.rand()
	b := batch.NewBuilder(batch.Options{LeaderEpoch: -1, ProducerID: producer, ProducerEpoch: epoch, Transactional: true})
	b.Append(x.w.clock.Now().UnixMilli(), fmt.Append(nil, "transactional key ", r.IntN(3)), []byte("v"))
	x.produce(b, kmsg.StringPtr(keyWriterID), func(ok bool) {
		if !ok {
			x.soon(x.begin)
			return
		}
		x.w.sched.After(time.Duration(r.Int64N(int64(400*time.Millisecond))), x.name, func() {
			req := kmsg.NewPtrEndTxnRequest()
			req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = keyWriterID, producer, epoch, r.IntN(2) == 0
			x.coordinate(1, keyWriterID, req, 5, func(resp kmsg.Response) {
				if ended, ok := resp.(*kmsg.EndTxnResponse); ok && ended.ErrorCode == 0 {
					x.soon(func() { x.transact(ended.ProducerID, ended.ProducerEpoch) })
					return
				}
				x.soon(x.begin)
			})
		})
	})
}
