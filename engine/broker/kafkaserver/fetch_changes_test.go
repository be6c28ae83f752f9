package kafkaserver

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"cairn/engine/broker/partition"
	"cairn/engine/broker/replica"
	"cairn/engine/kafka/batch"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// consumerSession is the client's side of a fetch session.
type consumerSession struct {
	*client
	topic     string
	id, epoch int32
	isolation int8
}

func (s *consumerSession) request(offset int64, partitions ...int32) *kmsg.FetchRequest {
	req := fetchRequest(s.topic, offset, partitions...)
	req.SessionID, req.SessionEpoch, req.IsolationLevel = s.id, s.epoch, s.isolation
	s.epoch++
	return req
}

// expect moves the partitions to the offset, and checks the response in the format of told.
func (s *consumerSession) expect(t *testing.T, want string, offset int64, partitions ...int32) {
	t.Helper()
	resp := s.fetch(12, s.request(offset, partitions...))
	if s.id = resp.SessionID; want != "" && reported(t, resp) != want {
		t.Fatalf("the response is %q, want %q", reported(t, resp), want)
	}
}

func TestAConsumerReadsOnlyChangedPartitions(t *testing.T) {
	const partitions = 40
	r, random := newRig(t), rand.New(rand.NewPCG(1, 1))
	r.topic("t", partitions)
	all := make([]int32, partitions)
	for p := range all {
		all[p] = int32(p)
	}
	producer, s := r.dial(), &consumerSession{client: r.dial(), topic: "t"}
	s.expect(t, "", 0, all...)
	for range 100 {
		p := random.Int32N(partitions)
		offset := producer.produce("t", p, "v")
		s.expect(t, fmt.Sprintf("0: %d/0/1", p), 0)
		s.expect(t, "0:", offset+1, p)
	}
	s.expect(t, "0:", 0)
	if changed, idle := countChanges(r.sessions); changed != 0 || idle != partitions {
		t.Errorf("%d partitions would be read again, and %d are idle", changed, idle)
	}
}

func TestIdlePartitionsNoticeChangedACLs(t *testing.T) {
	g := newACLRig(t)
	g.only([]string{"read topic"}, "orders")
	s := &consumerSession{client: g.as("anna"), topic: "orders"}
	s.expect(t, "0: 0/0/0", 0, 0)
	s.expect(t, "0:", 0)
	g.only(nil, "orders")
	s.expect(t, "0: 0/29/0", 0)
	s.client = g.as("root")
	s.expect(t, "0: 0/0/0", 0)
	s.client = g.as("anna")
	s.expect(t, "0: 0/29/0", 0)
}

func TestIdlePartitionsNoticeNewLeadersAndTopics(t *testing.T) {
	r := newRig(t)
	r.topic("t", 2)
	s := &consumerSession{client: r.dial(), topic: "t"}
	s.expect(t, "0: 0/0/0 1/0/0", 0, 0, 1)
	req := s.request(0)
	req.MaxWaitMillis = 60_000
	s.send(12, req)
	r.replica("t", 1).Resign(5)
	if got := reported(t, receive(s.client, 12, kmsg.NewPtrFetchResponse())); got != "0: 1/6/0" {
		t.Fatalf("after a change of the leader: %s", got)
	}
	r.declare("t", 2, rigBroker)
	s.expect(t, "0: 0/6/0 1/6/0", 0)
}

func TestIdlePartitionsNoticeTheLastStableOffset(t *testing.T) {
	r := newRig(t)
	r.topic("t", 1)
	write := func(b []byte) {
		h, _ := batch.Parse(b)
		verified := make(chan uint64, 1)
		r.replica("t", 0).PostProducers(func(p *partition.Producers, _ error) { n, _ := p.Verify(&h, false, 0); verified <- n })
		done := make(chan error, 1)
		r.replica("t", 0).Append(t.Context(), &replica.AppendRequest{
			Batch: b, Acks: -1, ExpectedEpoch: replica.Any, Internal: true, Verified: <-verified,
			Done: func(a *replica.AppendRequest) { done <- a.Err },
		})
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
	write(batchOf(func(o *batch.Options) { o.ProducerID, o.ProducerEpoch, o.BaseSequence, o.Transactional = 7, 0, 0, true }, "v"))
	s := &consumerSession{client: r.dial(), topic: "t", isolation: 1}
	s.expect(t, "0: 0/0/0", 0, 0)
	s.isolation = 0
	s.expect(t, "0: 0/0/1", 0)
	s.isolation = 1
	s.expect(t, "0:", 0)
	marker, err := batch.BuildMarker(nil, batch.Options{ProducerID: 7}, 1_700_000_000_000, batch.Marker{Type: batch.Commit})
	if err != nil {
		t.Fatal(err)
	}
	write(marker)
	s.expect(t, "0: 0/0/2", 0)
}

// A client that reconnects may continue its session, while its previous request still waits or not.
func TestASessionOutlivesAnUnfinishedRequest(t *testing.T) {
	for _, closes := range []bool{false, true} {
		r := newRig(t)
		r.topic("t", 2)
		s := &consumerSession{client: r.dial(), topic: "t"}
		s.expect(t, "", 0, 0, 1)
		s.produce("t", 1, "v")
		req := s.request(0)
		req.MaxWaitMillis, req.MinBytes = 60_000, 1<<20
		s.send(12, req)
		r.wait("the request to take the partition", func() bool {
			r.sessions.mu.Lock()
			defer r.sessions.mu.Unlock()
			changes := &r.sessions.byID[s.id].changes
			changes.mu.Lock()
			defer changes.mu.Unlock()
			return changes.wake != nil
		})
		if closes {
			_ = s.conn.Close()
			r.wait("the end of the connection", func() bool { return r.open.Load() == 0 })
		}
		s.client = r.dial()
		s.expect(t, "0: 1/0/1", 0)
	}
}
