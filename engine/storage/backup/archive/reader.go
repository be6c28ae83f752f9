package archive

import (
	"encoding/binary"
	"fmt"
	"io"
	"strings"

	"cairn/engine/kafka/batch"
)

// Reader reads and validates a backup. Call Tree at most once, and then Next until it returns
// io.EOF. Only that io.EOF proves that the backup is complete.
type Reader struct {
	// Manifest is valid after Open. Next raises its log start offsets as the backup directs.
	Manifest *Manifest
	// Records counts the records read so far, except those before their partition's log start
	// offset.
	Records int64
	// Notes holds the node's remarks about the backup, once Next has returned io.EOF.
	Notes []string

	frames   frameReader
	tree     []byte // unread part of the current frame of the znodes
	pending  bool   // the current frame follows the znodes and has not been processed
	pastTree bool
	err      error // returned by all further calls

	at   Partition // the partition of the last records
	next int64     // the offset after those records
	// earlier is the part of Records that is in the partitions before the current one.
	earlier int64
	// offsets is the number of offsets in the manifest, and passed the number in the partitions
	// before the current one.
	offsets, passed int64
}

// Open reads a backup's manifest. bytesMax limits the size of the manifest and of each frame.
// Errors wrap ErrDamaged, ErrEncrypted, ErrTooLarge or ErrVersion, or come from r.
func Open(r io.Reader, bytesMax int64) (*Reader, error) {
	in := &Reader{frames: frameReader{r: r, bytesMax: bytesMax}}
	magic := make([]byte, len(Magic))
	switch err := in.frames.read(magic); {
	case err != nil:
		return nil, err
	case string(magic) == "age-encryption.org/"[:len(Magic)]:
		return nil, ErrEncrypted
	case !HasMagic(magic):
		return nil, fmt.Errorf("%w, or is not a full backup: it starts with %q", ErrDamaged, magic)
	case string(magic) != Magic && string(magic) != magicShares:
		return nil, ErrVersion
	}
	var err error
	if in.Manifest, err = readManifest(&in.frames); err != nil {
		return nil, err
	}
	if string(magic) != in.Manifest.magic() {
		return nil, fmt.Errorf("%w: its format version does not match its content", ErrDamaged)
	}
	in.tree = in.frames.payload
	for _, t := range in.Manifest.Topics {
		for _, p := range t.Partitions {
			in.offsets += p.End - p.Start
		}
	}
	return in, nil
}

// HasMagic reports whether b starts like an unencrypted full backup of any format version.
func HasMagic(b []byte) bool { return strings.HasPrefix(string(b), Magic[:len(Magic)-1]) }

// Tree returns a reader of the clients' znodes, in the format of package dump.
func (r *Reader) Tree() io.Reader { return treeReader{r} }

type treeReader struct{ in *Reader }

// Read implements io.Reader.
func (t treeReader) Read(p []byte) (int, error) {
	r := t.in
	for len(r.tree) == 0 {
		if r.pastTree {
			return 0, io.EOF
		}
		if r.err == nil {
			r.err = r.frames.next()
		}
		if r.err != nil {
			return 0, r.err
		}
		if r.frames.kind == kindTree {
			r.tree = r.frames.payload
		} else {
			r.pastTree, r.pending = true, true
		}
	}
	n := copy(p, r.tree)
	r.tree = r.tree[n:]
	return n, nil
}

// Next returns the next record batches and their partition. The batches are valid until the next
// call. Partitions come in the order of the manifest, and batches in ascending order of offset.
// Every batch has a correct CRC, has records, and belongs to no producer and no transaction.
func (r *Reader) Next() (p Partition, batches []byte, err error) {
	if !r.pastTree {
		_, r.err = io.Copy(io.Discard, r.Tree())
	}
	for r.err == nil && batches == nil {
		if !r.pending {
			if r.err = r.frames.next(); r.err != nil {
				break
			}
		}
		r.pending = false
		switch r.frames.kind {
		case kindRecords:
			batches, r.err = r.records()
		case kindStart:
			r.err = r.raiseStart()
		case kindEnd:
			r.err = r.end()
		default:
			r.err = r.frames.damaged("unexpected frame of type %q among the records", byte(r.frames.kind))
		}
	}
	return r.at, batches, r.err
}

