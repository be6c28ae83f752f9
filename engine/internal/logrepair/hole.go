package logrepair

import (
	"encoding/binary"
	"fmt"
	"io"
	"math"

	"cairn/engine/broker/batch"
	"cairn/engine/broker/seglog"
	"cairn/engine/internal/bitflip"
)

// hole is a damaged part of a segment, and how it is to be filled.
type hole struct {
	seglog.Piece
	epoch int32 // the leader epoch that its last batch most likely had
	// producer is the producer id in its first header, which may be garbage.
	producer int64
	// restored is the batch made from the hole's own bytes, if that is how it is filled.
	restored []byte
	sources  []int32 // replicas that have its batches, or have compacted them away
	bytes    int64   // of those batches
	missing  []missing
	// noMarker says that the hole is known not to have held a transaction marker.
	noMarker bool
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
	// restoreBytesMax bounds the holes that are read into memory.
	restoreBytesMax = 16 << 20
	// correctBytesMax bounds the batches of a coordinator in which a flipped bit is corrected. Other
	// damage passes for one flipped bit once in 30,000 cases at this size.
	correctBytesMax = 16 << 10
)

// resolve finds out, without writing anything, where the batches of a hole come from.
func (r *repair) resolve(p seglog.Piece, file io.ReaderAt) (*hole, error) {
	var raw []byte
	if p.Size >= batch.HeaderSize && p.Size <= restoreBytesMax {
		raw = make([]byte, p.Size)
		if _, err := file.ReadAt(raw, p.Position); err != nil {
			raw = nil // the file is shorter than it was
		}
	}
	h := &hole{Piece: p, epoch: likelyEpoch(p, r.salvage.EpochFor(p.To-1), raw)}
	f := r.filling(h)
	f.onBatch = func(whole []byte) error { h.bytes += int64(len(whole)); return nil }
	f.onMissing = func(m missing) error { h.missing = append(h.missing, m); return nil }
	if err := f.run(); err != nil {
		return h, err
	}
	h.sources = f.accounted
	// Without a known epoch, or from the middle of a batch, the other replicas' batches do not fit.
	if p.Size == 0 && f.misfits && len(h.missing) > 0 && !r.AcceptLoss {
		return h, fmt.Errorf("%w: the segment from offset %d is missing, and the other replicas' batches cannot be matched to it", ErrNotRepairable, p.From)
	}
	if len(h.missing) > 0 || h.bytes != p.Size && r.Config.Compact {
		h.examine(raw, r.Internal)
	}
	return h, nil
}

// likelyEpoch is the leader epoch of a hole: by the checkpoint, by its neighbours if they agree, by
// its own header if that lies between them, and otherwise the one before.
func likelyEpoch(p seglog.Piece, known int32, raw []byte) int32 {
	if known >= 0 {
		return known
	}
	if raw != nil && p.EpochMin != p.EpochMax {
		stated := int32(binary.BigEndian.Uint32(raw[epochPosition:]))
		for bit := 32; bit >= 0; bit-- { // as it is, and then without one bit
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

// examine looks at the hole's own bytes as one batch. It restores the batch if its CRC holds, or if
// it is a marker or a coordinator's batch with one flipped bit. raw is changed.
func (h *hole) examine(raw []byte, internal bool) {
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
	if !intact && !(corrected && (internal || head.Attributes.Control())) {
		return
	}
	if base, ok := baseOffset(statedBase, int64(head.LastOffsetDelta)+1, span{h.From, h.To}); ok {
		batch.Stamp(raw, base, h.epoch)
		binary.BigEndian.PutUint32(raw[crcPosition:], batch.Checksum(raw))
		h.restored, h.missing = raw, nil
	}
}

// baseOffset places a batch of so many offsets in a range: where it fills the range, where its
// header says, or at the only place that is one flipped bit away from that.
func baseOffset(stated, offsets int64, in span) (int64, bool) {
	fits := func(base int64) bool { return base >= in.from && base <= in.to-offsets }
	switch {
	case in.to-in.from == offsets:
		return in.from, true
	case fits(stated):
		return stated, true
	}
	var places []int64
	for bit := range 64 {
		if base := stated ^ 1<<bit; fits(base) {
			places = append(places, base)
		}
	}
	if len(places) != 1 {
		return 0, false
	}
	return places[0], true
}
