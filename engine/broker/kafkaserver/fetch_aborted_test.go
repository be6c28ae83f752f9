package kafkaserver

import (
	"encoding/binary"
	"fmt"
	"testing"
	"time"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/seglog"
	"cairn/platform/clock"
)

// abortMany makes a topic with n aborted transactions of one record. With spanned, one more begins
// before all of them and is aborted after them.
func (r *rig) abortMany(topic string, n int, spanned bool) {
	r.prefill = func(log *seglog.Log) { appendAborts(r.t, log, n, spanned) }
	r.topic(topic, 1)
	rep := r.replica(topic, 0)
	r.wait("the last stable offset", func() bool { return rep.View().LastStable == rep.View().End })
}

func appendAborts(t testing.TB, log *seglog.Log, n int, spanned bool) {
	send := func(b []byte) {
		binary.BigEndian.PutUint64(b, uint64(log.View().EndOffset()))
		if _, err := log.Append(clock.System().Now(), b); err != nil {
			t.Fatal(err)
		}
	}
	write := func(producer int64, sequence int) {
		send(batchOf(func(o *batch.Options) {
			o.ProducerID, o.ProducerEpoch, o.BaseSequence, o.Transactional = producer, 0, int32(sequence), true
		}, "v"))
	}
	abort := func(producer int64) {
		o := batch.NewOptions()
		o.ProducerID, o.ProducerEpoch = producer, 0
		b, err := batch.BuildMarker(nil, o, 1_700_000_000_000, batch.Marker{Type: batch.Abort})
		if err != nil {
			t.Fatal(err)
		}
		send(b)
	}
	if spanned {
		write(1, 0)
	}
	for i := range n {
		write(2, i)
		abort(2)
	}
	if spanned {
		abort(1)
	}
	flushed := make(chan error, 1)
	log.Flush(false, func(_ int64, err error) { flushed <- err })
	if err := <-flushed; err != nil {
		t.Fatal(err)
	}
}

func TestAFetchListsOnlyTheAbortsThatItReturns(t *testing.T) {
	r := newRig(t)
	r.abortMany("t", 500, true)
	req := fetchRequest("t", 401, 0)
	req.IsolationLevel, req.Topics[0].Partitions[0].PartitionMaxBytes = 1, 1000
	p := r.dial().fetch(12, req).Topics[0].Partitions[0]
	var want []string
	for scan := batch.Scan(p.RecordBatches); scan.Next(); {
		if h := scan.Header(); !h.Attributes.Control() {
			want = append(want, fmt.Sprint(h.ProducerID, "@", h.BaseOffset))
		}
	}
	var got []string
	for _, a := range p.AbortedTransactions {
		got = append(got, fmt.Sprint(a.ProducerID, "@", a.FirstOffset))
	}
	if len(want) < 2 || fmt.Sprint(got) != fmt.Sprint(append(want, "1@0")) {
		t.Errorf("error %d, aborted %v for batches %v", p.ErrorCode, got, want)
	}
}

// BenchmarkFetchCommitted fetches 16 KiB of aborted transactions. With 200,000 of them in the log
// it may cost at most twice as much as with 1,000.
func BenchmarkFetchCommitted(b *testing.B) {
	for _, spanned := range []bool{false, true} {
		for _, aborts := range []int{1000, 200_000} {
			b.Run(fmt.Sprintf("spanned=%v/aborts=%d", spanned, aborts), func(b *testing.B) {
				r := newRig(b, onDisk(b.TempDir()))
				r.abortMany("t", aborts, spanned)
				c := r.dial()
				_ = c.conn.SetDeadline(time.Time{})
				response := make([]byte, 128<<10)
				for _, at := range []struct {
					name   string
					offset int
				}{{"start", 0}, {"middle", aborts}, {"end", 2*aborts - 1}} {
					req := fetchRequest("t", int64(at.offset), 0)
					req.IsolationLevel, req.Topics[0].Partitions[0].PartitionMaxBytes = 1, 16<<10
					frame := c.frame(12, req)
					b.Run("at="+at.name, func(b *testing.B) {
						for b.Loop() {
							roundTrip(b, c.conn, frame, response)
						}
					})
				}
			})
		}
	}
}
