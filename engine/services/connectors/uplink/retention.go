package uplink

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"cairn/engine/kafka/batch"
	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/task"
	"cairn/platform/clock"
)

const (
	retentionSetting, timestampTypeSetting = "retention.ms", "message.timestamp.type"
	// Kafka 3.6 has replaced differenceMaxSetting by beforeMaxSetting.
	beforeMaxSetting, differenceMaxSetting = "message.timestamp.before.max.ms", "message.timestamp.difference.max.ms"
	// retentionCheckSetting is a setting of the connector.
	retentionCheckSetting = "retention.check"
	// arrivalSetting exists only in those releases of cairn that count retention from a record's
	// arrival.
	arrivalSetting = "cairn.trim.unsent"
	// assumedRetentionMilli is Kafka's default retention.
	assumedRetentionMilli = 7 * 24 * hourMilli
	// unknownAge exceeds every limited retention.
	unknownAge = math.MaxInt64
	// backlogAge is the age from which a batch is worth a request for the target's retention.
	backlogAge = time.Minute
	// retentionRecheck replaces lessonTime while batches are too old, so that a correction soon applies.
	retentionRecheck = time.Minute
	// timeTimeout is how long a request for the target's time may delay the transfer.
	timeTimeout = 15 * time.Second
)

var errWouldExpire = errors.New("the next records are held back")

// retention is how long a target topic keeps a record after its timestamp.
type retention struct {
	milli int64
	known bool
	// acceptedMilli is the age above which the topic refuses a timestamp.
	acceptedMilli int64
	requestedAt   time.Time
}

func acceptedAgeOf(settings map[string]string) int64 {
	accepted := int64(math.MaxInt64)
	for _, name := range []string{beforeMaxSetting, differenceMaxSetting} {
		if milli, err := strconv.ParseInt(settings[name], 10, 64); err == nil {
			accepted = min(accepted, milli)
		}
	}
	return accepted
}

