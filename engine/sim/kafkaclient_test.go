package sim

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// partitionName names a partition.
type partitionName struct {
	topic     string
	partition int32
}

func (p partitionName) String() string { return fmt.Sprintf("%s-%d", p.topic, p.partition) }

// kafkaClient is what Kafka's clients are made of: connections to brokers, requests that are
// answered in order on each, and what it knows of who leads what.
type kafkaClient struct {
	w       *world
	name    string
	address netip.AddrPort
	conns   map[uint64]*kafkaConn
	// timedOut is when a request to each node last got no response.
	timedOut map[uint64]time.Duration

	// The client's metadata, of kafka.topics and extraTopics. See kafkametadata_test.go.
	extraTopics          []string
	leaders              map[partitionName]leaderInfo
	topicPartitions      map[string][]partitionName
	topicIDs             map[string][16]byte // by incarnationName
	topicNames           map[[16]byte]string // the reverse
	requesting           bool
	requested, refreshed time.Duration // the times of the last request and response
	metadataAgeMax       time.Duration
}

// kafkaConn is a client's connection to one broker.
type kafkaConn struct {
	k       *kafkaClient
	node    uint64
	wire    *wire
	in      []byte
	waiting []*kafkaCall
	count   int32
	watched bool
	over    bool
}

// kafkaCall is a request without an answer.
type kafkaCall struct {
	correlation int32
	req         kmsg.Request
	deadline    time.Duration
	done        func(kmsg.Response, error)
}

// callTime is how long a client waits for an answer.
const callTime = 3 * time.Second

var errLost = errors.New("the connection was lost, or nobody answered in time")

func newKafkaClient(w *world, name string, number int) *kafkaClient {
	return &kafkaClient{
		w: w, name: name, address: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 2, 0, byte(number)}), 50000), conns: map[uint64]*kafkaConn{},
		leaders: map[partitionName]leaderInfo{}, timedOut: map[uint64]time.Duration{}, metadataAgeMax: metadataAgeDefault,
		topicPartitions: map[string][]partitionName{}, topicIDs: map[string][16]byte{}, topicNames: map[[16]byte]string{},
	}
}

// request sends a request to a node. done is called once, later.
func (k *kafkaClient) request(nodeID uint64, req kmsg.Request, version int16, done func(kmsg.Response, error)) {
	c := k.conns[nodeID]
	if c == nil {
		c = &kafkaConn{k: k, node: nodeID}
		x, err := k.w.dial(c, k.w.nodes[nodeID], kafkaPort)
		if err != nil {
			k.w.sched.After(time.Duration(k.w.rand().Int64N(int64(50*time.Millisecond))), "refused", func() { done(nil, err) })
			return
		}
		c.wire = x
		k.conns[nodeID] = c
	}
	req.SetVersion(version)
	c.count++
	call := &kafkaCall{correlation: c.count, req: req, deadline: k.w.now() + callTime, done: done}
	c.waiting = append(c.waiting, call)
	c.wire.send(kmsg.NewRequestFormatter(kmsg.FormatterClientID(k.name)).AppendRequest(nil, req, call.correlation))
	c.watch()
}

// watch drops the connection when its oldest request has no answer in time.
func (c *kafkaConn) watch() {
	if c.watched || c.over || len(c.waiting) == 0 {
		return
	}
	c.watched = true
	c.k.w.sched.After(c.waiting[0].deadline-c.k.w.now(), "call", func() {
		c.watched = false
		if len(c.waiting) > 0 && c.waiting[0].deadline <= c.k.w.now() {
			c.k.timedOut[c.node] = c.k.w.now()
			c.drop("no answer in time")
		}
		c.watch()
	})
}

// pick is any node. Where outages are measured, it avoids the node that timed out last, as Kafka's
// clients back off from such a node. Otherwise bad luck would count as an outage.
func (k *kafkaClient) pick() uint64 {
	ids := k.w.brokers
	if k.w.cfg.single && len(k.timedOut) > 0 {
		last := slices.MaxFunc(ids, func(a, b uint64) int { return cmp.Compare(k.timedOut[a], k.timedOut[b]) })
		ids = slices.DeleteFunc(slices.Clone(ids), func(id uint64) bool { return id == last })
	}
	return ids[k.w.rand().IntN(len(ids))]
}

// again is the pause before something is tried once more.
func (k *kafkaClient) again(f func()) {
	k.w.sched.After(k.w.pace(20*time.Millisecond+time.Duration(k.w.rand().Int64N(int64(80*time.Millisecond)))), k.name, func() {
		if !k.w.over {
			f()
		}
	})
}

// retriable handles an error code that the client survives. It fails the run if the error is neither
// retriable nor expected.
func (k *kafkaClient) retriable(request string, code int16, expected ...*kerr.Error) {
	e := kerr.TypedErrorForCode(code)
	k.w.trace("%s: %s: %s", k.name, request, e.Message)
	if !e.Retriable && !slices.Contains(expected, e) {
		k.w.failf("%s: %s: %v", k.name, request, e)
	}
	k.refreshAfter(code)
}

func (c *kafkaConn) label() string        { return c.k.name }
func (c *kafkaConn) from() netip.AddrPort { return c.k.address }

func (c *kafkaConn) drop(why string) {
	if !c.over {
		c.wire.hangUp()
		c.lost(c.wire, why)
	}
}

func (c *kafkaConn) lost(_ *wire, why string) {
	if c.over {
		return
	}
	c.over = true
	c.k.w.trace("%s has lost box %d: %s", c.k.name, c.node, why)
	if c.k.conns[c.node] == c {
		delete(c.k.conns, c.node)
	}
	waiting := c.waiting
	c.waiting = nil
	for _, call := range waiting {
		call.done(nil, errLost)
	}
}

func (c *kafkaConn) receive(_ *wire, b []byte) {
	c.in = append(c.in, b...)
	for !c.over && len(c.in) >= 4 {
		n := int(binary.BigEndian.Uint32(c.in))
		if len(c.in) < 4+n {
			return
		}
		frame := slices.Clone(c.in[4 : 4+n])
		c.in = c.in[4+n:]
		c.take(frame)
	}
}

func (c *kafkaConn) take(frame []byte) {
	w := c.k.w
	if len(c.waiting) == 0 || int32(binary.BigEndian.Uint32(frame)) != c.waiting[0].correlation {
		w.failf("%s: an answer of box %d out of order", c.k.name, c.node)
		return
	}
	call := c.waiting[0]
	c.waiting = c.waiting[1:]
	resp := call.req.ResponseKind()
	resp.SetVersion(call.req.GetVersion())
	body := frame[4:]
	if resp.IsFlexible() {
		body = body[1:] // no tags
	}
	if err := resp.ReadFrom(body); err != nil {
		w.failf("%s: an answer of box %d to %s: %v", c.k.name, c.node, kmsg.NameForKey(call.req.Key()), err)
		return
	}
	call.done(resp, nil)
}
