package kinds

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/kafkaadmin"
	"cairn/engine/kafka/settings"
	"cairn/engine/servicekit/resource"
	"cairn/engine/servicekit/service"
)

// The keys of a topic other than its settings. If a file omits one, an existing topic keeps its value.
const (
	partitionsKey = resource.PartitionsKey
	factorKey     = "replication.factor"
)

// throttleKeys belong to a reassignment, and name the nodes of one cluster.
var throttleKeys = []string{"leader.replication.throttled.replicas", "follower.replication.throttled.replicas"}

type topics struct {
	metadata      func() *catalog.Snapshot
	partitionsMax int
	setFactor     service.SetReplicationFactor // may be nil
}

func (t topics) kind() *resource.Kind {
	return &resource.Kind{
		Name: resource.TopicKind, Stage: resource.Topics, Read: t.read, Resolve: t.resolve, Loss: t.loss, Leave: resource.Keep,
		Check: t.check, Batch: &resource.Batch{Check: dryRunTopics, Write: t.write, Alone: movesReplicas},
		Automatic: resource.Values{kafkaadmin.BatchLimitSetting: strconv.Itoa(kafkaadmin.RaisedBatchBytes), settings.KeyPartitioner: settings.Murmur2Partitioner},
	}
}

func isInternal(name string) bool { return catalog.IsHidden(name) || catalog.RulesOf(name).Name != "" }

func (t topics) read(context.Context) (map[string]resource.Values, error) {
	all := map[string]resource.Values{}
	for topic := range t.metadata().Topics() {
		if topic.Deleting || isInternal(topic.Name) {
			continue
		}
		values := resource.Values{partitionsKey: strconv.Itoa(len(topic.Partitions))}
		for key, value := range topic.Overrides {
			if !slices.Contains(throttleKeys, key) {
				values[key] = cmp.Or(value, emptyList)
			}
		}
		if !topic.AutoReplication {
			values[factorKey] = factorOf(topic)
		}
		all[topic.Name] = values
	}
	return all, nil
}

// emptyList stands for a setting that is set and empty, as cleanup.policy can be.
const emptyList = "[]"

// factorOf returns the replication factor after any reassignment. Partitions are reassigned in order,
// so the last one shows whether an interrupted change is complete.
func factorOf(t *catalog.Topic) string {
	if t == nil || len(t.Partitions) == 0 {
		return ""
	}
	return strconv.Itoa(len(t.Partitions[len(t.Partitions)-1].Target()))
}

func overridesOf(values resource.Values) map[string]string {
	overrides := map[string]string{}
	for key, value := range values {
		if value == emptyList {
			value = ""
		}
		if key != partitionsKey && key != factorKey {
			overrides[key] = value
		}
	}
	return overrides
}

// count returns a validated number, or -1 for the broker's default.
func count(values resource.Values, key string) int {
	n, _ := strconv.Atoi(values[key])
	return cmp.Or(n, -1)
}

func (t topics) resolve(name string, have, want resource.Values) error {
	if isInternal(name) {
		return errors.New("cairn manages this internal topic itself")
	}
	if have != nil && maps.Equal(have, want) {
		return nil
	}
	if err := errors.Join(resolveCount(have, want, partitionsKey, math.MaxInt32), resolveCount(have, want, factorKey, math.MaxInt16)); err != nil {
		return err
	}
	if count(want, partitionsKey) < count(have, partitionsKey) {
		return resource.Invalid(partitionsKey, "the topic has %s partitions, and none can be removed", have[partitionsKey])
	}
	if have != nil && want[factorKey] == factorOf(t.metadata().Topic(name)) {
		want[factorKey] = have[factorKey] // an automatic factor may happen to be the wanted one
	}
	overrides := settings.Implied(overridesOf(want))
	for _, key := range slices.Sorted(maps.Keys(overrides)) {
		d, known := settings.TopicDefinition(key)
		switch {
		case !known:
			return resource.Invalid(key, `unknown key; a topic takes %s, %s and topic settings, and a name with a dot needs quotes, as in [topic."a.b"]`, partitionsKey, factorKey)
		case slices.Contains(throttleKeys, key):
			return resource.Invalid(key, "`cairn topic reassign` manages this setting")
		case have[key] != "" && canonical(d, overrides[key]) == canonical(d, have[key]):
			want[key] = have[key]
		default:
			want[key] = cmp.Or(overrides[key], emptyList)
		}
	}
	err := t.metadata().Settings.ValidateTopic(overrides)
	if invalid, ok := errors.AsType[*settings.Invalid](err); ok {
		return resource.Invalid(invalid.Name, "%v", err)
	}
	return err
}

func resolveCount(have, want resource.Values, key string, most int) error {
	if want[key] == "" {
		want[key] = have[key]
		return nil
	}
	n, err := strconv.Atoi(strings.TrimSpace(want[key]))
	if err != nil || n < 1 || n > most {
		return resource.Invalid(key, "%.100q is not an integer from 1 to %d", want[key], most)
	}
	want[key] = strconv.Itoa(n)
	return nil
}

// canonical returns the same text for all spellings of a value.
func canonical(d *settings.Definition, value string) string {
	value = strings.ToLower(strings.Join(strings.Fields(value), ""))
	if n, err := strconv.ParseFloat(value, 64); err == nil && d.Type == settings.Double {
		return strconv.FormatFloat(n, 'g', -1, 64)
	}
	return strings.Join(slices.Sorted(strings.SplitSeq(value, ",")), ",")
}
