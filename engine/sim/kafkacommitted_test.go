package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/batch"
)

// reader reads what was committed, as clients with isolation.level=read_committed do: brokers stop
// before the first open transaction, and name the aborted ones.
type reader struct {
	*kafkaClient
	positions map[partitionName]int64
	unread    map[partitionName]int64 // records before were deleted, and some had not been read
	stable    map[partitionName]int64 // the last stable offset that it was told
	seen      map[string]bool         // records
	fetching  map[partitionName]bool
	offsets   map[string]int64 // what each transactor's group has committed, in the end
	looking   bool
}

func newReader(w *world, n int) *reader {
	r := &reader{
		kafkaClient: newKafkaClient(w, "reader", 60+n), positions: map[partitionName]int64{}, unread: map[partitionName]int64{}, stable: map[partitionName]int64{},
		seen: map[string]bool{}, fetching: map[partitionName]bool{}, offsets: map[string]int64{},
	}
	r.again(r.turn)
	return r
}

func (r *reader) turn() {
	for _, p := range r.w.kafka.atomic {
		if nodeID, ok := r.leader(p); ok && !r.fetching[p] {
			r.fetch(nodeID, p)
		}
	}
	r.w.sched.After(r.w.pace(50*time.Millisecond+time.Duration(r.w.rand().Int64N(int64(200*time.Millisecond)))), r.name, func() {
		if !r.w.over {
			r.turn()
		}
	})
}

func (r *reader) fetch(nodeID uint64, p partitionName) {
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.SessionEpoch, req.IsolationLevel = 200, 1, 1<<20, -1, 1
	topic, part := kmsg.NewFetchRequestTopic(), kmsg.NewFetchRequestTopicPartition()
	topic.Topic = p.topic
	part.Partition, part.FetchOffset, part.PartitionMaxBytes, part.CurrentLeaderEpoch = p.partition, r.positions[p], 1<<20, r.leaders[p].epoch
	topic.Partitions = append(topic.Partitions, part)
	req.Topics = append(req.Topics, topic)
	r.fetching[p] = true
	r.request(nodeID, req, 12, func(resp kmsg.Response, err error) {
		r.fetching[p] = false
		if err != nil {
			r.refresh()
			return
		}
		got := &resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
		if at := got.LogStartOffset; got.ErrorCode == kerr.OffsetOutOfRange.Code && r.positions[p] < at && at <= r.w.kafka.truth[p].deleting {
			r.positions[p], r.unread[p] = at, at
			return
		}
		if e := kerr.TypedErrorForCode(got.ErrorCode); e != nil {
			if !e.Retriable || e == kerr.OffsetOutOfRange {
				r.w.failf("%s reads %v from %d: %v", r.name, p, r.positions[p], e)
			}
			r.refreshAfter(e.Code)
			return
		}
		r.take(nodeID, p, got)
	})
}

// take leaves out what was aborted: from the first offset that the broker names of a producer on,
// to its marker.
func (r *reader) take(nodeID uint64, p partitionName, got *kmsg.FetchResponseTopicPartition) {
	r.stable[p] = max(r.stable[p], got.LastStableOffset)
	gone := map[int64]bool{}
	left := got.AbortedTransactions
	for s := batch.Scan(got.RecordBatches); s.Next(); {
		h := s.Header()
		if h.BaseOffset >= got.LastStableOffset {
			r.w.failf("%s is given offset %d of %v by box %d, whose last stable offset is %d", r.name, h.BaseOffset, p, nodeID, got.LastStableOffset)
		}
		for i := 0; i < len(left); i++ {
			if left[i].FirstOffset <= h.LastOffset() {
				gone[left[i].ProducerID] = true
				left = append(left[:i:i], left[i+1:]...)
				i--
			}
		}
		if h.Attributes.Control() {
			if m, err := batch.ReadMarker(h, s.Bytes()); err != nil || m.Type == batch.Abort {
				delete(gone, h.ProducerID)
			}
		} else if !gone[h.ProducerID] {
			err := batch.Walk(h, s.Bytes()[batch.HeaderSize:], func(rec *batch.Record) error {
				if h.BaseOffset+int64(rec.OffsetDelta) >= r.positions[p] {
					r.w.kafka.atomically(r, p, string(rec.Value))
				}
				return nil
			})
			if err != nil {
				r.w.failf("%s reads %v: %v", r.name, p, err)
			}
		}
		r.positions[p] = max(r.positions[p], h.NextOffset())
	}
}

// atomically judges a record that a reader of committed data sees.
func (k *kafka) atomically(r *reader, p partitionName, value string) {
	name, _, _ := strings.Cut(value, " "+p.String()+" ")
	t := k.transactions[name]
	switch {
	case t == nil:
		k.w.failf("%v: %q belongs to no transaction", p, value)
	case t.mustBeHidden():
		k.w.failf("%v: %s sees %q, whose transaction was not committed", p, r.name, value)
	case r.seen[value]:
		k.w.failf("%v: %s sees %q twice", p, r.name, value)
	case t.outcome == requested:
		t.outcome = committed // and so the rest must come
	}
	r.seen[value] = true
}

// done tells whether everything is decided and read.
func (r *reader) done() bool {
	for _, p := range r.w.kafka.atomic {
		if t := r.w.kafka.truth[p]; r.positions[p] < t.ends || r.stable[p] < t.ends {
			return false
		}
	}
	return r.reported()
}

// reported asks, in the end, what the transactors' groups have committed.
func (r *reader) reported() bool {
	k := r.w.kafka
	if len(r.offsets) == len(k.transactors) {
		return true
	}
	if r.looking {
		return false
	}
	x := k.transactors[len(r.offsets)]
	var at uint64
	r.looking = true
	x.find(0, x.group, &at, func() {
		if at == 0 {
			r.looking = false
			return
		}
		req := kmsg.NewPtrOffsetFetchRequest()
		req.Group, req.RequireStable = x.group, true
		topic := kmsg.NewOffsetFetchRequestTopic()
		topic.Topic, topic.Partitions = k.atomic[0].topic, []int32{0}
		req.Topics = append(req.Topics, topic)
		r.request(at, req, 7, func(resp kmsg.Response, err error) {
			r.looking = false
			if err != nil || resp.(*kmsg.OffsetFetchResponse).ErrorCode != 0 {
				return
			}
			if part := resp.(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0]; part.ErrorCode == 0 {
				r.offsets[x.id] = max(part.Offset, 0)
			}
		})
	})
	return false
}

// judgeTransactions compares what was committed with what is seen: all of it, or nothing. What was
// deleted before the reader came to it is not missed.
func (k *kafka) judgeTransactions() {
	for _, t := range k.sorted() {
		if problem := k.notAtomic(t); problem != "" && !t.endedLate {
			k.w.failf("%s", problem)
		}
	}
	for _, x := range k.transactors {
		if want := x.possibleOffsets(); !slices.Contains(want, k.reader.offsets[x.id]) {
			k.w.failf("%s has committed transaction %d last, and its group's offset is %d", x.name, want, k.reader.offsets[x.id])
		}
	}
}

// notAtomic describes a record whose visibility contradicts its transaction's outcome, if there is one.
func (k *kafka) notAtomic(t *transaction) string {
	for p, values := range t.records {
		missed := t.offsets[p] < k.reader.unread[p]
		for _, value := range values {
			if seen := k.reader.seen[value]; seen != (t.outcome == committed) && (seen || !missed) {
				return fmt.Sprintf("%v: %q is seen: %v, and its transaction has the outcome %d", p, value, seen, t.outcome)
			}
		}
	}
	return ""
}
