package kafkaserver

import (
	"encoding/binary"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/kafka/batch"
	"cairn/platform/clock"
)

var codecs = []batch.Codec{batch.None, batch.Gzip, batch.Snappy, batch.LZ4, batch.Zstd}

// dated is a batch of records with those times, whose header names another greatest one.
func dated(codec batch.Codec, claimed int64, times ...int64) []byte {
	o := batch.NewOptions()
	o.Codec = codec
	b := batch.NewBuilder(o)
	for _, at := range times {
		b.Append(at, []byte("k"), []byte("v"))
	}
	out, err := b.Build(nil)
	if err != nil {
		panic(err)
	}
	binary.BigEndian.PutUint64(out[35:], uint64(claimed))
	return fixCRC(out)
}

// stored is the last batch of a log, its CRC checked.
func (r *rig) stored(topic string) batch.Header {
	r.t.Helper()
	v := r.replica(topic, 0).View().Log
	var last batch.Header
	if err := v.Scan(v.StartOffset(), v.EndOffset(), func(h *batch.Header, _ []byte) error { last = *h; return nil }); err != nil {
		r.t.Fatal(err)
	}
	span, err := v.Read(last.BaseOffset, 1<<20, v.EndOffset(), true)
	if err != nil {
		r.t.Fatal(err)
	}
	defer span.Release()
	b := make([]byte, span.Length)
	if _, err := span.File.ReadAt(b, span.Position); err != nil {
		r.t.Fatal(err)
	}
	if err := batch.VerifyCRC(b); err != nil {
		r.t.Error(err)
	}
	return last
}

// Retention, look-ups by time and much else go by the header, so it says what the records do
// (LogValidator). kafkajs writes the greatest of the times that it was given, though other records
// have the present; sarama before 1.45.1 writes none.
func TestMaxTimestampIsThatOfTheRecords(t *testing.T) {
	r := newRig(t)
	r.topic("t", 1)
	c := r.dial()
	now := time.Now().UnixMilli()
	long := time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli()
	for _, codec := range codecs {
		for name, x := range map[string]struct {
			claimed int64
			times   []int64
			want    int64
		}{
			"the greatest that was given":  {long, []int64{long, now, now}, now},
			"none":                         {-1, []int64{now - 1, now}, now},
			"the beginning of time":        {math.MinInt64, []int64{now}, now},
			"the end of time":              {math.MaxInt64, []int64{now}, now},
			"two hours ahead":              {now + 7_200_000, []int64{long, now}, now},
			"right, and old":               {long, []int64{long, long - 1}, long},
			"right, and the records' none": {-1, []int64{-1, -1}, -1},
		} {
			if p := c.tryProduce(9, produceRequest("t", 0, -1, dated(codec, x.claimed, x.times...))); p.ErrorCode != 0 {
				t.Errorf("%v, %s: code %d, %v", codec, name, p.ErrorCode, p.ErrorMessage)
				continue
			}
			if h := r.stored("t"); h.MaxTimestamp != x.want {
				t.Errorf("%v, %s: the log says %d, want %d", codec, name, h.MaxTimestamp, x.want)
			}
		}
		// Only brokers may say that all records have the batch's time. Their own count, as Kafka
		// answers them once the bit is cleared.
		b := dated(codec, long, now-5, now)
		b[22] |= 0x08
		if p := c.tryProduce(9, produceRequest("t", 0, -1, fixCRC(b))); p.ErrorCode != 0 {
			t.Errorf("%v, LogAppendTime: code %d", codec, p.ErrorCode)
		}
		if h := r.stored("t"); h.MaxTimestamp != now || h.Attributes.LogAppendTime() {
			t.Errorf("%v, LogAppendTime: the log says %+v", codec, h)
		}
	}
}

// A compacted topic gets no record without a key in a batch that is too large to be unpacked here:
// a replica with more memory would remove it. One with keys is taken, and has the records' time.
func TestKeysOfWhatIsTooLargeToUnpack(t *testing.T) {
	r := newRig(t, withLimits(func(l *limits.Kafka) { l.OpenBatchBytesMax = 10_000 }))
	r.topic("compacted", 1, "cleanup.policy", "compact")
	c := r.dial()
	now := time.Now().UnixMilli()
	for _, codec := range codecs[1:] {
		for _, key := range [][]byte{nil, []byte("k")} {
			o := batch.NewOptions()
			o.Codec = codec
			builder := batch.NewBuilder(o)
			for i := range 500 {
				builder.Append(now-1000+int64(i), []byte("k"), fmt.Appendf(nil, "%x %x", uint64(i*i)*2654435761, i*40503))
			}
			builder.Append(now-5000, key, []byte("v"))
			b, err := builder.Build(nil)
			if err != nil {
				t.Fatal(err)
			}
			p := c.tryProduce(9, produceRequest("compacted", 0, -1, b))
			if want := map[bool]int16{true: 87}[key == nil]; p.ErrorCode != want {
				t.Errorf("%v, key %q: code %d (%v), want %d", codec, key, p.ErrorCode, p.ErrorMessage, want)
			}
		}
		if h := r.stored("compacted"); h.MaxTimestamp != now-501 {
			t.Errorf("%v: max timestamp %d after the last", codec, h.MaxTimestamp-now)
		}
	}
}

