package journal

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/services/connect/collect"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/task"
)

// writer is the part of collect.Writer that an output uses. Tests replace it.
type writer interface {
	Position() []byte
	Write(ctx context.Context, records []delivery.Record, position func(n int) []byte) error
	Flush(context.Context) error
}

// output writes the steps of a source. The writer's position is that of the latest write. Earlier
// writes are in the boots' own keys, which are saved together with the next position.
type output struct {
	source  *source
	writer  writer
	unsaved unsaved
	pending pending
	// stopTime is how long a task that is told to stop may take to store its last entries.
	stopTime time.Duration
}

// resume sets the source's marks, and returns the boot that was read last.
func (o *output) resume(ctx context.Context) (lastBoot string, _ error) {
	s := o.source
	p, err := collect.DecodePosition[position](o.writer.Position())
	if err != nil {
		return "", task.Permanent(err)
	}
	at := parseCursor(p.Cursor)
	if at.exists() && !p.ByBoot || o.writer.Position() == nil && s.env.Config.String("start.from") == "latest" {
		if err := s.begin(ctx, at); err != nil {
			return "", err
		}
	}
	p.ByBoot = true
	s.marks.advance(p)
	for boot, m := range s.marks {
		o.unsaved.set(boot, m)
	}
	return at.boot, errors.Join(o.move(ctx, p), o.writer.Flush(ctx))
}

func (o *output) move(ctx context.Context, to position) error {
	return o.writer.Write(ctx, nil, func(int) []byte { return to.encode() })
}

func (o *output) run(ctx context.Context) error {
	lastBoot, err := o.resume(ctx)
	if err != nil {
		return err
	}
	reading, stop := context.WithCancelCause(ctx)
	var reader sync.WaitGroup
	defer reader.Wait()
	defer stop(nil)
	env, steps := o.source.env, make(chan step) // the pipe from journalctl is the only queue
	o.source.send = func(ctx context.Context, next step) error {
		select {
		case steps <- next:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	env.Go(&reader, func() { stop(o.source.run(reading, lastBoot)) })
	due := time.NewTimer(flushTime)
	defer due.Stop()
	writing, abort := context.WithCancel(context.WithoutCancel(ctx))
	defer abort()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(o.stopTime, abort) })()
	for err == nil {
		select {
		case next := <-steps:
			if err = o.accept(writing, next); len(o.pending.records) == 1 {
				due.Reset(env.Config.Duration("linger.ms"))
			} else if len(o.pending.records) == 0 && next.record != nil {
				due.Reset(flushTime)
			}
		case <-due.C:
			if due.Reset(flushTime); len(o.pending.records) == 0 {
				err = o.writer.Flush(writing)
			} else {
				err = o.write(writing)
			}
		case <-reading.Done():
			reader.Wait()
			// At a shutdown, systemd may end journalctl before the node stops the task.
			if err := o.finish(writing); err != nil {
				env.Log.Debug("the journal was not read to its end", "error", err)
			}
			if ctx.Err() != nil {
				return nil
			}
			err = context.Cause(reading)
		}
	}
	return err
}

func (o *output) accept(ctx context.Context, next step) error {
	if next.record == nil || next.boot != o.pending.boot {
		if err := o.write(ctx); err != nil {
			return err
		}
	}
	if next.record != nil {
		if o.pending.boot = next.boot; o.pending.add(*next.record) {
			return nil
		}
		return o.write(ctx)
	}
	if o.unsaved.set(next.boot, next.mark); next.gap != nil {
		o.source.env.Incident(*next.gap)
		return o.writer.Flush(ctx)
	}
	if next.boot == o.source.own { // the next start checks the end of this boot
		return o.move(ctx, next.mark.position)
	}
	return nil
}

func (o *output) write(ctx context.Context) error {
	p := o.pending
	if o.pending = (pending{}); len(p.records) == 0 {
		return nil
	}
	if p.truncated > 0 {
		o.source.env.Incident(task.Incident{Code: codeTruncated, Effect: task.Altered, Records: p.truncated,
			Text: fmt.Sprintf("only the first %d MiB of a message are stored; the journal has the rest", limits.JournalMessageBytes>>20)})
	}
	err := o.writer.Write(ctx, p.records, func(n int) []byte { return p.after[n-1].encode() })
	if err == nil {
		o.unsaved.set(p.boot, mark{position: p.after[len(p.after)-1]})
	}
	return err
}
