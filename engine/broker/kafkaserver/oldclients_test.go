package kafkaserver

import (
	"hash/crc32"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/batch"
)

func TestOldProduceAndListOffsets(t *testing.T) {
	r := newRig(t)
	r.topic("t", 1)
	c, m := r.dial(), kmsg.MessageV0{MessageSize: 15, Value: []byte("v")}
	m.CRC = int32(crc32.ChecksumIEEE(m.AppendTo(nil)[16:]))
	for version, want := range []int16{codeNone, codeNone, codeNone, kerr.InvalidRecord.Code} {
		if got := c.tryProduce(int16(version), produceRequest("t", 0, -1, m.AppendTo(nil))); got.ErrorCode != want {
			t.Errorf("version %d: %+v", version, got)
		}
	}
	if got := valuesOf(t, c.fetch(12, fetchRequest("t", 0, 0)).Topics[0].Partitions[0].RecordBatches); len(got) != 3 {
		t.Errorf("the topic has %q", got)
	}
	for requested, want := range map[[2]int64][]int64{{-1, 1}: {3}, {-1, 9}: {3, 0}, {-2, 9}: {0}, {1 << 50, 1}: {3}} {
		p := []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: requested[0], MaxNumOffsets: int32(requested[1])}}
		req := &kmsg.ListOffsetsRequest{Topics: []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: p}}}
		if got := query(c, 0, req, kmsg.NewPtrListOffsetsResponse()).Topics[0].Partitions[0]; !slices.Equal(got.OldStyleOffsets, want) {
			t.Errorf("%v: got %+v, want %v", requested, got, want)
		}
	}
}

func TestARefusedClientIsReported(t *testing.T) {
	r := newRig(t)
	c := r.dial()
	c.send(3, fetchRequest("t", 0, 0))
	c.closedByServer()
	r.wait("the report", func() bool { return len(r.RefusedClients()) == 1 })
	if got := r.RefusedClients()[0]; got.ClientID == "" || !strings.HasPrefix(got.Request, "Fetch version 3") {
		t.Errorf("got %+v", got)
	}
	for i := 1; i <= refusalsMin; i++ {
		r.refusals.add(r.deps.Clock.Now().Mono, RefusedClient{Address: "probing"})
		if got := r.RefusedClients(); (len(got) == 2) != (i == refusalsMin) {
			t.Errorf("after %d probes: %+v", i, got)
		}
	}
}

// Settings: compression.type.
func TestBatchesGetTheCodecOfTheirTopic(t *testing.T) {
	r, value := newRig(t), strings.Repeat("v", 5000)
	c := r.dial()
	check := func(topic string, offset int64, sent, want batch.Codec) {
		c.tryProduce(9, produceRequest(topic, 0, -1, batchOf(func(o *batch.Options) { o.Codec = sent }, value)))
		b := c.fetch(12, fetchRequest(topic, offset, 0)).Topics[0].Partitions[0].RecordBatches
		h, err := batch.Parse(b)
		if err != nil || h.Attributes.Codec() != want || batch.VerifyCRC(b) != nil || !strings.HasSuffix(valuesOf(t, b)[0], value) {
			t.Errorf("%v to topic %s: got %v: %v", sent, topic, h.Attributes.Codec(), err)
		}
	}
	for name, want := range topicCodecs {
		r.topic(name, 1, "compression.type", name)
		for sent := range batch.Zstd + 1 {
			check(name, int64(sent), sent, want)
		}
	}
	r.topic("small", 1, "compression.type", "uncompressed", "max.message.bytes", "1000")
	check("small", 0, batch.Gzip, batch.Gzip)
}
