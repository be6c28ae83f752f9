package kafkaserver

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"

	"cairn/engine/kafka/wire"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A Produce request that is too large for this node's memory is skipped rather than buffered, and
// its oversized batch gets MESSAGE_TOO_LARGE. The Java producer then splits the batch, and other
// clients report the error to the application. If the connection were closed instead, they would
// retry for minutes.

// longFrameMax is the size in bytes of the largest Produce request that gets a response. It is
// Kafka's default for socket.request.max.bytes. A larger request closes the connection.
const longFrameMax = 100 << 20

// refuseLong responds to a Produce request that is too large to buffer. It keeps only the topic
// names and partition numbers.
func (c *conn) refuseLong(a *api, route wire.Header, length int) error {
	if err := c.waitForBudget(a, 0); err != nil {
		return err
	}
	c.expect(length)
	if _, err := c.reader.Discard(4); err != nil {
		return err
	}
	p := skipper{r: c.reader, left: length, flexible: a.schema.Flexible(route.Version)}
	resp, acks := p.produce(route.Version, c.server.limits.FrameBytesMax)
	if p.err != nil {
		return fmt.Errorf("skip %s request of %d bytes: %w", a.name, length, p.err)
	}
	tooLong := fmt.Errorf("%w: %s request of %d bytes exceeds the limit of %d", wire.ErrFrame, a.name, length, c.server.limits.FrameBytesMax)
	if acks == 0 || resp == nil {
		return tooLong
	}
	c.server.logRejected(c, "Kafka request refused", tooLong)
	c.respondToUnread(a, route, resp)
	return nil
}

// skipper reads a request field by field, without buffering it. It stops at the first error.
type skipper struct {
	r        *bufio.Reader
	left     int // unread bytes of the frame
	flexible bool
	err      error
}

// produce reads through an oversized Produce request, starting at its header, and builds the error
// response. A batch larger than half of the allowed request size gets MESSAGE_TOO_LARGE, and the
// other batches get a retriable error. resp is nil if no batch is that large.
func (p *skipper) produce(version int16, allowed int) (resp *kmsg.ProduceResponse, acks int16) {
	p.skip(wire.HeaderMin)
	// the client id, which has a 2-byte length even in flexible versions
	p.skip(max(int(int16(p.uint(2))), 0))
	p.tags()
	if version >= batchVersion {
		p.skip(max(p.length(2), 0)) // the transactional id
	}
	acks = int16(p.uint(2))
	p.skip(4)
	resp = kmsg.NewPtrProduceResponse()
	blamed := false
	text := fmt.Sprintf("the maximum request size on this node is %d bytes; raise --memory to increase it", allowed)
	partitions := 0
	for range max(p.length(4), 0) {
		topic := kmsg.NewProduceResponseTopic()
		if version >= 13 {
			copy(topic.TopicID[:], p.bytes(16))
		} else {
			topic.Topic = string(p.bytes(p.length(2)))
		}
		for range max(p.length(4), 0) {
			if partitions++; partitions > longPartitionsMax || p.err != nil {
				p.fail("too many partitions")
				return nil, acks
			}
			out := kmsg.NewProduceResponseTopicPartition()
			out.Partition, out.BaseOffset, out.LogAppendTime, out.LogStartOffset = int32(p.uint(4)), -1, -1, -1
			size := max(p.length(4), 0)
			p.skip(size)
			p.tags()
			out.ErrorCode = kerr.RequestTimedOut.Code
			if size > allowed/2 {
				out.ErrorCode, out.ErrorMessage, blamed = kerr.MessageTooLarge.Code, &text, true
			}
			topic.Partitions = append(topic.Partitions, out)
		}
		p.tags()
		resp.Topics = append(resp.Topics, topic)
		if len(resp.Topics) > longPartitionsMax {
			p.fail("too many topics")
		}
		if p.err != nil {
			return nil, acks
		}
	}
	p.skip(p.left)
	if !blamed {
		return nil, acks
	}
	return resp, acks
}

// longPartitionsMax is the maximum number of topics, and of partitions, in an oversized request.
const longPartitionsMax = 1000

func (p *skipper) fail(what string) {
	if p.err == nil {
		p.err = fmt.Errorf("%w: %s", wire.ErrBody, what)
	}
}

// take accounts for n bytes of the frame, and reports whether they may be read.
func (p *skipper) take(n int) bool {
	if p.err == nil && (n < 0 || n > p.left) {
		p.fail("a field is longer than the frame")
	}
	if p.err != nil {
		return false
	}
	p.left -= n
	return true
}

func (p *skipper) skip(n int) {
	if p.take(n) {
		_, p.err = p.r.Discard(n)
	}
}

// namesMax is the maximum length in bytes of a topic name in an oversized request.
const namesMax = 1000

func (p *skipper) bytes(n int) []byte {
	if n > namesMax {
		p.fail("a topic name is too long")
	}
	if !p.take(n) {
		return nil
	}
	b := make([]byte, n)
	_, p.err = io.ReadFull(p.r, b)
	return b
}

// uint reads an integer of 2 or 4 bytes.
func (p *skipper) uint(size int) uint32 {
	b := p.bytes(size)
	if len(b) < size {
		return 0
	}
	if size == 2 {
		return uint32(binary.BigEndian.Uint16(b))
	}
	return binary.BigEndian.Uint32(b)
}

// length reads the length prefix of a string (size 2), or of an array or byte field (size 4). -1
// means null. Flexible versions encode the length plus one as an unsigned varint.
func (p *skipper) length(size int) int {
	if p.flexible {
		return int(p.uvarint()) - 1
	}
	if size == 2 {
		return int(int16(p.uint(2)))
	}
	return int(int32(p.uint(4)))
}

func (p *skipper) uvarint() (v uint32) {
	for shift := 0; shift < 32; shift += 7 {
		b := p.bytes(1)
		if len(b) == 0 {
			return 0
		}
		v |= uint32(b[0]&0x7f) << shift
		if b[0] < 0x80 {
			return v
		}
	}
	p.fail("bad varint")
	return 0
}

func (p *skipper) tags() {
	if !p.flexible {
		return
	}
	for n := p.uvarint(); n > 0 && p.err == nil; n-- {
		p.uvarint()
		p.skip(int(p.uvarint()))
	}
}
