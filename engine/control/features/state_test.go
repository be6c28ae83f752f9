package features

import (
	"testing"

	"cairn/engine/base/feature"
	"cairn/engine/kafka/catalog"
)

// later stands for a feature that only a later release has.
const later feature.Feature = 63

var floor = feature.Of(feature.Floor)

func TestOwnRecord(t *testing.T) {
	current := feature.Record{Exists: true, Features: feature.All(), Build: "new"}
	for name, c := range map[string]struct {
		trial        bool
		stored, want feature.Record
	}{
		"first start":               {false, feature.Record{}, current},
		"unchanged":                 {false, current, current},
		"downgraded":                {false, feature.Record{Exists: true, Features: floor | feature.Of(later), Build: "later"}, current},
		"on trial":                  {true, feature.Record{Exists: true, Features: floor, Build: "old"}, feature.Record{Exists: true, Features: floor, Build: "new"}},
		"on trial, below the floor": {true, feature.Record{Exists: true, Build: "old"}, feature.Record{Exists: true, Build: "old"}},
		"on trial, first start":     {true, feature.Record{}, feature.Record{Exists: true}},
	} {
		s := state{self: 1, build: "new", trial: c.trial, members: map[int32]member{1: {record: c.stored}}}
		if got, differs := s.ownRecord(); got != c.want || differs != (c.want != c.stored) {
			t.Errorf("%s: %+v, differs: %t; want %+v", name, got, differs, c.want)
		}
	}
	if _, differs := new(state).ownRecord(); differs {
		t.Error("a node that is not a member writes a record")
	}
}

func TestWhatAnotherNodeRuns(t *testing.T) {
	record := feature.Record{Exists: true, Features: floor | feature.Of(later), Build: "later"}
	onTrial := catalog.Features()
	onTrial[catalog.Trial] = [2]int16{}
	for name, c := range map[string]struct {
		broker *catalog.Broker
		build  string
		want   feature.Node
	}{
		"offline":                   {nil, "", feature.Node{}},
		"without Kafka":             {nil, "later", feature.Node{Online: true, Running: record.Features}},
		"downgraded, without Kafka": {nil, "old", feature.Node{Online: true, Running: floor}},
		"downgraded":                {&catalog.Broker{ID: 2, Features: catalog.Features()}, "", feature.Node{Online: true, Running: feature.All()}},
		"on trial":                  {&catalog.Broker{ID: 2, Features: onTrial}, "", feature.Node{Online: true, Running: feature.All(), Trial: true}},
	} {
		s := state{self: 1, build: "new", members: map[int32]member{1: {}, 2: {record: record, broker: c.broker}}, builds: map[int32]string{2: c.build}}
		c.want.ID = 2
		c.want.Record = record
		if got := s.nodes().Node(2); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

// A poll from before a broker stopped must not show it as online.
func TestTheEndOfARegistrationDropsThePolledBuild(t *testing.T) {
	s := state{self: 1, members: map[int32]member{1: {}, 2: {broker: &catalog.Broker{ID: 2}}}, builds: map[int32]string{2: "new"}}
	s.setMembers(map[int32]member{1: {}, 2: {}})
	if s.nodes().Node(2).Online {
		t.Error("node 2 is online")
	}
}
