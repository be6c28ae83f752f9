// Package files is the connector that follows log files, and stores each entry once as a record in
// the layout of package logline. It handles rotation by renaming, by copytruncate and with compression,
// also when that happens while the node is down. A file's content decides what is new, not its time.
//
// A task polls on the runtime's goroutine, and starts no other. It only reads, and only the paths that
// cairn.toml names, with their rotated files.
package files

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/bmatcuk/doublestar/v4"

	"cairn/engine/base/backoff"
	"cairn/engine/base/limits"
	"cairn/engine/format/charset"
	"cairn/engine/servicekit/logline"
	"cairn/engine/servicekit/records"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/collect"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/task"
)

// Type returns the connector type.
func Type() *task.Type {
	return &task.Type{
		Name: "file", Doc: "Follows log files on this machine.", Direction: task.Source, Placement: task.Machine,
		Settings: []settings.Setting{
			{Name: "paths", Kind: settings.List, Required: true, FileOnly: true, Doc: "The files to follow, as absolute paths with the wildcards *, ?, [a-z] and **."},
			{Name: "paths.exclude", Kind: settings.List, FileOnly: true, Doc: "Paths or file names to skip, with the same wildcards."},
			collect.TopicSetting(), collect.StartSetting(),
			{
				Name: "multiline.start", Check: func(pattern string) error { _, err := regexp.Compile(pattern); return err },
				Doc: "A regular expression for the first line of an entry. Other lines are added to the entry before them.",
			},
			{
				Name: "encoding", Default: "auto", Check: func(name string) error { _, err := charset.Lookup(name); return err },
				Doc: "The encoding of the files, such as windows-1252, iso-8859-2, shift_jis or utf-16le. Entries are converted to UTF-8. A byte order mark overrides this setting. auto stores the bytes of a file without a mark as they are.",
			},
			{Name: "poll.ms", Kind: settings.Duration, Default: "1000", Min: int64(10 * time.Millisecond), Max: int64(time.Minute), Doc: "How often the files are checked."},
			{Name: "flush.ms", Kind: settings.Duration, Default: "5000", Max: int64(time.Hour), Doc: "How long a file must be idle before its incomplete last entry is stored."},
		},
		Validate: validate, Test: test, Run: run, Offsets: offsets,
	}
}

func patternsOf(c settings.Config) patterns {
	return patterns{c.List("paths"), c.List("paths.exclude")}
}

func validate(c settings.Config) error {
	var errs []error
	for _, setting := range []string{"paths", "paths.exclude"} {
		for _, pattern := range c.List(setting) {
			if !doublestar.ValidatePattern(pattern) {
				errs = append(errs, settings.Invalid(setting, "%q has an unclosed bracket or brace; note that a comma separates paths", pattern))
			} else if setting == "paths" && !filepath.IsAbs(pattern) {
				errs = append(errs, settings.Invalid(setting, "%q is not an absolute path", pattern))
			}
		}
	}
	return errors.Join(errs...)
}

func test(ctx context.Context, env *task.Env) (checks []task.Check) {
	found, readable := problems{}, 0
	for _, c := range list(patternsOf(env.Config), &table{}, found).all {
		if opened, err := c.open(); err != nil && c.matched {
			found.unreadable(c.path, err)
		} else if err == nil {
			opened.close()
			if c.matched {
				readable++
			}
		}
	}
	checks = append(checks, task.Check{Name: "find the files", Note: fmt.Sprintf("readable files: %d", readable)})
	for _, f := range found.findings() {
		check := task.Check{Name: "read the files", Note: f.Text}
		if f.Bad {
			check.Note, check.Err = "", errors.New(f.Text)
		}
		checks = append(checks, check)
	}
	return append(checks, collect.CheckTopic(ctx, env))
}

func newFollower(env *task.Env) (_ *follower, err error) {
	c := env.Config
	r := &follower{
		patterns: patternsOf(c), splitter: splitter{bytesMax: limits.LogEntryBytes}, flushAfter: c.Duration("flush.ms"),
		skipStored: c.String("start.from") == "latest", host: []byte(collect.Hostname()), incident: env.Incident,
	}
	r.charset, _ = charset.Lookup(c.String("encoding")) // the setting's check has parsed it
	if c.Has("multiline.start") {
		r.splitter.start = regexp.MustCompile(c.String("multiline.start")) // the setting's check has compiled it
	}
	if r.table, err = loadTable(env.State, r.patterns); err != nil {
		return nil, err
	}
	r.upgraded = len(r.families) > 0 && !slices.ContainsFunc(slices.Collect(maps.Values(r.families)), func(log *family) bool { return log.ByContent })
	return r, nil
}

