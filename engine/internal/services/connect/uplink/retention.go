package uplink

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"cairn/engine/internal/servicekit/kafkaclient"
	"cairn/engine/internal/services/connect/delivery"
	"cairn/engine/internal/services/connect/task"
)

const (
	retentionSetting, timestampTypeSetting = "retention.ms", "message.timestamp.type"
	// assumedRetentionMilli is Kafka's default retention.
	assumedRetentionMilli = 7 * 24 * hourMilli
	// backlogAge is the age from which a batch is worth a request for the target's retention.
	backlogAge = time.Minute
	// retentionRecheck replaces lessonTime while batches are too old, so that a correction soon applies.
	retentionRecheck = time.Minute
)

// retention is how long a target topic keeps a record after its timestamp.
type retention struct {
	milli   int64
	known   bool
	askedAt time.Time
}

func retentionOf(settings map[string]string) (milli int64, known bool) {
	milli, err := strconv.ParseInt(settings[retentionSetting], 10, 64)
	onlyCompacts := compacts(settings) && !strings.Contains(settings[policySetting], "delete")
	if milli < 0 || onlyCompacts || settings[timestampTypeSetting] == "LogAppendTime" {
		return math.MaxInt64, true
	}
	return milli, err == nil
}

func (k *retention) expired(ageMilli int64) bool {
	if k.known {
		return ageMilli > k.milli
	}
	return ageMilli > assumedRetentionMilli
}

// retentionChecker reports delivered records that are older than their target topic's retention.
type retentionChecker struct {
	direction direction
	target    *kafkaclient.Client
	// link is marked as down if a remote target does not respond.
	link     *link
	nowMilli func() int64
	incident func(task.Incident)
}

// checkAge counts a delivered batch that the target may delete at once. Retention never splits a
// batch, so the newest timestamp decides.
func (c *retentionChecker) checkAge(ctx context.Context, t *topic, f *delivery.Flight, p *piece) {
	ageMilli := c.nowMilli() - f.MaxTimestamp
	if f.MaxTimestamp <= 0 || p.restamped > 0 || ageMilli < backlogAge.Milliseconds() {
		return
	}
	if since := time.Since(t.retention.askedAt); since > lessonTime || (since > retentionRecheck && t.retention.expired(ageMilli)) {
		c.describe(ctx, t)
	}
	if !t.retention.expired(ageMilli) {
		return
	}
	text := fmt.Sprintf("target topic %s received them after its retention.ms, and may delete them at once; raise it, or set message.timestamp.type=LogAppendTime", t.target)
	if !t.retention.known {
		text = fmt.Sprintf("target topic %s received them after more than 7 days, and may delete them at once; check its retention, and grant DescribeConfigs on it", t.target)
	}
	c.incident(task.Incident{Code: codeOldRecords, Effect: task.Gap, Records: int64(f.Count), Text: text})
}

// describe updates a topic's retention. After a failure, the last result stays.
func (c *retentionChecker) describe(ctx context.Context, t *topic) {
	if !c.link.up {
		return
	}
	settings, err := describeSettings(ctx, c.target, t.target, retentionSetting, policySetting, timestampTypeSetting)
	if err == nil {
		milli, known := retentionOf(settings)
		t.retention = retention{milli, known, time.Now()}
	} else if c.direction == up && delivery.Unanswered(err) {
		c.link.up = false // one timeout stands for the round's other topics
	}
}
