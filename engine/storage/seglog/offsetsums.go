package seglog

import (
	"encoding/binary"
	"errors"
	"fmt"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/bitflip"
	"cairn/platform/vfs"
)

// offsetSums holds checksums of the base offsets in a compacted segment. They are needed because
// the batch CRC does not cover the base offset, and compaction leaves gaps, so the base offset
// cannot be derived from the previous batch either.
//
// There are two sums: a plain sum, and a sum weighted by batch number. If the base offset of the
// nth batch is wrong by d, they are wrong by d and by n*d, which identifies the batch.
type offsetSums struct {
	batches  uint64
	crcs     uint64 // sum of the batch CRCs; with the batch count, it identifies the segment's contents
	plain    uint64
	weighted uint64
}

// offsetSumsSize is the length of an .offsetsum file: the four sums and their CRC-32C.
const offsetSumsSize = 4*8 + 4

func (s *offsetSums) add(h *batch.Header) {
	s.batches++
	s.crcs += uint64(h.CRC)
	s.plain += uint64(h.BaseOffset)
	s.weighted += s.batches * uint64(h.BaseOffset)
}

func (s offsetSums) encode() []byte {
	b := make([]byte, 0, offsetSumsSize)
	for _, sum := range [...]uint64{s.batches, s.crcs, s.plain, s.weighted} {
		b = binary.BigEndian.AppendUint64(b, sum)
	}
	return binary.BigEndian.AppendUint32(b, bitflip.Checksum(b))
}

// storedSums reads a segment's .offsetsum file; ok is false if there is none. It returns ErrCorrupt
// if the file is damaged.
func (f *segmentFiles) storedSums() (s offsetSums, ok bool, err error) {
	name := f.name(suffixOffsetSum)
	b, err := readFile(f.dir.fs, name, offsetSumsSize)
	if errors.Is(err, vfs.ErrNotExist) {
		return s, false, nil
	}
	if err != nil {
		return s, false, err
	}
	if len(b) != offsetSumsSize || bitflip.Checksum(b[:32]) != binary.BigEndian.Uint32(b[32:]) {
		return s, false, &CorruptionError{name, 0, errors.New("checksum mismatch")}
	}
	at := func(i int) uint64 { return binary.BigEndian.Uint64(b[8*i:]) }
	return offsetSums{at(0), at(1), at(2), at(3)}, true, nil
}

// describes reports whether the stored sums s and the recomputed sums cover the same batches. They
// can differ if a truncation, a repair or an older release changed the segment after the .offsetsum
// file was written.
func (s offsetSums) describes(found offsetSums) bool {
	return s.batches == found.batches && s.crcs == found.crcs
}

// checkSums compares the base offset checksums stored for a sealed segment with the checksums that
// q has computed. The caller must have passed every batch of the segment to q.check.
func (v View) checkSums(s *segment, q *sequence) error {
	stored, ok, err := s.files.storedSums()
	var damage *CorruptionError
	switch {
	case s.files.gone.Load():
		return ErrOutOfRange
	case errors.As(err, &damage):
		return v.corrupt(damage.File, damage.Position, damage.Err)
	case err != nil:
		return v.readError(s, 0, err)
	case ok && stored.describes(q.sums) && stored != q.sums:
		return v.corrupt(s.files.logName, 0, fmt.Errorf("the base offsets do not match their checksum in the %s file", suffixOffsetSum))
	}
	return nil
}

// readSumsBytesMax is the size of the largest segment whose base offsets a read compares with their
// checksums. That takes a pass over all headers, which would delay a fetch from a larger segment.
const readSumsBytesMax = 4 << 20

