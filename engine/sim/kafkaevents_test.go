package sim

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/base/limits"
	"cairn/engine/broker/replica"
	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/keyindex"
)

// Writers race on a topic with conditional appends, under all faults and while its replicas move.
// Each key's records form one chain, a batch is in the log if and only if it was acknowledged, every
// rejection has a reason, and every replica's key index agrees with its log.
func TestConditionalAppends(t *testing.T) {
	total := eachSeed(t, config{brokers: true, events: true}, func(w *world, total map[string]int) {
		for _, a := range w.kafka.events.attempts {
			if a.offset >= 0 {
				total["appended"]++
			} else {
				total["rejected"]++
			}
		}
	})
	if total["appended"] == 0 || total["rejected"] == 0 {
		t.Errorf("the writers did not race: %v", total)
	}
}

// tinyKeyIndex makes a few hundred records enough for runs and merges.
var tinyKeyIndex = limits.KeyIndex{RunRecords: 8, RunLogBytes: 1 << 20, TableBytes: 4096, HeadBytes: 1024, FilterBytes: 256}

var eventPartition = partitionName{"e", 0}

const eventWriters = 3

// eventKeys is the number of keys. Low numbers are chosen more often.
const eventKeys = 30

// eventFirstID is the first writer's producer id. It is above the ids that a run gives out, and below
// churnFirstID.
const eventFirstID = 1 << 39

type event struct{ key, id, after string }

// attempt is a batch whose outcome its writer knows.
type attempt struct {
	events []event
	offset int64         // -1 if it was rejected
	at     time.Duration // of the response
	reason string        // of a rejection
}

// events is what the writers know together, as if they read the topic.
type events struct {
	w        *world
	heads    map[string]string // the id of each key's last acknowledged record
	offsets  map[string]int64  // by id
	sentAt   map[string]time.Duration
	attempts []attempt
	busy     int // writers whose batch has no outcome yet
	created  bool
	draining bool
}

// eventWriter is an idempotent producer with one batch in flight.
type eventWriter struct {
	*kafkaClient
	e        *events
	options  batch.Options
	recordID int
}

func startEvents(w *world) *events {
	if !w.cfg.events {
		return nil
	}
	e := &events{w: w, heads: map[string]string{}, offsets: map[string]int64{}, sentAt: map[string]time.Duration{}}
	for n := range eventWriters {
		x := &eventWriter{kafkaClient: newKafkaClient(w, fmt.Sprint("event writer ", n), 90+n), e: e}
		x.options = batch.Options{LeaderEpoch: -1, ProducerID: eventFirstID + int64(n), Codec: batch.Codec(n)}
		x.again(x.create)
	}
	return e
}

// producerIDs returns the producer ids of the writers.
func (e *events) producerIDs() (ids []int64) {
	if e == nil {
		return nil
	}
	for n := range int64(eventWriters) {
		ids = append(ids, eventFirstID+n)
	}
	return ids
}

func (e *events) drain() {
	if e != nil {
		e.draining = true
	}
}

func (x *eventWriter) create() {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis = 2000
	req.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: eventPartition.topic, NumPartitions: 1, ReplicationFactor: 3,
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "cairn.append", Value: new("conditional")}},
	}}
	x.request(x.pick(), req, 7, func(resp kmsg.Response, err error) {
		if err == nil {
			if code := resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode; code == 0 || code == kerr.TopicAlreadyExists.Code {
				x.e.created = true
				x.turn()
				return
			}
		}
		x.again(x.create)
	})
}

