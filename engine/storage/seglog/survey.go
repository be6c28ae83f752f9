package seglog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"math/bits"
	"slices"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/bitflip"
	"cairn/platform/vfs"
)

// Piece is a byte range of a segment file: either one verified batch, or a corrupt range (a hole)
// that covers all the data between two verified batches.
type Piece struct {
	// byte range in the file; Size is 0 for data missing from the end of a truncated file
	Position, Size int64
	// From and To are the offsets of the batch, or the offsets that the corrupt range may have
	// held. To is exclusive.
	From, To int64
	// Header is the batch header. It is set only for a verified batch, and with WrongEpoch.
	Header batch.Header
	// WrongEpoch marks a corrupt range that is a single batch whose only fault is its leader epoch.
	WrongEpoch bool
	// Damage is nil for a verified batch. For a corrupt range it is the error found at the first
	// byte.
	Damage error
	// EpochMin and EpochMax are the leader epochs of the batches before and after a corrupt range.
	// If the segment has no such batch, the field is only a bound, at worst -1 or math.MaxInt32.
	EpochMin, EpochMax int32
	// Torn marks a corrupt range that was probably left by an interrupted write: it is beyond the
	// recovery point and is not a single flipped bit. No Piece follows it, and recovery truncates
	// the log there.
	Torn bool
}

// survey scans a segment file, and continues past corruption.
type survey struct {
	file        vfs.File
	size        int64
	buf         []byte
	base        int64
	end         int64 // offset after the segment; math.MaxInt64 if it is not known
	point       int64 // the offset below which the log was durable
	emptied     bool  // the segment has lost all its batches and is being repaired
	endsEarly   bool  // the segment may validly end before the next begins, as after compaction
	gapsBelow   int64 // in the last segment of a closed log, gaps can begin only below this offset
	offsets     offsetCursor
	epochs      epochs
	epochsEnd   int64 // offset up to which the epochs field is complete
	epochsBelow int32 // Config.EpochsBelow
	epochBefore int32 // the epoch of the batch before the segment, if known; it may be corrupt too
	// epochsWrong is set once two consecutive batches agree with each other but contradict the
	// leader-epoch checkpoint.
	epochsWrong bool

	position int64
	next     int64 // offset after the last verified batch
	epoch    int32 // leader epoch of the last verified batch
}

// survey returns a survey that starts at position, which must be the start of a batch.
func (v View) survey(s *segment, f vfs.File, position int64) *survey {
	size, end := v.extent(s)
	return &survey{
		file: tolerant{File: f}, size: size, buf: make([]byte, scanSize), base: s.base, end: end, point: max(v.durable, v.settled), endsEarly: v.mayEndEarly(s), emptied: v.emptied(s),
		epochs: v.epochs, epochsEnd: v.settled, epochsBelow: v.epochsBelow, gapsBelow: v.gapsBelow, position: position, next: s.base, epoch: -1,
		offsets: s.files.offsetCursor(),
	}
}

// each calls visit for each verified batch and each corrupt range in order, until visit returns
// false.
func (s *survey) each(visit func(Piece) bool) {
	r := newBatchReader(s.file, 0, s.size, s.buf)
	for s.position < s.size {
		p := s.examine(&r, s.position)
		if p.Damage != nil {
			p = s.hole(&r, p)
		} else {
			s.epoch = p.Header.LeaderEpoch
		}
		s.position, s.next = p.Position+p.Size, p.To
		if !visit(p) || p.Torn {
			return
		}
	}
	if must := s.mustReach(); s.next < must {
		visit(Piece{
			Position: s.size, From: s.next, To: must, EpochMin: s.epoch, EpochMax: math.MaxInt32, Torn: s.next >= s.point && !s.emptied,
			Damage: fmt.Errorf("%w: the segment ends at offset %d instead of %d", errDamaged, s.next, must),
		})
	}
}

// mustReach returns the lowest valid end offset of the segment.
func (s *survey) mustReach() int64 {
	switch {
	case s.end == math.MaxInt64:
		return s.point
	case s.endsEarly:
		return 0
	}
	return s.end
}

