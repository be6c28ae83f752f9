package kafkaapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"cairn/engine/base/quantity"
	"cairn/engine/format/selection"
	"cairn/engine/format/timefield"
	"cairn/engine/kafka/kafkaadmin"
	"cairn/engine/kafka/kafkaread"
	"cairn/engine/servicekit/records"
	"cairn/engine/servicekit/route"
	"cairn/platform/lazy"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// IsolationLevel holds the parameter that says how a read treats transactions.
type IsolationLevel struct {
	Isolation string `query:"isolation" enum:"read_committed,read_uncommitted" default:"read_committed" doc:"read_committed skips aborted transactions. It waits up to 10 s for open ones, and then fails with open_transaction; a tail keeps waiting. read_uncommitted includes the records of both."`
}

// UnreadableRecords holds the parameter that allows a result to lack records.
type UnreadableRecords struct {
	SkipUnreadable bool `query:"skip_unreadable" doc:"Leave out records that are too large or cannot be decoded, instead of failing with unreadable_record. The response reports them."`
}

// RecordFilter holds the parameters that select records by partition and contents.
type RecordFilter struct {
	TopicPath
	Partitions []int32 `query:"partition" doc:"Partitions, separated by commas. Default: all."`
	Search     string  `query:"search" maxLength:"1000" doc:"Only records with this text in their key, value or headers."`
	MatchCase  bool    `query:"match_case" doc:"Distinguish upper and lower case in the search."`
	Key        string  `query:"key" doc:"Only records with exactly this key."`
	KeyFilter  string  `query:"key_filter" doc:"Only records whose key matches this MQTT filter, such as tele/+/SENSOR, or equals this text."`
	JQ         string  `query:"jq" maxLength:"2000" doc:"Only records for which this jq expression gives a result other than false and null, such as .temperature > 80. A page or a tail counts the records on which it fails. Other reads fail with filter_failed if they need such a record."`
	Decode     bool    `query:"decode" doc:"Convert keys and values that name a schema to JSON. Filters and fields then apply to that JSON. An export in jsonl keeps the stored bytes."`
	IsolationLevel
	AssumedSchema
}

func (f *RecordFilter) filter() records.Filter {
	filter := records.Filter{Text: f.Search, MatchCase: f.MatchCase, Keys: selection.ParseKey(f.KeyFilter)}
	if f.Key != "" {
		filter.Key = []byte(f.Key)
	}
	return filter
}

// predicate returns the filter's jq expression, or nil if it has none.
func (s *shared) predicate(ctx context.Context, f *RecordFilter) (records.Predicate, error) {
	if strings.TrimSpace(f.JQ) == "" {
		return nil, nil
	}
	if s.jq == nil {
		return nil, route.Invalid("this build has no transforms, and so cannot run jq")
	}
	p, err := s.jq(ctx, f.Topic, f.JQ)
	if err != nil || expectsQuotedKey().MatchString(f.JQ) {
		return p, err
	}
	return p.WithPlainKeys(), nil
}

// expectsQuotedKey matches a filter that parses $key, or compares it with text in quotes. Release
// 4e93a59a gave filters a decoded string as JSON, and those that allow for that must keep working.
var expectsQuotedKey = lazy.Regexp(`\$key\s*(\|\s*fromjson|([=!]=|\|\s*\w+\()\s*"\^?\\")|\\""\s*[=!]=\s*\$key`)

// FilterFailures describes the records on which a jq filter has failed.
type FilterFailures struct {
	Count     route.Int64 `json:"count" doc:"Among the records that were read."`
	Partition int32       `json:"partition" doc:"Of the first such record."`
	Offset    route.Int64 `json:"offset"`
	Reason    string      `json:"reason"`
}

func failuresOf(f records.Failures) *FilterFailures {
	if f.Count == 0 {
		return nil
	}
	return &FilterFailures{route.Int64(f.Count), f.Partition, route.Int64(f.Offset), f.Reason}
}

