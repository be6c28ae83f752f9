package sim

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"cairn/engine/broker/replica"
	"cairn/engine/kafka/batch"
	"cairn/engine/storage/seglog"
)

// keyHistory is everything that was ever acknowledged in a compacted partition. It is read from the
// replicas as their high watermark rises, which is before they can compact it.
type keyHistory struct {
	end     int64
	records []keyRecord
	open    map[int64][]int // by producer: its records that wait for a marker
	// endedEarly is the offset after the last marker that noteEarlyEnd has found.
	endedEarly int64
}

type keyRecord struct {
	offset             int64
	key                string
	tombstone, aborted bool
}

func newKeyHistory() *keyHistory { return &keyHistory{open: map[int64][]int{}} }

func (p partitionName) tp() seglog.TopicPartition {
	return seglog.TopicPartition{Topic: p.topic, Partition: p.partition}
}

func sortedNames[T any](m map[partitionName]T) []partitionName {
	return slices.SortedFunc(maps.Keys(m), func(a, b partitionName) int {
		return cmp.Or(strings.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition))
	})
}

// readCommitted calls f for each batch in [from, to), with its records. hidden says that a consumer
// of committed records skips it, by the aborted transactions that the log lists.
func readCommitted(v *replica.View, from, to int64, f func(h *batch.Header, whole []byte, records []keyRecord, hidden bool) error) error {
	for from < to {
		span, aborted, err := v.Log.ReadCommitted(from, 4000, to, true)
		if err != nil || span.Length == 0 {
			return err
		}
		b := make([]byte, span.Length)
		_, err = span.File.ReadAt(b, span.Position)
		span.Release()
		aborting, before := map[int64]bool{}, from
		for s := batch.Scan(b); err == nil && s.Next(); {
			h := s.Header()
			aborted = slices.DeleteFunc(aborted, func(a seglog.AbortedTxn) bool {
				aborting[a.ProducerID] = aborting[a.ProducerID] || a.FirstOffset <= h.LastOffset()
				return a.FirstOffset <= h.LastOffset()
			})
			var records []keyRecord
			if records, err = keyRecords(h, s.Bytes()); err == nil {
				err = f(h, s.Bytes(), records, h.Attributes.Transactional() && aborting[h.ProducerID])
			}
			if m, notMarker := batch.ReadMarker(h, s.Bytes()); h.Attributes.Control() && notMarker == nil && m.Type == batch.Abort {
				aborting[h.ProducerID] = false
			}
			from = h.NextOffset()
		}
		if err == nil && from <= before {
			err = fmt.Errorf("no batch at offset %d", from)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func keyRecords(h *batch.Header, whole []byte) (records []keyRecord, err error) {
	if err := batch.VerifyCRC(whole); err != nil || h.Attributes.Control() {
		return nil, err
	}
	err = batch.Walk(h, whole[batch.HeaderSize:], func(r *batch.Record) error {
		records = append(records, keyRecord{offset: h.BaseOffset + int64(r.OffsetDelta), key: string(r.Key), tombstone: r.Value == nil})
		return nil
	})
	return records, err
}

// learn reads on up to the replica's high watermark.
func (k *keyHistory) learn(v *replica.View) error {
	return readCommitted(v, k.end, v.HighWatermark, func(h *batch.Header, whole []byte, records []keyRecord, _ bool) error {
		if h.BaseOffset != k.end || int64(h.Count) != h.NextOffset()-h.BaseOffset {
			return fmt.Errorf("want a whole batch at offset %d, found %+v", k.end, *h)
		}
		if h.Attributes.Control() {
			m, err := batch.ReadMarker(h, whole)
			if err != nil {
				return err
			}
			for _, i := range k.open[h.ProducerID] {
				k.records[i].aborted = m.Type == batch.Abort
			}
			delete(k.open, h.ProducerID)
		}
		for _, r := range records {
			if h.Attributes.Transactional() {
				k.open[h.ProducerID] = append(k.open[h.ProducerID], len(k.records))
			}
			k.records = append(k.records, r)
		}
		k.end = h.NextOffset()
		return nil
	})
}

// stable is the last stable offset.
func (k *keyHistory) stable() int64 {
	stable := k.end
	for _, open := range k.open {
		stable = min(stable, k.records[open[0]].offset)
	}
	return stable
}

// noteEarlyEnd records that the replica counts a transaction as ended whose marker is still above
// the high watermark. A replica that was reopened does so, as in Kafka, and may compact past it.
// That is safe, because the coordinator's decision is final before any marker is written. Until the
// history has the marker too, neither this replica nor one that copies from it can be compared.
func (k *keyHistory) noteEarlyEnd(v *replica.View) error {
	if v.LastStable <= k.stable() {
		return nil
	}
	return v.Log.Scan(v.HighWatermark, v.End, func(h *batch.Header, control []byte) error {
		if control != nil && k.open[h.ProducerID] != nil {
			k.endedEarly = max(k.endedEarly, h.NextOffset())
		}
		return nil
	})
}

// keyTable has the offset of each key's value.
type keyTable map[string]int64

func (t keyTable) apply(r keyRecord) {
	if t[r.key] = r.offset; r.tombstone {
		delete(t, r.key)
	}
}

// compare says how the table that a consumer builds from a replica differs from the history's; ""
// if it does not. The replica has all of the history.
func (k *keyHistory) compare(v *replica.View) (wrong string, err error) {
	stable, want, got, aborted := k.stable(), keyTable{}, keyTable{}, map[int64]bool{}
	for _, r := range k.records {
		if aborted[r.offset] = r.aborted; r.offset < stable && !r.aborted {
			want.apply(r)
		}
	}
	err = readCommitted(v, v.Start, stable, func(_ *batch.Header, _ []byte, records []keyRecord, hidden bool) error {
		for _, r := range records {
			if hidden {
				break
			}
			if got.apply(r); aborted[r.offset] && wrong == "" {
				wrong = fmt.Sprintf("the aborted record %q at offset %d is back", r.key, r.offset)
			}
		}
		return nil
	})
	if err != nil || wrong != "" {
		return wrong, err
	}
	for _, key := range slices.Sorted(maps.Keys(got)) {
		if _, ok := want[key]; !ok {
			return fmt.Sprintf("the deleted record %q at offset %d is back", key, got[key]), nil
		}
	}
	for _, key := range slices.Sorted(maps.Keys(want)) {
		if at, ok := got[key]; !ok || at != want[key] {
			return fmt.Sprintf("the committed record %q at offset %d is lost", key, want[key]), nil
		}
	}
	return "", nil
}