// examine verifies the batch at a position.
func (s *survey) examine(r *batchReader, position int64) Piece {
	r.pos, r.size = position, 0
	_, err := r.next()
	if err == nil {
		err = r.verify()
	}
	if err == nil {
		err = s.checkHeader(&r.h, r.pos+r.size)
	}
	if errors.Is(err, errWrongEpoch) {
		return Piece{Position: position, Damage: err, Header: r.h, WrongEpoch: true}
	}
	if err != nil {
		return Piece{Position: position, Damage: err}
	}
	return Piece{Position: position, Size: r.size, From: r.h.BaseOffset, To: r.h.NextOffset(), Header: r.h}
}

var errWrongEpoch = errors.New("unexpected leader epoch")

// checkHeader checks the base offset and the leader epoch of a batch against the neighbouring
// batches. If two batches overlap, the first counts as corrupt only if there is an offset gap
// before it.
func (s *survey) checkHeader(h *batch.Header, after int64) error {
	confirmed, err := s.offsets.check(h, after-int64(h.Size()))
	if errors.Is(err, errDamaged) { // if the rows cannot be read, the neighbours decide
		return err
	}
	gap, afterHole := h.BaseOffset > s.next && !confirmed, after-int64(h.Size()) > s.position
	var following batch.Header
	follows := false
	want := s.epochs.at(h.LastOffset())
	if h.LastOffset() >= s.epochsEnd || s.epochsWrong {
		want = -1
	}
	if gap || h.LeaderEpoch != want && h.LeaderEpoch != s.epoch || want >= 0 && h.LeaderEpoch != want {
		following, follows = s.headerAt(after)
	}
	switch {
	case h.BaseOffset < s.next || h.NextOffset() > s.end || h.LastOffset()-s.base > math.MaxInt32,
		gap && follows && following.BaseOffset >= s.next && following.BaseOffset < h.NextOffset() && !s.movedDown(&following, h.NextOffset(), after),
		s.end == math.MaxInt64 && !follows && !confirmed && movedUp(h, s.next, s.point, s.next < s.gapsBelow || afterHole):
		return fmt.Errorf("%w: a batch at offset %d cannot follow offset %d", errDamaged, h.BaseOffset, s.next)
	case want >= 0 && h.LeaderEpoch != want && follows && following.LeaderEpoch == h.LeaderEpoch && s.epochs.at(following.LastOffset()) != h.LeaderEpoch:
		s.epochsWrong = true
	case want >= 0 && h.LeaderEpoch != want,
		want < 0 && h.LeaderEpoch < s.epoch,
		want < 0 && !follows && epochRaised(h.LeaderEpoch, s.epoch, s.epochsBelow),
		want < 0 && follows && s.standsOut(h, &following, after):
		return fmt.Errorf("%w: the batch at offset %d has %w %d", errDamaged, h.BaseOffset, errWrongEpoch, h.LeaderEpoch)
	}
	return nil
}

// movedDown reports whether batch h, at a file position, is the first after the log's last gap and
// belongs at offset next. The batch before it is then intact, although the two overlap.
func (s *survey) movedDown(h *batch.Header, next, position int64) bool {
	if next != s.gapsBelow || bits.OnesCount64(uint64(h.BaseOffset^next)) != 1 {
		return false
	}
	end := s.end
	if following, ok := s.headerAt(position + int64(h.Size())); ok {
		end = following.BaseOffset
	}
	return end == next+int64(h.LastOffsetDelta)+1 || end == math.MaxInt64 && h.NextOffset() != s.point
}

// standsOut handles a leader epoch that decreases from batch h to the following batch, which means
// that one of the two is corrupt. It returns true if h is the corrupt batch. That is assumed unless
// the following batch is also below the batch before h, or the third batch has an epoch as high as
// h's again.
func (s *survey) standsOut(h, following *batch.Header, after int64) bool {
	before := s.epoch
	if before < 0 && s.epochBefore <= h.LeaderEpoch {
		before = s.epochBefore
	}
	if following.LeaderEpoch < max(before, 0) || following.LeaderEpoch >= h.LeaderEpoch {
		return false
	}
	third, ok := s.headerAt(after + int64(following.Size()))
	return !ok || third.LeaderEpoch < h.LeaderEpoch
}

