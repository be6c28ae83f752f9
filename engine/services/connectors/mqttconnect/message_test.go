package mqttconnect

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	"cairn/engine/servicekit/records"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/mqttconnect/mqttclient"
)

func TestTopicOf(t *testing.T) {
	for _, c := range []struct{ template, key, want string }{
		{"{topic}/{partition}", "", "alarms/3"},
		{"dev/{key}/{header.kind}", "a/b", "dev/a/b/hot"},
		{"{key}", "{topic}", "{topic}"},
		{"$aws/{key}", "x", "$aws/x"},
		{"{key}", "$CONTROL/x", ""},
		{"dev/{key}", "", ""},
		{"dev/{key}", "#", ""},
		{"dev/{key}", "\xff", ""},
		{"{header.absent}", "x", ""},
	} {
		r := &records.Record{Partition: 3, Key: []byte(c.key), Headers: []records.Header{{Key: "kind", Value: []byte("hot")}}}
		if got, err := topicOf(c.template, "alarms", r); (err != nil) != (c.want == "") || err == nil && got != c.want {
			t.Errorf("%s with key %q: %q, %v", c.template, c.key, got, err)
		}
	}
}

func FuzzTopicOf(f *testing.F) {
	f.Add("a/{key}/{header.h}", []byte("k"))
	f.Add("{", []byte("$x"))
	f.Fuzz(func(t *testing.T, template string, key []byte) {
		topic, err := topicOf(template, "t", &records.Record{Key: key})
		if err == nil && (mqttclient.CheckTopic(topic) != nil || topic[0] == '$' && template[0] != '$') {
			t.Fatalf("unsafe topic %q", topic)
		}
	})
}

// Each sink publishes to a broker from which a source feeds the next sink's topic, in a ring.
func TestRingsOfSourcesAndSinksEnd(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		names := rapid.SliceOfNDistinct(rapid.StringMatching("[a-e]"), 1, 4, rapid.ID).Draw(t, "topics")
		relay := rapid.Bool().Draw(t, "relay")
		five := relay || rapid.Bool().Draw(t, "MQTT 5")
		r, hops := &records.Record{Value: []byte("x")}, 0
		for ; hops <= len(names); hops++ {
			topic := names[hops%len(names)]
			if loops(r, topic, "sink-"+topic, relay) {
				break
			}
			m := &mqttclient.Message{Topic: "m", Payload: r.Value}
			if five {
				addProperties(m, r, topic, "sink-"+topic)
			}
			r = &records.Record{}
			for _, h := range recordOf(m, names[(hops+1)%len(names)]).Headers {
				r.Headers = append(r.Headers, records.Header(h))
			}
		}
		if want := map[bool]int{false: 1, true: len(names)}[relay]; hops != want {
			t.Fatalf("the record was published %d times, want %d", hops, want)
		}
	})
}

func TestADeviceCannotForgeTheSourcesMark(t *testing.T) {
	r := &records.Record{}
	for _, h := range recordOf(&mqttclient.Message{Topic: "m", Properties: []mqttclient.Property{{Name: sourceHeader, Value: "other"}}}, "t").Headers {
		r.Headers = append(r.Headers, records.Header(h))
	}
	if !loops(r, "t", "sink", false) || loops(r, "written-by-an-application", "sink", false) {
		t.Errorf("headers %v", r.Headers)
	}
}

func TestWrongSettingsAreNamed(t *testing.T) {
	source := map[string]string{"url": "tcp://broker", "topic": "t", "mqtt.topics": "a/#"}
	builtin := map[string]string{"topic": "t", "mqtt.topics": "#"}
	sink := map[string]string{"url": "ssl://broker:8884/", "topics": "t*"}
	for _, c := range []struct {
		typ             *task.Type
		base            map[string]string
		key, value, bad string
	}{
		{Source(Builtin{}), source, "mqtt.version", "5", ""},
		{Source(Builtin{}), source, "url", "broker:1883", "url"},
		{Source(Builtin{}), source, "url", "mqtt://u:hunter2@broker", "url"},
		{Source(Builtin{}), source, "url", "mqtt://broker:99999", "url"},
		{Source(Builtin{}), source, "mqtt.topics", "a/#/b", "mqtt.topics"},
		{Source(Builtin{}), source, "password", "hunter2", "username"},
		{Source(Builtin{}), source, "linger.ms", "5", "linger.ms"},
		{Source(Builtin{}), builtin, "linger.ms", "5", ""},
		{Source(Builtin{}), builtin, "password", "hunter2", "password"},
		{Source(Builtin{}), builtin, "mqtt.topics", "$share/g/a", "mqtt.topics"},
		{Sink(Builtin{}), sink, "url", "", ""},
		{Sink(Builtin{}), sink, "mqtt.topic", "a/{key}", ""},
		{Sink(Builtin{}), sink, "mqtt.topic", "a/{value}", "mqtt.topic"},
		{Sink(Builtin{}), sink, "mqtt.topic", "a/#", "mqtt.topic"},
		{Sink(Builtin{}), sink, "topics", "t.*|u", "topics"},
		{Sink(Builtin{}), sink, "topics", "_dead_letters", "topics"},
	} {
		values := map[string]string{c.key: c.value}
		for key, value := range c.base {
			if key != c.key {
				values[key] = value
			}
		}
		_, err := c.typ.Parse(values, false)
		if wrong := settings.SettingErrors(err); c.bad == "" && err != nil || c.bad != "" && (len(wrong) != 1 || wrong[0].Setting != c.bad || strings.Contains(err.Error(), "hunter2")) {
			t.Errorf("%s=%s: %v", c.key, c.value, err)
		}
	}
}