// A clock that nobody sets may be behind: what producers say of the future is taken, compressed or
// not, with nothing unpacked.
func TestFutureUnderAClockThatNobodySets(t *testing.T) {
	r := newRig(t, func(cfg *rigConfig) { cfg.deps.GoodClock = func(clock.Now) bool { return false } })
	r.topic("t", 1)
	c := r.dial()
	later := time.Now().Add(48 * time.Hour).UnixMilli()
	for _, codec := range codecs {
		if p := c.tryProduce(9, produceRequest("t", 0, -1, dated(codec, later, later))); p.ErrorCode != 0 {
			t.Errorf("%v: code %d", codec, p.ErrorCode)
		}
	}
}

// Every record at fault is named, with the reason: clients give up those and send the others again.
func TestAllRefusedRecordsAreNamed(t *testing.T) {
	r := newRig(t)
	r.topic("compacted", 1, "cleanup.policy", "compact")
	r.topic("recent", 1, "message.timestamp.before.max.ms", "60000")
	c := r.dial()
	now := time.Now().UnixMilli()
	for _, codec := range codecs {
		o := batch.NewOptions()
		o.Codec = codec
		keyless, old := batch.NewBuilder(o), batch.NewBuilder(o)
		for i := range 300 {
			key, at := []byte("k"), now
			if i%2 == 1 {
				key, at = nil, now-120_000
			}
			keyless.Append(now, key, []byte("v"))
			old.Append(at, []byte("k"), []byte("v"))
		}
		for _, x := range []struct {
			topic   string
			builder *batch.Builder
			code    int16
			reason  string
		}{
			{"compacted", keyless, 87, "has no key"},
			{"recent", old, 32, "out of range"},
		} {
			b, err := x.builder.Build(nil)
			if err != nil {
				t.Fatal(err)
			}
			p := c.tryProduce(9, produceRequest(x.topic, 0, -1, b))
			if p.ErrorCode != x.code || p.ErrorMessage == nil || !strings.Contains(*p.ErrorMessage, x.reason) {
				t.Fatalf("%s, %v: code %d, %v", x.topic, codec, p.ErrorCode, p.ErrorMessage)
			}
			if len(p.ErrorRecords) != 150 {
				t.Fatalf("%s, %v: %d records named, want 150", x.topic, codec, len(p.ErrorRecords))
			}
			for i, e := range p.ErrorRecords {
				if e.RelativeOffset != int32(2*i+1) || (e.ErrorMessage != nil) != (i < refusedTextsMax) {
					t.Fatalf("%s, %v: record error %d is %+v", x.topic, codec, i, e)
				}
			}
			if text := *p.ErrorRecords[0].ErrorMessage; !strings.Contains(text, x.reason) {
				t.Errorf("%s: %s", x.topic, text)
			}
		}
	}
	// No time, -1, is always allowed, and hides nobody.
	if p := c.tryProduce(9, produceRequest("recent", 0, -1, dated(batch.None, now, -1, now-120_000, now))); p.ErrorCode != 32 || len(p.ErrorRecords) != 1 || p.ErrorRecords[0].RelativeOffset != 1 {
		t.Errorf("one old record among others: %+v", p)
	}
	if p := c.tryProduce(9, produceRequest("recent", 0, -1, dated(batch.None, now, -1, now))); p.ErrorCode != 0 {
		t.Errorf("a record without a time: %+v", p)
	}
	if end := r.replica("compacted", 0).View().End; end != 0 {
		t.Errorf("%d records were appended", end)
	}
}

// BenchmarkProduceChecked is a batch of 16 KiB, as clients make them under load: plain, compressed,
// and compressed with a header that has to be checked.
func BenchmarkProduceChecked(b *testing.B) {
	for _, codec := range codecs {
		for name, age := range map[string]time.Duration{"fresh": 0, "old": time.Hour} {
			b.Run(fmt.Sprintf("codec=%v/header=%s", codec, name), func(b *testing.B) {
				r := newRig(b)
				r.topic("t", 1)
				c := r.dial()
				_ = c.conn.SetDeadline(time.Time{})
				o := batch.NewOptions()
				o.Codec = codec
				builder := batch.NewBuilder(o)
				at := time.Now().Add(time.Hour / 2).Add(-age * 2) // fresh for as long as the benchmark runs
				for i := range 100 {
					builder.Append(at.UnixMilli(), fmt.Appendf(nil, "sensor-%d", i), fmt.Appendf(nil, `{"sensor":%d,"temperature":%d.%d,"humidity":%d,"unit":"celsius","site":"hall-%d","note":"%x"}`,
						i, i%40, i*7%10, i*13%100, i%4, uint64(i*i)*2654435761))
				}
				records, err := builder.Build(nil)
				if err != nil {
					b.Fatal(err)
				}
				frame := c.frame(9, produceRequest("t", 0, -1, records))
				response := make([]byte, 4096)
				b.ReportAllocs()
				b.SetBytes(int64(len(frame)))
				for b.Loop() {
					roundTrip(b, c.conn, frame, response)
				}
			})
		}
	}
}
