package node

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/broker/controller"
	"cairn/engine/broker/kafkaserver"
	"cairn/engine/broker/replica"
	"cairn/engine/broker/trim"
	"cairn/engine/kafka/catalog"
)

// deleteRecords asks for the deletion of what is before an offset in each partition of topic t, and
// returns what was refused.
func deleteRecords(t *testing.T, admin *kadm.Client, partitions int32, at int64, timeout int32) error {
	t.Helper()
	admin.SetTimeoutMillis(timeout)
	offsets := kadm.Offsets{}
	for p := range partitions {
		offsets.AddOffset("t", p, at, -1)
	}
	got, err := admin.DeleteRecords(t.Context(), offsets)
	got.Each(func(r kadm.DeleteRecordsResponse) {
		if r.Err == nil && r.LowWatermark != at {
			t.Errorf("partition %d: low watermark %d, asked for %d", r.Partition, r.LowWatermark, at)
		}
		err = errors.Join(err, r.Err)
	})
	return err
}

// What was deleted is gone on every replica when the answer comes, so that no leader after this one
// brings it back. A follower that does not follow holds the answer up; a node that is not there
// does not, and follows when it is back.
func TestRecordsAreDeletedOnAllReplicas(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s, producer := threeBrokersWritten(t, 3, 300)
	admin := kadm.NewClient(producer)
	remove := func(at int64, timeout int32) error { return deleteRecords(t, admin, 3, at, timeout) }
	replicaOn := func(id uint64, partition int32) *replica.Replica {
		r, err := s.nodes[id].broker.Components(t).Topics.Lookup("t", partition)
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	begins := func(at int64) {
		t.Helper()
		for id := range s.nodes {
			for p := range int32(3) {
				if start := replicaOn(id, p).View().Start; start != at {
					t.Errorf("node %d: partition %d begins at %d after the answer about %d", id, p, start, at)
				}
			}
		}
	}
	for at := int64(1); at <= 20; at++ {
		if err := remove(at, 10_000); err != nil {
			t.Fatal(err)
		}
		begins(at)
	}

	deaf := uint64(s.nodes[1].broker.Catalog().Topic("t").Partition(0).Leader)%3 + 1 // follows at least there
	s.nodes[deaf].broker.Components(t).Fetcher.Close()
	if err := remove(30, 500); !errors.Is(err, kerr.RequestTimedOut) {
		t.Fatalf("one replica has not followed, and the answer is %v", err)
	}
	s.stop(deaf)
	s.open(deaf)
	s.ready(deaf)
	if err := remove(30, 10_000); err != nil {
		t.Fatal(err)
	}
	begins(30)

	s.stop(3)
	if err := remove(40, 10_000); err != nil {
		t.Fatal(err)
	}
	begins(40)
	s.open(3)
	s.ready(3)
	s.whole("t")
	begins(40)
}

// Who is away and may lead when it is back is waited for: the records would be back with it.
func TestADeletionWaitsForWhoMayLead(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s := threeBrokers(t)
	producer := s.kafka()
	admin := kadm.NewClient(producer)
	two := "2"
	if _, err := admin.CreateTopic(t.Context(), 1, 2, map[string]*string{"min.insync.replicas": &two}, "t"); err != nil {
		t.Fatal(err)
	}
	produce(t, producer, "t", 0, 50)
	s.eventually("both replicas in sync", func() bool {
		return s.each(func(n *Node) bool { return len(n.broker.Catalog().Topic("t").Partition(0).ISR) == 2 })
	})
	snapshot := s.nodes[1].broker.Catalog()
	p := snapshot.Topic("t").Partition(0)
	away := uint64(p.Replicas[0] + p.Replicas[1] - snapshot.LeaderOf(p))
	s.stop(away)
	s.eventually("a replica out of sync that may lead", func() bool {
		return s.each(func(n *Node) bool { return len(n.broker.Catalog().Topic("t").Partition(0).ELR) == 1 })
	})
	if err := deleteRecords(t, admin, 1, 10, 1000); !errors.Is(err, kerr.RequestTimedOut) {
		t.Fatalf("a replica that may lead is away, and the answer is %v", err)
	}
	s.open(away)
	s.ready(away)
	if err := deleteRecords(t, admin, 1, 10, 20_000); err != nil {
		t.Fatal(err)
	}
	for _, id := range p.Replicas {
		r, err := s.nodes[uint64(id)].broker.Components(t).Topics.Lookup("t", 0)
		if err != nil {
			t.Fatal(err)
		}
		if start := r.View().Start; start != 10 {
			t.Errorf("node %d begins at %d", id, start)
		}
	}
}

// Where there is no other replica nothing is waited for, neither a node nor the ensemble.
func TestADeletionOfAnOnlyReplicaWaitsForNobody(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		s := threeBrokers(t)
		producer := s.kafka()
		if _, err := kadm.NewClient(producer).CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
			t.Fatal(err)
		}
		produce(t, producer, "t", 0, 50)
		snapshot := s.nodes[1].broker.Catalog()
		b := s.nodes[uint64(snapshot.LeaderOf(snapshot.Topic("t").Partition(0)))].broker.Components(t).Trim
		b.Recent = func(func(error)) { t.Error("the ensemble is asked") }
		for range 100 {
			got := make(chan []bool, 1)
			b.Await(t.Context(), []kafkaserver.LogStart{{Topic: "t", Offset: 10}}, time.Hour, func(late []bool) { got <- late })
			if late := <-got; late[0] {
				t.Fatal("an only replica is late")
			}
		}
	})
}

