package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/batch"
)

// Workers of a read_committed share group accept, release, reject and abandon records while nodes
// fail, partitions move and records are deleted:
//
//   - No fetch that starts after a confirmed accept delivers that record.
//   - No aborted record is delivered.
//   - In the end, the group has finished each partition, and each record that was not deleted has been
//     accepted or has a dead letter.
func TestShareGroups(t *testing.T) {
	total := eachSeed(t, config{brokers: true, shares: true}, func(w *world, total map[string]int) {
		if s := w.kafka.shares; s != nil {
			total["confirmed"] += len(s.confirmed)
			total["redelivered"] += s.redelivered
			total["dead letters"] += s.letters
		}
	})
	if total["confirmed"] == 0 || total["redelivered"] == 0 || total["dead letters"] == 0 {
		t.Errorf("too little has happened: %v", total)
	}
}

const shareGroup, deadLetterTopic = "workers", "dlq.workers"

type shareRecord struct {
	partitionName
	offset int64
}

// shares sets the share group up, and holds what its workers have seen.
type shares struct {
	*kafkaClient
	partitions []partitionName
	ids        map[string][16]byte
	accepted   map[string]bool // values for which an accept was sent
	confirmed  map[shareRecord]time.Duration
	starts     map[partitionName]int64

	redelivered, letters int
}

func startShares(w *world) *shares {
	if !w.cfg.shares {
		return nil
	}
	s := &shares{
		kafkaClient: newKafkaClient(w, "share admin", 150), partitions: []partitionName{{"a", 0}, {"c", 0}, {"t", 0}},
		ids: map[string][16]byte{}, accepted: map[string]bool{}, confirmed: map[shareRecord]time.Duration{}, starts: map[partitionName]int64{},
	}
	s.again(s.configure)
	return s
}

func (s *shares) configure() {
	req := &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: shareGroup, Configs: []kmsg.AlterConfigsRequestResourceConfig{
			{Name: "share.auto.offset.reset", Value: new("earliest")}, {Name: "share.isolation.level", Value: new("read_committed")},
			{Name: "errors.deadletterqueue.topic.name", Value: new(deadLetterTopic)}, {Name: "errors.deadletterqueue.copy.record.enable", Value: new("true")},
		},
	}}}
	s.request(s.pick(), req, 2, func(resp kmsg.Response, err error) {
		if err != nil || resp.(*kmsg.AlterConfigsResponse).Resources[0].ErrorCode != 0 {
			s.again(s.configure)
		} else {
			s.join()
		}
	})
}

// requestCoordinator calls done with the coordinator's response, or else retry.
func (s *shares) requestCoordinator(req kmsg.Request, retry func(), done func(kmsg.Response)) {
	s.request(s.pick(), &kmsg.FindCoordinatorRequest{CoordinatorKey: shareGroup}, 3, func(resp kmsg.Response, err error) {
		if err != nil || resp.(*kmsg.FindCoordinatorResponse).ErrorCode != 0 {
			s.again(retry)
			return
		}
		s.request(uint64(resp.(*kmsg.FindCoordinatorResponse).NodeID), req, 1, func(resp kmsg.Response, err error) {
			if err != nil {
				s.again(retry)
			} else {
				done(resp)
			}
		})
	})
}

// join creates the group, and starts two workers for each partition.
func (s *shares) join() {
	req := &kmsg.ShareGroupHeartbeatRequest{GroupID: shareGroup, MemberID: s.name, SubscribedTopicNames: []string{"a", "c", "t"}}
	s.requestCoordinator(req, s.join, func(resp kmsg.Response) {
		assigned := resp.(*kmsg.ShareGroupHeartbeatResponse).Assignment
		if assigned == nil || len(assigned.TopicPartitions) != len(s.partitions) {
			s.again(s.join)
			return
		}
		for i, p := range s.partitions {
			s.ids[p.topic] = assigned.TopicPartitions[i].TopicID
			for n := 2 * i; n < 2*i+2; n++ {
				x := &shareWorker{kafkaClient: newKafkaClient(s.w, fmt.Sprint("worker ", n), 151+n), shares: s, partition: p}
				x.again(x.fetch)
			}
		}
		s.describe()
	})
}

func (s *shares) describe() {
	req := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: shareGroup}}}
	s.requestCoordinator(req, s.describe, func(resp kmsg.Response) {
		for _, t := range resp.(*kmsg.DescribeShareGroupOffsetsResponse).Groups[0].Topics {
			s.starts[partitionName{t.Topic, 0}] = t.Partitions[0].StartOffset
		}
		s.w.sched.After(300*time.Millisecond, s.name, func() { s.again(s.describe) })
	})
}

func (s *shares) lacks() (text string) {
	if s == nil {
		return ""
	}
	for _, p := range s.partitions {
		if end := s.w.kafka.truth[p].ends; s.starts[p] < end {
			text += fmt.Sprintf("; the share group is at offset %d of %d in %v", s.starts[p], end, p)
		}
	}
	return text
}

