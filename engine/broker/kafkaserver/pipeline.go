package kafkaserver

import (
	"math/bits"
	"unsafe"

	"cairn/engine/kafka/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A connection's pipeline is its in-flight Produce requests. The pipeline is limited by memory, not
// by a number of requests: librdkafka sends one request per partition, often with a single record,
// so thousands of small requests can arrive during one flush of a slow disk.
//
// A connection may always have one request in flight. It may add another if all of these hold:
//
//   - Its requests use at most limits.RequestBytesPerConnectionMax.
//   - They use at most an equal share of 3/4 of the server's memory budget. The budget is shared
//     among the connections that are pipelining at the moment.
//   - 1/8 of the server's memory budget stays free. A connection exceeds its share when other
//     connections start pipelining later, so the shares alone do not guarantee that. The free part
//     is for all other requests, above all the follower fetches that acks=all waits for.

// The heap memory of an in-flight Produce request, in addition to its frame and its decoded body.
// The constants at the end of each sum cover closures, the allocator's rounding, and the entries in
// the queues of the connection and the replica.
const (
	// produceBytes is needed once per request.
	produceBytes = int64(unsafe.Sizeof(request{})+unsafe.Sizeof(wire.Frame{})+
		unsafe.Sizeof(kmsg.ProduceRequest{})+unsafe.Sizeof(produce{})) + 128
	// partitionBytes is needed for each partition in the request.
	partitionBytes = int64(unsafe.Sizeof(produceAppend{})+unsafe.Sizeof(kmsg.ProduceResponseTopic{})+
		unsafe.Sizeof(kmsg.ProduceResponseTopicPartition{})) + 64
)

// The states of Produce requests are pooled in size classes, so that a request for one partition
// does not hold the state of an earlier request for many. Class n has room for 2^n partitions.
const (
	produceClasses = 7
	// produceKeepMax is the largest number of partitions for which the state is pooled.
	produceKeepMax = 1 << (produceClasses - 1)
)

// produceClass returns the size class for the state of a Produce request, and the number of
// partitions that this state can hold. The class is produceClasses if the state is not pooled.
func produceClass(req *kmsg.ProduceRequest) (class, capacity int) {
	n := 0
	for i := range req.Topics {
		n += max(len(req.Topics[i].Partitions), 1)
	}
	if n > produceKeepMax {
		return produceClasses, n
	}
	class = bits.Len(uint(max(n, 1) - 1))
	return class, 1 << class
}

// stateBytes returns the memory that a request holds from decoding until its response has been
// sent, apart from the frame and the decoded body. If body is nil because the request has not been
// read yet, the result is the minimum. Only pipelined requests count, because the others are
// limited to one per connection.
func stateBytes(a *api, body kmsg.Request) int64 {
	if !a.pipelined {
		return 0
	}
	partitions := 1
	if req, ok := body.(*kmsg.ProduceRequest); ok {
		_, partitions = produceClass(req)
	}
	return produceBytes + int64(partitions)*partitionBytes
}

// pipelineLoad is the state on which the admission of a pipelined request depends.
type pipelineLoad struct {
	connection, connectionMax int64 // bytes of this connection's requests, and their limit
	server, serverMax         int64 // bytes in use in the server's memory budget, and its size
	pipelining                int64 // connections that are pipelining, including this one
}

// admits reports whether a connection with requests in flight may add one that needs cost bytes.
func (l pipelineLoad) admits(cost int64) bool {
	share := min(l.connectionMax, l.serverMax/4*3/max(l.pipelining, 1))
	return l.connection+cost <= share && l.server+cost <= l.serverMax/8*7
}

// waitForBudget waits until the connection may read the next request, which is for the given API
// and needs at least cost bytes. Reading is allowed when no request is in flight. For a pipelined
// API it is also allowed while the in-flight requests are for the same API and within the pipeline
// limits.
func (c *conn) waitForBudget(a *api, cost int64) error {
	for {
		c.mu.Lock()
		n := len(c.queue)
		free := n == 0 || a.pipelined && c.queue[n-1].api == a && c.mayPipeline(cost)
		endWait := c.onNext
		c.onNext = nil
		c.mu.Unlock()
		if free {
			return nil
		}
		if endWait != nil {
			endWait()
		}
		select {
		case <-c.moved:
		case <-c.ctx.Done():
			return c.ctx.Err()
		}
	}
}

// mayPipeline reports whether the connection may add a request to those in flight. c.mu is held.
func (c *conn) mayPipeline(cost int64) bool {
	if c.closed {
		return false
	}
	s := c.server
	if !c.pipelining {
		c.pipelining = true
		s.pipelining.Add(1)
	}
	return pipelineLoad{
		connection: c.bytes, connectionMax: s.limits.RequestBytesPerConnectionMax,
		server: s.budget.used.Load(), serverMax: s.budget.max, pipelining: s.pipelining.Load(),
	}.admits(cost)
}

// stopPipelining returns the connection's share of the memory budget to the other connections. c.mu
// is held.
func (c *conn) stopPipelining() {
	if c.pipelining {
		c.pipelining = false
		c.server.pipelining.Add(-1)
	}
}

// queueKeepMax is the longest queue of requests whose array an idle connection keeps.
const queueKeepMax = 128

// dequeue removes the first n requests from the queue, in amortized time proportional to n. c.mu is
// held.
func (c *conn) dequeue(n int) {
	for _, r := range c.queue[:n] {
		c.bytes -= r.queueCost
	}
	c.longQueue = c.longQueue || len(c.queue) > queueKeepMax
	switch left := len(c.queue) - n; {
	case left > queueKeepMax:
		clear(c.queue[:n])
		c.queue = c.queue[n:]
	case c.longQueue:
		c.queue, c.longQueue = append([]*request(nil), c.queue[n:]...), false
	default:
		copy(c.queue, c.queue[n:])
		clear(c.queue[left:])
		c.queue = c.queue[:left]
	}
	if len(c.queue) == 0 {
		c.stopPipelining()
	}
}