// resume advances the table to an encoded position, and makes the next scan check each file again.
func (r *follower) resume(encoded []byte) error {
	p, err := collect.DecodePosition[position](encoded)
	r.advance(p)
	r.close()
	for _, f := range r.files {
		f.misses = 0
	}
	return err
}

func run(ctx context.Context, env *task.Env) error {
	r, err := newFollower(env)
	if err != nil {
		return task.Permanent(err)
	}
	defer r.close()
	w, err := collect.OpenWriter(ctx, env, r.changes, func(_ context.Context, from, to []byte) ([]delivery.Record, error) {
		end, err := collect.DecodePosition[position](to)
		if err = errors.Join(err, r.resume(from)); err != nil {
			return nil, err
		}
		r.locate(env.Clock.Now().Mono)
		return r.replay(end, env.Clock.Now().Wall), nil
	})
	if err != nil {
		return err
	}
	defer w.Close()
	if err := r.resume(w.Position()); err != nil {
		return task.Permanent(err)
	}
	r.history = func(name path, n int, visit func([]byte)) (bool, error) {
		want := name.header()
		isFile := func(h records.Header) bool { return h.Key == logline.File && bytes.Equal(h.Value, want) }
		return w.Latest(ctx, n, func(record *records.Record) {
			if bytes.Equal(record.Key, r.host) && slices.ContainsFunc(record.Headers, isFile) {
				visit(record.Value)
			}
		})
	}
	var report atomic.Pointer[task.Report]
	report.Store(&task.Report{Summary: "starting"})
	env.OnReport(func() task.Report { return w.Annotate(*report.Load()) })
	return r.follow(ctx, env, w, report.Store)
}

func (r *follower) follow(ctx context.Context, env *task.Env, w *collect.Writer, publish func(*task.Report)) error {
	interval := env.Config.Duration("poll.ms")
	for nextScan := time.Duration(0); ; {
		now := env.Clock.Now()
		if now.Mono >= nextScan {
			r.scan(now.Mono)
			nextScan = now.Mono + interval
		}
		g := r.gather(now.Mono, now.Wall)
		publish(r.report(env.Meters))
		var err error
		if len(g.chunks) > 0 {
			if err = w.Write(ctx, g.records, func(n int) []byte { return g.position(n).encode() }); err == nil {
				r.advance(g.position(len(g.records)))
			}
		}
		if err == nil && (r.restructured || w.Idle()) {
			err = w.Flush(ctx)
		}
		if err != nil {
			return err
		}
		if ctx.Err() != nil || !r.behind() && !backoff.Sleep(ctx, nextScan-env.Clock.Now().Mono) {
			return nil //nolint:nilerr // the end of the context is the normal way to stop
		}
	}
}

// behind reports whether a file has more entries right now.
func (r *follower) behind() bool {
	for _, f := range r.files {
		if f.content != nil && !f.drained {
			return true
		}
	}
	return false
}

// details are a task's entries in its status.
type details struct {
	Files        int   `json:"files"`
	BacklogBytes int64 `json:"backlog_bytes"`
}

func (r *follower) report(meters *task.Meters) *task.Report {
	var d details
	for _, f := range r.files {
		if f.content != nil {
			d.Files++
			if !f.content.compressed && !f.drained { // an incomplete entry waits for its writer
				d.BacklogBytes += max(f.info.Size()-f.Offset, 0)
			}
		}
	}
	meters.BacklogBytes.Store(d.BacklogBytes)
	return &task.Report{Details: d, Findings: r.problems.findings(), Summary: fmt.Sprintf("files: %d, entries: %d, unread bytes: %d", d.Files, meters.Records.Load(), d.BacklogBytes)}
}

func offsets(c settings.Config, state task.State) (list []task.Offset, _ error) {
	t, err := loadTable(state, patternsOf(c))
	if err != nil {
		return nil, err
	}
	p, err := collect.DecodePosition[position](collect.SavedPosition(state))
	t.advance(p)
	for _, id := range slices.Sorted(maps.Keys(t.files)) {
		partition, _ := json.Marshal(map[string]path{"filename": t.files[id].Path}) // always encodes
		list = append(list, task.Offset{Partition: partition, Offset: fmt.Appendf(nil, `{"position":%d}`, t.files[id].Offset)})
	}
	return list, err
}
