package uplink_test

import (
	"bytes"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/uplink"
)

func TestDifficultTargets(t *testing.T) {
	runScenes(t, map[string]func(*testing.T, *scene){
		"request-limit": testRequestLimit, "packed": testPackedRequests, "content": testFilteredContent,
		"response-limit": testResponseLimit, "old-kafka": testOldKafka,
		"gateway":        outage(func(*kmsg.ProduceRequest, []byte) bool { return true }),
		"hung-disk":      outage(func(r *kmsg.ProduceRequest, _ []byte) bool { return r.Topics[0].Partitions[0].Partition == 0 }),
		"full-packets":   outage(func(_ *kmsg.ProduceRequest, frame []byte) bool { return len(frame) > 1400 }),
		"size-refused":   refusedSetting("10485760", "compact 8388608", "link-setting-refused"),
		"policy-refused": refusedSetting("compact", "delete 10485760", "link-compaction-refused"),
	})
}

func (s *scene) limitFrames(bytes int) {
	s.proxy.set(func() { s.proxy.hangUp = func(_ kmsg.Request, frame []byte) bool { return len(frame) > bytes } })
}

func (s *scene) wantDeadLetter(st status, value, reason string) {
	s.t.Helper()
	s.edge.want("dead."+s.topic, value)
	if got := header(s.edge.read("dead." + s.topic)[0], "__connect.errors.exception.message"); !strings.Contains(got, reason) || st.Dead != 1 || st.PossiblyTwice != 0 {
		s.t.Errorf("the reason is %q, and the status %+v", got, st)
	}
}

func testRequestLimit(t *testing.T, s *scene) {
	s.edge.create(s.topic, 1)
	s.limitFrames(50_000)
	values, large := noise(400, 1000), noise(1, 60_000)[0]
	s.edge.produce(s.topic, slices.Concat(values[:300], []string{large}, values[300:])...)
	l := s.start(nil, nil)
	s.wantDeadLetter(l.await(sent(400)), large, "too large")
	s.center.want(s.target, values...)
	if m := l.env.Meters; m.Inputs.Load() != 401 || m.Delivered.Load() != 400 || m.Lost.Load() != 0 {
		t.Errorf("%d inputs, %d delivered, %d lost", m.Inputs.Load(), m.Delivered.Load(), m.Lost.Load())
	}
}

// Each batch is below the limit, but their request is not.
func testPackedRequests(t *testing.T, s *scene) {
	s.edge.create(s.topic, 8)
	s.limitFrames(30_000)
	values := noise(8, 20_000)
	for i, value := range values {
		s.edge.write(s.topic, &kgo.Record{Partition: int32(i), Value: []byte(value)})
	}
	s.start(nil, nil).await(sent(8))
	s.center.want(s.target, values...)
}

func testFilteredContent(t *testing.T, s *scene) {
	s.edge.create(s.topic, 1)
	s.proxy.set(func() {
		s.proxy.hangUp = func(_ kmsg.Request, frame []byte) bool { return bytes.Contains(frame, []byte("forbidden")) }
	})
	s.edge.produce(s.topic, "a", "b", "forbidden", "c")
	s.wantDeadLetter(s.start(nil, keyValues{"compression.type": "none"}).await(sent(3)), "forbidden", "fail repeatedly")
	s.center.want(s.target, "a", "b", "c")
}

// outage lets some produce requests fail for a while, although all other requests succeed.
func outage(fails func(*kmsg.ProduceRequest, []byte) bool) func(*testing.T, *scene) {
	return func(t *testing.T, s *scene) {
		const attemptsToBlame = 9
		var attempts atomic.Int64
		s.edge.create(s.topic, 1)
		s.center.create(s.target, 1)
		s.proxy.set(func() {
			s.proxy.hangUp = func(req kmsg.Request, frame []byte) bool {
				r, ok := req.(*kmsg.ProduceRequest)
				if ok && r.Topics[0].Partitions[0].Partition == 0 {
					attempts.Add(1)
				}
				return ok && attempts.Load() <= attemptsToBlame && fails(r, frame)
			}
		})
		value := noise(1, 20_000)[0]
		s.edge.produce(s.topic, value)
		l := s.start(nil, nil)
		l.await(func(status) bool { return attempts.Load() >= attemptsToBlame })
		l.await(func(st status) bool { return st.Sent+st.Dead > 0 })
		s.center.want(s.target, value)
	}
}

