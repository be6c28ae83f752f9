package journal

import (
	"context"
	"time"
)

const (
	// The matches for SD_MESSAGE_SHUTDOWN and SD_MESSAGE_UNIT_STOPPED of systemd's sd-messages.h.
	shutdownBegun = "MESSAGE_ID=98268866d1d54a499c4e98921d93bc40"
	unitStopped   = "MESSAGE_ID=9d1aaa27d60140bd96365438aad20286"
	// shutdownTime is how long after such an entry the machine still counts as shutting down.
	shutdownTime = 10 * time.Minute
)

// shuttingDown reports whether logind has announced the end of a boot, or systemd has stopped
// multi-user.target, which it does before it stops the target's services.
func (j journalctl) shuttingDown(ctx context.Context, boot string) (bool, error) {
	e, err := j.first(ctx, "--reverse", "--lines=1", "_BOOT_ID="+boot, "_UID=0", shutdownBegun,
		"+", "_BOOT_ID="+boot, "_PID=1", unitStopped, "UNIT=multi-user.target")
	if err != nil || !e.cursor().exists() {
		return false, err
	}
	last, err := j.last(ctx, boot)
	return last.monotonic <= e.cursor().monotonic+uint64(shutdownTime.Microseconds()), err
}

// finish writes the pending entries, once the source's goroutine has ended. At a shutdown, it also
// reads the boot to its end. It is then no gap if the journal is in memory, and loses that boot.
func (o *output) finish(ctx context.Context) error {
	s := o.source
	if err := o.write(ctx); err != nil || s.marks[s.own].Cursor == "" {
		return err
	}
	if ending, err := s.shuttingDown(ctx, s.own); err != nil || !ending {
		return err
	}
	s.send = o.accept
	spans, err := s.unread(ctx, []string{s.own})
	if err == nil {
		err = s.catchUp(ctx, spans)
	}
	if err == nil {
		err = s.take(ctx, step{boot: s.own, mark: mark{position: s.marks[s.own].position, Missing: true}})
	}
	if err != nil {
		return err
	}
	return o.writer.Flush(ctx)
}
