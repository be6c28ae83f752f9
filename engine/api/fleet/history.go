package fleet

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/api"
)

// EntriesMax is how many of a topic's last records are kept. They reveal senders that alternate.
const EntriesMax = 12

// The layout of a record batch (Kafka's DefaultRecordBatch).
const (
	batchPrefixBytes = 12 // the base offset and the length
	checksumStart    = 21
	codecMask        = 0x07
	logAppendTimeBit = 0x08
	controlBit       = 0x20
)

var (
	errCorrupt    = errors.New("the broker has sent a corrupt batch")
	errCreateTime = errors.New("its topic lacks message.timestamp.type=LogAppendTime")
	errCompressed = errors.New("it is compressed")
)

// History is the end of a site's topic.
type History struct {
	Site string
	// Entries has the last records, oldest first.
	Entries []Entry
	// Next is the offset after them. It is 0 if the site has never reported.
	Next int64
	// Err says why the topic cannot be read. The other fields are then out of date.
	Err error
}

// Entry is one record. Exactly one of Report and Err is set.
type Entry struct {
	// Received is zero if the broker has not set the timestamp.
	Received time.Time
	Report   *api.FleetReport
	Err      error
}

// AddBatches adds the records from Next on. A fetch response may end within a batch.
func (h *History) AddBatches(data []byte) error {
	for len(data) >= batchPrefixBytes {
		size := batchPrefixBytes + int64(binary.BigEndian.Uint32(data[batchPrefixBytes-4:]))
		if size > int64(len(data)) {
			break
		}
		var b kmsg.RecordBatch
		if b.ReadFrom(data[:size]) != nil || b.Magic != 2 ||
			uint32(b.CRC) != crc32.Checksum(data[checksumStart:size], crc32.MakeTable(crc32.Castagnoli)) {
			return errCorrupt
		}
		if next := b.FirstOffset + int64(b.LastOffsetDelta) + 1; next > h.Next {
			if h.Next = next; b.Attributes&controlBit == 0 && b.NumRecords > 0 {
				h.add(lastEntry(&b))
			}
		}
		data = data[size:]
	}
	return nil
}

// lastEntry decodes a batch's last record, which supersedes the others. It decompresses nothing, so
// that a site cannot cause more work than its quota allows.
func lastEntry(b *kmsg.RecordBatch) Entry {
	if b.Attributes&logAppendTimeBit == 0 {
		return Entry{Err: errCreateTime}
	}
	received := time.UnixMilli(b.MaxTimestamp)
	if b.Attributes&codecMask != 0 {
		return Entry{Received: received, Err: errCompressed}
	}
	var last []byte
	for rest := b.Records; len(rest) > 0; rest = rest[len(last):] {
		length, n := binary.Varint(rest)
		if n <= 0 || length < 0 || length > int64(len(rest)-n) {
			return Entry{Received: received, Err: errCorrupt}
		}
		last = rest[:n+int(length)]
	}
	var record kmsg.Record
	if record.ReadFrom(last) != nil {
		return Entry{Received: received, Err: errCorrupt}
	}
	report, err := Decode(record.Value)
	return Entry{received, report, err}
}

// add appends an entry, and reduces the findings of the reports that it supersedes to codes. It
// modifies no slice or report that a copy of the History may share.
func (h *History) add(e Entry) {
	h.Entries = slices.Concat(h.Entries[max(len(h.Entries)+1-EntriesMax, 0):], []Entry{e})
	for i, old := range h.Entries[:len(h.Entries)-1] {
		if r := old.Report; r != nil && len(r.Problems)+len(r.Notes)+len(r.Trust)+len(r.Orders) > 0 && (!r.Quorum || e.Report != nil && e.Report.Quorum) {
			brief := *r
			brief.Problems = mapFirst(r.Problems, findingsMax, func(p api.FleetProblem) api.FleetProblem { return api.FleetProblem{Code: p.Code} })
			brief.Notes, brief.Trust, brief.Orders = nil, nil, nil
			h.Entries[i].Report = &brief
		}
	}
}
