package kafkaserver

import (
	"bufio"
	"bytes"
	"strings"
	"testing"

	"cairn/engine/base/limits"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A Produce that is longer than the node has memory for is answered, so that its producer makes
// smaller batches. The connection goes on.
func TestATooLongProduceIsAnswered(t *testing.T) {
	var log lines
	r := newRig(t, withLog(&log), withLimits(func(l *limits.Kafka) { l.FrameBytesMax, l.ControlFrameBytesMax = 100_000, 100_000 }))
	id := r.topic("t", 2, "max.message.bytes", "100000000")
	c := r.dial()
	request := func(acks int16, sizes ...int) *kmsg.ProduceRequest {
		req := kmsg.NewPtrProduceRequest()
		req.Acks, req.TimeoutMillis = acks, 1000
		topic := kmsg.ProduceRequestTopic{Topic: "t", TopicID: id}
		for i, size := range sizes {
			topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: int32(i), Records: batchOf(nil, string(make([]byte, size)))})
		}
		req.Topics = []kmsg.ProduceRequestTopic{topic}
		return req
	}
	for version := int16(3); version <= 13; version++ {
		c.send(version, request(-1, 10)) // in front of it, and answered before it
		c.send(version, request(-1, 10, 200_000))
		if p := receive(c, version, kmsg.NewPtrProduceResponse()).Topics[0].Partitions; len(p) != 1 || p[0].ErrorCode != 0 {
			t.Fatalf("version %d: the one before: %+v", version, p)
		}
		resp := receive(c, version, kmsg.NewPtrProduceResponse())
		p := resp.Topics[0].Partitions
		if version >= 13 && resp.Topics[0].TopicID != id || version < 13 && resp.Topics[0].Topic != "t" {
			t.Fatalf("version %d: topic %+v", version, resp.Topics[0])
		}
		if len(p) != 2 || p[0].ErrorCode != kerr.RequestTimedOut.Code || p[1].ErrorCode != kerr.MessageTooLarge.Code || p[1].Partition != 1 {
			t.Fatalf("version %d: %+v", version, p)
		}
		if version >= 8 && (p[1].ErrorMessage == nil || !strings.Contains(*p[1].ErrorMessage, "100000 bytes")) {
			t.Errorf("version %d: message %v", version, p[1].ErrorMessage)
		}
	}
	if got := c.produce("t", 0, "after"); got != 11 {
		t.Errorf("offset %d", got)
	}
	if !strings.Contains(log.String(), "Kafka request refused") {
		t.Error("nothing in the log")
	}
	for name, b := range map[string][]byte{
		"nobody waits for an answer":  c.frame(9, request(0, 200_000)),
		"no batch is too large alone": c.frame(9, request(-1, 49_000, 49_000, 49_000)),
		"lengths that lie":            append(c.frame(9, request(-1, 200_000))[:30], make([]byte, 300_000)...),
	} {
		c := r.dial()
		c.write(b)
		if !c.closedByServer() {
			t.Errorf("%s: still connected", name)
		}
	}
}

// FuzzTooLongProduce reads any bytes past without taking more of them than there are.
func FuzzTooLongProduce(f *testing.F) {
	for _, flexible := range []bool{false, true} {
		version := map[bool]int16{false: 3, true: 13}[flexible]
		req := produceRequest("t", 0, -1, batchOf(nil, "v"))
		req.SetVersion(version)
		f.Add(kmsg.NewRequestFormatter(kmsg.FormatterClientID("c")).AppendRequest(nil, req, 1)[4:], flexible)
	}
	f.Fuzz(func(t *testing.T, b []byte, flexible bool) {
		p := skipper{r: bufio.NewReader(bytes.NewReader(b)), left: len(b), flexible: flexible}
		resp, _ := p.produce(map[bool]int16{false: 3, true: 13}[flexible], 10)
		if p.err == nil && p.left != 0 {
			t.Errorf("%d bytes are left", p.left)
		}
		if p.err != nil && resp != nil {
			t.Errorf("answered %+v though %v", resp, p.err)
		}
	})
}