// epochRaised reports whether a leader epoch is impossibly high, and a single flipped bit explains
// that. A valid epoch is at least the previous batch's epoch (the second argument), and less than
// the upper bound (the third argument).
func epochRaised(epoch, before, below int32) bool {
	for bit := 0; bit < 31 && below > 0 && epoch >= below; bit++ {
		if e := epoch &^ (1 << bit); before <= e && e < below {
			return true
		}
	}
	return false
}

// movedUp reports whether corruption has raised the base offset of a log's last batch above the
// expected offset (the second argument). There is no later batch to compare with, so movedUp looks
// for two signs:
//
//   - The recovery point lies after the expected offset but before the batch's end. It should lie
//     between batches.
//   - No gap can begin at the expected offset, and the base offset differs from it by one bit.
func movedUp(h *batch.Header, next, point int64, gaps bool) bool {
	return h.BaseOffset > next && (next < point && point < h.NextOffset() || !gaps && bits.OnesCount64(uint64(h.BaseOffset^next)) == 1)
}

func (s *survey) headerAt(position int64) (batch.Header, bool) {
	var b [batch.HeaderSize]byte
	if position+batch.HeaderSize > s.size || readFull(s.file, b[:], position) != nil {
		return batch.Header{}, false
	}
	h, err := batch.Parse(b[:])
	return h, err == nil
}

// hole extends the corrupt range that starts at p up to the next verified batch.
func (s *survey) hole(r *batchReader, p Piece) Piece {
	p.From, p.To, p.Size, p.EpochMin, p.EpochMax = s.next, s.end, s.size-p.Position, s.epoch, math.MaxInt32
	if s.epochsBelow > max(s.epoch, 0) {
		p.EpochMax = s.epochsBelow - 1
	}
	first, flipped := flippedBatch(s.file, p.Position, s.size)
	if p.Torn = p.From >= s.point && (!flipped || tornOffset(s.file, p.Position, p.From)); p.Torn {
		return p
	}
	for at := s.skip(r, p.Position); at < s.size; at = s.skip(r, at) {
		if good := s.examine(r, at); good.Damage == nil {
			p.To, p.Size, p.EpochMax = good.From, at-p.Position, good.Header.LeaderEpoch
			return p
		}
		if p.WrongEpoch { // its records are intact, so it must not be lost with the next batch
			p.To, p.Size = p.Header.NextOffset(), int64(p.Header.Size())
			return p
		}
	}
	if s.end == math.MaxInt64 {
		p.To = max(p.From, s.point)
		if to := max(p.From, first.BaseOffset) + int64(first.LastOffsetDelta) + 1; flipped && to >= p.To {
			p.To, p.Size = to, int64(first.Size())
		}
	}
	return p
}

// skip returns the next file position after a corrupt batch at which a batch may start. It uses the
// corrupt batch's length if that is plausible. Searching byte by byte is the last resort, because a
// record's value may itself contain something that looks like a batch.
func (s *survey) skip(r *batchReader, position int64) int64 {
	if h, ok := flippedBatch(s.file, position, s.size); ok {
		return position + int64(h.Size())
	}
	if h, ok := s.headerAt(position); ok {
		after := position + int64(h.Size())
		if _, follows := s.headerAt(after); follows || after == s.size {
			return after
		}
	}
	for r.pos = position + 1; r.pos+batch.HeaderSize <= s.size; r.pos++ {
		b, err := r.bytes(batch.HeaderSize)
		if err != nil {
			break
		}
		if b[magicPosition] != batch.Magic {
			continue
		}
		if h, err := batch.Parse(b); err == nil && h.BaseOffset >= s.next && h.NextOffset() <= s.end && r.pos+int64(h.Size()) <= s.size {
			return r.pos
		}
	}
	return s.size
}

// Positions in a batch header: see package batch.
const (
	lengthPosition = 8
	epochPosition  = 12
	magicPosition  = 16
	crcPosition    = 17
)

// flippedBytesMax is the size of the largest batch in which flippedBatch looks for a flipped bit.
const flippedBytesMax = 16 << 20

