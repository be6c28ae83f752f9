package coordination

import (
	"iter"
	"strconv"
	"strings"
	"time"

	"cairn/engine/broker/group"
	"cairn/engine/broker/group/assign"
	"cairn/engine/kafka/catalog"
)

// groupTopics adapts a snapshot of the cluster metadata to the interface group.Topics.
type groupTopics struct{ *catalog.Snapshot }

// ID implements group.Topics.
func (t groupTopics) ID(name string) (assign.Topic, bool) {
	if topic := t.Topic(name); topic != nil && !topic.Deleting {
		return assign.Topic(topic.ID), true
	}
	return assign.Topic{}, false
}

func (t groupTopics) byID(id assign.Topic) *catalog.Topic {
	if topic := t.TopicByID(catalog.UUID(id)); topic != nil && !topic.Deleting {
		return topic
	}
	return nil
}

// Name implements group.Topics.
func (t groupTopics) Name(id assign.Topic) string {
	if topic := t.byID(id); topic != nil {
		return topic.Name
	}
	return ""
}

// Partitions implements group.Topics.
func (t groupTopics) Partitions(id assign.Topic) int32 {
	if topic := t.byID(id); topic != nil {
		return int32(len(topic.Partitions))
	}
	return 0
}

// Names implements group.Topics.
func (t groupTopics) Names() iter.Seq[string] {
	return func(yield func(string) bool) {
		for topic := range t.Topics() {
			if !topic.Deleting && !yield(topic.Name) {
				return
			}
		}
	}
}

// Version implements group.Topics.
func (t groupTopics) Version() int64 { return max(t.Zxid, 1) }

func migration(policy string) group.Migration {
	policy = strings.ToLower(policy)
	both := policy == "bidirectional"
	return group.Migration{Up: both || policy == "upgrade", Down: both || policy == "downgrade"}
}

// consumerSettings returns a group's session timeout and heartbeat interval: the group's own
// overrides, or else the broker's settings.
func consumerSettings(s *catalog.Snapshot, id string) group.ConsumerSettings {
	own, _ := s.GroupOverrides(id)
	of := func(name string) time.Duration {
		if n, err := strconv.Atoi(own["consumer."+name]); err == nil {
			return time.Duration(n) * time.Millisecond
		}
		return s.Settings.Milliseconds("group.consumer." + name)
	}
	return group.ConsumerSettings{Session: of("session.timeout.ms"), Heartbeat: of("heartbeat.interval.ms")}
}
