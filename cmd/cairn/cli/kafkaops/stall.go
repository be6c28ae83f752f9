package kafkaops

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli"
	"cairn/platform/plaintext"
)

// A command that makes no progress prints the reason after the delay reportAfter, and repeats it at
// the interval reportEvery. By default it fails after the timeout GiveUpAfter.
const (
	reportAfter = 5 * time.Second
	reportEvery = 30 * time.Second
	GiveUpAfter = time.Minute
)

// Stall decides when a stalled command reports the stall and when it gives up. It measures time
// from the last progress.
type Stall struct {
	since    time.Duration // time of the last progress
	reported time.Duration // time of the last report of the current stall; 0 if there was none
}

// Step updates the state. The waits argument is true if the command is currently stalled. The
// report result says whether to report the stall now. The over result says whether the stall has
// lasted for the given limit; a limit of 0 never expires.
func (s *Stall) Step(now time.Duration, waits bool, limit time.Duration) (report, over bool) {
	if !waits {
		*s = Stall{since: now}
		return false, false
	}
	if limit > 0 && now-s.since >= limit {
		return false, true
	}
	if now-s.since < reportAfter || s.reported > 0 && now-s.reported < reportEvery {
		return false, false
	}
	s.reported = now
	return true, false
}

// RetryLogger is a logger for the Kafka client. It remembers the last error after which the client
// retried, because the client exposes such errors only through its log.
type RetryLogger struct {
	// Produces makes it follow the responses to Produce requests too. It must not change.
	Produces bool

	mu       sync.Mutex // protects the fields below
	last     error
	fatal    error
	refusals refusals
}

// Level implements kgo.Logger.
func (r *RetryLogger) Level() kgo.LogLevel {
	if r.Produces {
		return kgo.LogLevelDebug
	}
	return kgo.LogLevelInfo
}

// Log implements kgo.Logger.
func (r *RetryLogger) Log(level kgo.LogLevel, message string, pairs ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := 0; i+1 < len(pairs); i += 2 {
		switch value := pairs[i+1].(type) {
		case error:
			if level <= kgo.LogLevelInfo && pairs[i] == "err" && !errors.Is(value, context.Canceled) {
				r.last = value
			}
			if errors.Is(value, cli.ErrRefusedElsewhere) {
				r.fatal = value
			}
		case string:
			if message == "produced" && pairs[i] == "to" {
				r.refusals.observe(value)
			}
		}
	}
}

// Fatal returns an error after which the client retries in vain, or nil.
func (r *RetryLogger) Fatal() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.fatal
}

func (r *RetryLogger) refusal() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.refusals.first()
}

func (r *RetryLogger) err() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.last
}

// StallReason explains why the topics' partitions cannot be written or read right now. It uses the
// cluster's metadata, and falls back to the brokers' refusals and the client's last error.
func StallReason(ctx context.Context, client *kgo.Client, retryLog *RetryLogger, topics ...string) (reason string) {
	defer func() { reason = plaintext.EscapeText(cli.WithKafkaSentences(reason)) }() // errors can quote the server
	ctx, cancel := context.WithTimeout(ctx, cli.DialTime)
	defer cancel()
	meta, err := kadm.NewClient(client).Metadata(ctx, topics...)
	if err != nil {
		return "the cluster is not responding: " + err.Error()
	}
	if Restoring(ctx, client) {
		return ErrRestoring.Error()
	}
	var found []string
	for _, t := range meta.Topics.Sorted() {
		if t.Err != nil {
			found = append(found, fmt.Sprintf("topic %s: %v", t.Topic, t.Err))
			continue
		}
		need, _ := strconv.Atoi(TopicSetting(ctx, client, t.Topic, "min.insync.replicas")) // 0 if it is unknown
		for _, p := range t.Partitions.Sorted() {
			switch need := min(need, len(p.Replicas)); {
			case p.Leader < 0 || errors.Is(p.Err, kerr.LeaderNotAvailable):
				found = append(found, fmt.Sprintf("%s-%d has no leader", t.Topic, p.Partition))
			case len(p.ISR) < need:
				found = append(found, fmt.Sprintf("%s-%d has %s and needs %d", t.Topic, p.Partition, cli.Count(len(p.ISR), "in-sync replica"), need))
			}
		}
	}
	if code := retryLog.refusal(); len(found) == 0 && code != "" {
		return describeRefusal(ctx, client, code, meta.Topics.TopicsSet())
	}
	if err := retryLog.err(); len(found) == 0 && err != nil {
		return err.Error()
	}
	const shown = 3
	if more := len(found) - shown; more > 0 {
		found = append(found[:shown], fmt.Sprintf("%d more", more))
	}
	if len(found) == 0 {
		return "no response yet"
	}
	return strings.Join(found, ", ")
}