// FilterWarnings describes the likely mistakes in a jq filter. It is absent if the filter has seen no
// JSON value.
type FilterWarnings struct {
	MissingFields []string `json:"missing_fields,omitempty" doc:"Fields that the filter reads, but that are missing or null in every record that it has seen for this response."`
	Comparisons   []string `json:"comparisons,omitempty" doc:"A message for each test for equality of a string and a number."`
	Conversion    string   `json:"conversion,omitempty" doc:"A message if the filter gives a new value, which has no effect."`
}

// open opens the topic, and checks that the caller may read it. Without the check, a caller who may
// only describe the topic would be refused no earlier than its first record arrives.
func (f *RecordFilter) open(ctx context.Context, client *kgo.Client) (*records.Topic, error) {
	topic, err := openTopic(ctx, client, f.Topic)
	if err != nil {
		return nil, err
	}
	topic.Committed = f.Isolation != "read_uncommitted"
	return topic, topic.CheckRead()
}

// open is like RecordFilter.open, and applies the parameter decode. Decoding needs the right to
// read the schema, because a client that can produce could otherwise name any ID.
func (s *shared) open(ctx context.Context, client *kgo.Client, f *RecordFilter) (*records.Topic, error) {
	topic, err := f.open(ctx, client)
	if err == nil && (f.Decode || f.AssumedSchema != AssumedSchema{}) {
		topic.Schemas = s.schemas.ReaderFor(route.CallerOf(ctx).Principal)
		topic.Assumption, err = f.assume(ctx, topic.Schemas)
	}
	return topic, err
}

// RecordBounds holds the parameters that select records by offset and time.
type RecordBounds struct {
	FromOffset *int64 `query:"from_offset" minimum:"0" doc:"The first offset to read, in each selected partition."`
	ToOffset   *int64 `query:"to_offset" minimum:"0" doc:"The offset before which to stop. Default: the end."`
	FromTime   string `query:"from_time" doc:"The time at which to start: a date, a time such as 2026-12-22T06:00, RFC 3339, milliseconds since the epoch, or a duration before now such as -15m."`
	ToTime     string `query:"to_time" doc:"The time before which to stop, in the same forms."`
	TimeZone   string `query:"time_zone" maxLength:"100" doc:"The zone of times without an offset, and of a CSV file: a name such as Europe/Vienna, or an offset such as +01:00. Default: UTC."`
}

// parse also warns about a number that was probably not meant as milliseconds.
func (b *RecordBounds) parse(ctx context.Context, partitions []int32, now time.Time) (s records.Selection, err error) {
	s = records.Selection{Partitions: partitions, FromOffset: b.FromOffset, ToOffset: b.ToOffset}
	zone, err := parseZone(b.TimeZone)
	if err == nil {
		s.FromTime, err = parseBound("from_time", b.FromTime, now.In(zone))
	}
	if err == nil {
		s.ToTime, err = parseBound("to_time", b.ToTime, now.In(zone))
	}
	if s.FromTime != nil && s.ToTime != nil && *s.ToTime <= *s.FromTime {
		route.Warn(ctx, "to_time is not after from_time, so no record is selected")
	}
	warn(ctx, numberNotes(now, b.FromTime, b.ToTime))
	return s, err
}

func parseZone(name string) (*time.Location, error) {
	if name == "" {
		return time.UTC, nil
	}
	zone, err := timefield.LoadZone(name)
	if err != nil { // an unescaped + in a URL becomes a space
		zone, err = timefield.LoadZone(strings.ReplaceAll(name, " ", "+"))
	}
	if err != nil {
		return nil, invalidParameter("time_zone", "%v", err)
	}
	return zone, nil
}

