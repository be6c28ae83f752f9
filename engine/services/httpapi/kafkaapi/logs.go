package kafkaapi

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	v1 "cairn/engine/api"
	"cairn/engine/base/plural"
	"cairn/engine/format/selection"
	"cairn/engine/servicekit/logline"
	"cairn/engine/servicekit/records"
	"cairn/engine/servicekit/route"

	"github.com/twmb/franz-go/pkg/kgo"
)

func logRoutes(t *route.Table, s *shared) {
	newRoute := routesOf("Logs")
	read := newRoute("readLogs", "GET", "/topics/{topic}/logs", "Read or search log entries",
		"Reads the records of any topic as log entries. One request reads for less than a second. Follow the cursor to continue.")
	read.Timeout = recordsTimeout
	handle(t, read, s.readLogs)
	pages := newRoute("streamLogs", "GET", "/topics/{topic}/logs/pages", "Read all pages of log entries",
		"Sends one page per line, which is much faster than requesting each page. After an interruption, resume from the last page's cursor.")
	pages.Optional = true
	route.HandleStream(t, pages, s.streamLogs)
	route.HandleStream(t, newRoute("tailLogs", "GET", "/topics/{topic}/logs/tail", "Follow new log entries", "Streams until the client disconnects."), s.tailLogs)
}

func logEntriesOf(list []records.Record) []v1.LogEntry {
	out := make([]v1.LogEntry, len(list))
	for i, r := range list {
		e := v1.LogEntry{Partition: r.Partition, Offset: route.Int64(r.Offset), TimestampMs: route.Int64(r.Timestamp), Truncated: r.Truncated, Unreadable: r.Unreadable}
		start := 0
		for _, h := range r.Headers {
			switch value := string(h.Value); h.Key {
			case logline.Host:
				e.Host = value
			case logline.Severity:
				if l, err := logline.ParseLevel(value); err == nil {
					e.Severity = l.String()
				}
			case logline.App:
				e.App = value
			case logline.PID:
				e.PID = value
			case logline.TextStart:
				start, _ = strconv.Atoi(value)
			default:
				if e.Fields == nil {
					e.Fields = map[string]string{}
				}
				e.Fields[h.Key] = value
			}
		}
		message := []byte{} // never null
		if start = max(start, 0); start < len(r.Value) {
			message = r.Value[start:]
		}
		e.Message = *bytesOf(message)
		out[i] = e
	}
	return out
}

// LogFilter holds the parameters that select log entries.
type LogFilter struct {
	TopicPath
	Partitions []int32  `query:"partition" doc:"Partitions, separated by commas. Default: all."`
	Hosts      []string `query:"host" maxItems:"20" doc:"Host names or senders' IP addresses, separated by commas. * stands for any text, and case is ignored."`
	Apps       []string `query:"app" maxItems:"20" doc:"Programs or systemd units, in the same form."`
	Severity   string   `query:"severity" doc:"Only this severity and worse: emerg, alert, crit, err, warning, notice, info or debug."`
	Search     string   `query:"search" maxLength:"1000" doc:"Only entries with this text in their value."`
	MatchCase  bool     `query:"match_case" doc:"Distinguish upper and lower case in the search."`
	FromTime   string   `query:"from_time" doc:"The time at which to start: a date, a time such as 2026-12-22T06:00, RFC 3339, milliseconds since the epoch, or a duration before now such as -15m."`
	TimeZone   string   `query:"time_zone" maxLength:"100" doc:"The zone of times without an offset: a name such as Europe/Vienna, or an offset such as +01:00. Default: UTC."`
	KeyFilter  string   `query:"key_filter" doc:"Only records whose key matches this MQTT filter, such as tele/+/SENSOR, or equals this text."`
	JQ         string   `query:"jq" maxLength:"2000" doc:"Only entries with a JSON value for which this jq expression gives a result other than false and null."`
	Truncate   int32    `query:"truncate" minimum:"0" doc:"Cut values and header values to this many bytes. Default: do not cut."`
	IsolationLevel
}

// logSearch is an opened topic with a parsed LogFilter.
type logSearch struct {
	topic     *records.Topic
	selection records.Selection
	filter    records.Filter
}

