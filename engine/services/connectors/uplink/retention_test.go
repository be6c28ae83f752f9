package uplink_test

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/services/connect/task"
	"cairn/platform/clock"
)

// byTimestamps makes the center describe its topics like a cluster whose retention trusts
// timestamps.
func byTimestamps(resp kmsg.Response) {
	if r, ok := resp.(*kmsg.DescribeConfigsResponse); ok {
		own := func(c kmsg.DescribeConfigsResponseResourceConfig) bool { return strings.HasPrefix(c.Name, "cairn.") }
		r.Resources[0].Configs = slices.DeleteFunc(r.Resources[0].Configs, own)
	}
}

func TestOldRecords(t *testing.T) {
	const day = 24 * time.Hour
	// Without settings, the target does not describe the topic.
	test := func(age time.Duration, counted int64, settings ...string) func(*testing.T, *scene) {
		return func(_ *testing.T, s *scene) {
			s.edge.create(s.topic, 1, "retention.ms", "-1")
			s.center.create(s.target, 1, settings...)
			s.proxy.set(func() {
				s.proxy.alter = func(resp kmsg.Response) {
					if !slices.Contains(settings, "cairn.full") {
						byTimestamps(resp)
					}
					if r, ok := resp.(*kmsg.DescribeConfigsResponse); ok && settings == nil {
						r.Resources[0].ErrorCode, r.Resources[0].Configs = kerr.TopicAuthorizationFailed.Code, nil
					}
				}
			})
			at := time.Now().Add(-age)
			s.edge.write(s.topic, &kgo.Record{Key: []byte("a"), Timestamp: at}, &kgo.Record{Key: []byte("b"), Timestamp: at})
			l := s.start(nil, nil)
			if counted > 0 && settings != nil {
				if st := l.await(reports("held back")); st.Sent > 0 || !st.findings[0].Bad {
					s.t.Errorf("the status is %+v", st)
				}
				l = s.start(l.shutDown(), keyValues{"retention.check": "false"})
			}
			l.await(sent(2))
			l.wantIncident("link-old-records", counted)
		}
	}
	runQuickScenes(t, map[string]func(*testing.T, *scene){
		"short":          test(day, 2, "retention.ms", "3600000"),
		"cairn":          test(day, 0, "retention.ms", "3600000", "cairn.full", "refuse"),
		"long":           test(8*day, 0, "retention.ms", "9223372036854775807"),
		"unlimited":      test(8*day, 0, "retention.ms", "-1"),
		"compact":        test(8*day, 0, "cleanup.policy", "compact"),
		"compact-delete": test(8*day, 2, "cleanup.policy", "compact,delete"),
		"append-time":    test(8*day, 0, "message.timestamp.type", "LogAppendTime"),
		"unknown-old":    test(8*day, 2),
		"unknown-recent": test(6*day, 0),
	})
}

type guessingClock clock.Now

func (c guessingClock) Now() clock.Now { return clock.Now(c) }

// The site's clock has stamped the records, so only the target's time shows their age.
func TestWrongSiteTime(t *testing.T) {
	const month = 30*24*time.Hour + time.Hour
	type quorum = kmsg.DescribeQuorumResponse
	likeCairn := func(*quorum) {}
	likeKafka := func(r *quorum) {
		voters := []kmsg.DescribeQuorumResponseTopicPartitionReplicaState{{ReplicaID: 1, LastFetchTimestamp: time.Now().UnixMilli()}, {ReplicaID: 2, LastFetchTimestamp: -1}}
		r.UnknownTags = kmsg.Tags{}
		r.Topics = []kmsg.DescribeQuorumResponseTopic{{Partitions: []kmsg.DescribeQuorumResponseTopicPartition{{LeaderID: 1, CurrentVoters: voters}}}}
	}
	denied := func(r *quorum) { r.ErrorCode = kerr.ClusterAuthorizationFailed.Code }
	test := func(ahead time.Duration, respond func(*quorum), code task.Code, text string, settings ...string) func(*testing.T, *scene) {
		return func(t *testing.T, s *scene) {
			s.edge.create(s.topic, 1, "retention.ms", "-1", "message.timestamp.after.max.ms", "9000000000000")
			s.center.create(s.target, 1, settings...)
			var requested atomic.Int64
			s.proxy.set(func() {
				s.proxy.alter = func(resp kmsg.Response) {
					byTimestamps(resp)
					if r, ok := resp.(*quorum); ok {
						requested.Add(1)
						respond(r)
					}
				}
			})
			at := time.Now().Add(ahead)
			s.clock = guessingClock{Wall: at, Mono: 1, Basis: &clock.Basis{Known: true, Guessed: ahead < 0}}
			l := s.start(nil, nil)
			for i := range 2 {
				s.edge.write(s.topic, &kgo.Record{Timestamp: at})
				if code == "link-topic-waiting" {
					l.await(func(st status) bool { return st.Sent == 0 && st.reports(text) && st.reports("set-time") })
					return
				}
				l.await(sent(i + 1))
			}
			if n := requested.Load(); n != 1 {
				t.Errorf("the link asked for the time %d times", n)
			}
			if code == "" {
				l.wantIncident(code, 0)
				return
			}
			l.wantIncident(code, 2)
			if st := l.status(); !st.reports(text) || !st.reports(s.target) || !st.reports("set-time") {
				t.Errorf("the findings are %v", st.findings)
			}
		}
	}
	runQuickScenes(t, map[string]func(*testing.T, *scene){
		"behind":       test(-month, likeCairn, "link-topic-waiting", "30 days behind"),
		"behind-kafka": test(-month, likeKafka, "link-topic-waiting", "retention.ms is 7 days"),
		"behind-kept":  test(-month, likeCairn, "", "", "retention.ms", "-1"),
		"behind-limit": test(-month, likeCairn, "link-timestamps-refused", "before.max.ms", "message.timestamp.before.max.ms", "86400000"),
		"night-off":    test(-12*time.Hour, likeCairn, "", ""),
		"ahead":        test(month, likeCairn, "link-timestamps-refused", "after.max.ms"),
		"ahead-denied": test(month, denied, "link-timestamps-refused", "30 days ahead"),
		"guess-denied": test(-month, denied, "link-old-records", "is a guess"),
		"guess-kept":   test(-month, denied, "", "", "retention.ms", "-1"),
		"right-denied": test(0, denied, "", ""),
	})
}
