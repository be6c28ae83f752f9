package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/batch"
)

// transactor is a transactional producer. Each of its transactions has a number, writes records to
// some partitions, and commits its number as an offset of the producer's group. Now and then it
// dies amid one, and the next one with its name begins anew.
type transactor struct {
	*kafkaClient
	id, group string
	modern    bool // epochs rise with each transaction (KIP-890)

	producer    int64
	epoch       int16
	sequences   map[partitionName]int32
	at, groupAt uint64 // the coordinators; 0: not known
	number      int32
	now         *transaction
	abandoned   []abandonedEnd
	draining    bool
	idle        bool
	dead        bool // it has died amid a transaction, and its successor has not begun
}

// transaction is what is known of one.
type transaction struct {
	name    string
	number  int32
	records map[partitionName][]string
	offsets map[partitionName]int64 // where they were written
	outcome outcome
	// endedLate: the EndTxn of an earlier transaction arrived during this one. See abandonedEnd.
	endedLate bool
}

type outcome uint8

const (
	undecided outcome = iota // nobody has asked for a commit: it must not be seen
	requested                // a commit was asked for, and nobody knows what came of it
	committed
	aborted
)

// transactionTime is a transactor's transaction.timeout.ms.
const transactionTime = 5 * time.Second

func newTransactor(w *world, n int) *transactor {
	x := &transactor{kafkaClient: newKafkaClient(w, fmt.Sprint("transactor ", n), 40+n), id: fmt.Sprint("transactor ", n), group: fmt.Sprint("offsets ", n), modern: n%2 == 0}
	x.again(x.begin)
	return x
}

// begin takes the id, and ends what was left open under it.
func (x *transactor) begin() {
	x.now = nil
	if x.at == 0 {
		x.find(1, x.id, &x.at, x.begin)
		return
	}
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis, req.ProducerID, req.ProducerEpoch = &x.id, int32(transactionTime.Milliseconds()), -1, -1
	x.request(x.at, req, 4, func(resp kmsg.Response, err error) {
		if err != nil {
			x.at = 0
			x.again(x.begin)
			return
		}
		r := resp.(*kmsg.InitProducerIDResponse)
		if e := kerr.TypedErrorForCode(r.ErrorCode); e != nil {
			if !passes(e) {
				x.w.failf("%s cannot begin: %v", x.name, e)
			}
			x.at = 0
			x.again(x.begin)
			return
		}
		x.producer, x.epoch, x.sequences = r.ProducerID, r.ProducerEpoch, map[partitionName]int32{}
		x.w.trace("%s goes on as producer %d in epoch %d", x.name, x.producer, x.epoch)
		x.transact()
	})
}

// passes reports whether to try again: clients do so too while another change of the transaction is
// under way.
func passes(e *kerr.Error) bool { return e.Retriable || e == kerr.ConcurrentTransactions }

// coordinatorGone reports whether an error makes Kafka's clients look for the coordinator again.
func coordinatorGone(code int16) bool {
	return code == kerr.NotCoordinator.Code || code == kerr.CoordinatorNotAvailable.Code
}

// find finds a coordinator, and then goes on.
func (x *transactor) find(kind int8, key string, at *uint64, then func()) {
	req := kmsg.NewPtrFindCoordinatorRequest()
	req.CoordinatorKey, req.CoordinatorType = key, kind
	x.request(x.pick(), req, 3, func(resp kmsg.Response, err error) {
		if err == nil && resp.(*kmsg.FindCoordinatorResponse).ErrorCode == 0 {
			*at = uint64(resp.(*kmsg.FindCoordinatorResponse).NodeID)
		}
		x.again(then)
	})
}

