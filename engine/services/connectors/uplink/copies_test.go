package uplink

import (
	"encoding/binary"
	"fmt"
	"hash/maphash"
	"math/rand/v2"
	"testing"

	"cairn/engine/kafka/batch"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connect/task/tasktest"
)

// appendCopy appends a batch with a record as a link from the given cluster writes it.
func appendCopy(log []byte, offset int64, cluster string, r delivery.Record) []byte {
	newRoute("t", "t", cluster, "center", false).pass(&r)
	openWindow(2e12).restamp(&r)
	var e delivery.Encoder
	e.Reset(batch.None, 1<<10)
	e.Add(&r)
	data := e.Finish()
	binary.BigEndian.PutUint64(data, uint64(offset))
	binary.BigEndian.PutUint32(data[17:], batch.Checksum(data))
	return append(log, data...)
}

// Another site writes equal records to the same partition, and compaction leaves holes.
func TestCopiesSkipOnlyWhatWasSentAndBoundTheRest(t *testing.T) {
	record := func(i int) delivery.Record { return delivery.Record{Timestamp: int64(i), Value: fmt.Append(nil, i%3)} }
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		sent, hole, end, log := r.IntN(20), r.IntN(40), int64(0), []byte(nil)
		for i := range 20 {
			if r.IntN(2) == 0 {
				log, end = appendCopy(log, end, "other", record(i)), end+1
			}
			if i < sent && i != hole {
				log = appendCopy(log, end, "edge", record(i))
			}
			if i < sent {
				end++
			}
		}
		c, taken := copies{seed: maphash.MakeSeed(), clusters: []string{"edge"}}, 0
		for c.read(&batch.Streamer{}, log, 1<<10); c.take(new(record(taken))); {
			taken++
		}
		if bound := end - c.taken - c.foreign; taken != min(sent, hole) || bound != int64(sent-taken) {
			t.Fatalf("seed %d: of %d records with a hole at %d, %d are found and %d counted", seed, sent, hole, taken, bound)
		}
	}
}

// The target has replaced the timestamps, and has one record with the same value as the source's next.
func TestAnEqualValueIsNotAlwaysACopy(t *testing.T) {
	for name, test := range map[string]struct {
		cluster                  string
		written, offset, stamped int64
		matches                  bool
	}{
		"copy":            {"second", 5, 5, 90, true},
		"first copy":      {"second", 0, 0, 110, true},
		"compacted":       {"second", 5, 7, 110, false},
		"deleted topic":   {"second", 0, 0, 90, false},
		"earlier restore": {"first", 5, 5, 110, false},
		"other restore":   {"sibling", 5, 5, 110, false},
	} {
		c := copies{seed: maphash.MakeSeed(), clusters: []string{"first", "second"}, exclusive: true, taken: test.written}
		have := delivery.Record{Timestamp: test.stamped, Value: []byte("on")}
		newRoute("t", "t", test.cluster, "center", false).pass(&have)
		c.add(test.offset, &have, true)
		if got := c.take(&delivery.Record{Timestamp: 100, Value: []byte("on")}); got != test.matches || c.foreign != 0 {
			t.Errorf("%s: the match is %t, and %d records are foreign", name, got, c.foreign)
		}
	}
}

func TestCopyFromAnotherRestoreMatchesOnlyInAnExclusiveTopic(t *testing.T) {
	record := delivery.Record{Timestamp: 100, Value: []byte("on")}
	for _, exclusive := range []bool{true, false} {
		c := copies{seed: maphash.MakeSeed(), clusters: []string{"original"}, exclusive: exclusive}
		c.read(&batch.Streamer{}, appendCopy(nil, 0, "sibling", record), 1<<10)
		if got := c.take(&record); got != exclusive {
			t.Errorf("with exclusive=%t, the match is %t", exclusive, got)
		}
	}
}

func TestAnotherLinkCanShareTheTarget(t *testing.T) {
	for _, test := range []struct {
		topics, template string
		shares           bool
	}{
		{"b", "s.a", true}, {"*", "s.a", true}, {"s.*", "{topic}", true}, {"s", "{topic}.a", true},
		{"a", "s.a", false}, {"*", "{site}.{topic}", false}, {"b", "{topic}", false}, {"*", "other.{topic}", false},
	} {
		env := tasktest.NewEnv(t, Uplink(), map[string]string{"bootstrap.servers": "127.0.0.1:9092", "topics": test.topics, "site": "s", "topic.template": test.template})
		env.Stored = func(string) []task.Peer { return []task.Peer{{Name: "other", Config: env.Config}} }
		if got := peerSharesTarget(env, up, &topic{name: "a", target: "s.a"}); got != test.shares {
			t.Errorf("%+v: got %t", test, got)
		}
	}
}

func FuzzCopies(f *testing.F) {
	f.Add(appendCopy(nil, 7, "edge", delivery.Record{Key: []byte("k")}))
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) >= batch.HeaderSize {
			binary.BigEndian.PutUint32(data[17:], batch.Checksum(data))
		}
		c := copies{seed: maphash.MakeSeed(), clusters: []string{"edge"}, next: 5}
		if c.read(&batch.Streamer{}, data, 1<<10); c.foreign < 0 || c.foreign+int64(len(c.list)) > c.next-5 {
			t.Fatalf("%+v has more records than offsets", c)
		}
	})
}
