package controller

import (
	"errors"
	"slices"

	"cairn/engine/base/feature"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// topicOverrides validates the new overrides of a topic, and returns them together with those that
// they imply. topic is nil if it does not exist.
func topicOverrides(s *catalog.Snapshot, f *facts, name string, topic *catalog.Topic, overrides map[string]string) (map[string]string, *Error) {
	_, policySet := overrides["cleanup.policy"]
	overrides = settings.Implied(overrides)
	if err := s.Settings.ValidateTopic(overrides); err != nil {
		return nil, refuse(kerr.InvalidConfig, "%v", err)
	}
	if refused := checkFeatures(f, s.TopicOverrides(name), overrides); refused != nil {
		return nil, refused
	}
	next := s.Settings.Topic(overrides)
	if p := overrides[settings.KeyPartitioner]; p == settings.Murmur2Partitioner && p != s.TopicOverrides(name)[settings.KeyPartitioner] && !next.Conditional {
		return nil, refuse(kerr.InvalidConfig, "%s=%s requires cairn.append=conditional, because no other topic checks where its keys are.", settings.KeyPartitioner, p)
	}
	var before []string
	if topic != nil {
		before = eventSettings(topic.Settings)
		if !topic.Settings.Delete && next.Audit && !next.Conditional && !policySet {
			return nil, refuse(kerr.InvalidConfig, "cairn.audit=true requires cleanup.policy=delete, with which retention deletes the records of this compacted topic. "+
				"To accept that, set cleanup.policy=delete too. To keep all records, also set retention.ms=-1.")
		}
		if next.Conditional && !topic.Settings.Conditional && len(topic.Partitions) > 1 && overrides[settings.KeyPartitioner] == "" {
			return nil, refuse(kerr.InvalidConfig, "The topic has several partitions, and a key whose records are in the wrong one would look new. "+
				"If Java's partitioner has placed all records, and the topic has never gained partitions, also set %s=murmur2. "+
				"Otherwise copy the records to a new topic.", settings.KeyPartitioner)
		}
	}
	for _, setting := range eventSettings(next) {
		if catalog.IsInternal(name) && !slices.Contains(before, setting) {
			return nil, refuse(kerr.InvalidConfig, "%s cannot be set on the internal topic %s.", setting, name)
		}
	}
	return overrides, nil
}

// setPartitioner makes a new conditional topic accept each key in only one partition, unless its
// creator has chosen otherwise, or a node would not apply that.
func setPartitioner(s *catalog.Snapshot, f *facts, overrides map[string]string, partitions int) {
	if partitions == 1 || overrides[settings.KeyPartitioner] != "" || !s.Settings.Topic(overrides).Conditional {
		return
	}
	if f.features != nil {
		if _, mixed := errors.AsType[*feature.Error](f.features().Require(feature.KeyPartitioner, feature.KnownNodes)); mixed {
			return
		}
	}
	overrides[settings.KeyPartitioner] = settings.Murmur2Partitioner
}

// carryPartitioner adjusts the new overrides of a topic that checks where its keys are. A request that
// replaces all settings keeps the check, of which its client may not know. The end of conditional
// appends removes it, because the setting then no longer describes the records.
func carryPartitioner(s *catalog.Snapshot, t *catalog.Topic, overrides map[string]string, replaces bool) {
	if !t.Settings.Conditional || t.Settings.AnyPartitioner {
		return
	}
	switch {
	case !s.Settings.Topic(overrides).Conditional:
		delete(overrides, settings.KeyPartitioner)
	case replaces && overrides[settings.KeyPartitioner] == "":
		overrides[settings.KeyPartitioner] = settings.Murmur2Partitioner
	}
}

// gatedSettings are the topic settings that the previous release does not know.
var gatedSettings = []struct {
	name  string
	needs feature.Feature
}{{"cairn.trim.unsent", feature.SpareUnsent}, {settings.KeyPartitioner, feature.KeyPartitioner}}

// checkFeatures refuses a new value of a setting that some node does not know.
func checkFeatures(f *facts, before, after map[string]string) *Error {
	for _, s := range gatedSettings {
		if after[s.name] == before[s.name] || after[s.name] == "" || f.features == nil {
			continue
		}
		if err := f.features().Require(s.needs, feature.KnownNodes); err != nil {
			return refuse(kerr.InvalidConfig, "%s cannot be set: %v", s.name, err)
		}
	}
	return nil
}

// eventSettings lists the event sourcing settings that are turned on.
func eventSettings(t *settings.Topic) (on []string) {
	if t.Conditional {
		on = append(on, "cairn.append=conditional")
	}
	if t.KeyIndex {
		on = append(on, "cairn.key.index=true")
	}
	if t.Audit {
		on = append(on, "cairn.audit=true")
	}
	return on
}