// flippedBatch reports whether the bytes at a position are a complete batch that has only one
// flipped bit, or is corrupt only outside the range that the CRC covers. This distinguishes bit rot
// from a torn write, which changes whole sectors.
//
// In the returned header, the length and the fields covered by the CRC are corrected. The base
// offset is set to 0 if the corruption may be in the base offset itself.
func flippedBatch(f vfs.File, position, size int64) (batch.Header, bool) {
	head := make([]byte, batch.HeaderSize)
	if readFull(f, head, position) != nil {
		return batch.Header{}, false
	}
	stated, stored := binary.BigEndian.Uint32(head[lengthPosition:]), binary.BigEndian.Uint32(head[crcPosition:])
	lengths := []uint32{stated}
	for bit := range 32 {
		lengths = append(lengths, stated^1<<bit)
	}
	slices.Sort(lengths)
	r := newBatchReader(f, position+batch.ChecksumStart, size, make([]byte, scanSize))
	crc := uint32(0)
	for _, length := range lengths {
		end := position + batch.PrefixSize + int64(length)
		if end < position+batch.HeaderSize || end > min(size, position+flippedBytesMax) {
			continue
		}
		for r.pos < end {
			b, err := r.piece(end)
			if err != nil {
				return batch.Header{}, false
			}
			crc, r.pos = batch.UpdateChecksum(crc, b), r.pos+int64(len(b))
		}
		if crc != stored {
			if length != stated {
				continue
			}
			at, mask, ok := bitflip.Locate(crc, stored, end-position-batch.ChecksumStart)
			if !ok {
				continue
			}
			if at != bitflip.InChecksum && at+batch.ChecksumStart < batch.HeaderSize {
				head[at+batch.ChecksumStart] ^= mask
			}
		}
		// If the bytes before an intact CRC are all zero, their sector was never written: this is a
		// torn write.
		if bytes.Equal(head[:magicPosition+1], make([]byte, magicPosition+1)) {
			break
		}
		if crc == stored && length == stated && head[magicPosition] == batch.Magic {
			batch.Stamp(head, 0, 0)
		}
		binary.BigEndian.PutUint32(head[lengthPosition:], length)
		head[magicPosition] = batch.Magic
		h, err := batch.Parse(head)
		return h, err == nil
	}
	return batch.Header{}, false
}

// sectorBytes is the smallest unit that a device writes atomically.
const sectorBytes = 512

// tornOffset reports whether the batch at a position has lost the start of its header, because that
// lies at the end of a sector which was never written. The CRC does not cover those bytes, so it may
// be intact. The last argument is the expected base offset. A difference of one bit does not count.
func tornOffset(f vfs.File, position, next int64) bool {
	var head [magicPosition]byte
	lost := sectorBytes - position%sectorBytes
	if lost > magicPosition || readFull(f, head[:], position) != nil {
		return false
	}
	left := uint64(next) & (math.MaxUint64 >> (8 * lost))
	return bytes.Count(head[:lost], []byte{0}) == int(lost) && binary.BigEndian.Uint64(head[:]) == left && bits.OnesCount64(uint64(next)^left) > 1
}

// tolerant is a file that returns zeros for blocks that the device cannot read. A bad sector then
// appears as repairable corruption in one file, instead of failing the whole log directory.
type tolerant struct{ vfs.File }

// readAttempts is how many times the read of a block is attempted before it counts as unreadable.
const readAttempts = 3

func (t tolerant) ReadAt(p []byte, at int64) (int, error) {
	n, err := t.File.ReadAt(p, at)
	for failures := 0; n < len(p) && err != nil && !errors.Is(err, io.EOF); {
		block := p[n:min(len(p), n+chunkSize-int((at+int64(n))%chunkSize))]
		got, blockErr := t.File.ReadAt(block, at+int64(n))
		switch failures++; {
		case got == len(block):
			n, failures = n+got, 0
		case errors.Is(blockErr, io.EOF):
			return n + got, blockErr
		case failures == readAttempts:
			clear(block)
			n, failures = n+len(block), 0
		}
	}
	if n == len(p) {
		return n, nil
	}
	return n, err
}
