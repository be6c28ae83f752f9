package backup

import (
	"fmt"
	"maps"
	"strconv"

	"cairn/engine/kafka/settings"
	"cairn/engine/storage/backup/archive"
)

const minInSync = "min.insync.replicas"

// retentionSettings are the topic settings that decide which records are deleted.
var retentionSettings = []string{"cleanup.policy", "retention.bytes", "retention.ms"}

// loadSettings apply to a topic while its records are restored. No record is deleted, even on a full
// disk, and every record is flushed before the restore continues.
var loadSettings = map[string]string{
	"cleanup.policy": "delete", "retention.bytes": "-1", "retention.ms": "-1", "cairn.full": "refuse", "cairn.durability": "flushed",
}

// retentionOf returns the effective values of retentionSettings for a topic with the given overrides.
func retentionOf(b *settings.Broker, overrides map[string]string) map[string]string {
	values := map[string]string{}
	for _, e := range b.DescribeTopic(overrides, 1, retentionSettings) {
		values[e.Name] = *e.Value
	}
	return values
}

// target describes the cluster into which a backup is restored.
type target struct {
	nodes int
	// settings holds the broker settings that apply after the restore.
	settings *settings.Broker
	// keepExpired turns off retention by time in the restored topics.
	keepExpired bool
}

// fittedTopic is a topic of a backup, adapted to the target.
type fittedTopic struct {
	name       string
	partitions int
	replicas   int
	// auto is true if the controller chooses the replication factor, now and as nodes join.
	auto     bool
	settings map[string]string
	// assignment has the nodes of each partition, or is nil if the controller places the replicas.
	assignment [][]int32
	// compactsWhileLoading is for an import, which may follow a topic's updates for days.
	compactsWhileLoading bool
	// changes describes how the topic differs from the backup. It does not name the topic.
	changes []string
}

// fit adapts a topic's replication to the number of nodes, and keeps its retention independent of
// the target's defaults.
func (c target) fit(t *archive.Topic) fittedTopic {
	f := fittedTopic{name: t.Name, partitions: len(t.Partitions), replicas: min(t.ReplicationFactor, c.nodes), settings: map[string]string{}}
	changed := func(format string, args ...any) { f.changes = append(f.changes, fmt.Sprintf(format, args...)) }
	if usual, auto := c.settings.ReplicationFactor(c.nodes); t.AutoReplication {
		f.replicas, f.auto = min(usual, c.nodes), auto
	}
	if f.replicas != t.ReplicationFactor {
		changed("the replication factor is %d instead of %d", f.replicas, t.ReplicationFactor)
	}
	maps.Copy(f.settings, t.Settings)
	// These settings name the nodes of the old cluster.
	delete(f.settings, "leader.replication.throttled.replicas")
	delete(f.settings, "follower.replication.throttled.replicas")
	if wanted := c.settings.Topic(f.settings).MinInSyncReplicas(f.replicas); wanted > f.replicas {
		f.settings[minInSync] = strconv.Itoa(f.replicas)
		changed("%s is %d instead of %d, to match the replication factor", minInSync, f.replicas, wanted)
	}
	if c.keepExpired {
		f.settings["retention.ms"] = "-1"
	}
	for _, here := range c.settings.DescribeTopic(f.settings, f.replicas, nil) {
		_, set := f.settings[here.Name]
		if was, known := t.Retention[here.Name]; known && !set && was != *here.Value {
			f.settings[here.Name] = was
			changed("%s=%s is now set on the topic, because this cluster's default is %s", here.Name, was, *here.Value)
		}
	}
	return f
}

// whileLoading returns the topic's settings for the time in which its records are restored.
func (f *fittedTopic) whileLoading() map[string]string {
	all := maps.Clone(f.settings)
	maps.Copy(all, loadSettings)
	if f.partitions > 1 && all["cairn.append"] == "conditional" && all[settings.KeyPartitioner] == "" {
		all[settings.KeyPartitioner] = settings.AnyPartitioner // or the controller would choose one, as for a topic without records
	}
	if f.compactsWhileLoading {
		all["cleanup.policy"] = "compact,delete"
	}
	return all
}

// fitBrokerDefaults returns the cluster-wide dynamic settings after a restore: the current ones,
// overridden by those of the backup. A value that needs more nodes than there are is not restored.
func fitBrokerDefaults(current, saved map[string]string, nodes int) (fitted map[string]string, notes []string) {
	fitted = map[string]string{}
	maps.Copy(fitted, saved)
	for _, name := range []string{"default.replication.factor", minInSync} {
		if n, err := strconv.Atoi(saved[name]); err == nil && n > nodes {
			delete(fitted, name)
			notes = append(notes, fmt.Sprintf("the cluster-wide setting %s=%d was not restored, because it needs more nodes", name, n))
		}
	}
	for name, value := range current {
		if _, restored := fitted[name]; !restored {
			fitted[name] = value
		}
	}
	return fitted, notes
}
