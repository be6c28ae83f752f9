package records

import (
	"cmp"
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/previous"
	"cairn/engine/api"
	"cairn/engine/api/client"
	"cairn/engine/base/backoff"
	"cairn/engine/format/selection"
	"cairn/platform/plaintext"

	"github.com/spf13/cobra"
)

const (
	// logLinesDefault is the number of entries printed without --since or --lines.
	logLinesDefault = 100
	// logLinesMax bounds --lines, whose entries are held in memory to reverse their order.
	logLinesMax = 100_000
	// logPageMax is the limit of a page. More entries are read as a stream, of which a node has few.
	logPageMax = 1000
)

// LogsCommand returns `cairn logs`.
func LogsCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "logs TOPIC", Short: "Search and follow the log entries in a topic",
		Long: "Print the entries that the connectors syslog, journal, file and node-log have collected,\n" +
			"oldest first. The node filters the entries, so only matching ones cross the network.",
		Args: cobra.ExactArgs(1),
		Example: "  cairn logs logs\n" +
			"  cairn logs logs --since 1h --host 'press-*' --severity warning\n" +
			"  cairn logs logs --app sshd --grep 'invalid user' -f\n" +
			"  cairn logs logs --from start --format '%k: %v\\n'",
	}
	cli.AddHTTP(c)
	f := c.Flags()
	f.String("since", "", "print all entries from this time on: start, "+selection.TimeForms)
	cli.AliasFlag(c, "from", "since")
	f.String("until", "", "print only entries before this time")
	cli.AliasFlag(c, "to", "until")
	cli.AddTimeZone(c, "the times in the flags and in the output")
	cli.AddUncommitted(c)
	cli.AddFilters(c)
	hosts := f.StringSlice("host", nil, "print only entries of these hosts or IP addresses; * stands for any text")
	apps := f.StringSlice("app", nil, "print only entries of these programs or systemd units; * stands for any text")
	severity := f.StringP("severity", "p", "", "print only this severity and worse: emerg, alert, crit, err, warning, notice, info or debug")
	grep := f.StringP("grep", "g", "", "print only entries that contain this text; case is ignored unless the text has a capital letter")
	lines := f.IntP("lines", "n", 0, "print only the last N matching entries (default: 100, or all with --since)")
	cli.AliasFlag(c, "last", "lines")
	follow := f.BoolP("follow", "f", false, "keep printing new entries")
	format := f.String("format", "", `layout of each entry, as in cairn consume: %v message, %k host, %d timestamp, %h{%k=%v } severity, app and other fields, \n newline`)
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		if err := cli.Exclusive(c, []string{"until", "follow"}, []string{"format", "json"}); err != nil {
			return err
		}
		if *lines < 0 || *lines > logLinesMax {
			return cli.Usage("--lines %d, want 0 to %d; use --since for more", *lines, logLinesMax)
		}
		r := &logReader{command: c, path: "/topics/" + url.PathEscape(args[0]) + "/logs", errs: c.ErrOrStderr(), query: url.Values{
			"host": {strings.Join(*hosts, ",")}, "app": {strings.Join(*apps, ",")}, "severity": {*severity},
			"search": {*grep}, "match_case": {strconv.FormatBool(*grep != strings.ToLower(*grep))},
		}}
		if r.records, err = newRecordPrinter(cli.NewPrinter(c), *format, false); err != nil {
			return err
		}
		r.topic = args[0]
		if err := r.parseSelection(c); err != nil {
			return err
		}
		if r.node, err = cli.HTTPClientOf(c); err != nil {
			return err
		}
		r.defaultLines = !f.Changed("lines")
		if r.defaultLines {
			if *lines = logLinesDefault; f.Changed("since") {
				*lines = -1
			}
		}
		ctx, cancel := signal.NotifyContext(c.Context(), syscall.SIGINT, syscall.SIGTERM)
		defer cancel()
		return r.run(ctx, *lines, *follow)
	}
	return c
}

// logReader prints the entries of a topic that match a query.
type logReader struct {
	zone    *time.Location
	command *cobra.Command
	node    *cli.HTTPClient
	topic   string
	path    string
	query   url.Values
	records *recordPrinter
	errs    io.Writer
	// defaultLines is set if no flag has limited the number of entries.
	defaultLines bool
	// incomplete is set once the node has reported that entries are missing.
	incomplete bool
}

// parseSelection adds the flags that all readers share to the query.
func (r *logReader) parseSelection(c *cobra.Command) (err error) {
	if r.zone, err = cli.TimeZone(c); err != nil {
		return err
	}
	key, _ := cli.KeyOf(c)
	where, _ := c.Flags().GetString("where")
	r.query["key_filter"], r.query["jq"] = []string{key}, []string{where}
	if cli.Uncommitted(c) {
		r.query.Set("isolation", "read_uncommitted")
	}
	var times []int64
	for _, bound := range []struct {
		flag, parameter string
		open            selection.Kind
	}{{"since", "from_time", selection.AtStart}, {"until", "to_time", selection.AtEnd}} {
		text, _ := c.Flags().GetString(bound.flag)
		if !c.Flags().Changed(bound.flag) {
			continue
		}
		p, err := cli.ParseBound(c, bound.flag, text, time.Now())
		if err != nil {
			return err
		}
		if p.Kind == selection.AtEnd {
			p.Millis = time.Now().UnixMilli()
		}
		if p.Kind != bound.open { // a time would leave out the entries without a timestamp
			r.query.Set(bound.parameter, strconv.FormatInt(p.Millis, 10))
			times = append(times, p.Millis)
		}
	}
	if len(times) == 2 && times[1] <= times[0] {
		cli.Note(c, "warning: --until is not after --since, so no entry is selected")
	}
	return nil
}