// transact begins the next transaction.
func (x *transactor) transact() {
	if x.draining {
		x.idle = true
		return
	}
	r, k := x.w.rand(), x.w.kafka
	x.number++
	t := &transaction{name: fmt.Sprintf("%s/%d", x.id, x.number), number: x.number, records: map[partitionName][]string{}, offsets: map[partitionName]int64{}}
	x.now = t
	k.transactions[t.name] = t
	var steps []func(next func())
	var parts []partitionName
	for _, p := range k.atomic {
		if len(parts) > 0 && r.IntN(2) == 0 {
			continue
		}
		for i := range 1 + r.IntN(3) {
			t.records[p] = append(t.records[p], fmt.Sprintf("%s %v %d", t.name, p, i))
		}
		parts = append(parts, p)
	}
	if !x.modern {
		steps = append(steps, func(next func()) { x.add(t, parts, next) })
	}
	for _, p := range parts {
		steps = append(steps, func(next func()) { x.produce(t, p, next) })
	}
	if !x.modern {
		steps = append(steps, func(next func()) { x.addOffsets(t, next) })
	}
	commits := r.IntN(4) > 0
	steps = append(steps, func(next func()) { x.commitOffsets(t, next) }, func(next func()) { x.end(t, commits, next) })
	dies := -1
	if r.IntN(12) == 0 {
		dies = r.IntN(len(steps))
	}
	var step func(i int)
	step = func(i int) {
		switch {
		case i == len(steps):
			x.again(x.transact)
		case i == dies:
			x.w.trace("%s dies amid transaction %d", x.name, x.number)
			x.dead = true
			x.w.sched.After(time.Duration(r.Int64N(int64(2*transactionTime))), x.name, func() {
				if x.dead = false; !x.w.over {
					x.begin()
				}
			})
		default:
			steps[i](func() { step(i + 1) })
		}
	}
	step(0)
}

// responded goes on after an error code: next, or the same step again. A transaction that cannot be
// saved is left, and the transactor begins anew.
func (x *transactor) responded(t *transaction, what string, code int16, again, next func()) {
	switch e := kerr.TypedErrorForCode(code); {
	case e == nil:
		next()
	case passes(e):
		x.w.trace("%s retries %s: %v", x.name, what, e)
		x.refreshAfter(code)
		x.again(again)
	default:
		x.w.trace("%s: %s in transaction %d: %v", x.name, what, t.number, e)
		x.again(x.begin)
	}
}

func (x *transactor) add(t *transaction, parts []partitionName, next func()) {
	again := func() { x.add(t, parts, next) }
	if x.at == 0 {
		x.find(1, x.id, &x.at, again)
		return
	}
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch = x.id, x.producer, x.epoch
	for _, p := range parts {
		req.Topics = append(req.Topics, kmsg.AddPartitionsToTxnRequestTopic{Topic: p.topic, Partitions: []int32{p.partition}})
	}
	x.request(x.at, req, 3, func(resp kmsg.Response, err error) {
		if err != nil {
			x.at = 0
			x.again(again)
			return
		}
		code := resp.(*kmsg.AddPartitionsToTxnResponse).Topics[0].Partitions[0].ErrorCode
		if coordinatorGone(code) {
			x.at = 0
		}
		x.responded(t, "partitions", code, again, next)
	})
}

func (x *transactor) produce(t *transaction, p partitionName, next func()) {
	again := func() { x.produce(t, p, next) }
	nodeID, ok := x.leader(p)
	if !ok {
		x.again(again)
		return
	}
	builder := batch.NewBuilder(batch.Options{LeaderEpoch: -1, ProducerID: x.producer, ProducerEpoch: x.epoch, BaseSequence: x.sequences[p], Transactional: true})
	for _, v := range t.records[p] {
		builder.Append(x.w.clock.Now().UnixMilli(), []byte(x.name), []byte(v))
	}
	records, err := builder.Build(nil)
	if err != nil {
		x.w.failf("%v", err)
		return
	}
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis, req.TransactionID = -1, 1500, &x.id
	topic, part := kmsg.NewProduceRequestTopic(), kmsg.NewProduceRequestTopicPartition()
	topic.Topic, part.Partition, part.Records = p.topic, p.partition, records
	topic.Partitions = append(topic.Partitions, part)
	req.Topics = append(req.Topics, topic)
	version := int16(9)
	if x.modern {
		version = 12
	}
	x.request(nodeID, req, version, func(resp kmsg.Response, err error) {
		if err != nil {
			x.refresh()
			x.again(again)
			return
		}
		got := &resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
		x.responded(t, "records", got.ErrorCode, again, func() {
			t.offsets[p] = max(got.BaseOffset, 0)
			x.sequences[p] += int32(len(t.records[p]))
			next()
		})
	})
}

