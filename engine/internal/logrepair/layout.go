package logrepair

import (
	"fmt"
	"io"

	"cairn/engine/broker/seglog"
)

// holesMax bounds the holes of one segment that a repair keeps track of.
const holesMax = 10_000

// layout is what a survey found in one segment.
type layout struct {
	holes   []*hole
	fillers []span     // offsets that an earlier repair gave up
	epochs  []epochEnd // of the intact batches, in order
	end     int64      // offset after the last piece that is not torn
	torn    bool
}

// epochEnd is a leader epoch and the offset after its last batch in the segment.
type epochEnd struct {
	epoch int32
	end   int64
}

// survey verifies segment i and resolves its holes.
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
			return fmt.Errorf("%w: more than %d damaged places in one segment", ErrNotRepairable, holesMax)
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
// serves for offsets beyond the recovery point, whose epochs the checkpoint does not have.
func (l *layout) epochAt(offset int64) int32 {
	for _, e := range l.epochs {
		if offset < e.end {
			return e.epoch
		}
	}
	return -1
}