// run prints the last entries, or all if lines is negative, and then follows new ones if asked to.
func (r *logReader) run(ctx context.Context, lines int, follow bool) error {
	cursor, err := r.printStored(ctx, lines)
	if err == nil && follow {
		err = r.follow(ctx, cursor)
	}
	switch {
	case err == nil && r.incomplete:
		return errors.New("the output is incomplete")
	case ctx.Err() == nil:
		return err
	case follow:
		return nil
	}
	return errors.New("interrupted before the end: the output is incomplete")
}

// printStored returns the cursor of the entries that follow the printed ones.
func (r *logReader) printStored(ctx context.Context, lines int) (tail string, _ error) {
	var last []api.LogEntry
	after, err := r.readPages(ctx, lines, func(p *api.LogPage) error {
		r.warn(p.Incomplete)
		if tail == "" { // later pages would repeat them
			for _, warning := range p.Warnings {
				cli.Note(r.command, "warning: %s", warning)
			}
		}
		tail = cmp.Or(tail, p.Tail)
		if lines < 0 {
			return r.print(p.Items)
		}
		last = append(last, p.Items...)
		return nil
	})
	if err != nil {
		return "", err
	}
	if r.defaultLines && r.query.Has("to_time") && after != "" {
		_, _ = fmt.Fprintf(r.errs, "cairn: printing only the last %d entries before --until; add --since or --lines for more\n", lines)
	}
	last = last[:min(len(last), max(lines, 0))]
	slices.Reverse(last)
	return tail, r.print(last)
}

// readPages reads the last entries, newest first, or all from the oldest if lines is negative. It
// returns the cursor of the entries that it has not read.
func (r *logReader) readPages(ctx context.Context, lines int, each func(*api.LogPage) error) (after string, _ error) {
	order, left := "newest", lines
	if lines < 0 {
		order, left = "oldest", math.MaxInt
	}
	for streamed := left > logPageMax; ; {
		route, limit := r.path, min(max(left, 1), logPageMax)
		if streamed {
			route, limit = r.path+"/pages", max(min(left, lines), 0)
		}
		var eachErr error
		before := after
		err := getLogs(ctx, r, route, url.Values{"order": {order}, "limit": {strconv.Itoa(limit)}, "after": {after}}, func(p *api.LogPage) error {
			after = p.Next
			if lines >= 0 {
				left -= len(p.Items)
			}
			if eachErr = each(p); eachErr == nil && (after == "" || left <= 0) {
				eachErr = errEnough
			}
			return eachErr
		})
		_, refused := errors.AsType[*api.Problem](err)
		switch {
		case eachErr == errEnough:
			return after, nil
		case eachErr != nil, ctx.Err() != nil:
			return "", cmp.Or(err, ctx.Err())
		case after != before && !refused: // a node also ends a stream that waits long for a pager
		case streamed && (cli.HasCode(err, "busy") || previous.LacksRoute(err)):
			streamed = false // the node has no free stream, or is not upgraded yet
		default:
			return "", cmp.Or(err, io.ErrUnexpectedEOF)
		}
	}
}

// follow prints new entries. After a broken connection or a restart of the node, it resumes where it
// stopped.
func (r *logReader) follow(ctx context.Context, cursor string) error {
	for reported := false; ; reported = true {
		var printErr error
		err := getLogs(ctx, r, r.path+"/tail", url.Values{"after": {cursor}}, func(event *api.LogTailEvent) error {
			r.warn(event.Incomplete)
			cursor, reported, printErr = event.Next, false, r.print(event.Entries)
			return printErr
		})
		var problem *api.Problem
		if printErr != nil || ctx.Err() != nil || errors.As(err, &problem) && problem.Status < http.StatusInternalServerError {
			return err
		}
		if !reported {
			_, _ = fmt.Fprintf(r.errs, "cairn: reconnecting: %s\n", plaintext.EscapeText(cmp.Or(err, io.ErrUnexpectedEOF).Error()))
		}
		if !backoff.Sleep(ctx, time.Second) {
			return ctx.Err()
		}
		if node, err := cli.HTTPClientOf(r.command); err == nil && cli.RequiresTCP(r.command, "http") {
			r.node = node
		}
	}
}

// warn prints the node's reason why entries are missing, if there is one.
func (r *logReader) warn(incomplete string) {
	if incomplete != "" {
		r.incomplete = true
		_, _ = fmt.Fprintf(r.errs, "cairn: %s\n", plaintext.EscapeText(incomplete))
	}
}

// getLogs sends a request with the query and further parameters, and calls each for every JSON
// value of the response. Unlike client.Stream, it passes over each value only once.
func getLogs[T any](ctx context.Context, r *logReader, route string, more url.Values, each func(*T) error) error {
	query := url.Values{}
	for _, values := range []url.Values{r.query, more} {
		for name, value := range values {
			if value[0] != "" {
				query[name] = value
			}
		}
	}
	node, err := r.node.Versioned(math.MaxInt64)
	if err == nil {
		err = client.Lines(ctx, node, route+"?"+query.Encode(), func(line []byte) error {
			var value T
			if err := json.Unmarshal(line, &value, jsontext.AllowDuplicateNames(true)); err != nil {
				return fmt.Errorf("read the response: %w", err)
			}
			return each(&value)
		})
	}
	return r.node.WithExitCode(err)
}