// checkBaseOffsets compares the base offsets of a compacted segment with their checksums, once per
// retention check. Without it, a read could return a batch that a flipped bit has moved into a gap.
func (v View) checkBaseOffsets(s *segment) error {
	if s == v.segs[len(v.segs)-1] || !v.mayHaveGaps(s) || s.size > readSumsBytesMax || s.files.summed.Load() {
		return nil
	}
	if _, ok, cause := s.files.storedSums(); !ok {
		s.files.summed.Store(cause == nil)
		return nil // the scrub reports checksums that are themselves corrupt
	}
	h, err := s.files.open(suffixLog)
	if err != nil {
		return v.readError(s, 0, err)
	}
	found, _ := sumsOf(h.File(), s.size) // checkSums ignores incomplete sums
	h.Release()
	err = v.checkSums(s, &sequence{sums: found})
	s.files.summed.Store(err == nil)
	return err
}

// restoreBaseOffset uses the segment's .offsetsum file to find and correct a single wrong base
// offset. If that file is itself corrupt, it is rewritten instead. Nothing else is repaired. The
// log must be closed.
func (f *segmentFiles) restoreBaseOffset(size int64) error {
	stored, ok, err := f.storedSums()
	damaged := errors.Is(err, ErrCorrupt)
	if !ok && !damaged {
		return err
	}
	h, err := f.open(suffixLog)
	if err != nil {
		return err
	}
	defer h.Release()
	found, complete := sumsOf(h.File(), size)
	if !complete {
		return nil
	}
	if damaged {
		return writeFile(f.dir.fs, f.name(suffixOffsetSum), found.encode())
	}
	off, number := found.plain-stored.plain, uint64(0)
	if !stored.describes(found) || off == 0 {
		return nil
	}
	// Each match is a batch's position and its corrected base offset. An error in a high bit can
	// match several batches.
	var matches [][2]int64
	walkHeaders(h.File(), size, func(r *batchReader) bool {
		number++
		if base := r.h.BaseOffset - int64(off); number*off == found.weighted-stored.weighted && base >= 0 {
			matches = append(matches, [2]int64{r.pos, base})
		}
		return len(matches) < 2
	})
	if len(matches) != 1 {
		// The checksums do not identify a single wrong batch. Remove the checksum file, or every
		// later check of the segment would fail.
		return f.dir.fs.Remove(f.name(suffixOffsetSum))
	}
	if _, err := h.File().WriteAt(binary.BigEndian.AppendUint64(nil, uint64(matches[0][1])), matches[0][0]); err != nil {
		return err
	}
	return synced(h.File().Sync())
}

// refreshSums rewrites the segment's .offsetsum file if a repair has changed only base offsets.
// The file may have been rebuilt from the wrong offsets, if it was corrupt together with them. It
// would then make restoreBaseOffset undo the repair. The log must be closed.
func (f *segmentFiles) refreshSums() error {
	stored, ok, err := f.storedSums()
	if !ok {
		if errors.Is(err, ErrCorrupt) {
			return nil // the next verification of the segment reports it
		}
		return err
	}
	h, err := f.open(suffixLog)
	if err != nil {
		return err
	}
	defer h.Release()
	size, err := h.File().Size()
	if err != nil {
		return err
	}
	if found, complete := sumsOf(h.File(), size); complete && stored.describes(found) && stored != found {
		return writeFile(f.dir.fs, f.name(suffixOffsetSum), found.encode())
	}
	return nil
}

// sumsOf computes the sums of a segment file. complete is false if a header cannot be read.
func sumsOf(file vfs.File, size int64) (sums offsetSums, complete bool) {
	complete = walkHeaders(file, size, func(r *batchReader) bool { sums.add(&r.h); return true })
	return sums, complete
}

// walkHeaders calls visit for each batch until visit returns false. It returns false if a header
// cannot be read.
func walkHeaders(file vfs.File, size int64, visit func(r *batchReader) bool) bool {
	r := newBatchReader(tolerant{File: file}, 0, size, make([]byte, scanSize))
	for {
		if ok, err := r.next(); err != nil || !ok || !visit(&r) {
			return err == nil
		}
	}
}
