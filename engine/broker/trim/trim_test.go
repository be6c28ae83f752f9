package trim

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"cairn/engine/broker/kafkaserver"
	"cairn/engine/broker/peer"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"
	"cairn/platform/clock"
)

// A deletion may be over before it waits: without time, and for a client that has gone.
func TestAWaitThatIsOverBeforeItBegins(t *testing.T) {
	running, stop := context.WithCancel(context.Background())
	defer stop()
	b := &Trim{Deps{
		Clock: clock.System(), Catalog: catalog.New(catalog.Base{}, nil).Current, Recent: func(done func(error)) { done(nil) },
		Running: running, Peers: peer.New(nil, slog.New(slog.DiscardHandler)),
	}}
	gone, cancel := context.WithCancel(context.Background())
	cancel()
	for range 3000 {
		for _, ctx := range []context.Context{gone, context.Background()} {
			responded := make(chan int, 1)
			b.Await(ctx, []kafkaserver.LogStart{{Topic: "t"}}, 0, func(late []bool) { responded <- len(late) })
			select {
			case <-responded:
			case <-time.After(10 * time.Second):
				t.Fatal("not answered")
			}
		}
	}
}

// heldBy is a catalog in which some brokers have the replicas of a partition, all in sync.
func heldBy(brokers ...int32) *catalog.Snapshot {
	changes := []catalog.Change{{Path: catalog.TopicPath("t"), Data: catalog.EncodeTopic(catalog.TopicAssignment{ID: catalog.UUID{1}, Partitions: [][]int32{brokers}})}}
	for _, b := range brokers {
		changes = append(changes, catalog.Change{Path: catalog.BrokerPath(b), Czxid: int64(b), Data: catalog.EncodeBroker(&catalog.Broker{ID: b})})
	}
	state := catalog.PartitionState{Leader: 1, LeaderBrokerEpoch: 1, ISR: brokers}
	changes = append(changes, catalog.Change{Path: catalog.StatePath("t", 0), Data: catalog.EncodeState(state)})
	return catalog.Project(catalog.Empty(catalog.Base{BrokerID: 1, Static: settings.NewStatic(nil, nil)}), catalog.Batch{Zxid: 9, Changes: changes})
}

// brokers answers questions as other brokers do.
type brokers func(to int32, q Request) Response

func (brokers) Send(uint64, []byte)           {}
func (brokers) Open(uint64) (net.Conn, error) { return nil, net.ErrClosed }
func (b brokers) Request(to uint64, request []byte) ([]byte, error) {
	there := peer.New(nil, slog.New(slog.DiscardHandler))
	there.Serve(&peer.Handlers{Requests: map[string]peer.Handler{
		Name: peer.NewHandler(func(_ int32, q Request, done func(Response, error)) { done(b(int32(to), q), nil) }),
	}})
	return there.HandleRequest(1, request), nil
}

// A replica that comes while a deletion waits has copied what its leader had, which may be a broker
// that had not followed yet and is gone by now. It is waited for too.
func TestAReplicaThatComesMeanwhile(t *testing.T) {
	var now atomic.Pointer[catalog.Snapshot]
	now.Store(heldBy(1, 2))
	running, stop := context.WithCancel(context.Background())
	defer stop()
	var requested []int32 // one broker at a time
	b := &Trim{Deps{
		Self: 1, Clock: clock.System(), Catalog: now.Load, Recent: func(done func(error)) { done(nil) }, Running: running,
		Peers: peer.New(brokers(func(to int32, q Request) (a Response) {
			requested = append(requested, to)
			switch {
			case to == 2 && len(requested) == 1:
				now.Store(heldBy(1, 3))
				a.Late = []int{0}
			case to == 3 && len(requested) < 5:
				a.Late = []int{0}
			}
			return a
		}), slog.New(slog.DiscardHandler)),
	}}
	responded := make(chan []bool, 1)
	b.Await(context.Background(), []kafkaserver.LogStart{{Topic: "t", Offset: 5}}, time.Minute, func(late []bool) { responded <- late })
	if late := <-responded; late[0] {
		t.Error("the deletion is not done")
	}
	if want := []int32{2, 3, 3, 3, 3}; !slices.Equal(requested, want) {
		t.Errorf("brokers %v were asked, want %v", requested, want)
	}
}

func TestDeletionWaitsForReplicasThatAreOnlineOrMayLead(t *testing.T) {
	s := heldBy(1, 2, 3)
	p := s.Topic("t").Partition(0)
	p.ISR, p.ELR, s.Broker(3).Offline = []int32{1}, []int32{4}, map[catalog.UUID][]int32{p.Topic: {0}}
	for broker, want := range map[int32]bool{1: true, 2: true, 3: false, 4: true, 5: false} {
		if followsOrLeads(s, p, broker) != want {
			t.Errorf("broker %d: want %t", broker, want)
		}
	}
}