// A downlink's connection breaks before a full response has arrived.
func testResponseLimit(t *testing.T, s *scene) {
	s.typ = uplink.Downlink()
	s.center.create(s.topic, 1)
	s.limitFrames(100_000)
	values := noise(40, 30_000)
	for _, value := range values {
		s.center.produce(s.topic, value)
	}
	s.start(nil, nil).await(sent(len(values)))
	s.edge.want(s.topic, values...)
}

func (s *scene) refuseTopics(code *kerr.Error, which func(kmsg.CreateTopicsRequestTopic) bool) {
	s.proxy.set(func() {
		s.proxy.intercept = func(req kmsg.Request) kmsg.Response {
			if r, ok := req.(*kmsg.CreateTopicsRequest); ok && which(r.Topics[0]) {
				return &kmsg.CreateTopicsResponse{Topics: []kmsg.CreateTopicsResponseTopic{{Topic: s.target, ErrorCode: code.Code}}}
			}
			return nil
		}
	})
}

func refusedSetting(value, want string, code task.Code) func(*testing.T, *scene) {
	return func(t *testing.T, s *scene) {
		s.edge.create(s.topic, 1, "cleanup.policy", "compact", "max.message.bytes", "10485760")
		s.edge.write(s.topic, kgo.KeyStringRecord("k", "a"))
		s.refuseTopics(kerr.PolicyViolation, func(topic kmsg.CreateTopicsRequestTopic) bool {
			return slices.ContainsFunc(topic.Configs, func(c kmsg.CreateTopicsRequestTopicConfig) bool { return *c.Value == value })
		})
		env := s.env(nil)
		if checks := s.typ.Test(t.Context(), env); !slices.ContainsFunc(checks, func(c task.Check) bool { return strings.Contains(c.Note, value) }) {
			t.Errorf("the checks are %v", checks)
		}
		if must(s.center.admin.ListTopics(t.Context()))(t).Has(s.target) || len(env.State.Keys()) > 0 {
			t.Error("the test has changed something")
		}
		st, got := s.start(nil, nil).await(sent(1)), keyValues{}
		for _, c := range must(s.center.admin.DescribeTopicConfigs(t.Context(), s.target))(t)[0].Configs {
			got[c.Key] = c.MaybeValue()
		}
		if got["cleanup.policy"]+" "+got["max.message.bytes"] != want || !st.reports(value) || st.findings[0].Code != code {
			t.Errorf("the findings are %v, and the settings %v", st.findings, got)
		}
	}
}

// Before 2.4, Kafka has no default replication factor.
func testOldKafka(t *testing.T, s *scene) {
	s.edge.create(s.topic, 1)
	s.edge.produce(s.topic, "a")
	s.refuseTopics(kerr.InvalidReplicationFactor, func(topic kmsg.CreateTopicsRequestTopic) bool { return topic.ReplicationFactor != 1 })
	if failuresOf(s.typ.Test(t.Context(), s.env(nil))) == "" {
		t.Error("a recent Kafka that lacks brokers would get one replica")
	}
	s.proxy.set(func() {
		s.proxy.alter = func(resp kmsg.Response) {
			if r, ok := resp.(*kmsg.ApiVersionsResponse); ok {
				r.ApiKeys[slices.IndexFunc(r.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == kmsg.CreateTopics.Int16() })].MaxVersion = 3
			}
		}
	})
	s.start(nil, nil).await(func(st status) bool { return st.Sent == 1 && st.reports("replication factor 1") })
}
