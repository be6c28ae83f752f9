package mqttconnect_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/twmb/franz-go/pkg/kmsg"

	v1 "cairn/engine/api"
	"cairn/engine/api/client"
	"cairn/engine/kafka/kafkaadmin"
	"cairn/engine/node"
	"cairn/engine/node/connecttest"
	"cairn/engine/servicekit/localtopic"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connect/task/tasktest"
)

func startWithServer(t *testing.T) *connecttest.Cluster {
	c := connecttest.Start(t, connecttest.Options{Configure: func(_ int, cfg *node.Config, _ *node.Deps) { cfg.MQTT.Listen = []string{"127.0.0.1:0"} }})
	c.Await(1, "mqtt", connecttest.In(connect.Running))
	return c
}

func publishOn(t *testing.T, c *connecttest.Cluster, topic string) {
	t.Helper()
	api, err := client.New(client.Config{URL: "http://" + c.Address(1, "http")})
	if err == nil {
		err = api.Do(t.Context(), "POST", "/mqtt/messages", v1.MQTTPublish{Topic: topic, Payload: *v1.NewBytes([]byte{})}, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
}

var errCrash = errors.New("the test has crashed the task")

// crashAfterPlan ends a task between storing a batch's plan and sending the batch.
type crashAfterPlan struct{ *tasktest.State }

func (s crashAfterPlan) Commit(ctx context.Context, c task.Change) error {
	if err := s.State.Commit(ctx, c); err != nil || !strings.Contains(string(c.Put["writer"]), `"plan"`) {
		return err
	}
	return errCrash
}

func TestBuiltinSourceSettlesABatchInFlightWithItsOwnFilters(t *testing.T) {
	t.Parallel()
	c := startWithServer(t)
	runtime := c.Runtime(1)
	if err := runtime.SetTarget(t.Context(), "mqtt", connect.Paused); err != nil {
		t.Fatal(err)
	}
	paused := c.Await(1, "mqtt", connecttest.In(connect.Paused))
	source := runtime.Types()[slices.IndexFunc(runtime.Types(), func(typ *task.Type) bool { return typ.Name == paused.Type })]
	start := func(filters string, state task.State) (*task.Env, func() error, <-chan struct{}) {
		env := tasktest.NewEnv(t, source, map[string]string{"mqtt.topics": filters, "topic": "mqtt", "linger.ms": "0"}, c.Address(1, "kafka"))
		env.Name, env.Instance, env.State = paused.Name, paused.Instance, state
		stop, done := tasktest.Start(t, source, env)
		return env, stop, done
	}
	publishOn(t, c, "a/1")
	publishOn(t, c, "b/1")
	state := &tasktest.State{}
	_, stop, done := start("#", crashAfterPlan{state})
	if <-done; !errors.Is(stop(), errCrash) {
		t.Fatal(stop())
	}
	// The second task sends the stored plan. The third finds a plan whose batch has arrived.
	want := []string{"a/1", "b/1"}
	for _, n := range []string{"2", "3"} {
		publishOn(t, c, "a/"+n)
		publishOn(t, c, "b/"+n)
		state, want = state.TakeOver(), append(want, "b/"+n)
		env, stop, _ := start("b/#,b/+", state)
		var got []string
		for _, r := range c.Consume("mqtt", len(want)) {
			if got = append(got, string(r.Key)); r.Value == nil {
				t.Errorf("the empty message %s is a tombstone", r.Key)
			}
		}
		err, incidents := stop(), tasktest.Incidents(env)
		abandoned := incidents["mqtt-backlog-abandoned"].Records // a/2 waited under the old filter
		delete(incidents, "mqtt-backlog-abandoned")
		if err != nil || !slices.Equal(got, want) || len(incidents) > 0 || abandoned != map[string]int64{"2": 1}[n] {
			t.Fatalf("got %q, want %q; error %v, %d abandoned, other incidents %v", got, want, err, abandoned, incidents)
		}
	}
}

func TestBuiltinSinkKeepsPropertiesAndDoesNotLoop(t *testing.T) {
	t.Parallel()
	c := startWithServer(t)
	producer := c.Kafka(1, kgo.DefaultProduceTopic("commands"), kgo.ProducerBatchMaxBytes(4<<20))
	_, err := localtopic.Ensure(t.Context(), producer, "commands", 1, nil)
	headers := []kgo.RecordHeader{{Key: "mqtt.content.type", Value: []byte("text/plain")}, {Key: "unit", Value: []byte("bar")}}
	if err := errors.Join(err, producer.ProduceSync(t.Context(),
		&kgo.Record{Key: []byte("first"), Value: []byte("open"), Headers: headers}, kgo.KeyStringRecord("#", "a wildcard"),
		kgo.KeyStringRecord("oversized", strings.Repeat("x", 1<<20)), kgo.KeyStringRecord("last", "close"),
	).FirstErr()); err != nil {
		t.Fatal(err)
	}
	c.Create("out", "mqtt-sink", map[string]string{"topics": "commands,mqtt", "mqtt.topic": "valves/{key}", "relay": "true"})
	c.Await(1, "out", func(s connect.Status) bool { return len(s.Tasks) == 1 && s.Tasks[0].Counters.Filtered == 2 })
	got, dead := c.Consume("mqtt", 2), c.Consume("_dead_letters", 2)
	if text := fmt.Sprintf("%d %s %s %s %s", len(got), got[0].Key, got[1].Key, dead[0].Key, dead[1].Key); text != "2 valves/first valves/last # oversized" {
		t.Errorf("the records and the dead letters are %s", text)
	}
	kept, err := kafkaadmin.DescribeSettings(t.Context(), producer, kmsg.ConfigResourceTypeTopic, "_dead_letters", false, "retention.ms")
	if err != nil || *kept[0].Value != "-1" {
		t.Errorf("the dead letters expire: %v", err)
	}
	if text := fmt.Sprintf("%s", got[0].Headers); !strings.HasPrefix(text, "[{cairn.mqtt.source mqtt} {mqtt.content.type text/plain} {unit bar} {cairn.mqtt.sink ") {
		t.Errorf("the headers are %s", text)
	}
}

// A publish is in progress at nearly every moment, so a shutdown must drain it.
func TestBuiltinSinkRepeatsNothingAtAShutdown(t *testing.T) {
	t.Parallel()
	c := startWithServer(t)
	producer := c.Kafka(1, kgo.DefaultProduceTopic("commands"))
	_, err := localtopic.Ensure(t.Context(), producer, "commands", 1, nil)
	records := make([]*kgo.Record, 20_000)
	for i := range records {
		records[i] = kgo.StringRecord("open")
	}
	if err := errors.Join(err, producer.ProduceSync(t.Context(), records...).FirstErr()); err != nil {
		t.Fatal(err)
	}
	producer.Close()
	c.Create("out", "mqtt-sink", map[string]string{"topics": "commands", "mqtt.topic": "valves", "max.in.flight": "1"})
	publishes := func(s connect.Status) bool { return len(s.Tasks) == 1 && s.Tasks[0].Counters.Records > 0 }
	c.Await(1, "out", publishes)
	c.Stop(1)
	c.Open(1)
	if s := c.Await(1, "out", publishes); len(s.Findings) > 0 {
		t.Errorf("the findings are %+v", s.Findings)
	}
}

func TestURLIsRequiredWhileTheServerIsOff(t *testing.T) {
	t.Parallel()
	runtime := connecttest.Start(t, connecttest.Options{}).Runtime(1)
	_, err := runtime.Create(t.Context(), "out", map[string]string{task.TypeSetting: "mqtt-sink", "topics": "a"}, "")
	if wrong := settings.SettingErrors(err); len(wrong) != 1 || wrong[0].Setting != "url" {
		t.Fatal(err)
	}
}

func TestTheDefaultRecordingIsARingBuffer(t *testing.T) {
	t.Parallel()
	c := startWithServer(t)
	c.Create("own", "mqtt-source", map[string]string{"mqtt.topics": "#", "topic": "own"})
	for topic, want := range map[string]bool{"mqtt": true, "own": false} {
		connecttest.Eventually(t, "the settings of "+topic, func() bool {
			got, err := kafkaadmin.DescribeSettings(t.Context(), c.Kafka(1), kmsg.ConfigResourceTypeTopic, topic, false, "cairn.full")
			return err == nil && (len(got) == 1 && got[0].Value != nil && *got[0].Value == "trim") == want
		})
	}
}
