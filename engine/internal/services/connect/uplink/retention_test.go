package uplink_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestOldRecords(t *testing.T) {
	const day = 24 * time.Hour
	// Without settings, the target does not describe the topic.
	test := func(age time.Duration, counted int64, settings ...string) func(*testing.T, *scene) {
		return func(_ *testing.T, s *scene) {
			s.edge.create(s.topic, 1, "retention.ms", "-1")
			s.center.create(s.target, 1, settings...)
			s.proxy.set(func() {
				s.proxy.alter = func(resp kmsg.Response) {
					if r, ok := resp.(*kmsg.DescribeConfigsResponse); ok && settings == nil {
						r.Resources[0].ErrorCode, r.Resources[0].Configs = kerr.TopicAuthorizationFailed.Code, nil
					}
				}
			})
			at := time.Now().Add(-age)
			s.edge.write(s.topic, &kgo.Record{Key: []byte("a"), Timestamp: at}, &kgo.Record{Key: []byte("b"), Timestamp: at})
			l := s.start(nil, nil)
			l.await(sent(2))
			l.wantIncident("link-old-records", counted)
		}
	}
	runScenes(t, map[string]func(*testing.T, *scene){
		"short":          test(day, 2, "retention.ms", "3600000"),
		"long":           test(8*day, 0, "retention.ms", "9223372036854775807"),
		"unlimited":      test(8*day, 0, "retention.ms", "-1"),
		"compact":        test(8*day, 0, "cleanup.policy", "compact"),
		"compact-delete": test(8*day, 2, "cleanup.policy", "compact,delete"),
		"append-time":    test(8*day, 0, "message.timestamp.type", "LogAppendTime"),
		"unknown-old":    test(8*day, 2),
		"unknown-recent": test(6*day, 0),
	})
}
