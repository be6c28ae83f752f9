package compact

import (
	"slices"
	"testing"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/seglog"
)

// The attributes of Kafka's record batch format.
const (
	transactionalBatch batch.Attributes = 1 << 4
	controlBatch       batch.Attributes = 1 << 5
	horizonBatch       batch.Attributes = 1 << 6
)

func TestTombstoneIsPurgedFromItsHorizonOn(t *testing.T) {
	for name, c := range map[string]struct {
		rules      rules
		attributes batch.Attributes
		purged     int64
	}{
		"before the horizon": {rules{now: Time{999, true}}, horizonBatch, 0},
		"at the horizon":     {rules{now: Time{1000, true}}, horizonBatch, 8},
		"no horizon":         {rules{now: Time{1000, true}}, 0, 0},
		"an untrusted clock": {rules{now: Time{1000, false}}, horizonBatch, 0},
		"a replica needs it": {rules{now: Time{1000, true}, keep: true}, horizonBatch, 0},
	} {
		got := c.rules.purge(&batch.Header{Attributes: c.attributes, BaseTimestamp: 1000}, 7)
		if got != (c.purged > 0) || c.rules.purged != c.purged {
			t.Errorf("%s: purged %t, below offset %d", name, got, c.rules.purged)
		}
	}
}

func TestOnlyMappedRecordsOutsideSparedRangesAreDropped(t *testing.T) {
	key := []byte("k")
	r := rules{latest: NewOffsetMap(1, 1<<10, 0.5), end: 7, spare: [][2]int64{{2, 4}}, now: Time{1, true}}
	r.latest.Put(key, 6)
	for _, c := range []struct {
		record batch.Record
		kept   []int64
	}{
		{batch.Record{Key: key, Value: key}, []int64{2, 3, 6, 7}},
		{batch.Record{Key: key}, []int64{2, 3, 7}},
		{batch.Record{Value: key}, []int64{2, 3, 7}},
	} {
		for offset := range int64(8) {
			if got := r.record(&batch.Header{BaseOffset: offset, Attributes: horizonBatch}, &c.record); got != slices.Contains(c.kept, offset) {
				t.Errorf("%+v at offset %d: kept %t", c.record, offset, got)
			}
		}
	}
}

func TestLastBatchOfAnActiveProducerIsKept(t *testing.T) {
	r := rules{producers: map[int64]Last{1: {Offset: 0}, 2: {Offset: -1, Epoch: 3}}}
	for h, want := range map[batch.Header]bool{
		{ProducerID: 1}:                   true,
		{ProducerID: 1, BaseOffset: 1}:    false,
		{ProducerID: 9}:                   false,
		{ProducerID: 2, ProducerEpoch: 3}: false,
		{ProducerID: 2, ProducerEpoch: 3, Attributes: controlBatch}: true,
		{ProducerID: 2, ProducerEpoch: 2, Attributes: controlBatch}: false,
	} {
		if r.lastOfProducer(&h) != want {
			t.Errorf("%+v: want %t", h, want)
		}
	}
}

func TestMarkerOutlivesTheRecordsOfItsTransaction(t *testing.T) {
	r := rules{txns: newTransactions(seglog.View{}), now: Time{1000, true}}
	r.txns.window[1] = []seglog.AbortedTxn{{ProducerID: 1, FirstOffset: 3, LastOffset: 5}}
	const data, marker, expired = transactionalBatch, transactionalBatch | controlBatch, horizonBatch
	for offset, c := range []struct {
		attributes batch.Attributes
		count      int32
		result     batch.ControlType
		want       fate
	}{
		0: {data, 1, 0, fate{}},
		1: {marker | expired, 1, batch.Commit, fate{}},
		2: {marker | expired, 1, batch.Commit, fate{drop: true, marker: true}},
		3: {data, 1, 0, fate{drop: true}},
		4: {0, 1, 0, fate{}},
		5: {marker | expired, 1, batch.Abort, fate{}},
		6: {marker, 1, batch.Abort, fate{marker: true}},
		7: {marker, 0, batch.Abort, fate{drop: true, marker: true}},
		8: {data, 1, 0, fate{}},
		9: {0, 0, 0, fate{drop: true}},
	} {
		whole, err := batch.BuildMarker(nil, batch.Options{BaseOffset: int64(offset), ProducerID: 1}, 1000, batch.Marker{Type: c.result})
		if err != nil {
			t.Fatal(err)
		}
		h, _ := batch.Parse(whole)
		h.Attributes, h.Count = c.attributes, c.count
		if got := r.batch(&h, whole); got != c.want || (r.txns.row != nil) != (offset == 5) {
			t.Errorf("offset %d: got %+v with the index row %v, want %+v", offset, got, r.txns.row, c.want)
		}
	}
}