func (f *LogFilter) open(ctx context.Context, client *kgo.Client, toTime string, now time.Time) (s logSearch, err error) {
	blank := func(name string) bool { return strings.TrimSpace(name) == "" }
	byHeaders := logline.Filter{Hosts: slices.DeleteFunc(f.Hosts, blank), Apps: slices.DeleteFunc(f.Apps, blank)}
	if f.Severity != "" {
		level, err := logline.ParseLevel(f.Severity)
		if err != nil {
			return s, route.Invalid("severity: %v", err)
		}
		byHeaders.Level = &level
	}
	if s.selection, err = (&RecordBounds{FromTime: f.FromTime, ToTime: toTime, TimeZone: f.TimeZone}).parse(ctx, f.Partitions, now); err != nil {
		return s, err
	}
	// The journal's entries keep their own times, so the start time alone is a period too.
	s.filter.Period, s.selection = s.selection.Period(), s.selection.WithoutTimes()
	s.filter.Keys = selection.ParseKey(f.KeyFilter)
	if !byHeaders.Empty() || f.Search != "" {
		text := &records.Filter{Text: f.Search, MatchCase: f.MatchCase}
		s.filter.Where = func(r *records.Record) bool {
			return byHeaders.Match(r.LastHeader) && text.Match(&records.Record{Value: r.Value})
		}
	}
	s.topic, err = (&RecordFilter{TopicPath: f.TopicPath, IsolationLevel: f.IsolationLevel}).open(ctx, client)
	return s, err
}

// LogOrder holds the parameters that a page of log entries and a stream of pages share.
type LogOrder struct {
	LogFilter
	ToTime string `query:"to_time" doc:"The time before which to stop, in the same forms as from_time."`
	Order  string `query:"order" enum:"oldest,newest" default:"newest" doc:"Which entries come first."`
	After  string `query:"after" doc:"The cursor of the previous page; repeat the other parameters."`
}

type readLogsInput struct {
	LogOrder
	Limit int32 `query:"limit" default:"100" minimum:"1" maximum:"1000" doc:"The maximum number of entries. A page also ends at about 1 MiB."`
}

type streamLogsInput struct {
	LogOrder
	Limit int32 `query:"limit" minimum:"0" doc:"The maximum number of entries on all pages. Default: no limit."`
}

// logRead is an opened read of pages.
type logRead struct {
	topic     *records.Topic
	query     records.Query
	predicate records.Predicate
	times     *period
	tail      string // for the first page
}

func (s *shared) openLogRead(ctx context.Context, client *kgo.Client, in *LogOrder, limit int) (*logRead, error) {
	search, err := in.open(ctx, client, in.ToTime, s.clock.Now().Wall)
	if err != nil {
		return nil, err
	}
	r := &logRead{topic: search.topic}
	q := records.Query{Newest: in.Order == "newest", Limit: limit, BytesMax: int(in.Truncate), Budget: records.DefaultBudget}
	if q.Ranges, r.times, err = pageRanges(ctx, r.topic, search.selection, (*period)(search.filter.Period), in.After, false); err != nil {
		return nil, recordsProblem(err)
	}
	if in.After == "" {
		r.tail = r.topic.Cursor(endsOf(q.Ranges))
	}
	r.times = cmp.Or(r.times, (*period)(search.filter.Period))
	q.Filter = r.times.narrow(search.filter)
	r.query = q
	r.predicate, err = s.predicate(ctx, &RecordFilter{TopicPath: in.TopicPath, JQ: in.JQ})
	return r, err
}

// response converts the next page.
func (r *logRead) response(page records.Page, warnings *records.Warnings) v1.LogPage {
	out := v1.LogPage{
		Items: logEntriesOf(page.Records), Tail: r.tail, Remaining: route.Int64(records.Count(page.Rest)), ScannedRecords: route.Int64(page.ScannedRecords),
		Incomplete: cmp.Or(r.topic.Incomplete(), failureNote(page.Failures)), Warnings: filterNotes(warnings),
	}
	r.tail = ""
	if len(page.Rest) > 0 {
		out.Next = r.times.cursor(r.topic, page.Rest)
	}
	return out
}

