package logrepair

import (
	"fmt"
	"io"

	"cairn/engine/storage/seglog"
)

// holesMax is the maximum number of damaged regions that a repair handles in one segment.
const holesMax = 10_000

// layout is the result of scanning one segment for damage.
type layout struct {
	holes   []*hole
	fillers []span     // offset ranges that an earlier repair declared lost
	epochs  []epochEnd // leader epochs of the intact batches, in order
	end     int64      // end offset of the segment, excluding a torn write at its tail
	torn    bool
}

// epochEnd is a leader epoch and the offset after its last batch in the segment.
type epochEnd struct {
	epoch int32
	end   int64
}

// survey scans segment i for damaged regions and determines how each can be repaired.
func (r *repair) survey(i int) (layout, error) {
	l := layout{end: r.salvage.Segments()[i].Base}
	err := r.salvage.Survey(i, func(p seglog.Piece, file io.ReaderAt) error {
		if l.torn = p.Torn; l.torn {
			return stopped(r.Stop)
		}
		if l.end = p.To; p.Damage == nil {
			l.addIntact(p)
			return stopped(r.Stop)
		}
		if len(l.holes) == holesMax {
			return fmt.Errorf("%w: more than %d damaged regions in one segment", ErrNotRepairable, holesMax)
		}
		h, err := r.resolve(p, file)
		l.holes = append(l.holes, h)
		return err
	})
	return l, err
}

func (l *layout) addIntact(p seglog.Piece) {
	if seglog.IsFiller(&p.Header) {
		l.fillers = append(l.fillers, span{p.Header.BaseOffset, p.To})
	}
	if n := len(l.epochs); n == 0 || l.epochs[n-1].epoch != p.Header.LeaderEpoch {
		l.epochs = append(l.epochs, epochEnd{epoch: p.Header.LeaderEpoch})
	}
	l.epochs[len(l.epochs)-1].end = p.To
}

// epochAt returns the leader epoch of the first intact batch that ends after an offset, or -1. It
// is needed for offsets beyond the recovery point, which the leader epoch checkpoint does not
// cover.
func (l *layout) epochAt(offset int64) int32 {
	for _, e := range l.epochs {
		if offset < e.end {
			return e.epoch
		}
	}
	return -1
}