func (x *transactor) addOffsets(t *transaction, next func()) {
	again := func() { x.addOffsets(t, next) }
	if x.at == 0 {
		x.find(1, x.id, &x.at, again)
		return
	}
	req := kmsg.NewPtrAddOffsetsToTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = x.id, x.producer, x.epoch, x.group
	x.request(x.at, req, 3, func(resp kmsg.Response, err error) {
		if err != nil {
			x.at = 0
			x.again(again)
			return
		}
		code := resp.(*kmsg.AddOffsetsToTxnResponse).ErrorCode
		if coordinatorGone(code) {
			x.at = 0
		}
		x.responded(t, "the group", code, again, next)
	})
}

func (x *transactor) commitOffsets(t *transaction, next func()) {
	again := func() { x.commitOffsets(t, next) }
	if x.groupAt == 0 {
		x.find(0, x.group, &x.groupAt, again)
		return
	}
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID, req.Group, req.ProducerID, req.ProducerEpoch, req.Generation = x.id, x.group, x.producer, x.epoch, -1
	topic, part := kmsg.NewTxnOffsetCommitRequestTopic(), kmsg.NewTxnOffsetCommitRequestTopicPartition()
	topic.Topic, part.Offset = x.w.kafka.atomic[0].topic, int64(t.number)
	topic.Partitions = append(topic.Partitions, part)
	req.Topics = append(req.Topics, topic)
	version := int16(3)
	if x.modern {
		version = 5
	}
	x.request(x.groupAt, req, version, func(resp kmsg.Response, err error) {
		if err != nil {
			x.groupAt = 0
			x.again(again)
			return
		}
		code := resp.(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
		if coordinatorGone(code) {
			x.groupAt = 0
		}
		x.responded(t, "offsets", code, again, next)
	})
}

func (x *transactor) end(t *transaction, commits bool, next func()) {
	again := func() { x.end(t, commits, next) }
	if x.at == 0 {
		x.find(1, x.id, &x.at, again)
		return
	}
	if commits && t.outcome == undecided { // on a retry, the reader may have seen it committed
		t.outcome = requested
	}
	req := kmsg.NewPtrEndTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = x.id, x.producer, x.epoch, commits
	version := int16(3)
	if x.modern {
		version = 5
	}
	var conn *kafkaConn // nil if the connection is refused
	x.request(x.at, req, version, func(resp kmsg.Response, err error) {
		if err != nil {
			if conn != nil && !x.modern {
				x.abandoned = append(x.abandoned, abandonedEnd{t, conn.wire, x.producer, x.epoch})
			}
			x.at = 0
			x.again(again)
			return
		}
		r := resp.(*kmsg.EndTxnResponse)
		if coordinatorGone(r.ErrorCode) {
			x.at = 0
		}
		x.responded(t, "its end", r.ErrorCode, again, func() {
			if x.modern {
				x.producer, x.epoch, x.sequences = r.ProducerID, r.ProducerEpoch, map[partitionName]int32{}
			}
			if t.outcome = aborted; commits {
				t.outcome = committed
				x.w.kafka.commits++
			} else {
				x.w.kafka.aborts++
			}
			x.w.trace("%s has ended transaction %d, committed %v", x.name, t.number, commits)
			next()
		})
	})
	conn = x.conns[x.at]
	x.delayEnd(conn)
}

// possibleOffsets are the offsets that the transactor's group may have in the end: the number of the
// last transaction that has committed, or of a later one that a delayed EndTxn has ended.
func (x *transactor) possibleOffsets() (numbers []int64) {
	for n := x.number; n > 0; n-- {
		if t := x.w.kafka.transactions[fmt.Sprintf("%s/%d", x.id, n)]; t.endedLate {
			numbers = append(numbers, int64(n))
		} else if t.outcome == committed {
			return append(numbers, int64(n))
		}
	}
	return append(numbers, 0)
}

// mustBeHidden reports whether read_committed consumers must not see the transaction's records.
func (t *transaction) mustBeHidden() bool {
	return !t.endedLate && (t.outcome == undecided || t.outcome == aborted)
}

// sorted are all transactions, by name.
func (k *kafka) sorted() []*transaction {
	var names []string
	for name := range k.transactions {
		names = append(names, name)
	}
	slices.Sort(names)
	all := make([]*transaction, len(names))
	for i, name := range names {
		all[i] = k.transactions[name]
	}
	return all
}