func retentionOf(settings map[string]string) (milli int64, known bool) {
	milli, err := strconv.ParseInt(settings[retentionSetting], 10, 64)
	onlyCompacts := compacts(settings) && !strings.Contains(settings[policySetting], "delete")
	fromArrival := settings[timestampTypeSetting] == "LogAppendTime" || settings[arrivalSetting] != ""
	if milli < 0 || onlyCompacts || fromArrival {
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

// expiryText explains why a topic may delete records of the given age at once.
func (k *retention) expiryText(topic string, ageMilli int64, site skew) string {
	if ageMilli == unknownAge {
		return fmt.Sprintf("target topic %s may delete them at once, because this site's time is a guess and the target does not report its own; "+
			"run `cairn cluster set-time`, or grant Describe on the target cluster", topic)
	}
	limit, remedy := "its retention.ms is "+roughly(k.milli/1000), "raise retention.ms, or set message.timestamp.type=LogAppendTime"
	if !k.known {
		limit, remedy = "the default retention.ms is 7 days", "check the topic's retention, and grant DescribeConfigs on it"
	}
	return fmt.Sprintf("target topic %s may delete them at once, because their timestamps are %s old and %s; %s", topic, roughly(ageMilli/1000), limit, site.advice(remedy))
}

// retentionChecker finds records whose timestamps are too old for their target topic to keep, or
// which it has refused. Only a batch to send causes requests.
type retentionChecker struct {
	direction direction
	target    *kafkaclient.Client
	// link is marked as down if a remote target does not respond.
	link     *link
	clock    clock.Clock
	skew     skew
	incident func(task.Incident)
}

// mayExpire reports whether a stream's next batch must wait, because the target would delete it at
// once. Sending it would release the hold on its only copy. A refill has been delivered before.
func (r *runner) mayExpire(ctx context.Context, s *stream) bool {
	if r.direction != up || s.refill != nil || !r.env.Config.Bool(retentionCheckSetting) {
		return false
	}
	switch err := r.retention.admit(ctx, s.topic, s.next); {
	case errors.Is(err, errWouldExpire):
		if !r.source.Metered {
			r.source.forget(s)
		}
		r.failed(s, err, false)
		return true
	case err != nil && s.failures < failuresShown: // then a target that never tells gets the batch
		r.targetFailed(s, err)
		return true
	}
	return false
}

// admit returns errWouldExpire if the target is known to accept a piece and then delete it. Other
// errors are those of the request for its settings. checkAge counts the cases that are only likely.
func (c *retentionChecker) admit(ctx context.Context, t *topic, p *piece) error {
	c.updateSkew(ctx)
	h, _ := batch.Parse(p.data) // an Encoder has built it
	ageMilli := c.ageOf(h.MaxTimestamp)
	if ageMilli == 0 || ageMilli == unknownAge || (p.restamped > 0 && !c.skew.known) {
		return nil
	}
	err := c.refresh(ctx, t, ageMilli)
	if k := &t.retention; k.known && k.expired(ageMilli) && ageMilli <= k.acceptedMilli { // refused timestamps are replaced
		return fmt.Errorf("%w: %s; to send them anyway, set %s=false", errWouldExpire, k.expiryText(t.target, ageMilli, c.skew), retentionCheckSetting)
	}
	return err
}

// check examines the timestamps of a delivered batch.
func (c *retentionChecker) check(ctx context.Context, t *topic, f *delivery.Flight, p *piece) {
	if c.direction == up {
		c.updateSkew(ctx)
		if p.refused > 0 {
			c.incident(task.Incident{Code: codeTimestampsRefused, Effect: task.Altered, Records: int64(p.refused),
				Text: c.skew.refusalText(t.target, p.lastRefused, c.clock.Now())})
		}
	}
	if p.restamped == 0 || c.skew.known { // the local clock cannot tell the age of a replacement
		c.checkAge(ctx, t, f)
	}
}

// updateSkew does not mark the link as down after a failure, because a target may serve records while
// its controller is unreachable.
func (c *retentionChecker) updateSkew(ctx context.Context) {
	if !c.skew.stale(c.clock.Now()) {
		return
	}
	if !c.link.up {
		c.skew = skew{}
		return
	}
	milli, _ := targetTime(ctx, c.target) // without it, the local time applies unless it is a guess
	c.skew = newSkew(c.clock.Now(), milli)
}

func targetTime(ctx context.Context, target *kafkaclient.Client) (milli int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeTimeout)
	defer cancel()
	return target.Time(ctx)
}

// checkAge counts a delivered batch that the target may delete at once. Retention never splits a
// batch, so the newest timestamp decides.
func (c *retentionChecker) checkAge(ctx context.Context, t *topic, f *delivery.Flight) {
	ageMilli := c.ageOf(f.MaxTimestamp)
	if ageMilli == 0 {
		return
	}
	_ = c.refresh(ctx, t, ageMilli) // the last result, or the default, applies
	if !t.retention.expired(ageMilli) {
		return
	}
	text := t.retention.expiryText(t.target, ageMilli, c.skew)
	c.incident(task.Incident{Code: codeOldRecords, Effect: task.Gap, Records: int64(f.Count), Text: text})
}

// ageOf returns a timestamp's age in milliseconds by the target's time, or unknownAge. It is 0
// unless the timestamp is part of a backlog.
func (c *retentionChecker) ageOf(timestamp int64) int64 {
	now := c.clock.Now()
	ageMilli := c.skew.targetMilli(now) - timestamp
	if c.direction == up && !c.skew.known && now.Guessed() {
		ageMilli = unknownAge
	}
	if timestamp <= 0 || ageMilli < backlogAge.Milliseconds() {
		return 0
	}
	return ageMilli
}

// refresh calls describe if the last result is too old to decide about records of an age.
func (c *retentionChecker) refresh(ctx context.Context, t *topic, ageMilli int64) error {
	if since := time.Since(t.retention.requestedAt); since > lessonTime || (since > retentionRecheck && t.retention.expired(ageMilli)) {
		return c.describe(ctx, t)
	}
	return nil
}

// cutoff returns the timestamp below which a target topic is known to delete records, or 0.
func (c *retentionChecker) cutoff(ctx context.Context, t *topic) int64 {
	c.updateSkew(ctx)
	if t.retention.requestedAt.IsZero() {
		_ = c.describe(ctx, t) // the retention stays unknown
	}
	now := c.clock.Now()
	if !t.retention.known || (!c.skew.known && now.Guessed()) {
		return 0
	}
	return max(c.skew.targetMilli(now), t.retention.milli) - t.retention.milli
}

// describe updates a topic's retention. After a failure, the last result stays.
func (c *retentionChecker) describe(ctx context.Context, t *topic) error {
	if !c.link.up {
		return nil
	}
	settings, err := describeSettings(ctx, c.target, t.target, retentionSetting, policySetting, timestampTypeSetting, arrivalSetting,
		beforeMaxSetting, differenceMaxSetting)
	if err == nil {
		milli, known := retentionOf(settings)
		t.retention = retention{milli, known, acceptedAgeOf(settings), time.Now()}
	} else if c.direction == up && delivery.NoResponse(err) {
		c.link.up = false // one timeout stands for the round's other topics
	}
	return err
}
