package controller

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"
)

func TestDeletionNeedsOneUnambiguousReference(t *testing.T) {
	c := newScene("")
	byName, byID, both := TopicRef{Name: &c.t.Name}, TopicRef{ID: c.t.ID}, TopicRef{Name: &c.t.Name, ID: c.t.ID}
	check := func(s *catalog.Snapshot, want string, refs ...TopicRef) {
		t.Helper()
		d := deletion{req: DeleteTopics{Topics: refs}}
		d.check(s)
		got := fmt.Sprint(len(d.targets), " deleted")
		for _, r := range d.results {
			if r.Err != nil {
				got += ", " + r.Err.Kind.Message
			}
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	check(c.w.now, "1 deleted", byName)
	check(c.w.now, "1 deleted", byID)
	check(c.w.now, "0 deleted, INVALID_REQUEST", TopicRef{})
	check(c.w.now, "0 deleted, INVALID_REQUEST", both)
	check(c.w.now, "0 deleted, INVALID_REQUEST", byName, byID)
	check(c.w.now, "1 deleted, INVALID_REQUEST", byName, both)
	c.w.now.Settings = settings.NewBroker(settings.NewStatic(nil, map[string]string{"delete.topic.enable": "false"}), nil, nil)
	check(c.w.now, "0 deleted, TOPIC_DELETION_DISABLED", byName)
}

func TestEachRegisteredHolderIsAskedOnceToDropATopic(t *testing.T) {
	c := newScene("down=2")
	c.t.Partitions = append(c.t.Partitions, c.p)
	if got := holders(c.w.now, c.t); !slices.Equal(got, []int32{1, 3}) {
		t.Error(got)
	}
}

func TestRemovalDeletesOnlyZnodesThatExist(t *testing.T) {
	c := newScene("retention.ms=1 stateless")
	c.t.PartitionsNode, c.p.Node, c.p.StateNode = false, false, false
	planRemoval(c.w, "t")
	planRemoval(c.w, "gone")
	want := []catalog.Op{
		remove(catalog.TopicConfigPath("t")), remove(catalog.TopicPath("t")), remove(catalog.DeleteTopicPath("t")),
		remove(catalog.DeleteTopicPath("gone")),
	}
	if !reflect.DeepEqual(c.w.ops, want) {
		t.Error(c.w.ops)
	}
}