func (s *shared) readLogs(ctx context.Context, client *kgo.Client, in *readLogsInput) (v1.LogPage, error) {
	r, err := s.openLogRead(ctx, client, &in.LogOrder, int(in.Limit))
	if err != nil {
		return v1.LogPage{}, err
	}
	page, warnings, err := s.page(ctx, r.topic, r.predicate, r.query)
	return r.response(page, warnings), err
}

func (s *shared) streamLogs(ctx context.Context, in *streamLogsInput, out *route.Stream[v1.LogPage]) error {
	client, err := route.KafkaClient(ctx)
	if err != nil {
		return err
	}
	r, err := s.openLogRead(ctx, client, &in.LogOrder, cmp.Or(int(in.Limit), math.MaxInt))
	if err != nil {
		return err
	}
	if r.query.Ranges, _, err = r.topic.NarrowQuickly(ctx, r.query.Ranges, r.query.Filter.Period); err != nil {
		return recordsProblem(err)
	}
	return recordsProblem(s.readers.Stream(ctx, r.topic, r.predicate, r.query, func(page records.Page, warnings *records.Warnings) error {
		if err := out.Send(r.response(page, warnings)); err != nil {
			return err
		}
		return out.Flush()
	}))
}

func failureNote(f records.Failures) string {
	if f.Count == 0 {
		return ""
	}
	return fmt.Sprintf("the jq filter has failed on %s, first at offset %d of partition %d: %.300s", plural.Count(f.Count, "record"), f.Offset, f.Partition, f.Reason)
}

// endsOf returns an empty range at the end of each range.
func endsOf(ranges []records.Range) []records.Range {
	ends := slices.Clone(ranges)
	for i := range ends {
		ends[i].Start = ends[i].End
	}
	return ends
}

type tailLogsInput struct {
	LogFilter
	Last  int32  `query:"last" minimum:"0" maximum:"1000" doc:"Start with up to this many of the latest entries. Default: those since from_time, or else only new ones."`
	After string `query:"after" doc:"Resume from the cursor of an earlier tail, or from a page's tail cursor; repeat the other parameters."`
}

func (s *shared) tailLogs(ctx context.Context, in *tailLogsInput, out *route.Stream[v1.LogTailEvent]) error {
	client, err := route.KafkaClient(ctx)
	if err != nil {
		return err
	}
	search, err := in.open(ctx, client, "", s.clock.Now().Wall)
	if err != nil {
		return err
	}
	ranges, err := search.topic.Ranges(ctx, search.selection)
	if err != nil {
		return recordsProblem(err)
	}
	tail := records.Tail{Topic: search.topic, Readers: s.readers, Positions: endsOf(ranges), AllPartitions: len(in.Partitions) == 0, Filter: search.filter, BytesMax: int(in.Truncate)}
	if tail.Predicate, err = s.predicate(ctx, &RecordFilter{TopicPath: in.TopicPath, JQ: in.JQ}); err != nil {
		return err
	}
	if in.FromTime != "" && in.Last == 0 && in.After == "" {
		if err := rewindToPeriod(ctx, &tail, ranges); err != nil {
			return err
		}
	}
	return follow(ctx, s, &tail, ranges, in.After, in.Last, out, func(list []records.Record) v1.LogTailEvent {
		return v1.LogTailEvent{Entries: logEntriesOf(list), Next: search.topic.Cursor(tail.Positions), Incomplete: cmp.Or(tail.Incomplete, failureNote(tail.Failures))}
	})
}

// rewindToPeriod moves a tail's positions from the ends of the ranges to the first offsets that can
// hold its period.
func rewindToPeriod(ctx context.Context, tail *records.Tail, ranges []records.Range) error {
	narrowed, _, err := tail.Topic.NarrowQuickly(ctx, ranges, tail.Filter.Period)
	for _, r := range narrowed {
		i, _ := slices.BinarySearchFunc(ranges, r, func(a, b records.Range) int { return cmp.Compare(a.Partition, b.Partition) })
		tail.Positions[i].Start = min(tail.Positions[i].Start, r.Start)
	}
	return err
}
