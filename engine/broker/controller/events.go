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
	next := s.Settings.Topic(overrides)
	var before []string
	if topic != nil {
		before = eventSettings(topic.Settings)
		if !topic.Settings.Delete && next.Audit && !next.Conditional && !policySet {
			return nil, refuse(kerr.InvalidConfig, "cairn.audit=true requires cleanup.policy=delete, with which retention deletes the records of this compacted topic. "+
				"To accept that, set cleanup.policy=delete too. To keep all records, also set retention.ms=-1.")
		}
	}
	for _, setting := range eventSettings(next) {
		if slices.Contains(before, setting) {
			continue
		}
		if catalog.IsInternal(name) {
			return nil, refuse(kerr.InvalidConfig, "%s cannot be set on the internal topic %s.", setting, name)
		}
		if err := checkReleases(s, f, setting, next); err != nil {
			return nil, err
		}
	}
	return overrides, nil
}

// checkReleases rejects a setting unless all nodes are known to support it.
func checkReleases(s *catalog.Snapshot, f *facts, setting string, next *settings.Topic) *Error {
	nodes := f.nodes(s)
	if e, ok := errors.AsType[*feature.Error](nodes.Require(feature.Events, feature.OnlineNodes)); ok {
		if e.Reason == feature.OnTrial {
			return refuse(kerr.InvalidConfig, "%s cannot be set while node %d may still roll its update back: retry in a few minutes.", setting, e.Node)
		}
		return refuse(kerr.InvalidConfig, "%s cannot be set until all nodes support it: upgrade node %d.", setting, e.Node)
	}
	if !dependsOnLeader(next) {
		return nil
	}
	// An offline node with an older release could return, become the controller and elect itself. Only
	// nodes with replicas count, and none if an existing topic shows that this check has passed.
	var offline []int32
	for t := range s.Topics() {
		if dependsOnLeader(t.Settings) {
			return nil
		}
		for _, p := range t.Partitions {
			for _, r := range p.Replicas {
				if s.Broker(r) == nil && !slices.Contains(offline, r) && nodes.Node(r).Objection(feature.Events, feature.AllNodes) != 0 {
					offline = append(offline, r)
				}
			}
		}
	}
	if offline = slices.DeleteFunc(offline, f.removed); len(offline) > 0 {
		return refuse(kerr.InvalidConfig, "%s cannot be set while node %d is offline, because that node may have a release that ignores the setting: start or remove the node. "+
			"This applies only to the cluster's first conditional or audited topic.", setting, slices.Min(offline))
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

func supportsEvents(b *catalog.Broker) bool { return b.Support().Running.Has(feature.Events) }

// dependsOnLeader reports whether a topic silently loses a guarantee if its leader has an older release.
func dependsOnLeader(t *settings.Topic) bool { return t.Conditional || t.Audit }

// mayLead reports whether a broker's release keeps the guarantees of a topic's settings. A node with
// an older release can register after they were set, for example after a downgrade. As leader, it
// would append records without checking their conditions.
func mayLead(b *catalog.Broker, t *catalog.Topic) bool {
	return supportsEvents(b) || !dependsOnLeader(t.Settings)
}