func (s *shares) judge() {
	if s == nil {
		return
	}
	var dead []string
	for _, id := range s.w.ids {
		if r := s.w.nodes[id].proc.replicaOf(partitionName{deadLetterTopic, 0}); r != nil && r.View().Err == nil {
			if values, _ := readValues(r.View(), 0); len(values) > len(dead) {
				dead = values
			}
		}
	}
	s.letters = len(dead)
	for _, p := range s.partitions {
		truth := s.w.kafka.truth[p]
		check := func(offset int64, value string) {
			if offset >= truth.deleting && !s.accepted[value] && !slices.Contains(dead, value) {
				s.w.failf("%v: the share group has lost %q at offset %d", p, value, offset)
			}
		}
		for offset, value := range truth.values {
			if !slices.Contains(s.w.kafka.atomic, p) {
				check(offset, value)
			}
		}
		for _, t := range s.w.kafka.sorted() {
			if t.endedLate {
				continue
			}
			for _, value := range t.records[p] {
				if t.outcome == committed {
					check(t.offsets[p], value)
				} else if s.accepted[value] {
					s.w.failf("%v: the share group has accepted %q, which was not committed", p, value)
				}
			}
		}
	}
}

// shareWorker fetches from one partition, and acknowledges with its next fetch.
type shareWorker struct {
	*kafkaClient
	shares    *shares
	partition partitionName
	node      uint64
	epoch     int32
	held      map[int64]string // the values of the last fetch
	offsets   []int64
}

// The acknowledgement types.
const (
	ackGap int8 = iota
	ackAccept
	ackRelease
	ackReject
)

func (x *shareWorker) acknowledgements() (all []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch) {
	for _, offset := range x.offsets {
		kind := ackAccept
		switch n := x.w.rand().IntN(20); {
		case x.held[offset] == "":
			kind = ackGap
		case n == 0 && !x.w.kafka.admin.calm:
			continue // the lock expires
		case n == 1:
			kind = ackReject
		case n < 5:
			kind = ackRelease
		default:
			x.shares.accepted[x.held[offset]] = true
		}
		all = append(all, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{FirstOffset: offset, LastOffset: offset, AcknowledgeTypes: []int8{kind}})
	}
	return all
}

func (x *shareWorker) fetch() {
	nodeID, ok := x.leader(x.partition)
	if !ok {
		x.again(x.fetch)
		return
	}
	if nodeID != x.node {
		x.node, x.epoch, x.offsets = nodeID, 0, nil
	}
	acks, began := x.acknowledgements(), x.w.now()
	req := &kmsg.ShareFetchRequest{
		GroupID: new(shareGroup), MemberID: &x.name, ShareSessionEpoch: x.epoch, MaxWaitMillis: 200, MinBytes: 1, MaxBytes: 1 << 20,
		MaxRecords: 1 + x.w.rand().Int32N(30), BatchSize: 10, ShareAcquireMode: int8(x.w.rand().IntN(2)),
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: x.shares.ids[x.partition.topic], Partitions: []kmsg.ShareFetchRequestTopicPartition{{AcknowledgementBatches: acks}}}},
	}
	x.epoch, x.offsets, x.held = x.epoch+1, nil, map[int64]string{}
	x.request(nodeID, req, 2, func(resp kmsg.Response, err error) {
		defer x.again(x.fetch)
		if err != nil || resp.(*kmsg.ShareFetchResponse).ErrorCode != 0 {
			x.epoch = 0
			if err != nil {
				x.refresh()
			}
			return
		}
		for _, t := range resp.(*kmsg.ShareFetchResponse).Topics {
			for _, a := range acks {
				r := shareRecord{x.partition, a.FirstOffset}
				if t.Partitions[0].AcknowledgeErrorCode == 0 && a.AcknowledgeTypes[0] == ackAccept && x.shares.confirmed[r] == 0 {
					x.shares.confirmed[r] = x.w.now()
				}
			}
			x.take(&t.Partitions[0], began)
		}
	})
}

func (x *shareWorker) take(got *kmsg.ShareFetchResponseTopicPartition, began time.Duration) {
	if err := kerr.TypedErrorForCode(got.ErrorCode); err != nil {
		x.refreshAfter(err.Code)
		if !err.Retriable {
			x.w.failf("%s fetches %v: %v: %s", x.name, x.partition, err, *got.ErrorMessage)
		}
	}
	for s := batch.Scan(got.Records); s.Next(); {
		h := s.Header()
		if batch.VerifyCRC(s.Bytes()) != nil {
			return // a client acknowledges nothing of a corrupt response
		}
		batch.Walk(h, s.Bytes()[batch.HeaderSize:], func(r *batch.Record) error {
			if !h.Attributes.Control() {
				x.held[h.BaseOffset+int64(r.OffsetDelta)] = string(r.Value)
			}
			return nil
		})
	}
	for _, a := range got.AcquiredRecords {
		for offset := a.FirstOffset; offset <= a.LastOffset; offset++ {
			if at := x.shares.confirmed[shareRecord{x.partition, offset}]; at != 0 && at <= began {
				x.w.failf("%v: node %d delivers offset %d to %s, although its accept was confirmed at %v", x.partition, x.node, offset, x.name, at)
			}
			name, _, _ := strings.Cut(x.held[offset], " "+x.partition.String()+" ")
			if t := x.w.kafka.transactions[name]; t != nil && t.mustBeHidden() {
				x.w.failf("%v: %s gets %q, which was not committed", x.partition, x.name, x.held[offset])
			}
			if x.offsets = append(x.offsets, offset); a.DeliveryCount > 1 {
				x.shares.redelivered++
			}
		}
	}
}
