package uplink_test

import (
	"encoding/binary"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/batch"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connect/task/tasktest"
	"cairn/engine/services/connectors/uplink"
)

// wantIncident fails unless the link has only the given incident, or none if records is 0.
func (l *link) wantIncident(code task.Code, records int64) {
	l.t.Helper()
	if got := tasktest.Incidents(l.env); got[code].Records != records || len(got) != int(min(records, 1)) {
		l.t.Errorf("the incidents are %v, want %d records for %s", got, records, code)
	}
}

func (s *scene) deliverThree() *link {
	s.edge.create(s.topic, 1)
	s.edge.produce(s.topic, "a", "b", "c")
	l := s.start(nil, nil)
	l.await(sent(3))
	return l
}

func TestTargetGaps(t *testing.T) {
	runScenes(t, map[string]func(*testing.T, *scene){
		"lower-offset": testLowerOffset, "lower-sequence": testLowerSequence, "idle-topic": testIdleTopicInOtherCluster,
		"idle-truncated": testIdleTruncatedPartition, "filled-while-stopped": testFilledWhileStopped,
		"idle-local-topic": testIdleLocalTopicIsDeleted, "former-target": testFormerTargetIsDeleted,
		"filled-while-running": changedFirstBatch(4, func(p *fetched) { p.RecordBatches[producerIDPosition]++ }),
		"first-intact":         changedFirstBatch(0, func(*fetched) {}),
		"first-compacted": changedFirstBatch(0, func(p *fetched) {
			p.RecordBatches[producerIDPosition]++
			binary.BigEndian.PutUint64(p.RecordBatches, 3)
		}),
		"first-expired": changedFirstBatch(0, func(p *fetched) { p.ErrorCode = kerr.OffsetOutOfRange.Code }),
		"slow-search":   testSlowSearch,
	})
}

func testLowerOffset(_ *testing.T, s *scene) {
	l := s.start(s.deliverThree().shutDown(), nil)
	s.proxy.set(func() {
		s.proxy.alter = func(resp kmsg.Response) {
			if r, ok := resp.(*kmsg.ProduceResponse); ok {
				r.Topics[0].Partitions[0].BaseOffset -= 2
			}
		}
	})
	for i, value := range []string{"d", "e"} {
		s.edge.produce(s.topic, value)
		l.await(sent(4 + i))
	}
	l.wantIncident("link-target-gap", 2)
}

// Other producers have filled the lost offsets, so only the sequence numbers show the loss.
func testLowerSequence(_ *testing.T, s *scene) {
	l := s.deliverThree()
	s.proxy.set(func() {
		s.proxy.intercept = func(req kmsg.Request) kmsg.Response {
			if batchesOf(req) == nil {
				return nil
			}
			s.proxy.intercept = nil
			return refuse(req, kerr.OutOfOrderSequenceNumber)
		}
		s.proxy.alter = func(resp kmsg.Response) {
			if r, ok := resp.(*kmsg.DescribeProducersResponse); ok {
				r.Topics[0].Partitions[0].ActiveProducers[0].LastSequence = 0
			}
		}
	})
	s.edge.produce(s.topic, "d")
	l.await(sent(4))
	l.wantIncident("link-target-gap", 2)
}

func testIdleTopicInOtherCluster(t *testing.T, s *scene) {
	state := s.deliverThree().shutDown()
	s.proxy.set(func() { s.proxy.upstream = s.edge.address })
	l := s.start(state, keyValues{"remote.cluster.id": must(s.edge.admin.Metadata(t.Context()))(t).Cluster})
	l.await(sent(6))
	s.edge.want(s.target, "a", "b", "c")
	l.wantIncident("link-target-gap", 0)
}

func testIdleTruncatedPartition(_ *testing.T, s *scene) {
	state := s.deliverThree().shutDown()
	s.proxy.set(func() {
		s.proxy.alter = func(resp kmsg.Response) {
			if r, ok := resp.(*kmsg.ListOffsetsResponse); ok {
				r.Topics[0].Partitions[0].Offset = 1
			}
		}
	})
	l := s.start(state, nil)
	l.await(reports("has lost"))
	l.wantIncident("link-target-gap", 2)
}

// The next run has a new producer ID, so its batches would show nothing.
func testFilledWhileStopped(_ *testing.T, s *scene) {
	s.edge.create(s.topic, 1)
	var state *tasktest.State
	for i, lost := range []int32{0, 0, 2, 0} {
		s.proxy.set(func() {
			s.proxy.alter = func(resp kmsg.Response) {
				if r, ok := resp.(*kmsg.DescribeProducersResponse); ok {
					for i := range r.Topics[0].Partitions[0].ActiveProducers {
						r.Topics[0].Partitions[0].ActiveProducers[i].LastSequence -= lost
					}
				}
			}
		})
		s.edge.produce(s.topic, "a", "b", "c")
		l := s.start(state, keyValues{"target.exclusive": "false"})
		l.await(sent(3 * (i + 1)))
		l.wantIncident("link-target-gap", int64(lost))
		state = l.shutDown()
	}
}

