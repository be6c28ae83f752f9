package delivery

import (
	"bytes"
	"encoding/binary"
	"io"
	"math"
	"math/bits"
	"runtime"
	"sync/atomic"
	"weak"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/base/limits"
	"cairn/engine/kafka/batch"
)

const (
	// blockBytes is how much is compressed at a time. It is just below zstd's block size.
	blockBytes = 127 << 10
	// slackBytes covers what a codec adds to a block that does not compress, and its trailer.
	slackBytes = 128
	// Positions in a batch's header.
	atCRC, atProducerID, atProducerEpoch, atSequence = 17, 43, 51, 53
)

// Record is a record to be written. A nil Key or Value is null.
type Record struct {
	// Timestamp is in Unix milliseconds.
	Timestamp  int64
	Key, Value []byte
	Headers    []batch.HeaderField
}

// compressor is a streaming encoder.
type compressor interface {
	io.WriteCloser
	Flush() error
	Reset(io.Writer)
}

// released is a compressor that no encoder uses. It takes megabytes, so it lasts only until the next
// garbage collection. A sync.Pool would keep one for each CPU, and for two collections.
var released atomic.Pointer[weak.Pointer[zstd.Encoder]]

// Encoder builds batches up to a compressed size. Unlike batch.Builder, it compresses while records
// are added, so it never holds more than one block of them, and it keeps its compressor. The zero
// value is ready for Reset.
type Encoder struct {
	// Spare provides the memory of finished batches. The caller may put it back.
	Spare Buffers

	codec      batch.Codec
	compressor compressor // of codec; nil for none
	bytesMax   int
	out        bytes.Buffer // the compressed blocks. Writing to it, or to a compressor, cannot fail.
	block      []byte       // the records that are not compressed yet
	opened     int          // the size of all records
	count      int32
	base, max  int64 // timestamps
}

// Reset starts a batch of at most bytesMax bytes, compressed with zstd, gzip or not at all.
func (e *Encoder) Reset(codec batch.Codec, bytesMax int) {
	if codec != e.codec {
		e.codec, e.compressor = codec, nil
	}
	e.bytesMax, e.block, e.opened, e.count, e.max = bytesMax, e.block[:0], 0, 0, math.MinInt64
	e.out.Reset()
}

// Release frees the encoder's memory, and offers its compressor to the next encoder that needs one.
func (e *Encoder) Release() {
	if z, ok := e.compressor.(*zstd.Encoder); ok {
		z.Reset(nil)
		released.Store(new(weak.Make(z)))
	}
	*e = Encoder{}
}

// Count returns the number of records so far.
func (e *Encoder) Count() int { return int(e.count) }

// Add copies a record into the batch, or reports that the batch is full. The first record always fits.
func (e *Encoder) Add(r *Record) bool {
	if e.count == 0 {
		e.base = r.Timestamp
	}
	delta := r.Timestamp - e.base
	length := 1 + varintSize(delta) + varintSize(int64(e.count)) + bytesSize(len(r.Key)) + bytesSize(len(r.Value)) + varintSize(int64(len(r.Headers)))
	for _, h := range r.Headers {
		length += bytesSize(len(h.Key)) + bytesSize(len(h.Value))
	}
	size := bytesSize(length)
	if e.count > 0 && !e.makeSpace(size) {
		return false
	}
	b := append(binary.AppendVarint(e.block, int64(length)), 0)
	b = binary.AppendVarint(binary.AppendVarint(b, delta), int64(e.count))
	b = appendBytes(appendBytes(b, r.Key), r.Value)
	b = binary.AppendVarint(b, int64(len(r.Headers)))
	for _, h := range r.Headers {
		b = appendBytes(append(binary.AppendVarint(b, int64(len(h.Key))), h.Key...), h.Value)
	}
	e.block, e.opened, e.count, e.max = b, e.opened+size, e.count+1, max(e.max, r.Timestamp)
	return true
}

