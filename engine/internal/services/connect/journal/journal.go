// Package journal is the connector that reads systemd's journal, and stores each entry once as a
// record in the layout of package logline.
//
// A task runs journalctl as a child process, which ends with the task and with the node. One goroutine
// parses its output, and the runtime's goroutine writes the records.
package journal

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"cairn/engine/internal/services/connect/collect"
	"cairn/engine/internal/services/connect/delivery"
	"cairn/engine/internal/services/connect/task"
	"cairn/engine/limits"
)

// flushTime is how long a task is idle before it saves the last acknowledgement.
const flushTime = 30 * time.Second

// Type returns the connector type.
func Type() *task.Type {
	return &task.Type{
		Name: "journal", Doc: "Reads systemd's journal on this machine.", Direction: task.Source, Placement: task.Machine,
		Settings: []task.Setting{
			collect.TopicSetting(), collect.StartSetting(),
			{Name: "units", Kind: task.List, Doc: "Read only these systemd units."},
			{Name: "severity", OneOf: []string{"emerg", "alert", "crit", "err", "warning", "notice", "info", "debug"}, Doc: "Read only this severity and worse."},
			{Name: "fields", Kind: task.List, Doc: "Further fields with a leading underscore to keep as headers, such as _BOOT_ID, or * for all."},
			{Name: "directory", FileOnly: true, Check: checkAbsolute, Doc: "Read the journal files in this directory instead of the machine's own."},
			{Name: "linger.ms", Kind: task.Duration, Default: "1000", Max: int64(time.Minute), Doc: "How long entries are gathered for one write to the disk."},
		},
		Test: test, Run: run, Offsets: offsets,
	}
}

func checkAbsolute(path string) error {
	if !filepath.IsAbs(path) {
		return fmt.Errorf("%q is not an absolute path", path)
	}
	return nil
}

func test(ctx context.Context, env *task.Env) []task.Check {
	j := journalctlOf(env.Config)
	cursor, err := j.firstCursor(ctx, append([]string{"--lines=1"}, j.filters...)...)
	check := task.Check{Name: "read the journal", Err: err}
	if err == nil && cursor == "" {
		check.Note = "there is no entry yet"
	}
	return []task.Check{check, collect.CheckTopic(ctx, env)}
}

func offsets(_ task.Config, state task.State) ([]task.Offset, error) {
	saved := collect.SavedPosition(state)
	if saved == nil {
		return nil, nil
	}
	return []task.Offset{{Partition: []byte(`{"source":"journal"}`), Offset: saved}}, nil
}

// source reads the records that follow a position.
type source struct {
	journalctl
	converter
	connector string
}

func (s *source) read(ctx context.Context, after position, follow bool, visit func(record) error) error {
	args := slices.Concat(from(after.Cursor), s.filters)
	if follow {
		args = append(args, "--follow")
	}
	return s.each(ctx, args, func(e *entry) error {
		if string(e.get("_COMM")) == "cairn" && collect.Echo(e.message, s.connector) {
			return nil
		}
		list := s.records(e)
		if list[0].after.Cursor == after.Cursor {
			if after.Parts == 0 {
				return nil
			}
			list = list[min(after.Parts, len(list)):]
		}
		for _, r := range list {
			if err := visit(r); err != nil {
				return err
			}
		}
		return nil
	})
}

// pending is the records of one write.
type pending struct {
	records []delivery.Record
	after   []position
	bytes   int
}

// add returns false if the write is full.
func (p *pending) add(r record) bool {
	p.records, p.after, p.bytes = append(p.records, r.Record), append(p.after, r.after), p.bytes+r.size()
	return p.bytes < limits.LogBatchBytes && len(p.records) < limits.LogBatchRecords
}

func (s *source) replay(ctx context.Context, from, to []byte) (records []delivery.Record, _ error) {
	start, startErr := decodePosition(from)
	end, endErr := decodePosition(to)
	if err := errors.Join(startErr, endErr); err != nil {
		return nil, task.Permanent(err)
	}
	var p pending
	err := s.read(ctx, start, false, func(r record) error {
		if fits := p.add(r); r.after == end {
			records = p.records
		} else if fits {
			return nil
		}
		return errEnough
	})
	return records, err
}

func run(ctx context.Context, env *task.Env) error {
	s := &source{journalctlOf(env.Config), converter{[]byte(collect.Hostname()), env.Config.List("fields")}, env.Name}
	last, err := s.firstCursor(ctx, "--lines=1") // also finds a lack of permission, which --follow does not end for
	if err != nil {
		return err
	}
	w, err := collect.OpenWriter(ctx, env, nil, s.replay)
	if err != nil {
		return err
	}
	defer w.Close()
	if w.Position() == nil && env.Config.String("start.from") == "latest" {
		if err := errors.Join(w.Write(ctx, nil, func(int) []byte { return position{Cursor: last}.encode() }), w.Flush(ctx)); err != nil {
			return err
		}
	}
	start, err := decodePosition(w.Position())
	if err != nil {
		return task.Permanent(err)
	}
	findings, err := s.findGap(ctx, env, start)
	if err != nil {
		return err
	}
	env.OnReport(func() task.Report {
		return w.Annotate(task.Report{Summary: fmt.Sprintf("entries: %d", env.Meters.Records.Load()), Findings: findings})
	})
	return s.follow(ctx, env, w, start)
}

// findGap reports whether the journal has deleted the last entry that was read, and so perhaps later ones.
func (s *source) findGap(ctx context.Context, env *task.Env, start position) ([]task.Finding, error) {
	if start.Cursor == "" {
		return nil, nil
	}
	if first, err := s.firstCursor(ctx, from(start.Cursor)...); err != nil || first == start.Cursor {
		return nil, err
	}
	const text = "the journal no longer has the last entry that was read, so later entries may be lost; a journal that is kept in memory loses them at a reboot"
	env.Log.Warn(text)
	return []task.Finding{{Text: text}}, nil
}

func (s *source) follow(ctx context.Context, env *task.Env, w *collect.Writer, start position) error {
	reading, stop := context.WithCancelCause(ctx)
	var reader sync.WaitGroup
	defer reader.Wait()
	defer stop(nil)
	records := make(chan record) // the pipe from journalctl is the only queue
	env.Go(&reader, func() {
		err := s.read(reading, start, true, func(r record) error {
			select {
			case records <- r:
				return nil
			case <-reading.Done():
				return errEnough
			}
		})
		if err == nil {
			err = errors.New("journalctl has exited")
		}
		stop(err)
	})
	due := time.NewTimer(flushTime)
	defer due.Stop()
	for p := (pending{}); ; {
		select {
		case r := <-records:
			if len(p.records) == 0 {
				due.Reset(env.Config.Duration("linger.ms"))
			}
			if p.add(r) {
				continue
			}
		case <-due.C:
		case <-reading.Done():
			if ctx.Err() != nil {
				return nil
			}
			return errors.Join(context.Cause(reading), p.write(ctx, w))
		}
		if len(p.records) > 0 {
			due.Reset(flushTime)
		}
		if err := p.write(ctx, w); err != nil {
			return err
		}
		p = pending{}
	}
}

// write writes the records, or saves the last acknowledgement if there are none.
func (p *pending) write(ctx context.Context, w *collect.Writer) error {
	if len(p.records) == 0 {
		return w.Flush(ctx)
	}
	return w.Write(ctx, p.records, func(n int) []byte { return p.after[n-1].encode() })
}