// turn reads some keys, and appends to them after a pause in which another writer may be faster.
func (x *eventWriter) turn() {
	if x.e.draining {
		return
	}
	r := x.w.rand()
	if r.IntN(100) == 0 {
		x.move()
	}
	var events []event
	own := map[string]string{}
	b := batch.NewBuilder(x.options)
	for range 1 + r.IntN(3) {
		x.recordID++
		v := event{key: fmt.Sprint("key ", r.IntN(1+r.IntN(eventKeys))), id: fmt.Sprint(x.name, "/", x.recordID)}
		if v.after = own[v.key]; v.after == "" {
			v.after = x.e.heads[v.key]
		}
		own[v.key], events = v.id, append(events, v)
		x.e.sentAt[v.id] = x.w.now()
		b.Append(x.w.clock.Now().UnixMilli(), []byte(v.key), nil,
			batch.HeaderField{Key: "cairn-id", Value: []byte(v.id)}, batch.HeaderField{Key: "cairn-after", Value: []byte(v.after)})
	}
	records, err := b.Build(nil)
	if err != nil {
		x.w.failf("%v", err)
	}
	x.e.busy++
	x.again(func() { x.send(events, records) })
}

// send sends a batch to the leader as some node knows it, which may be a former leader.
func (x *eventWriter) send(events []event, records []byte) {
	retry := func() { x.again(func() { x.send(events, records) }) }
	leader := catalog.NoLeader
	if p := x.w.nodes[x.pick()].proc; p != nil && p.Catalog != nil {
		if s := p.Catalog(); s.Topic(eventPartition.topic) != nil {
			leader = s.LeaderOf(s.Topic(eventPartition.topic).Partition(0))
		}
	}
	if leader == catalog.NoLeader {
		retry()
		return
	}
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, 500
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: eventPartition.topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}}}
	x.request(uint64(leader), req, 9, func(resp kmsg.Response, err error) {
		if err != nil {
			retry()
			return
		}
		switch p := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]; {
		case p.ErrorCode == 0:
			x.options.BaseSequence += int32(len(events))
			x.done(events, p.BaseOffset, "")
		case p.ErrorCode == kerr.PolicyViolation.Code && len(p.ErrorRecords) == 1:
			x.options.ProducerEpoch, x.options.BaseSequence = x.options.ProducerEpoch+1, 0 // as Kafka's Java client does
			x.done(events, -1, fmt.Sprintf("node %d: %s", leader, *p.ErrorMessage))
		case p.ErrorCode == kerr.OutOfOrderSequenceNumber.Code || kerr.TypedErrorForCode(p.ErrorCode).Retriable:
			retry()
		default:
			x.w.failf("%s: %v is refused: %v", x.name, events, kerr.ErrorForCode(p.ErrorCode))
		}
	})
}

func (x *eventWriter) done(events []event, offset int64, reason string) {
	e := x.e
	e.busy--
	e.attempts = append(e.attempts, attempt{events, offset, x.w.now(), reason})
	for i, v := range events {
		if last, ok := e.offsets[e.heads[v.key]]; offset >= 0 && (!ok || last < offset+int64(i)) {
			e.heads[v.key], e.offsets[v.id] = v.id, offset+int64(i)
		}
	}
	x.turn()
}

// move asks for other replicas, which must build their index from nothing.
func (x *eventWriter) move() {
	part := kmsg.AlterPartitionAssignmentsRequestTopicPartition{}
	for _, i := range x.w.rand().Perm(len(x.w.ids))[:3] {
		part.Replicas = append(part.Replicas, int32(x.w.ids[i]))
	}
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.TimeoutMillis = 1000
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: eventPartition.topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{part}}}
	x.request(x.pick(), req, 0, func(kmsg.Response, error) {})
}

// views returns the state of the partition's open replicas.
func (e *events) views() (all []*replica.View) {
	for _, id := range e.w.ids {
		if p := e.w.nodes[id].proc; p != nil && p.Replicas != nil {
			if r := p.replicaOf(eventPartition); r != nil {
				all = append(all, r.View())
			}
		}
	}
	return all
}

func lookUp(v *replica.View, key string) ([]int64, error) {
	q := keyindex.Query{Key: keyindex.KeyOf([]byte(key)), Before: math.MaxInt64, AtMs: math.MaxInt64, Limit: limits.KeyOffsetsMax}
	return v.Keys.TryFind(q, func() {})
}

