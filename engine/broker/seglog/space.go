package seglog

import (
	"errors"
	"fmt"

	"cairn/platform/vfs"
)

// ballastPieces is how many pieces the ballast is held in.
const ballastPieces = 8

// reserve is how many bytes of the device appends leave alone. Half of it is held as a ballast,
// which nobody else can take.
func (d *Dir) reserve(total uint64) int64 { return min(d.cfg.Limits.ReserveBytes, int64(total/64)) }

// openBallast holds space for what has to be written when the device is full, so that topics can be
// deleted and logs closed.
func (d *Dir) openBallast() {
	u, err := d.fs.Usage(d.cfg.Path)
	if err != nil {
		return
	}
	if piece := d.reserve(u.Total) / 2 / ballastPieces &^ 4095; piece > 0 {
		d.ballast = vfs.OpenBallast(d.fs, d.cfg.Path+"/"+nameBallast, ballastPieces, piece)
		d.ballast.Refill(d.reserve(u.Total) / 2)
	}
}

// segmentBytesLeast is what a segment may hold however small the device is.
const segmentBytesLeast = 1 << 20

// shareOut has logs begin new segments before segment.bytes where they are many or the device is
// small: all active segments together may fill half of the budget. Only whole segments are removed to
// make room, and never the active one. mu is held.
func (d *Dir) shareOut() {
	d.segmentBytesMax.Store(max(d.budget/2/int64(max(len(d.logs), 1)), segmentBytesLeast))
}

// share is how large the active segment of a log may become, of what its settings allow.
func (d *Dir) share(segmentBytes int64) int64 { return min(segmentBytes, d.segmentBytesMax.Load()) }

// refill holds the ballast again that was used, where there is room for it.
func (d *Dir) refill() {
	if d.ballast.Lacks() == 0 {
		return
	}
	if u, err := d.fs.Usage(d.cfg.Path); err == nil {
		d.ballast.Refill(d.reserve(u.Total) / 2)
	}
}

// insist does what has to be possible on a full device too: it gives up the ballast, piece by
// piece, until there is room. do is one write of a file beside, or one that can be repeated.
func (d *Dir) insist(do func() error) error {
	for {
		err := do()
		var final *syncError
		if !errors.Is(err, vfs.ErrNoSpace) || errors.As(err, &final) || !d.ballast.Release(0) {
			return err
		}
	}
}

// kept is how much free space appends leave: what the ballast holds is not free, and what it lacks
// is its own.
func (d *Dir) kept(total uint64) int64 {
	if d.ballast == nil {
		return d.reserve(total)
	}
	return d.reserve(total)/2 + d.ballast.Lacks()
}

// Full reports whether appends are refused for want of space.
func (d *Dir) Full() bool {
	if !d.refuses.Load() {
		return false
	}
	u, err := d.fs.Usage(d.cfg.Path)
	if err == nil && int64(min(u.Free, 1<<62)) > d.kept(u.Total)+d.reserve(u.Total)/2 {
		d.refuses.Store(false) // nobody may have tried since
	}
	return d.refuses.Load()
}

// roomStep is how many bytes are appended between two looks at the free space.
const roomStep = 16 << 20

// take asks for n bytes of the device above the reserve; for a vital log, for any.
func (d *Dir) take(n int64, vital bool) error {
	if d.room.Add(-n) >= 0 {
		return nil
	}
	u, err := d.fs.Usage(d.cfg.Path)
	if err != nil {
		return d.check("read free space", err)
	}
	kept := d.kept(u.Total)
	left := int64(min(u.Free, 1<<62)) - kept - n
	if left < 0 && vital {
		d.room.Store(0)
		return nil // where nothing is free, the write says so, and the ballast gives something for the next
	}
	if d.refuses.CompareAndSwap(left >= 0, left < 0) && d.cfg.OnFull != nil {
		d.cfg.OnFull()
	}
	if left < 0 {
		d.full.Inc()
		d.room.Store(0)
		return fmt.Errorf("%w: %d bytes free, %d reserved", ErrFull, u.Free, kept)
	}
	if left > d.reserve(u.Total)/2 {
		d.leeway.Store(0)
	}
	d.room.Store(min(left, roomStep, int64(u.Total/128)))
	if float64(u.Total-min(u.Free, u.Total)) > d.cfg.BudgetFraction*float64(u.Total) {
		d.askSweep()
	}
	return nil
}

// takeVital is take for an append to a vital log. It leaves alone what the second half of the
// ballast has released: that is for markers, checkpoints and deletions.
func (d *Dir) takeVital(n int64) error {
	if err := d.take(n, true); err != nil || d.ballast.Lacks() == 0 || d.room.Load() > 0 {
		return err
	}
	u, err := d.fs.Usage(d.cfg.Path)
	if err != nil {
		return d.check("read free space", err)
	}
	if kept := d.ballast.Lacks() - d.reserve(u.Total)/4; kept > 0 && int64(min(u.Free, 1<<62))-n < kept {
		d.full.Inc()
		return fmt.Errorf("%w: %d bytes free, %d reserved", ErrFull, u.Free, kept)
	}
	return nil
}

// takeLeeway is take for records that a marker may be waiting behind, after take has refused them.
// From one time that the device is full to the next they get an eighth of the reserve.
func (d *Dir) takeLeeway(n int64) bool {
	u, err := d.fs.Usage(d.cfg.Path)
	if err != nil || d.leeway.Load()+n > d.reserve(u.Total)/8 {
		return false
	}
	return d.takeVital(n) == nil
}

// short reports whether the device is down to its reserve, whether or not an append was refused.
func (d *Dir) short() bool {
	u, err := d.fs.Usage(d.cfg.Path)
	return err == nil && int64(min(u.Free, 1<<62)) <= d.kept(u.Total)
}
