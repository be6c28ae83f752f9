package delivery

import (
	"context"
	"time"
)

// lazyTime is how long WriteLazily waits for the target before it stores the state after all.
const lazyTime = 500 * time.Millisecond

// WriteLazily is Write for records that the source has only in memory. A crash loses these anyway,
// so no later Writer can repeat them, and a write that succeeds promptly stores no state.
//
// Once the write fails or takes long, it stores the state as Write does, with position(0) as its
// start. Save should then store the records too, so that Replay can return them.
func (w *Writer) WriteLazily(ctx context.Context, records []Record, position func(n int) []byte) error {
	// The next Writer would take a stored plan, or a stored start, for unfinished work.
	if w.provisional {
		if err := w.saveBetweenWrites(ctx); err != nil {
			return err
		}
	}
	w.state.Position, w.lazy = position(0), true
	defer func() { w.lazy = false }()
	return w.Write(ctx, records, position)
}

// send stores the state, and sends a flight once. The error is that of Save.
func (w *Writer) send(ctx context.Context, f *Flight) error {
	if !w.lazy {
		if err := w.save(ctx); err != nil {
			return err
		}
		w.sender.Send(ctx, []*Flight{f})
		return nil
	}
	state, stored := w.encodeState(), make(chan error, 1)
	timer := time.AfterFunc(lazyTime, func() { stored <- w.store(ctx, state) })
	w.sender.Send(ctx, []*Flight{f})
	if timer.Stop() {
		return nil
	}
	return <-stored
}
