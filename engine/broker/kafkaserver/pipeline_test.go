package kafkaserver

import (
	"math/rand/v2"
	"runtime"
	"testing"

	"cairn/engine/base/limits"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// smallProduceBytes is about the memory of a Produce request with one short record.
const smallProduceBytes = produceBytes + partitionBytes + 256 + 112

// withSmallNode sets the request limits of a node with 64 MiB of memory.
func withSmallNode(l *limits.Kafka) {
	l.RequestBytesMax, l.RequestBytesPerConnectionMax = 16<<20, 4<<20
}

// flood writes n Produce requests in the background, until the connection closes.
func (c *client) flood(n int, req *kmsg.ProduceRequest) {
	var frames []byte
	for range n {
		frames = append(frames, c.frame(9, req)...)
	}
	go func() { _, _ = c.conn.Write(frames) }()
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // the second collection empties the pools
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestThousandsOfSmallRequestsInFlight(t *testing.T) {
	const n = 2000
	r := newRig(t, withLimits(withSmallNode))
	r.topic("t", 1)
	held := r.holdAppends()
	c := r.dial()
	before := liveHeap()
	c.flood(n, produceRequest("t", 0, -1, batchOf(nil, string(make([]byte, 100)))))
	r.wait("all appends", func() bool { return held.count() == n })
	heap := liveHeap() - before
	charged, _ := r.budget.load()
	t.Logf("per request: %d bytes charged, %d bytes of heap", charged/n, heap/n)
	if heap > charged*11/10 { // the test's own closures are on the heap too
		t.Errorf("%d requests use %d bytes, but only %d bytes are charged", n, heap, charged)
	}
	held.release(false)
	for i := range int64(n) {
		if p := receive(c, 9, kmsg.NewPtrProduceResponse()).Topics[0].Partitions[0]; p.ErrorCode != 0 || p.BaseOffset != i {
			t.Fatalf("response %d: %+v", i, p)
		}
	}
	r.wait("an empty budget", func() bool { return r.budget.used.Load() == 0 && r.pipelining.Load() == 0 })
	r.Server.mu.Lock()
	defer r.Server.mu.Unlock()
	for c := range r.conns.all() {
		c.mu.Lock()
		if c.bytes != 0 || cap(c.queue) > 2*queueKeepMax || cap(c.batch) > 2*sendBatchMax {
			t.Errorf("an idle connection has %d bytes, a queue for %d and a batch for %d requests", c.bytes, cap(c.queue), cap(c.batch))
		}
		c.mu.Unlock()
	}
}

func TestFullPipelinesLeaveMemoryForOtherRequests(t *testing.T) {
	const budget = 1 << 20
	r := newRig(t, withLimits(func(l *limits.Kafka) { l.RequestBytesMax, l.RequestBytesPerConnectionMax = budget, budget/4 }))
	r.topic("t", 1)
	held := r.holdAppends()
	var producers []*client
	for range 8 {
		c, before := r.dial(), held.count()
		producers = append(producers, c)
		c.flood(400, produceRequest("t", 0, -1, batchOf(nil, "v")))
		r.wait("the first append of a connection", func() bool { return held.count() > before })
	}
	r.wait("full pipelines", func() bool { return r.budget.used.Load() > budget*5/8 && r.pipelining.Load() == 8 })
	if m := query(r.dial(), 9, kmsg.NewPtrMetadataRequest(), kmsg.NewPtrMetadataResponse()); len(m.Topics) != 1 {
		t.Error(m)
	}
	if _, waits := r.budget.load(); waits != 0 {
		t.Errorf("%d requests waited for memory", waits)
	}
	for _, c := range producers {
		_ = c.conn.Close()
	}
	// The server still reads the requests that it has received, so later appends must not be held.
	held.stopHolding()
	r.wait("an empty budget after the connections have closed", func() bool {
		return r.open.Load() == 1 && r.budget.used.Load() == 0 && r.pipelining.Load() == 0
	})
}

// Connections that start at different times and always have more to send end up with equal shares.
func TestPipelinesConvergeToEqualShares(t *testing.T) {
	const budget, cost, connections = 16 << 20, 1500, 20
	rng := rand.New(rand.NewPCG(1, 2))
	var bytes []int64
	var total int64
	for round := range connections + 40 {
		if round < connections {
			bytes = append(bytes, 0)
		}
		for _, i := range rng.Perm(len(bytes)) {
			done := bytes[i] / cost / 4 * cost // a flush completes a quarter of the requests
			bytes[i], total = bytes[i]-done, total-done
			for (pipelineLoad{bytes[i], budget / 4, total, budget, int64(len(bytes))}).admits(cost) {
				bytes[i], total = bytes[i]+cost, total+cost
			}
			if total > budget/8*7 {
				t.Fatalf("round %d: the pipelines use %d of %d bytes", round, total, budget)
			}
		}
	}
	for i, b := range bytes {
		if share := int64(budget / 4 * 3 / connections); b > share || b <= share-cost {
			t.Errorf("connection %d has %d bytes, want %d", i, b, share)
		}
	}
}

func TestProduceClasses(t *testing.T) {
	for _, x := range []struct{ topics, partitions, class, capacity int }{
		{0, 0, 0, 1}, {1, 1, 0, 1}, {1, 2, 1, 2}, {3, 0, 2, 4}, {3, 3, 4, 16}, {1, 64, 6, 64}, {5, 13, produceClasses, 65},
	} {
		req := &kmsg.ProduceRequest{Topics: make([]kmsg.ProduceRequestTopic, x.topics)}
		for i := range req.Topics {
			req.Topics[i].Partitions = make([]kmsg.ProduceRequestTopicPartition, x.partitions)
		}
		if class, capacity := produceClass(req); class != x.class || capacity != x.capacity {
			t.Errorf("%+v: class %d for %d partitions", x, class, capacity)
		}
	}
}
