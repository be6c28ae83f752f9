package recordinput

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"time"

	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/cmd/cairn/cli/recordfile"
	"cairn/engine/base/quantity"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	dayMillis = 24 * 60 * 60 * 1000
	// retentionDefault is Kafka's default for retention.ms.
	retentionDefault = 7 * dayMillis
	unlimited        = math.MaxInt64
)

// TimeCheck compares the timestamps of an input with a topic's settings. Records that are older than
// the topic's retention are history. They stay for one retention period from their arrival, so the
// check says when they expire, or creates a missing topic without a time limit.
//
// With --time-field, a timestamp that the topic would reject or replace is an error. An export gets
// only a warning, because scripts rely on its exit code. A nil TimeCheck accepts everything.
type TimeCheck struct {
	client   *kgo.Client
	topic    string
	flags    *RecordFlags
	warnings io.Writer

	missing bool // the topic does not exist, and the settings are those that it would get
	known   bool // the settings could be read
	// The limits are in milliseconds.
	retention, before, after int64
	logAppendTime            bool

	observed bool
	history  int   // the number of records that are older than the retention
	oldest   int64 // of those records
	settled  bool
}

// NewTimeCheck returns the check for a topic. Without the topic's settings, it assumes the default
// retention, and leaves the rest to the broker.
func NewTimeCheck(client *kgo.Client, topic topicLimits, flags *RecordFlags, warnings io.Writer) *TimeCheck {
	t := &TimeCheck{client: client, topic: topic.name, missing: topic.missing, flags: flags, warnings: warnings, oldest: unlimited}
	settings := topic.settings
	limit := func(name string, otherwise int64) int64 {
		switch n, err := strconv.ParseInt(settings[name], 10, 64); {
		case err != nil:
			return otherwise
		case n >= 0:
			return n
		}
		return unlimited
	}
	t.known, t.logAppendTime = settings["retention.ms"] != "", settings["message.timestamp.type"] == "LogAppendTime"
	t.before, t.after = limit("message.timestamp.before.max.ms", unlimited), limit("message.timestamp.after.max.ms", unlimited)
	if t.retention = limit("retention.ms", retentionDefault); t.known && !strings.Contains(settings["cleanup.policy"], "delete") {
		t.retention = unlimited
	}
	return t
}

// Observe counts a record if it is history, and returns an error if the topic would reject its time.
func (t *TimeCheck) Observe(r recordfile.Record) error {
	if t == nil || r.Timestamp == nil || *r.Timestamp < 0 {
		return nil
	}
	age := time.Now().UnixMilli() - *r.Timestamp
	if t.observed = true; age > t.retention {
		t.history, t.oldest = t.history+1, min(t.oldest, *r.Timestamp)
	}
	var cause string
	switch {
	case !t.flags.HasTimeField() || t.logAppendTime:
		return nil
	case -age > t.after:
		cause = fmt.Sprintf("is in the future, by more than the %s that message.timestamp.after.max.ms of topic %s allows; check --time-zone, --time-format and this machine's clock, or run %s",
			formatMillis(t.after), t.topic, t.command(fmt.Sprintf("message.timestamp.after.max.ms=%dd", -age/dayMillis+1)))
	case age > t.before:
		cause = fmt.Sprintf("is older than the %s that message.timestamp.before.max.ms of topic %s allows; run %s",
			formatMillis(t.before), t.topic, t.command(fmt.Sprintf("message.timestamp.before.max.ms=%d", int64(unlimited))))
	default:
		return nil
	}
	return &recordfile.Error{Line: r.Line, Cause: "the time " + formatTime(*r.Timestamp) + " " + cause}
}

// Settle decides about the records observed so far, before they are produced. It acts at most once.
func (t *TimeCheck) Settle(ctx context.Context) error {
	if t == nil || t.settled || t.history == 0 && !(t.logAppendTime && t.observed) {
		return nil
	}
	t.settled = true
	if t.logAppendTime && t.flags.HasTimeField() {
		return errors.New(t.describeReplacement())
	}
	creates := t.missing && !kafkaops.AutoCreationDisabled(ctx, t.client)
	if creates && t.flags.HasTimeField() && !t.flags.allowExpired && t.create(ctx) {
		return nil
	}
	if creates {
		t.missing = false // the first record creates the topic, before the user can follow the advice
	}
	if t.logAppendTime {
		_, _ = fmt.Fprintln(t.warnings, "cairn: warning:", t.describeReplacement())
	} else {
		_, _ = fmt.Fprintln(t.warnings, "cairn:", t.describeExpiry(time.Now()))
	}
	return nil
}

func (t *TimeCheck) describeReplacement() string {
	return fmt.Sprintf("topic %s has message.timestamp.type=LogAppendTime, so it replaces the timestamps; to keep them, run %s", t.topic, t.command("message.timestamp.type=CreateTime"))
}

func (t *TimeCheck) describeExpiry(arrival time.Time) string {
	limit := "retention.ms of topic " + t.topic
	if !t.known {
		limit = "the settings of topic " + t.topic + " cannot be read (that needs DescribeConfigs), and the default retention.ms"
	}
	return fmt.Sprintf("the imported records expire from %s on, because retention counts from their arrival, and %s is %s; to keep them longer, run %s",
		formatTime(arrival.UnixMilli()+t.retention), limit, formatMillis(t.retention), t.command("retention.ms=-1"))
}

// create creates the topic without a time limit.
func (t *TimeCheck) create(ctx context.Context) bool {
	_, err := kadm.NewClient(t.client).CreateTopic(ctx, -1, -1, map[string]*string{"retention.ms": new("-1")}, t.topic)
	if err == nil {
		_, _ = fmt.Fprintf(t.warnings, "cairn: created topic %s with retention.ms=-1 (no time limit), because the records from %s are older than the default of %s\n",
			t.topic, formatTime(t.oldest), formatMillis(t.retention))
	}
	return err == nil
}

// command returns the command that gives the topic a setting.
func (t *TimeCheck) command(setting string) string {
	verb := "alter"
	if t.missing {
		verb = "create"
	}
	return fmt.Sprintf("`cairn topic %s %s --config %s`", verb, t.topic, setting)
}

func formatTime(millis int64) string { return time.UnixMilli(millis).UTC().Format(time.RFC3339) }

func formatMillis(n int64) string { return quantity.Words(time.Duration(n) * time.Millisecond) }
