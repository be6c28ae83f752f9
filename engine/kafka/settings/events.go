package settings

import (
	"fmt"
	"maps"
	"slices"
)

// The topic settings for event sourcing.
const (
	appendSetting   = "cairn.append"
	keyIndexSetting = "cairn.key.index"
	auditSetting    = "cairn.audit"
)

// KeyPartitioner is the topic setting that says in which partition a conditional topic accepts a key.
// It is unset on the topics of release 6, whose records any partitioner may have placed.
const (
	KeyPartitioner     = "cairn.key.partitioner"
	Murmur2Partitioner = "murmur2"
	AnyPartitioner     = "any"
)

// requirement is a value that one topic setting requires of another.
type requirement struct {
	name, value string
	// reason completes the sentence "X requires name=value, because".
	reason string
	// stored is true if Implied adds the value to the topic's overrides. It is false if the value
	// applies without that, whatever the broker's settings are.
	stored bool
	met    func(*Topic) bool
}

// requirements returns what the given overrides require of other settings, by the setting that
// requires it.
func requirements(overrides map[string]string) map[string][]requirement {
	all := map[string][]requirement{}
	deleteOnly := func(t *Topic) bool { return !t.Compact }
	if override(overrides, appendSetting).text == "conditional" {
		const looksNew = "a key whose records were deleted would look new"
		all[appendSetting+"=conditional"] = []requirement{
			{"cleanup.policy", "delete", "compaction deletes the history of a key", true, deleteOnly},
			{"retention.ms", "-1", looksNew, true, func(t *Topic) bool { return t.Retention < 0 }},
			{"retention.bytes", "-1", looksNew, true, func(t *Topic) bool { return t.RetentionBytes < 0 }},
			{"cairn.full", "refuse", looksNew, true, func(t *Topic) bool { return t.RefuseWhenFull }},
			{keyIndexSetting, "true", "the index finds the last record of each key", true, func(t *Topic) bool { return t.KeyIndex }},
		}
	}
	if override(overrides, auditSetting).truth {
		const twoHistories = "records that a checkpoint covers could be lost and replaced"
		all[auditSetting+"=true"] = []requirement{
			{"cleanup.policy", "delete", "compaction removes records that a checkpoint covers", true, deleteOnly},
			{"unclean.leader.election.enable", "false", twoHistories, true, func(t *Topic) bool { return !t.UncleanElection }},
			{"cairn.durability", "flushed", twoHistories, false, func(t *Topic) bool { return t.Flushed }},
		}
	}
	return all
}

// override returns the value of a topic setting that is set on the topic, or the zero value.
func override(overrides map[string]string, name string) parsed {
	text, ok := overrides[name]
	if !ok {
		return parsed{}
	}
	p, _ := topicDefinitions[name].accept(text) // ValidateTopic reports an invalid value
	return p
}

// Implied returns a topic's overrides together with those that cairn.append and cairn.audit imply.
// It does not modify its argument, and replaces no value.
//
// The controller stores the result. So the topic does not fall back to the broker's retention when
// conditional appends are turned off, or when a release that does not know them opens the log.
func Implied(overrides map[string]string) map[string]string {
	if overrides[appendSetting] == "" && overrides[auditSetting] == "" {
		return overrides
	}
	all := maps.Clone(overrides)
	for _, list := range requirements(overrides) {
		for _, r := range list {
			if _, set := all[r.name]; r.stored && !set {
				all[r.name] = r.value
			}
		}
	}
	return all
}

// checkRequirements rejects overrides that contradict cairn.append or cairn.audit. t holds their
// effective values.
func checkRequirements(overrides map[string]string, t *Topic) error {
	all := requirements(overrides)
	for _, by := range slices.Sorted(maps.Keys(all)) {
		for _, r := range all[by] {
			if !r.met(t) {
				return invalid(r.name, overrides[r.name], fmt.Sprintf("%s requires %s=%s, because %s", by, r.name, r.value, r.reason))
			}
		}
	}
	return nil
}
