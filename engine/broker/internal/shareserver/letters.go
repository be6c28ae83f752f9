package shareserver

import (
	"fmt"
	"strconv"

	"cairn/engine/broker/batch"
	"cairn/engine/broker/internal/share"
	"cairn/engine/broker/replica"
	"cairn/engine/broker/seglog"
)

const (
	// letterBytesMax limits a batch of dead letters. It has room for a record of Kafka's default
	// limit.
	letterBytesMax = 1<<20 + 64<<10
	// letterOverhead exceeds the size of a dead letter without its key, value, group and topic.
	letterOverhead = 290
)

// letters builds one batch of dead letters, with the headers of Kafka 4.4.
type letters struct {
	view              *replica.View
	group, topic      string
	partition         int32
	copies            bool
	now               int64
	bytesMax, openMax int

	builder  *batch.Builder
	uncopied int // letters that should have a copy, but whose record is too large, unreadable or deleted

	// The last batch that was read from the log: its header, and the records that are not passed
	// yet.
	header  batch.Header
	records []byte
	opener  batch.Opener
}

// addAll adds as many letters as fit, and returns the part of dead that they cover.
func (l *letters) addAll(dead []share.Dead) ([]share.Dead, error) {
	l.builder = batch.NewBuilder(batch.NewOptions())
	for i, d := range dead {
		for offset := d.First; offset <= d.Last; offset++ {
			r, exists, err := l.record(offset)
			if err != nil {
				return nil, fmt.Errorf("read offset %d for its dead letter: %w", offset, err)
			}
			if exists && !l.add(offset, d, r) {
				dead[i].Last = offset - 1
				return dead[:i+1], nil
			}
		}
	}
	return dead, nil
}

// record returns the record at an offset, or nil if it cannot be copied. Offsets must ascend.
// exists is false for a transaction marker, which needs no dead letter.
func (l *letters) record(offset int64) (r *batch.Record, exists bool, err error) {
	if offset < l.view.Start {
		return nil, true, nil
	}
	if l.header.Length == 0 || offset >= l.header.NextOffset() {
		if err := l.read(offset); err != nil {
			return nil, false, err
		}
	}
	if l.header.Attributes.Control() {
		return nil, offset != l.header.BaseOffset, nil
	}
	for r = new(batch.Record); len(l.records) > 0; {
		n, malformed := batch.ReadRecord(l.records, r)
		at := l.header.BaseOffset + int64(r.OffsetDelta)
		if malformed != nil || at > offset {
			break
		}
		if l.records = l.records[n:]; at == offset {
			return r, true, nil
		}
	}
	return nil, true, nil //nolint:nilerr // a malformed record gets a dead letter without its contents
}

func (l *letters) read(offset int64) error {
	l.header, l.records = batch.Header{}, nil
	span, err := l.view.Log.ReadVerified(seglog.Consumer, offset, 0, l.view.End, true)
	defer span.Release()
	if err != nil || span.Length == 0 {
		return err
	}
	copies, size := l.copies && span.Length <= l.openMax, batch.HeaderSize
	if copies {
		size = span.Length
	}
	buf := make([]byte, size)
	if l.header, err = readHeader(span, 0, buf); err == nil && copies {
		// A batch that does not decompress may be the very reason for the dead letter.
		l.records, _ = l.opener.Records(&l.header, buf, l.openMax)
	}
	return err
}

// add adds a letter, or returns false if the batch is full.
func (l *letters) add(offset int64, d share.Dead, r *batch.Record) bool {
	size := letterOverhead + len(l.group) + len(l.topic)
	copied := r != nil && batch.HeaderSize+size+len(r.Key)+len(r.Value) <= l.bytesMax
	if !copied {
		r = new(batch.Record)
	}
	if l.builder.Count() > 0 && l.builder.Size()+size+len(r.Key)+len(r.Value) > l.bytesMax {
		return false
	}
	if l.copies && !copied {
		l.uncopied++
	}
	cause := "Offset delivery count exceeded the threshold."
	if d.Rejected {
		cause = "Offset rejected by client."
	}
	header := func(name, value string) batch.HeaderField {
		return batch.HeaderField{Key: "__dlq.errors." + name, Value: []byte(value)}
	}
	l.builder.Append(l.now, r.Key, r.Value,
		header("topic", l.topic), header("partition", strconv.Itoa(int(l.partition))), header("offset", strconv.FormatInt(offset, 10)),
		header("group", l.group), header("delivery.count", strconv.Itoa(int(d.Count))), header("message", cause))
	return true
}