// parseBound parses from_time or to_time, in the zone of now. It returns nil for an open end.
func parseBound(name, text string, now time.Time) (*int64, error) {
	if millis, err := parseTime(name, text, now); err == nil {
		return millis, nil
	}
	switch p, ok := selection.Parse(text, now); {
	case ok && p.Kind == selection.AtTime:
		return &p.Millis, nil
	case p.Kind == selection.AtStart && name == "from_time", p.Kind == selection.AtEnd && name == "to_time":
		return nil, nil
	}
	return nil, invalidParameter(name, "is %q; want %s", text, selection.TimeForms)
}

func numberNotes(now time.Time, bounds ...string) (notes []string) {
	for _, text := range bounds {
		if p, _ := selection.Parse(text, now); p.AsTime(now) != "" && len(text) != len("1773475200000") {
			notes = append(notes, fmt.Sprintf("%s was read as milliseconds since the epoch; for a recent time, write %s", text, p.AsTime(now)))
		}
	}
	return notes
}

// ScanTime holds the parameter that shortens a search. Its default is limits.RecordScanTime.
type ScanTime struct {
	ScanMs int32 `query:"scan_ms" default:"700" minimum:"10" maximum:"700" doc:"About how long a search may read. A low value gives a first result sooner."`
}

func (s ScanTime) budget() records.Budget {
	return records.Budget{Bytes: records.DefaultBudget.Bytes, Time: time.Duration(s.ScanMs) * time.Millisecond}
}

// parseTime parses the forms of a time that need no zone into milliseconds since the epoch. It returns
// nil for empty text.
func parseTime(name, text string, now time.Time) (*int64, error) {
	if text == "" {
		return nil, nil
	}
	if ms, err := strconv.ParseInt(text, 10, 64); err == nil && ms >= 0 {
		return &ms, nil
	}
	if ago, err := quantity.Duration(text); err == nil && ago != 0 && text[0] != '+' && text[0] != ' ' {
		return new(max(now.Add(-ago.Abs()).UnixMilli(), 0)), nil
	}
	if len(text) > len(time.DateOnly) {
		// Accept a space for the T, and the space that an unescaped + in a URL becomes.
		date, clock := text[:len(time.DateOnly)], text[len(time.DateOnly)+1:]
		if t, err := time.Parse(time.RFC3339, date+"T"+strings.ReplaceAll(clock, " ", "+")); err == nil {
			return new(max(t.UnixMilli(), 0)), nil
		}
	}
	return nil, route.Invalid("%s is %q; want milliseconds since the epoch, a time with a zone such as 2026-01-31T12:00:00Z, or a duration before now such as -15m or -7d", name, text)
}

func openTopic(ctx context.Context, client *kgo.Client, name string) (*records.Topic, error) {
	topic, err := records.Open(ctx, client, name)
	return topic, explainMissing(err, name)
}

// explainMissing rewords the error from opening a topic that does not exist.
func explainMissing(err error, name string) error {
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return kafkaadmin.Errorf(err, "topic %s does not exist", name)
	}
	return err
}

// recordsProblem gives the errors of package records their status codes.
func recordsProblem(err error) error {
	switch {
	case errors.As(err, new(*records.PartitionError)):
		return kafkaadmin.Errorf(kerr.UnknownTopicOrPartition, "%v", err)
	case errors.As(err, new(*records.UnreadableError)):
		return route.Errorf(http.StatusConflict, "unreadable_record", "%v; add skip_unreadable=true to use only the other records", err)
	case errors.As(err, new(*records.UndecidedError)):
		return route.Errorf(http.StatusConflict, "filter_failed", "%v", err)
	case errors.As(err, new(*kafkaread.OpenTransactionError)):
		return route.Errorf(http.StatusConflict, "open_transaction", "%v; %s", err, kafkaread.OpenTransactionAdvice)
	case errors.As(err, new(*records.DeletedError)):
		return route.Errorf(http.StatusConflict, "records_deleted", "%v", err)
	case errors.Is(err, records.ErrCursor):
		return route.Invalid("%v", err)
	}
	return err
}