// lacks says what is missing before the run can be verified.
func (e *events) lacks() string {
	switch {
	case e == nil:
		return ""
	case e.busy > 0 || !e.created || !e.draining:
		return "a conditional append has no outcome"
	}
	views := e.views()
	if len(views) != 3 {
		return "the conditional topic does not have three replicas"
	}
	for _, v := range views {
		if v.Err != nil || v.HighWatermark != v.End || v.End != views[0].End {
			return "a replica of the conditional topic is behind"
		}
		if _, err := lookUp(v, ""); err != nil {
			return "a key index is not ready: " + err.Error()
		}
	}
	return ""
}

func readEvents(v *replica.View) (all []event, err error) {
	var streamer batch.Streamer
	for int64(len(all)) < v.End {
		span, err := v.Log.Read(int64(len(all)), 1<<20, v.End, true)
		if err != nil {
			return nil, err
		}
		raw := make([]byte, span.Length)
		_, err = span.File.ReadAt(raw, span.Position)
		span.Release()
		before := len(all)
		for scan := batch.Scan(raw); err == nil && scan.Next(); {
			err = streamer.Walk(scan.Header(), scan.Bytes(), 1<<20, func(r *batch.Record, _ int) error {
				h := r.Headers()
				all = append(all, event{string(r.Key), string(h[0].Value), string(h[1].Value)})
				return nil
			})
		}
		if err != nil || len(all) == before {
			return nil, errors.Join(fmt.Errorf("no records at offset %d", before), err)
		}
	}
	return all, nil
}

func (e *events) verify() {
	if e == nil {
		return
	}
	for _, v := range e.views() {
		log, err := readEvents(v)
		if err != nil {
			e.w.failf("%v: %v", eventPartition, err)
			return
		}
		e.verifyLog(log)
		byKey := map[string][]int64{}
		for offset, record := range log {
			byKey[record.key] = append(byKey[record.key], int64(offset))
		}
		for n := range eventKeys {
			key := fmt.Sprint("key ", n)
			// A flipped bit in a run is found here at the earliest, and the rebuild has yet to run.
			if got, err := lookUp(v, key); !errors.Is(err, keyindex.ErrWait) && (err != nil || !slices.Equal(got, byKey[key])) {
				e.w.failf("the index has %s at %v (%v), and the log at %v", key, got, err, byKey[key])
			}
		}
	}
}

func (e *events) verifyLog(log []event) {
	heads, successors := map[string]string{}, map[event]string{}
	for offset, v := range log {
		if v.after != heads[v.key] {
			e.w.failf("offset %d has %+v, but the key's last record was %q", offset, v, heads[v.key])
		}
		heads[v.key], successors[event{key: v.key, after: v.after}] = v.id, v.id
	}
	appended := 0
	for _, a := range e.attempts {
		if a.offset >= 0 {
			appended += len(a.events)
			if end := a.offset + int64(len(a.events)); end > int64(len(log)) || !slices.Equal(log[a.offset:end], a.events) {
				e.w.failf("%+v was acknowledged at offset %d, and is not there", a.events, a.offset)
			}
			continue
		}
		if offset := slices.Index(log, a.events[0]); offset >= 0 {
			e.w.failf("%+v was rejected at %v (%s), but is at offset %d", a.events, a.at, a.reason, offset)
		}
		// Every cairn-after names a record that was acknowledged before, so only a successor excuses.
		if !slices.ContainsFunc(a.events, func(v event) bool {
			winner := successors[event{key: v.key, after: v.after}]
			return winner != "" && winner != v.id && e.sentAt[winner] <= a.at
		}) {
			e.w.failf("%+v was rejected at %v (%s), although no other record had taken its place", a.events, a.at, a.reason)
		}
	}
	if appended != len(log) {
		e.w.failf("%d records were acknowledged, and the log has %d", appended, len(log))
	}
}
