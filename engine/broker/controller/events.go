package controller

import (
	"slices"

	"cairn/engine/broker/catalog"
	"cairn/engine/broker/settings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// topicOverrides validates the new overrides of a topic, and returns them together with those that
// they imply. topic is nil if it does not exist.
func topicOverrides(s *catalog.Snapshot, name string, topic *catalog.Topic, overrides map[string]string) (map[string]string, *Error) {
	overrides = settings.Implied(overrides)
	if err := s.Settings.ValidateTopic(overrides); err != nil {
		return nil, refuse(kerr.InvalidConfig, "%v", err)
	}
	var before []string
	if topic != nil {
		before = eventSettings(topic.Settings)
	}
	for _, setting := range eventSettings(s.Settings.Topic(overrides)) {
		if slices.Contains(before, setting) {
			continue
		}
		if catalog.IsInternal(name) {
			return nil, refuse(kerr.InvalidConfig, "%s cannot be set on the internal topic %s.", setting, name)
		}
		for b := range s.Brokers() {
			if !supportsEvents(b) {
				return nil, refuse(kerr.InvalidConfig, "%s cannot be set until all nodes support it: upgrade node %d.", setting, b.ID)
			}
			if _, trial := b.Features[catalog.Trial]; trial {
				return nil, refuse(kerr.InvalidConfig, "%s cannot be set while node %d may still roll its update back: retry in a few minutes.", setting, b.ID)
			}
		}
	}
	return overrides, nil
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

func supportsEvents(b *catalog.Broker) bool { return b.Features[catalog.Events][1] >= 1 }

// mayLead reports whether a broker's release keeps the guarantees of a topic's settings. A node with
// an older release can register after they were set, for example if it was offline during the
// upgrade. As leader, it would append records without checking their conditions.
func mayLead(b *catalog.Broker, t *catalog.Topic) bool {
	return supportsEvents(b) || !t.Settings.Conditional && !t.Settings.Audit
}
