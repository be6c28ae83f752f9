package uplink_test

import (
	"encoding/binary"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/wire"
)

// proxy is the link to a standalone node. It understands Kafka's protocol, so that it can break at a
// chosen step, and can make the node behave like other targets.
type proxy struct {
	net.Listener
	// down refuses connections. loseResponse cuts the link after the next produce request is appended.
	down, loseResponse atomic.Bool
	// writeOnly refuses what needs the permission Read.
	writeOnly atomic.Bool
	// forgotten is added to each producer ID, so that the node takes the producer for a new one.
	forgotten atomic.Int64
	// bytes counts both directions, and requests all requests.
	bytes, requests atomic.Int64

	mu       sync.Mutex
	upstream string
	conns    []net.Conn
	// intercept, if not nil, may respond in the node's place. alter may change the node's response.
	intercept func(kmsg.Request) kmsg.Response
	alter     func(kmsg.Response)
	// hangUp, if not nil, may close the connection instead of passing on a frame of either direction.
	hangUp func(kmsg.Request, []byte) bool
}

func newProxy(t *testing.T, upstream string) *proxy {
	p := &proxy{Listener: must(net.Listen("tcp", "127.0.0.1:0"))(t), upstream: upstream}
	var serving sync.WaitGroup
	serving.Go(func() {
		for c, err := p.Accept(); err == nil; c, err = p.Accept() {
			serving.Go(func() { p.serve(c) })
		}
	})
	t.Cleanup(func() {
		p.Close()
		p.cut()
		serving.Wait()
	})
	return p
}

func (p *proxy) address() string { return p.Addr().String() }

func (p *proxy) set(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
}

func (p *proxy) cut() {
	p.set(func() {
		p.down.Store(true)
		for _, c := range p.conns {
			c.Close()
		}
	})
}

func (p *proxy) serve(client net.Conn) {
	defer client.Close()
	var node net.Conn
	p.set(func() {
		if !p.down.Load() {
			if node, _ = net.Dial("tcp", p.upstream); node != nil {
				p.conns = append(p.conns, client, node)
			}
		}
	})
	if node == nil {
		return
	}
	defer node.Close()
	for frame := readFrame(client); frame != nil; frame = readFrame(client) {
		p.requests.Add(1)
		p.bytes.Add(int64(4 + len(frame)))
		req := kmsg.RequestForKey(int16(binary.BigEndian.Uint16(frame)))
		req.SetVersion(int16(binary.BigEndian.Uint16(frame[2:])))
		body := frame[10+binary.BigEndian.Uint16(frame[8:]):]
		if req.IsFlexible() {
			body = body[1:]
		}
		if err := req.ReadFrom(body); err != nil {
			panic(err)
		}
		if p.hangsUp(req, frame) {
			return
		}
		resp := p.respond(req, frame, node)
		if resp == nil {
			return
		}
		resp.SetVersion(req.GetVersion())
		out := wire.AppendResponse(nil, int32(binary.BigEndian.Uint32(frame[4:])), resp)
		if p.hangsUp(nil, out) {
			return
		}
		p.bytes.Add(int64(len(out)))
		client.Write(out)
	}
}

func (p *proxy) hangsUp(req kmsg.Request, frame []byte) (yes bool) {
	p.set(func() { yes = p.hangUp != nil && p.hangUp(req, frame) })
	return yes
}

// respond returns nil to close the connection. The request's batches point into the frame.
func (p *proxy) respond(req kmsg.Request, frame []byte, node net.Conn) (resp kmsg.Response) {
	p.set(func() {
		if p.intercept != nil {
			resp = p.intercept(req)
		}
	})
	if resp != nil {
		return resp
	}
	for _, data := range batchesOf(req) {
		if h, _ := batch.Parse(data); h.HasProducerID() {
			binary.BigEndian.PutUint64(data[43:], uint64(h.ProducerID+p.forgotten.Load()))
			binary.BigEndian.PutUint32(data[17:], batch.Checksum(data))
		}
	}
	node.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...))
	if frame = readFrame(node); frame == nil {
		return nil
	}
	resp = req.ResponseKind()
	resp.SetVersion(req.GetVersion())
	if err := wire.DecodeResponse(resp, frame[4:], 64<<20); err != nil {
		panic(err)
	}
	// A topic that the link has just created may have no leader yet, and then appends nothing.
	produced, ok := resp.(*kmsg.ProduceResponse)
	if ok && produced.Topics[0].Partitions[0].ErrorCode == 0 && p.loseResponse.CompareAndSwap(true, false) {
		p.cut()
		return nil
	}
	p.disguise(resp)
	p.set(func() {
		if p.alter != nil {
			p.alter(resp)
		}
	})
	return resp
}

func (p *proxy) disguise(resp kmsg.Response) {
	switch r := resp.(type) {
	case *kmsg.MetadataResponse:
		for i := range r.Brokers {
			r.Brokers[i].Host, r.Brokers[i].Port = "127.0.0.1", int32(p.Addr().(*net.TCPAddr).Port)
		}
	case *kmsg.DescribeProducersResponse:
		for _, t := range r.Topics {
			for i := range t.Partitions {
				if p.writeOnly.Load() {
					t.Partitions[i].ErrorCode = kerr.TopicAuthorizationFailed.Code
				}
				if p.writeOnly.Load() || p.forgotten.Load() != 0 {
					t.Partitions[i].ActiveProducers = nil
				}
			}
		}
	case *kmsg.FetchResponse:
		if p.writeOnly.Load() {
			r.Topics[0].Partitions[0].ErrorCode, r.Topics[0].Partitions[0].RecordBatches = kerr.TopicAuthorizationFailed.Code, nil
		}
	}
}

func batchesOf(req kmsg.Request) (list [][]byte) {
	if produce, ok := req.(*kmsg.ProduceRequest); ok {
		for _, t := range produce.Topics {
			for _, p := range t.Partitions {
				list = append(list, p.Records)
			}
		}
	}
	return list
}

// refuse returns a response that refuses every batch of a produce request.
func refuse(req kmsg.Request, code *kerr.Error) kmsg.Response {
	resp := &kmsg.ProduceResponse{}
	for _, t := range req.(*kmsg.ProduceRequest).Topics {
		topic := kmsg.ProduceResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.ProduceResponseTopicPartition{Partition: p.Partition, ErrorCode: code.Code})
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

func readFrame(c net.Conn) []byte {
	var size [4]byte
	if _, err := io.ReadFull(c, size[:]); err != nil {
		return nil
	}
	frame := make([]byte, binary.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(c, frame); err != nil {
		return nil
	}
	return frame
}