// Progress estimates from the offsets how much of the records has been read, from 0 to 1.
func (r *Reader) Progress() float64 {
	if r.offsets == 0 || r.err == io.EOF {
		return 1
	}
	return float64(r.passed+max(r.next-r.Manifest.Range(r.at).Start, 0)) / float64(r.offsets)
}

// moveTo makes p the current partition, and returns its offsets.
func (r *Reader) moveTo(p Partition) (*Range, error) {
	offsets := r.Manifest.Range(p)
	if offsets == nil || p.before(r.at) {
		return nil, r.frames.damaged("partition %d of topic number %d is unknown or out of order", p.Index, p.Topic)
	}
	for r.at != p {
		passed := r.Manifest.Range(r.at)
		r.passed += passed.End - passed.Start
		r.earlier = r.Records
		if r.at.Index, r.next = r.at.Index+1, 0; r.Manifest.Range(r.at) == nil {
			r.at = Partition{Topic: r.at.Topic + 1}
		}
	}
	return offsets, nil
}

func (r *Reader) records() ([]byte, error) {
	const idBytes = 8
	b := r.frames.payload
	if len(b) <= idBytes {
		return nil, r.frames.damaged("a frame of records is empty")
	}
	offsets, err := r.moveTo(Partition{int32(binary.BigEndian.Uint32(b)), int32(binary.BigEndian.Uint32(b[4:]))})
	if err != nil {
		return nil, err
	}
	scan := batch.Scan(b[idBytes:])
	for scan.Next() {
		h := scan.Header()
		switch err := batch.VerifyCRC(scan.Bytes()); {
		case err != nil:
			return nil, r.badBatch(h.BaseOffset, err.Error())
		case h.BaseOffset < r.next || h.NextOffset() <= offsets.Start || h.NextOffset() > offsets.End:
			return nil, r.badBatch(h.BaseOffset, "the batch is out of order, or outside the partition's offsets")
		case h.Count == 0 || h.HasProducerID() || h.Attributes.Transactional() || h.Attributes.Control():
			return nil, r.badBatch(h.BaseOffset, "the batch is empty, or belongs to a producer or a transaction")
		}
		r.next = h.NextOffset()
		r.Records += CountFrom(h, scan.Bytes(), offsets.Start)
	}
	if scan.Err() != nil || scan.Tail() != 0 {
		return nil, r.badBatch(r.next, "the batch is incomplete, or its header is invalid")
	}
	return b[idBytes:], nil
}

// CountFrom returns the number of a batch's records at or after an offset. A backup stores whole
// batches, so a partition's first one may begin with deleted records.
func CountFrom(h *batch.Header, whole []byte, start int64) int64 {
	count := int64(h.Count)
	switch {
	case start <= h.BaseOffset:
		return count
	case count == h.NextOffset()-h.BaseOffset:
		return max(h.NextOffset()-start, 0)
	}
	// Compaction has left gaps. Records that cannot be decoded stay in the count.
	_ = new(batch.Streamer).Walk(h, whole, 0, func(record *batch.Record, _ int) error {
		if h.BaseOffset+int64(record.OffsetDelta) < start {
			count--
		}
		return nil
	})
	return count
}

func (r *Reader) badBatch(offset int64, problem string) error {
	return r.frames.damaged("partition %s-%d, offset %d: %s", r.Manifest.Topics[r.at.Topic].Name, r.at.Index, offset, problem)
}

func (r *Reader) raiseStart() error {
	var s logStart
	if err := r.frames.decode(&s); err != nil {
		return err
	}
	offsets, err := r.moveTo(s.Partition)
	if err != nil {
		return err
	}
	if s.Start < offsets.Start || s.Start > offsets.End {
		return r.frames.damaged("the log start offset %d is outside the partition's offsets", s.Start)
	}
	r.passed += s.Start - offsets.Start
	offsets.Start = s.Start
	if s.Start >= r.next {
		r.Records = r.earlier
	}
	return nil
}

// end processes the last frame. It returns io.EOF if the backup ends properly.
func (r *Reader) end() error {
	var t trailer
	if err := r.frames.decode(&t); err != nil {
		return err
	}
	if err := r.frames.end(); err != nil {
		return err
	}
	for _, note := range t.Notes {
		r.Notes = append(r.Notes, printable(note))
	}
	return io.EOF
}
