package kafkaserver

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"
	"cairn/platform/clock"

	"github.com/klauspost/compress/snappy"
	"github.com/twmb/franz-go/pkg/kerr"
)

// readings returns a batch of current sensor readings.
func readings(codec batch.Codec, count int) []byte {
	o := batch.NewOptions()
	o.Codec = codec
	b := batch.NewBuilder(o)
	for i := range count {
		value := fmt.Appendf(nil, `{"sensor":"hall-%d/boiler","temperature":%d.%d,"pressure":%d,"state":"ok","sequence":%d}`, i%17, 60+i*7%23, i%10, 990+i*13%41, i)
		b.Append(time.Now().UnixMilli(), nil, value)
	}
	out, err := b.Build(nil)
	if err != nil {
		panic(err)
	}
	return out
}

// withData returns a batch with a valid CRC that has the header of b, and other data.
func withData(b []byte, codec batch.Codec, data []byte) []byte {
	b = slices.Concat(b[:batch.HeaderSize], data)
	b[22] = byte(codec)
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-batch.PrefixSize))
	return fixCRC(b)
}

// Settings: cairn.validate.compressed.
func TestCompressedBatchesAreValidated(t *testing.T) {
	r := newRig(t, withLimits(func(l *limits.Kafka) { l.OpenBatchBytesMax = 10_000 }))
	r.topic("default", 1)
	r.topic("trusting", 1, "cairn.validate.compressed", "false")
	c := r.dial()
	check := func(name string, b []byte, valid bool) {
		t.Helper()
		if p := c.tryProduce(9, produceRequest("default", 0, -1, b)); (p.ErrorCode == 0) != valid {
			t.Errorf("%s: code %d", name, p.ErrorCode)
		}
	}
	for _, count := range []int{3, 500} { // in memory, and streamed
		for _, codec := range codecs[1:] {
			name, b := fmt.Sprint(count, " records, ", codec), readings(codec, count)
			check(name, b, true)
			check(name+", garbage", withData(b, codec, []byte("not compressed at all")), false)
			check(name+", truncated", withData(b, codec, b[batch.HeaderSize:len(b)-12]), false)
			check(name+", a record is missing", withData(b, codec, readings(codec, count-1)[batch.HeaderSize:]), false)
		}
		plain := readings(batch.None, count)
		plain[len(plain)-1] = 2 // the last record claims a header
		check("a malformed record", withData(plain, batch.Snappy, snappy.Encode(nil, plain[batch.HeaderSize:])), false)
	}

	// A frame with one raw block that declares a window of 128 MiB, as the Java client's level 22 does.
	plain := readings(batch.None, 3)
	records := plain[batch.HeaderSize:]
	block := binary.LittleEndian.AppendUint32(nil, uint32(len(records)<<3|1))[:3]
	check("a large zstd window", withData(plain, batch.Zstd, slices.Concat([]byte("\x28\xb5\x2f\xfd\x00\x88"), block, records)), true)
	large := batchOf(func(*batch.Options) {}, string(make([]byte, 5<<20)))
	check("one large Snappy block", withData(large, batch.Snappy, snappy.Encode(nil, large[batch.HeaderSize:])), true)
	check("a high ratio", batchOf(func(o *batch.Options) { o.Codec = batch.Zstd }, string(make([]byte, 1<<20))), true)

	// The timestamp of a batch that is too large to check is replaced, so that retention keeps it.
	before := time.Now().UnixMilli()
	huge := withData(dated(batch.None, 1, 1), batch.Zstd, slices.Concat([]byte("\x28\xb5\x2f\xfd\x00\x90"), block, records)) // a window of 256 MiB
	if p := c.tryProduce(9, produceRequest("default", 0, -1, huge)); p.ErrorCode != kerr.MessageTooLarge.Code {
		t.Errorf("too large to check: code %d", p.ErrorCode)
	}
	if p := c.tryProduce(9, produceRequest("trusting", 0, -1, huge)); p.ErrorCode != 0 || r.stored("trusting").MaxTimestamp < before {
		t.Errorf("too large to check, without validation: code %d", p.ErrorCode)
	}
	if p := c.tryProduce(9, produceRequest("trusting", 0, -1, withData(plain, batch.Gzip, []byte("garbage")))); p.ErrorCode != 0 {
		t.Errorf("garbage, without validation: code %d", p.ErrorCode)
	}
}

// BenchmarkCheckProduced measures the check of a batch of 160 records, about 16 KB before compression.
func BenchmarkCheckProduced(b *testing.B) {
	for _, codec := range codecs {
		for _, validate := range []bool{false, true} {
			b.Run(fmt.Sprintf("%v/validate=%v", codec, validate), func(b *testing.B) {
				s := &Server{decompression: newDecompression()}
				s.limits.OpenBatchBytesMax = 8 << 20
				topic := &catalog.Topic{Settings: &settings.Topic{
					MaxMessageBytes: 1 << 20, SegmentBytes: 1 << 30, TimestampBeforeMax: -1, TimestampAfterMax: -1, ValidateCompressed: validate,
				}}
				now := clock.Now{Wall: time.Now()}
				produced := readings(codec, 160)
				b.SetBytes(int64(len(readings(batch.None, 160))))
				for b.Loop() {
					var times batch.Times
					if _, err := s.checkProduced(produced, topic, 9, now, &times); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
