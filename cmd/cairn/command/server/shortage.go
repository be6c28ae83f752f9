package server

import (
	"context"
	"time"

	"cairn/engine/base/backoff"
	"cairn/platform/vfs"
)

// The pause before a restart doubles from the first to the second while the shortage lasts.
const (
	shortagePauseMin = 250 * time.Millisecond
	shortagePauseMax = 30 * time.Second
)

// outlastShortages repeats run for as long as it fails for lack of a resource, such as disk space.
// Each repetition is an ordinary crash recovery, which completes or undoes the interrupted work.
func (l *process) outlastShortages(ctx context.Context, run func() error) error {
	for pause := shortagePauseMin; ; pause = min(2*pause, shortagePauseMax) {
		began := time.Now()
		err := run()
		if l.exiting || ctx.Err() != nil || !vfs.Recoverable(l.files, err) {
			return err
		}
		if time.Since(began) > 10*shortagePauseMax {
			pause = shortagePauseMin
		}
		status := "waiting for " + string(vfs.Lacked(err))
		l.log.Error("the node is "+status+", and starts again by itself", "retry", pause, "error", err)
		extendStartTimeout(status)
		if !backoff.Sleep(ctx, pause) {
			return context.Cause(ctx)
		}
	}
}
