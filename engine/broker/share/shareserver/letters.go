package shareserver

import (
	"bytes"
	"fmt"
	"strconv"

	"cairn/engine/broker/replica"
	"cairn/engine/broker/share"
	"cairn/engine/kafka/batch"
	"cairn/engine/storage/seglog"
)

const (
	// letterBytesMax limits a batch of dead letters. It has room for a record of Kafka's default
	// limit.
	letterBytesMax = 1<<20 + 64<<10
	// letterOverhead exceeds the size of a dead letter without its key, value, group and topic.
	letterOverhead = 290
	// headerOverhead exceeds the size of the two lengths in a copied header.
	headerOverhead = 8
	headerPrefix   = "__dlq.errors."
)

// letters builds one batch of dead letters, with the headers of Kafka 4.4. Unlike in Kafka, a copy
// also has the record's own headers, without which a job may not be repeatable.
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
	opened  bool // false if the records were not needed, or are unreadable
	opener  batch.Opener
}

// addAll adds as many letters as fit, and returns the part of dead that they cover.
func (l *letters) addAll(dead []share.Dead) ([]share.Dead, error) {
	l.builder = batch.NewBuilder(batch.NewOptions())
	for i, d := range dead {
		for offset := d.First; offset <= d.Last; offset++ {
			r, exists, err := l.record(offset, d.Rejected)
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
// exists is false if the offset needs no dead letter: it is a transaction marker, or compaction has
// removed its record and no member has rejected that.
func (l *letters) record(offset int64, rejected bool) (r *batch.Record, exists bool, err error) {
	if offset < l.view.Start {
		return nil, true, nil
	}
	if l.header.Length == 0 || offset >= l.header.NextOffset() {
		if err := l.read(offset); err != nil {
			return nil, false, err
		}
	}
	switch {
	case offset < l.header.BaseOffset:
		return nil, rejected, nil
	case l.header.Attributes.Control():
		return nil, false, nil
	case !l.opened:
		return nil, true, nil
	}
	for r = new(batch.Record); len(l.records) > 0; {
		n, malformed := batch.ReadRecord(l.records, r)
		at := l.header.BaseOffset + int64(r.OffsetDelta)
		if malformed != nil {
			return nil, true, nil //nolint:nilerr // such a record gets a dead letter without its contents
		}
		if at > offset {
			break
		}
		if l.records = l.records[n:]; at == offset {
			return r, true, nil
		}
	}
	return nil, rejected, nil
}

func (l *letters) read(offset int64) error {
	l.header, l.records, l.opened = batch.Header{}, nil, false
	span, err := l.view.Log.ReadVerified(seglog.Consumer, offset, 0, l.view.End, true)
	defer span.Release()
	if err != nil || span.Length == 0 {
		return err
	}
	if l.header, err = readHeader(span, 0, make([]byte, batch.HeaderSize)); err != nil {
		return err
	}
	if sparse := int64(l.header.Count) < l.header.NextOffset()-l.header.BaseOffset; !l.copies && !sparse || span.Length > l.openMax {
		return nil
	}
	buf := make([]byte, span.Length)
	if _, err = readHeader(span, 0, buf); err == nil {
		// A batch that does not decompress may be the very reason for the dead letter.
		records, unreadable := l.opener.Records(&l.header, buf, l.openMax)
		l.records, l.opened = records, unreadable == nil
	}
	return err
}

// add adds a letter, or returns false if the batch is full.
func (l *letters) add(offset int64, d share.Dead, r *batch.Record) bool {
	size := letterOverhead + len(l.group) + len(l.topic)
	copied := l.copies && r != nil && batch.HeaderSize+size+copyBytes(r) <= l.bytesMax
	if !copied {
		r = new(batch.Record)
	}
	if l.builder.Count() > 0 && l.builder.Size()+size+copyBytes(r) > l.bytesMax {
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
		return batch.HeaderField{Key: headerPrefix + name, Value: []byte(value)}
	}
	headers := []batch.HeaderField{
		header("topic", l.topic), header("partition", strconv.Itoa(int(l.partition))), header("offset", strconv.FormatInt(offset, 10)),
		header("group", l.group), header("delivery.count", strconv.Itoa(int(d.Count))), header("message", cause),
	}
	r.EachHeader(func(key, value []byte) {
		if !bytes.HasPrefix(key, []byte(headerPrefix)) { // the record may be a dead letter itself
			headers = append(headers, batch.HeaderField{Key: string(key), Value: value})
		}
	})
	l.builder.Append(l.now, r.Key, r.Value, headers...)
	return true
}

func copyBytes(r *batch.Record) int {
	n := len(r.Key) + len(r.Value)
	r.EachHeader(func(key, value []byte) { n += headerOverhead + len(key) + len(value) })
	return n
}