// makeSpace reports whether a record fits even if it does not compress.
func (e *Encoder) makeSpace(size int) bool {
	fits := func() bool {
		pending := len(e.block) + size
		return batch.HeaderSize+e.out.Len()+pending+pending>>10+slackBytes <= e.bytesMax
	}
	switch {
	case e.opened > limits.UplinkBatchOpenBytesMax-size:
		return false
	case len(e.block)+size <= blockBytes && fits():
		return true
	case len(e.block)+size <= blockBytes && len(e.block) < min(e.bytesMax/8, blockBytes/2):
		return false // ever smaller blocks would compress badly
	}
	e.compress()
	if e.compressor != nil {
		_ = e.compressor.Flush()
	}
	runtime.Gosched() // a backlog must not delay the node's clients
	return fits()
}

func (e *Encoder) compress() {
	if e.out.Len() == 0 {
		e.startCompressor()
	}
	if e.compressor == nil {
		e.out.Write(e.block)
	} else {
		_, _ = e.compressor.Write(e.block)
	}
	e.block = e.block[:0]
}

func (e *Encoder) startCompressor() {
	if e.compressor == nil && e.codec == batch.Zstd {
		if p := released.Swap(nil); p != nil {
			if z := p.Value(); z != nil {
				e.compressor = z
			}
		}
	}
	switch {
	case e.compressor != nil:
		e.compressor.Reset(&e.out)
	case e.codec == batch.Gzip:
		e.compressor = gzip.NewWriter(&e.out)
	case e.codec == batch.Zstd: // the options are valid
		e.compressor, _ = zstd.NewWriter(&e.out, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(512<<10), zstd.WithEncoderCRC(false))
	}
}

// Finish returns the batch, which must have a record, in memory of its own. Sender.Send completes
// its header.
func (e *Encoder) Finish() []byte {
	whole := e.block
	e.compress()
	if e.compressor != nil {
		_ = e.compressor.Close()
	}
	records, codec := e.out.Bytes(), e.codec
	if len(whole) == e.opened && len(whole) <= len(records) {
		records, codec = whole, batch.None
	}
	header := kmsg.RecordBatch{
		Length: int32(batch.HeaderSize - batch.PrefixSize + len(records)), PartitionLeaderEpoch: batch.NoLeaderEpoch, Magic: batch.Magic,
		Attributes: int16(codec), LastOffsetDelta: e.count - 1, FirstTimestamp: e.base, MaxTimestamp: e.max, NumRecords: e.count, Records: records,
	}
	data := header.AppendTo(e.Spare.Get(batch.HeaderSize + len(records)))
	if cap(e.block) > 4*blockBytes { // it has held a large record
		e.block, e.out = nil, bytes.Buffer{}
	}
	return data
}

// stampProducer completes the header of a batch.
func stampProducer(data []byte, p Producer, sequence int32) {
	if p.ID < 0 {
		p, sequence = Producer{batch.NoProducerID, batch.NoProducerEpoch}, batch.NoSequence
	}
	binary.BigEndian.PutUint64(data[atProducerID:], uint64(p.ID))
	binary.BigEndian.PutUint16(data[atProducerEpoch:], uint16(p.Epoch))
	binary.BigEndian.PutUint32(data[atSequence:], uint32(sequence))
	binary.BigEndian.PutUint32(data[atCRC:], batch.Checksum(data))
}

func varintSize(v int64) int { return (bits.Len64(uint64(v)<<1^uint64(v>>63)|1) + 6) / 7 }

// bytesSize is the size of a field of n bytes. A null field is as large as an empty one.
func bytesSize(n int) int { return varintSize(int64(n)) + n }

func appendBytes(b, field []byte) []byte {
	if field == nil {
		return binary.AppendVarint(b, -1)
	}
	return append(binary.AppendVarint(b, int64(len(field))), field...)
}