type fetched = kmsg.FetchResponseTopicPartition

const checksumPosition, producerIDPosition = 17, 43

// changedFirstBatch changes what the target has at offset 0. The target accepts the link's later
// batches and knows their producer, as after a truncation that has removed the producer's state.
func changedFirstBatch(lost int64, change func(*fetched)) func(*testing.T, *scene) {
	return func(t *testing.T, s *scene) {
		var reads atomic.Int32
		s.proxy.set(func() {
			s.proxy.alter = func(resp kmsg.Response) {
				r, ok := resp.(*kmsg.FetchResponse)
				if !ok {
					return
				}
				p := &r.Topics[0].Partitions[0]
				if h, err := batch.Parse(p.RecordBatches); err == nil && h.BaseOffset == 0 {
					for scan := batch.Scan(p.RecordBatches); scan.Next(); {
						reads.Add(1)
					}
					change(p)
					binary.BigEndian.PutUint32(p.RecordBatches[checksumPosition:], batch.Checksum(p.RecordBatches))
				}
			}
		})
		shared := keyValues{"target.exclusive": "false"}
		s.edge.create(s.topic, 1)
		s.edge.produce(s.topic, "a", "b", "c")
		l := s.start(nil, shared)
		l.await(sent(3))
		for i := range 2 {
			s.edge.produce(s.topic, "d")
			l.await(sent(4 + i))
		}
		for i, want := range []int64{lost, 0} {
			l = s.start(l.shutDown(), shared)
			s.edge.produce(s.topic, "e")
			l.await(sent(6 + i))
			l.wantIncident("link-target-gap", want)
		}
		if n := reads.Load(); n != 1 {
			t.Errorf("the check has downloaded %d batches, want 1", n)
		}
	}
}

// The producer has expired, and the search for its last batch takes all of searchTime.
func testSlowSearch(t *testing.T, s *scene) {
	shared := keyValues{"target.exclusive": "false"}
	s.edge.create(s.topic, 1)
	l := s.start(nil, shared)
	for i := range 2 {
		s.edge.produce(s.topic, "a")
		l.await(sent(1 + i))
	}
	state := l.shutDown()
	var fetches atomic.Int32
	s.proxy.set(func() {
		s.proxy.alter = func(resp kmsg.Response) {
			switch r := resp.(type) {
			case *kmsg.DescribeProducersResponse:
				r.Topics[0].Partitions[0].ActiveProducers = nil
			case *kmsg.FetchResponse:
				if fetches.Add(1) == 1 {
					time.Sleep(5 * time.Second)
				}
			}
		}
	})
	s.edge.produce(s.topic, "b")
	s.start(state, shared).await(sent(3))
	if n := fetches.Load(); n != 2 {
		t.Errorf("got %d fetches, want one for the last batch and one for the first", n)
	}
}

func testIdleLocalTopicIsDeleted(_ *testing.T, s *scene) {
	s.typ = uplink.Downlink()
	s.center.create(s.topic, 1)
	s.center.produce(s.topic, "a", "b", "c")
	l := s.start(nil, nil)
	l.await(sent(3))
	state := l.shutDown()
	s.edge.delete(s.topic)
	l = s.start(state, nil)
	l.await(reports("was replaced"))
	s.center.produce(s.topic, "d")
	l.await(sent(4))
	l.wantIncident("link-target-gap", 3)
}

func testFormerTargetIsDeleted(_ *testing.T, s *scene) {
	s.typ = uplink.Downlink()
	s.center.create(s.topic, 1)
	s.center.produce(s.topic, "a", "b", "c")
	l := s.start(nil, nil)
	l.await(sent(3))
	state := l.shutDown()
	s.edge.delete(s.topic)
	s.center.produce(s.topic, "d")
	l = s.start(state, keyValues{"topic.template": "new.{topic}"})
	l.await(sent(4))
	l.wantIncident("link-target-gap", 0)
}

func TestDownlinkCountsWhatANewTopicHasDeleted(t *testing.T) {
	runScenes(t, map[string]func(*testing.T, *scene){"trimmed": func(t *testing.T, s *scene) {
		s.typ = uplink.Downlink()
		var state *tasktest.State
		for i, topic := range []string{"trimmed-before", "trimmed-after"} {
			s.center.create(topic, 1)
			s.center.produce(topic, "a", "b", "c")
			var offsets kadm.Offsets
			offsets.AddOffset(topic, 0, 2, -1)
			must(s.center.admin.DeleteRecords(t.Context(), offsets))(t)
			l := s.start(state, keyValues{"topics": "trimmed-*"})
			l.await(sent(i + 1))
			l.wantIncident(task.CodeInputDeleted, int64(2*i))
			state = l.shutDown()
		}
	}})
}
