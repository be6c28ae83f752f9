package state

import (
	"fmt"
	"sort"

	"cairn/engine/kafka/batch"
)

// Log reads the hub's log.
type Log interface {
	// Start returns the log start offset.
	Start() int64
	// Read returns the batch that contains offset, and what follows up to about bytesMax.
	Read(offset int64, bytesMax int, buf []byte) ([]byte, error)
}

// Chunk is an immutable range of the log. It lacks the records that damage has destroyed.
type Chunk struct {
	First, Next int64
	Records     []Stored
	// Bytes is about the memory that the chunk takes.
	Bytes int
}

// Stored is an encoded record.
type Stored struct {
	Offset int64
	Value  []byte
}

// ReadChunk reads a chunk that covers offset, which must be below the log's end. The chunk is empty
// if that offset has been trimmed.
func ReadChunk(log Log, offset int64, bytesMax int) (*Chunk, error) {
	data, err := log.Read(offset, bytesMax, nil)
	if start := log.Start(); offset < start {
		return &Chunk{First: offset, Next: start}, nil //nolint:nilerr // the read was out of range
	}
	if err != nil {
		return nil, fmt.Errorf("read the MQTT log at offset %d: %w", offset, err)
	}
	return ParseChunk(offset, data)
}

// ParseChunk indexes the batches at an offset. The chunk borrows data.
func ParseChunk(offset int64, data []byte) (*Chunk, error) {
	const chunkCost, recordCost = 64, 32
	count := 0
	for scan := batch.Scan(data); scan.Next(); {
		count += min(int(scan.Header().Count), scan.Header().Size())
	}
	c := &Chunk{First: offset, Records: make([]Stored, 0, count), Bytes: chunkCost + cap(data) + count*recordCost}
	for scan := batch.Scan(data); scan.Next(); {
		h := scan.Header()
		err := batch.VerifyCRC(scan.Bytes())
		if err == nil && !h.Attributes.Control() {
			err = batch.Walk(h, scan.Bytes()[batch.HeaderSize:], func(r *batch.Record) error {
				c.Records = append(c.Records, Stored{h.BaseOffset + int64(r.OffsetDelta), r.Value})
				return nil
			})
		}
		if err != nil {
			return nil, fmt.Errorf("read the MQTT log at offset %d: %w", h.BaseOffset, err)
		}
		c.First, c.Next = min(c.First, h.BaseOffset), h.NextOffset()
	}
	if c.Next <= offset {
		return nil, fmt.Errorf("the MQTT log has no batch at offset %d", offset)
	}
	return c, nil
}

// Covers reports whether an offset is in the chunk's range.
func (c *Chunk) Covers(offset int64) bool { return c.First <= offset && offset < c.Next }

// Between returns the records from one offset to below another.
func (c *Chunk) Between(from, to int64) []Stored {
	return c.Records[c.index(from):c.index(max(from, to))]
}

// Value returns the record at an offset, or nil.
func (c *Chunk) Value(offset int64) []byte {
	if i := c.index(offset); i < len(c.Records) && c.Records[i].Offset == offset {
		return c.Records[i].Value
	}
	return nil
}

func (c *Chunk) index(offset int64) int {
	if int64(len(c.Records)) == c.Next-c.First {
		return int(min(max(offset, c.First), c.Next) - c.First)
	}
	return sort.Search(len(c.Records), func(i int) bool { return c.Records[i].Offset >= offset })
}
