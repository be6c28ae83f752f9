package logrepair

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"slices"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/bitflip"
	"cairn/engine/storage/seglog"
)

// hole describes a damaged region of a segment, and where its replacement batches come from.
type hole struct {
	seglog.Piece
	epoch int32 // the leader epoch that its last batch most likely had
	// producer is the producer id in the region's first batch header. It may itself be corrupt.
	producer int64
	// restored is the batch that was reconstructed from the damaged bytes themselves, or nil.
	restored []byte
	sources  []int32 // replicas that have the region's batches, or have removed them by compaction
	bytes    int64   // total size of the batches that those replicas have
	missing  []missing
	// noMarker means that the damaged region is known not to have held a transaction marker.
	noMarker bool
	// startsDifferently is set if the first replacement batch from the other replicas is not the
	// batch with which the damaged region starts.
	startsDifferently bool
	sharesNext        map[int32]bool // results of sharesNextBatch, by replica
	undecided         error          // a read that has kept sharesNextBatch from a result
}

// Positions in a batch header: see package batch.
const (
	lengthPosition   = 8
	epochPosition    = 12
	magicPosition    = 16
	crcPosition      = 17
	producerPosition = 43
)

const (
	// markerSize is the length in bytes of a batch with a transaction marker.
	markerSize = 78
	// restoreBytesMax is the size of the largest damaged region that is read into memory.
	restoreBytesMax = 16 << 20
	// correctBytesMax is the size of the largest batch in which a flipped bit is corrected. At this
	// size, other damage is mistaken for a single flipped bit once in 30,000 cases.
	correctBytesMax = 16 << 10
)

// resolve determines where the replacement batches for a damaged region will come from. It writes
// nothing.
func (r *repair) resolve(p seglog.Piece, file io.ReaderAt) (*hole, error) {
	var raw []byte
	if p.Size >= batch.HeaderSize && p.Size <= restoreBytesMax {
		raw = make([]byte, p.Size)
		if _, err := file.ReadAt(raw, p.Position); err != nil {
			raw = nil // the file has shrunk since it was scanned
		}
	}
	h := &hole{Piece: p, epoch: likelyEpoch(p, r.salvage.EpochFor(p.To-1), raw), sharesNext: map[int32]bool{}}
	f := r.filling(h)
	f.onBatch = func(whole []byte) error {
		if h.bytes == 0 && raw != nil {
			// Compare the base offsets and the CRCs. One match is enough to identify the batch,
			// because the other field may be the damaged part.
			same := func(from, to int) bool { return bytes.Equal(whole[from:to], raw[from:to]) }
			h.startsDifferently = !same(0, lengthPosition) && !same(crcPosition, batch.ChecksumStart)
		}
		h.bytes += int64(len(whole))
		return nil
	}
	f.onMissing = func(m missing) error { h.missing = append(h.missing, m); return nil }
	if err := f.run(); err != nil {
		return h, err
	}
	if h.undecided != nil && len(h.missing) > 0 && !r.AcceptLoss {
		return h, fmt.Errorf("%w: %s", errChanged, h.undecided.Error()) // not wrapped: it is no local error
	}
	h.sources = f.accounted
	// The whole segment is missing, and the other replicas have batches that cannot be matched to
	// it: its leader epoch is unknown, or it starts in the middle of one of their batches. Give up
	// on repairing in place rather than declare those records lost.
	if p.Size == 0 && f.misfits && len(h.missing) > 0 && !r.AcceptLoss {
		return h, fmt.Errorf("%w: the segment from offset %d is missing, and the other replicas' batches cannot be matched to it", ErrNotRepairable, p.From)
	}
	if len(h.missing) > 0 || r.Config.Compact && h.compactedDifferently() {
		// Try to restore the batch from its own bytes. A flipped bit in the records is corrected
		// only for an internal topic, or if a replica that may have a copy has missed tombstones.
		// Waiting for such a replica would never end, because it cannot catch up past the damage.
		outdated := slices.ContainsFunc(h.missing, func(m missing) bool { return len(m.outdated) > 0 })
		h.examine(raw, r.Internal || outdated, r.salvage.EpochFor)
	}
	return h, nil
}

