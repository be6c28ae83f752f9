// Package journal is the connector that reads systemd's journal, and stores each entry once as a
// record in the layout of package logline.
//
// A task runs journalctl as a child process, which ends with the task and with the node. One goroutine
// parses its output, one watches the journal's files, and the runtime's goroutine writes the records.
package journal

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/collect"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/task"
)

// flushTime is how long a task is idle before it saves the last acknowledgement.
const flushTime = 30 * time.Second

// The codes of findings.
const (
	// The journal has deleted or lost entries that the connector may not have read: by its size
	// limit, in a power cut, or, if it is kept in memory, at a reboot while the connector was not
	// running. Grade: bad.
	codeGap task.Code = "journal-gap"
	// Messages of the journal were larger than 2 MiB, and only their start is stored. Grade: bad.
	codeTruncated task.Code = "journal-message-truncated"
	// The journal has more boots than the connector can keep positions for, and some are not read.
	// Grade: bad.
	codeBoots task.Code = "journal-too-many-boots"
)

// Type returns the connector type.
func Type() *task.Type {
	return &task.Type{
		Name: "journal", Doc: "Reads systemd's journal on this machine.", Direction: task.Source, Placement: task.Machine,
		Settings: []settings.Setting{
			collect.TopicSetting(), collect.StartSetting(),
			{Name: "units", Kind: settings.List, Doc: "Read only these systemd units."},
			{Name: "severity", OneOf: []string{"emerg", "alert", "crit", "err", "warning", "notice", "info", "debug"}, Doc: "Read only this severity and worse."},
			{Name: "fields", Kind: settings.List, Doc: "Further fields with a leading underscore to keep as headers, such as _BOOT_ID, or * for all."},
			{Name: "directory", FileOnly: true, Check: checkAbsolute, Doc: "Read the journal files in this directory instead of the machine's own."},
			{Name: "linger.ms", Kind: settings.Duration, Default: "1000", Max: int64(time.Minute), Doc: "How long entries are gathered for one write to the disk."},
		},
		Test: test, Run: run, Offsets: offsets, ChildBytes: journalctlBytes,
	}
}

func checkAbsolute(path string) error {
	if !filepath.IsAbs(path) {
		return fmt.Errorf("%q is not an absolute path", path)
	}
	return nil
}

func test(ctx context.Context, env *task.Env) []task.Check {
	j := journalctlOf(env)
	e, err := j.first(ctx, append([]string{"--lines=1"}, j.filters...)...)
	check := task.Check{Name: "read the journal", Err: err}
	if err == nil && !e.cursor().exists() {
		check.Note = "there is no entry yet"
	}
	return []task.Check{check, collect.CheckTopic(ctx, env)}
}

func offsets(_ settings.Config, state task.State) ([]task.Offset, error) {
	saved := collect.SavedPosition(state)
	if saved == nil {
		return nil, nil
	}
	return []task.Offset{{Partition: []byte(`{"source":"journal"}`), Offset: saved}}, nil
}

// pending is the records of one write. They are from one boot.
type pending struct {
	records   []delivery.Record
	after     []position
	bytes     int
	boot      string
	truncated int64
}

// add returns false if the write is full.
func (p *pending) add(r record) bool {
	if r.truncated {
		p.truncated++
	}
	p.records, p.after, p.bytes = append(p.records, r.Record), append(p.after, r.after), p.bytes+r.size()
	return p.bytes < limits.LogBatchBytes && len(p.records) < limits.LogBatchRecords
}

func (s *source) replay(ctx context.Context, from, to []byte) (records []delivery.Record, _ error) {
	start, startErr := collect.DecodePosition[position](from)
	end, endErr := collect.DecodePosition[position](to)
	if err := errors.Join(startErr, endErr); err != nil {
		return nil, task.Permanent(err)
	}
	var p pending
	s.marks.advance(start)
	last := parseCursor(end.Cursor)
	err := s.read(ctx, last.boot, s.marks[last.boot].position, false, func(r record) error {
		if fits := p.add(r); r.after.Parts == end.Parts && parseCursor(r.after.Cursor).same(last) {
			records = p.records
		} else if fits {
			return nil
		}
		return errEnough
	})
	return records, err
}

func newSource(env *task.Env) (s *source, err error) {
	s = &source{journalctl: journalctlOf(env), converter: converter{[]byte(collect.Hostname()), env.Config.List("fields")}, env: env, own: ownBoot()}
	s.marks, err = loadMarks(env.State)
	return s, err
}

func run(ctx context.Context, env *task.Env) error {
	s, err := newSource(env)
	if err != nil {
		return task.Permanent(err)
	}
	if _, err := s.first(ctx, "--lines=1"); err != nil { // finds a lack of permission, which --follow does not end for
		return err
	}
	out := &output{source: s, unsaved: unsaved{}, stopTime: 2 * time.Second}
	w, err := collect.OpenWriter(ctx, env, out.unsaved.take, s.replay)
	if err != nil {
		return err
	}
	defer w.Close()
	env.OnReport(func() task.Report {
		r := task.Report{Summary: fmt.Sprintf("entries: %d", env.Meters.Records.Load())}
		if s.tooMany.Load() {
			r.Findings = []task.Finding{{Code: codeBoots, Bad: true, Text: fmt.Sprintf(
				"only %d boots of the journal are read; delete old ones with `journalctl --vacuum-time`, and restart the connector", limits.JournalBootsMax)}}
		}
		return w.Annotate(r)
	})
	out.writer = w
	return out.run(ctx)
}
