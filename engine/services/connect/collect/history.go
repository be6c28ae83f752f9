package collect

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/fnv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/base/limits"
	"cairn/engine/servicekit/logline"
	"cairn/engine/servicekit/records"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/task"
)

// Latest visits the last n records of the writer's partition in order, and reports whether these are
// all. A record is borrowed until visit returns.
func (w *Writer) Latest(ctx context.Context, n int, visit func(*records.Record)) (all bool, _ error) {
	total, err := w.scan(ctx, 0, n, visit)
	return total <= int64(n), err
}

// scan visits the last n of the records from an offset on, and returns the number of all of them.
func (w *Writer) scan(ctx context.Context, from int64, n int, visit func(*records.Record)) (total int64, _ error) {
	p, _ := w.End()
	if p.Topic == "" {
		return 0, nil
	}
	client, err := w.env.Kafka(kgo.ClientID(ClientID))
	if err != nil {
		return 0, err
	}
	defer client.Close()
	topic, err := records.Open(ctx, client, p.Topic)
	if errors.Is(err, kerr.UnknownTopicOrPartition) || err == nil && p.Index >= topic.Partitions() {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	ranges, err := topic.Ranges(ctx, records.Selection{Partitions: []int32{p.Index}, FromOffset: &from})
	if err != nil {
		return 0, err
	}
	r := ranges[0]
	r.Start = max(r.Start, r.End-int64(n))
	return records.Count(ranges), records.NewReaders(1).Use(ctx, topic, func(reader *records.Reader) error {
		return reader.Scan(ctx, &r, func(record *records.Record) error { visit(record); return nil })
	})
}

// resumeRestored adapts a position from a backup, which is older than the backup's records. The writer
// leaves out the records in between when the source reads them again. That knowledge is in memory
// only, so they still count as possible repeats.
func (w *Writer) resumeRestored(ctx context.Context) error {
	_, end := w.End()
	w.restored = surplus{}
	// An older release has not saved the offset, so any record may be one that the position covers.
	recognized := limits.LogRestoredRecords
	if end == 0 && w.Position() != nil {
		recognized = 0
	}
	total, err := w.scan(ctx, end, recognized, w.restored.add)
	if err != nil {
		return err
	}
	if total > 0 {
		w.env.Incident(task.Incident{Code: task.CodeRestoreRepeated, Effect: task.Repeated, Records: total,
			Text: "the backup has records that are newer than the connector's position; the connector skips those that it recognizes"})
	}
	if err := w.Writer.Flush(ctx); err != nil {
		return err
	}
	return w.env.State.Commit(ctx, task.Change{Put: map[string][]byte{task.RestoredKey: nil}})
}

// surplus counts the stored records that the source's position does not cover, by their hashes.
type surplus map[uint64]int32

// identify hashes a record. That of a file has the time of reading, and any other the entry's own.
func identify(key, file, value []byte, timestamp int64) uint64 {
	if file == nil {
		file = binary.AppendVarint(nil, timestamp)
	}
	h := fnv.New64a()
	for _, part := range [][]byte{key, file, value} {
		_, _ = h.Write(part) // never fails
	}
	return h.Sum64()
}

func (s surplus) add(r *records.Record) {
	var file []byte
	for _, h := range r.Headers {
		if h.Key == logline.File {
			file = h.Value
		}
	}
	s[identify(r.Key, file, r.Value, r.Timestamp)]++
}

// take reports whether a record is in the surplus, and removes it.
func (s surplus) take(r delivery.Record) bool {
	if len(s) == 0 {
		return false
	}
	var file []byte
	for _, h := range r.Headers {
		if h.Key == logline.File {
			file = h.Value
		}
	}
	id := identify(r.Key, file, r.Value, r.Timestamp)
	if s[id] == 0 {
		return false
	}
	s[id]--
	return true
}

// writeNew writes the records that are not in the surplus of a restore. Each run of them is a write of
// its own, because a replay returns all records between two positions.
func (w *Writer) writeNew(ctx context.Context, list []delivery.Record, position func(n int) []byte) (skipped int, _ error) {
	start := 0
	write := func(end int) error {
		return w.Writer.Write(ctx, list[start:end], func(n int) []byte { return position(start + n) })
	}
	for i, r := range list {
		if !w.restored.take(r) {
			continue
		}
		if i > start {
			if err := write(i); err != nil {
				return 0, err
			}
		}
		start, skipped = i+1, skipped+1
		if err := write(start); err != nil { // only moves the position
			return 0, err
		}
	}
	if start == 0 && len(list) > 0 {
		w.restored = nil // the source is past the backup, so equal entries are new
	}
	return skipped, write(len(list))
}