// likelyEpoch estimates the leader epoch of a damaged region. In order of preference, it uses:
//
//  1. the leader epoch checkpoint;
//  2. the epoch of the neighbouring batches, if they agree;
//  3. the epoch in the damaged header, if it lies between the neighbours' epochs;
//  4. the epoch of the preceding batch.
func likelyEpoch(p seglog.Piece, known int32, raw []byte) int32 {
	if known >= 0 {
		return known
	}
	if raw != nil && p.EpochMin != p.EpochMax {
		stated := int32(binary.BigEndian.Uint32(raw[epochPosition:]))
		for bit := 32; bit >= 0; bit-- { // try the stated epoch, then clear each bit in turn
			if e := stated &^ (1 << bit); max(p.EpochMin, 0) <= e && e <= p.EpochMax {
				return e
			}
		}
	}
	if p.EpochMin < 0 && p.EpochMax < math.MaxInt32 {
		return p.EpochMax
	}
	return max(p.EpochMin, 0)
}

// examine tries to parse the damaged bytes as a single batch. It restores the batch if the CRC
// matches. It also corrects a single flipped bit in a transaction marker or, if correctRecords is
// set, in any batch. It modifies raw.
func (h *hole) examine(raw []byte, correctRecords bool, epochFor func(offset int64) int32) {
	h.noMarker = h.Size > 0 && h.Size < markerSize
	if raw == nil {
		return
	}
	h.producer = int64(binary.BigEndian.Uint64(raw[producerPosition:]))
	statedSize := batch.PrefixSize + int64(binary.BigEndian.Uint32(raw[lengthPosition:]))
	binary.BigEndian.PutUint32(raw[lengthPosition:], uint32(len(raw)-batch.PrefixSize))
	raw[magicPosition] = batch.Magic
	statedBase := int64(binary.BigEndian.Uint64(raw))
	batch.Stamp(raw, h.From, h.epoch)
	stored := binary.BigEndian.Uint32(raw[crcPosition:])
	intact := batch.Checksum(raw) == stored
	corrected := !intact && len(raw) <= correctBytesMax && bitflip.Correct(raw[batch.ChecksumStart:], stored)
	head, err := batch.Parse(raw)
	if err != nil {
		return
	}
	if one := corrected || statedSize == h.Size && h.Size != markerSize; one && !head.Attributes.Control() {
		h.noMarker = true
	}
	if !intact && !(corrected && (correctRecords || head.Attributes.Control())) {
		return
	}
	if base, ok := baseOffset(statedBase, int64(head.LastOffsetDelta)+1, span{h.From, h.To}); ok {
		// Use the leader epoch of the batch's own last offset. The epoch at the end of the damaged
		// region may be later, if compaction has left a gap after the batch.
		epoch := epochFor(base + int64(head.LastOffsetDelta))
		if epoch < 0 {
			epoch = h.epoch
		}
		batch.Stamp(raw, base, epoch)
		binary.BigEndian.PutUint32(raw[crcPosition:], batch.Checksum(raw))
		h.restored, h.missing = raw, nil
	}
}

// baseOffset determines the base offset of a restored batch, which must lie within the given offset
// range. It uses the first of these that applies:
//
//  1. the start of the range, if the batch fills the range exactly;
//  2. the base offset stated in the header, if the batch then fits the range;
//  3. an offset that differs from the stated offset by one bit, if exactly one such offset fits.
func baseOffset(stated, offsets int64, in span) (int64, bool) {
	fits := func(base int64) bool { return base >= in.from && base <= in.to-offsets }
	switch {
	case in.to-in.from == offsets:
		return in.from, true
	case fits(stated):
		return stated, true
	}
	var positions []int64
	for bit := range 64 {
		if base := stated ^ 1<<bit; fits(base) {
			positions = append(positions, base)
		}
	}
	if len(positions) != 1 {
		return 0, false
	}
	return positions[0], true
}
