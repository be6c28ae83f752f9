package journal

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math"
	"sync"

	"cairn/engine/storage/bitflip"
	"cairn/platform/vfs"
)

// FrameBytesMax is the size limit of one commit.
const FrameBytesMax = 256 << 10

// A frame starts at a block boundary, and is padded with zeros to the next one.
//
//	| CRC-32C | CRC-32 (IEEE) | salt, uint64 | block | length | previous | entries |
//
// The CRC-32C covers everything after itself up to the padding, and locates a flipped bit. The
// second checksum confirms such a correction. block is the frame's own block number, and length
// includes this header. previous is the block at which the frames of the other file end.
const (
	atSecondSum      = 4
	atSalt           = 8
	atBlock          = 16
	atLength         = 20
	atPrevious       = 24
	frameHeaderBytes = 28
)

// The kinds of entry. Each entry starts with its kind, and numbers are unsigned varints.
const (
	// kindTopic names the topic of the following entries of the frame.
	//
	//	| topic id, 16 | length of the name | name |
	kindTopic = 1 + iota
	// kindAppend holds bytes of a segment.
	//
	//	| partition | base offset of the segment | position | length | bytes |
	kindAppend
	// kindRevoke cancels all earlier entries of a partition.
	//
	//	| partition |
	kindRevoke
)

// entryOverheadMax bounds the size of an entry without its topic name and its data.
const entryOverheadMax = 2 + 16 + 5*binary.MaxVarintLen64

var errEntry = errors.New("an entry is malformed")

// Partition names a log.
type Partition struct {
	Topic     string
	Partition int32
}

// Target is the place in a segment at which journaled bytes belong.
type Target struct {
	Partition
	TopicID  [16]byte
	Base     int64 // base offset of the segment
	Position int64
}

// Frame collects the entries of one commit.
type Frame struct {
	buf     []byte // aligned for direct I/O; its capacity is FrameBytesMax
	limit   int
	entries int
	topic   string
	topicID [16]byte
}

var frames = sync.Pool{New: func() any { return &Frame{buf: vfs.Aligned(FrameBytesMax)} }}

func newFrame(limit int64) *Frame {
	f := frames.Get().(*Frame)
	*f = Frame{buf: f.buf[:frameHeaderBytes], limit: int(min(limit, FrameBytesMax))}
	return f
}

// Release returns the frame's memory. The frame must not be used afterwards.
func (f *Frame) Release() { frames.Put(f) }

// Entries returns the number of appends and revokes in the frame.
func (f *Frame) Entries() int { return f.entries }

// Fits reports whether an entry with n bytes of data can be added.
func (f *Frame) Fits(topic string, n int64) bool {
	return int64(len(f.buf)+entryOverheadMax+len(topic))+n <= int64(f.limit)
}

// Append adds an entry of n bytes, which the read callback fills in. If the callback fails, the
// frame is unchanged. The entry must fit.
func (f *Frame) Append(to Target, n int, read func([]byte) error) error {
	before := *f
	f.begin(kindAppend, to.Partition, to.TopicID)
	for _, v := range [...]int64{to.Base, to.Position, int64(n)} {
		f.buf = binary.AppendUvarint(f.buf, uint64(v))
	}
	f.buf = f.buf[:len(f.buf)+n]
	err := read(f.buf[len(f.buf)-n:])
	if err != nil {
		*f = before
	}
	return err
}

// Revoke adds an entry that cancels the partition's earlier entries. The entry must fit.
func (f *Frame) Revoke(p Partition) { f.begin(kindRevoke, p, [16]byte{}) }

func (f *Frame) begin(kind byte, p Partition, id [16]byte) {
	if f.entries == 0 || p.Topic != f.topic || id != f.topicID {
		f.buf = append(append(f.buf, kindTopic), id[:]...)
		f.buf = append(binary.AppendUvarint(f.buf, uint64(len(p.Topic))), p.Topic...)
		f.topic, f.topicID = p.Topic, id
	}
	f.buf = binary.AppendUvarint(append(f.buf, kind), uint64(p.Partition))
	f.entries++
}

// seal completes the header, and returns the frame with its padding.
func (f *Frame) seal(salt uint64, block, previous uint32) []byte {
	b := f.buf
	binary.BigEndian.PutUint64(b[atSalt:], salt)
	binary.BigEndian.PutUint32(b[atBlock:], block)
	binary.BigEndian.PutUint32(b[atLength:], uint32(len(b)))
	binary.BigEndian.PutUint32(b[atPrevious:], previous)
	binary.BigEndian.PutUint32(b[atSecondSum:], crc32.ChecksumIEEE(b[atSalt:]))
	binary.BigEndian.PutUint32(b, bitflip.Checksum(b[atSecondSum:]))
	padded := b[:blocksOf(len(b))*BlockBytes]
	clear(padded[len(b):])
	return padded
}

func blocksOf(bytes int) uint32 { return uint32((bytes + BlockBytes - 1) / BlockBytes) }

// checkFrame verifies a frame without its padding, and corrects a single flipped bit in place.
func checkFrame(b []byte) (ok, corrected bool) {
	sum := binary.BigEndian.Uint32(b)
	if bitflip.Checksum(b[atSecondSum:]) == sum {
		return true, false
	}
	ok = bitflip.Correct(b[atSecondSum:], sum) && crc32.ChecksumIEEE(b[atSalt:]) == binary.BigEndian.Uint32(b[atSecondSum:])
	return ok, ok
}

// entry is a decoded append or revoke. A revoke has no data.
type entry struct {
	Target
	data   []byte
	revoke bool
}

// eachEntry decodes the entries of a frame. The data of an entry is part of b.
func eachEntry(b []byte, visit func(entry) error) error {
	d := decoder{b: b}
	var e entry
	for named := false; len(d.b) > 0; named = true {
		kind := d.bytes(1)[0]
		if kind == kindTopic {
			copy(e.TopicID[:], d.bytes(16))
			e.Topic = string(d.bytes(d.number(math.MaxUint8)))
			continue
		}
		e.Partition.Partition = int32(d.number(math.MaxInt32))
		e.Base, e.Position, e.data, e.revoke = 0, 0, nil, kind == kindRevoke
		if kind == kindAppend {
			e.Base, e.Position = d.number(math.MaxInt64), d.number(math.MaxInt32)
			e.data = d.bytes(d.number(FrameBytesMax))
		}
		if d.failed || !named || kind != kindAppend && kind != kindRevoke {
			return errEntry
		}
		if err := visit(e); err != nil {
			return err
		}
	}
	if d.failed {
		return errEntry
	}
	return nil
}

// decoder reads fields. After the first failure it is empty, and returns zero values.
type decoder struct {
	b      []byte
	failed bool
}

func (d *decoder) number(most uint64) int64 {
	v, n := binary.Uvarint(d.b)
	if n <= 0 || v > most {
		d.b, d.failed = nil, true
		return 0
	}
	d.b = d.b[n:]
	return int64(v)
}

func (d *decoder) bytes(n int64) []byte {
	if n > int64(len(d.b)) {
		d.b, d.failed = nil, true
		return nil
	}
	b := d.b[:n]
	d.b = d.b[n:]
	return b
}
