package controller

import (
	"testing"

	"cairn/engine/base/feature"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"
)

func TestOnlyNewConditionalTopicsGetAPartitioner(t *testing.T) {
	for _, c := range []struct {
		running    feature.Set
		partitions int32
		want       string
	}{{feature.All(), 3, "murmur2"}, {feature.All(), 1, ""}, {feature.Of(feature.Floor), 3, ""}} {
		s := newScene("")
		s.f.features = func() feature.Nodes { return feature.Nodes{{Online: true, Running: c.running}} }
		s.f.newID = func() (catalog.UUID, error) { return catalog.UUID{9}, nil }
		req := NewTopic{Name: "e", Partitions: c.partitions, ReplicationFactor: 1, Configs: []ConfigValue{{Name: "cairn.append", Value: new("conditional")}}}
		(&topicCreation{req: req, immediate: true}).step(s.w, s.f, false)
		expect := func(when, want string) {
			t.Helper()
			if e := s.w.now.Topic("e"); e.Overrides[settings.KeyPartitioner] != want || e.Settings.AnyPartitioner != (want == "") {
				t.Errorf("%+v, %s: %v", c, when, e.Overrides)
			}
		}
		replaceWith := func(value string) {
			t.Helper()
			change := ResourceChange{Name: "e", Changes: []ConfigChange{{Name: "cairn.append", Op: SetConfig, Value: &value}}}
			if err := new(alteration).topic(s.w, s.f, change); err != nil {
				t.Fatal(err)
			}
		}
		expect("created", c.want)
		c.running = feature.All()
		replaceWith("conditional")
		expect("with replaced settings", c.want)
		replaceWith("any")
		expect("without conditions", "")
		unchecked := ResourceChange{Name: "e", Changes: []ConfigChange{{Name: settings.KeyPartitioner, Op: SetConfig, Value: new("murmur2")}}}
		if new(alteration).topic(s.w, s.f, unchecked) == nil {
			t.Errorf("%+v: a topic without conditions accepts a partitioner", c)
		}
	}
}