func part(topic catalog.UUID, partition int32, offset int64) trim.Part {
	return trim.Part{Topic: topic, Partition: partition, Offset: offset}
}

// requestStarts asks as another broker does. What comes is who is late, or an error's code as a
// negative number.
func requestStarts(t *testing.T, b *trim.Trim, responses chan<- []int, wait int64, parts ...trim.Part) {
	t.Helper()
	var q trim.Request
	q.Starts.Parts, q.Starts.WaitMs = parts, wait
	b.Followed(9, q, func(a trim.Response, err error) {
		if refused := controller.AsError(err); refused != nil {
			a.Late = []int{-int(refused.Kind.Code)}
		}
		responses <- a.Late
	})
}

// What a node says of the replicas that it is asked about: those that have followed are not held up
// by one that has not, and a node that stops, or a partition that is closed, is an end of the wait
// and no more.
func TestWhatANodeSaysOfItsStarts(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s, _ := threeBrokersWritten(t, 3, 30)
	b := s.nodes[1].broker.Components(t)
	id := b.Catalog.Current().Topic("t").ID
	const never = int64(1) << 40
	responses := make(chan []int, 300)
	request := func(wait int64, parts ...trim.Part) { requestStarts(t, b.Trim, responses, wait, parts...) }
	for _, first := range []trim.Part{part(id, 0, never), part(id, 0, 0)} {
		request(200, first, part(id, 1, 0), part(catalog.UUID{1}, 1, never), part(id, 2, never), part(id, 99, never))
		want := []int{3, 4} // of a partition that is nowhere it knows less than whoever asks
		if first.Offset == never {
			want = []int{0, 3, 4}
		}
		if late := <-responses; !slices.Equal(late, want) {
			t.Errorf("late: %v, want %v", late, want)
		}
	}
	request(0, make([]trim.Part, trim.PartsMax+1)...)
	if late := <-responses; late[0] != -int(kerr.InvalidRequest.Code) {
		t.Errorf("a question about %d partitions is answered %v", trim.PartsMax+1, late)
	}

	registered := b.Epoch.Swap(0) // as before its logs are open
	request(0, part(catalog.UUID{1}, 0, 0), part(id, 0, 0), part(id, 99, 0))
	if late := <-responses; !slices.Equal(late, []int{0, 1, 2}) {
		t.Errorf("late where the node is not registered: %v", late)
	}
	b.Epoch.Store(registered)

	const requests = 2 * 100
	for range requests / 2 {
		request(60_000, part(id, 1, 0), part(id, 0, never))
		request(60_000, part(id, 2, never), part(id, 1, 0))
	}
	r, err := b.Topics.Lookup("t", 2)
	if err != nil {
		t.Fatal(err)
	}
	closed := make(chan error, 1)
	r.Close(false, func(err error) { closed <- err })
	<-closed
	s.stop(1)
	for range requests {
		if late := <-responses; len(late) == 0 {
			t.Fatal("a replica has followed to where no record is")
		}
	}
}

// A node that stops has closed its logs before it hears no more: they are there all the same.
func TestANodeThatStopsHasFollowedNothing(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		s, _ := threeBrokersWritten(t, 2, 30)
		b := s.nodes[1].broker.Components(t)
		id := b.Catalog.Current().Topic("t").ID
		if err := b.Topics.Close(); err != nil {
			t.Fatal(err)
		}
		responses := make(chan []int, 1)
		requestStarts(t, b.Trim, responses, 100, trim.Part{Topic: id, Offset: 5}, trim.Part{Topic: id, Partition: 1})
		if late := <-responses; !slices.Equal(late, []int{0, 1}) {
			t.Errorf("late: %v", late)
		}
	})
}

// A node that cannot follow is asked in peace, a request's wait ends when it says, and with the
// node.
func TestAWaitForStartsEnds(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s, _ := threeBrokersWritten(t, 1, 30)
	snapshot := s.nodes[1].broker.Catalog()
	lead := uint64(snapshot.LeaderOf(snapshot.Topic("t").Partition(0)))
	other := lead%3 + 1
	r, err := s.nodes[other].broker.Components(t).Topics.Lookup("t", 0)
	if err != nil {
		t.Fatal(err)
	}
	closed := make(chan error, 1)
	r.Close(false, func(err error) { closed <- err }) // from now on it says at once that it does not follow
	<-closed
	before := s.requested.Load()
	leader := s.nodes[lead].broker.Components(t).Trim
	wait := func(ctx context.Context, d time.Duration) chan []bool {
		got := make(chan []bool, 1)
		leader.Await(ctx, []kafkaserver.LogStart{{Topic: "t", Offset: 5}}, d, func(late []bool) { got <- late })
		return got
	}
	began := time.Now()
	if late := <-wait(t.Context(), time.Second); !late[0] {
		t.Error("a closed replica has followed")
	}
	if took := time.Since(began); took < time.Second {
		t.Errorf("a wait of a second has ended after %v", took)
	}
	if n := s.requested.Load() - before; n > 2*int64(time.Since(began)/trim.Again+1) { // two nodes are asked
		t.Errorf("%d questions in a second", n)
	}
	ctx, cancel := context.WithCancel(t.Context())
	got := wait(ctx, time.Hour)
	cancel()
	<-got
	got = wait(t.Context(), time.Hour)
	s.stop(lead)
	<-got
}
