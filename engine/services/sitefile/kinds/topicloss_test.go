package kinds

import (
	"slices"
	"strings"
	"testing"

	"cairn/engine/kafka/settings"
	"cairn/engine/servicekit/resource"
)

func TestEachTopicSettingIsClassified(t *testing.T) {
	// The second value loses something that the first has. A third is the topic's cleanup policy.
	lossy := map[string]string{
		"cleanup.policy": "delete compact", "retention.ms": "-1 1000", "retention.bytes": "2000 1000", "cairn.full": "refuse trim",
		"delete.retention.ms": "2000 1000 compact", "min.compaction.lag.ms": "2000 0 compact", "max.compaction.lag.ms": "31536000000 1000 compact",
		"min.cleanable.dirty.ratio": "0.9 0.1 compact", "segment.ms": "2000 1000 compact", "segment.jitter.ms": "0 1000 compact",
		"segment.bytes": "4194304 2097152 compact", "segment.index.bytes": "2048 1024 compact",
		"message.timestamp.type": "CreateTime LogAppendTime", "cairn.trim.unsent": "false true",
		"min.insync.replicas": "auto 1", "unclean.leader.election.enable": "false true", "cairn.durability": "flushed replicated",
		"cairn.audit": "true false", "cairn.append": "conditional any", "cairn.validate.compressed": "true false",
		"errors.deadletterqueue.group.enable": "true false", "cairn.key.partitioner": "murmur2 any",
	}
	lossyBothWays := []string{"cleanup.policy", "message.timestamp.type", settings.KeyPartitioner}
	harmless := strings.Fields(`
		compression.type compression.gzip.level compression.lz4.level compression.zstd.level
		index.interval.bytes cairn.key.index preallocate file.delete.delay.ms
		leader.replication.throttled.replicas follower.replication.throttled.replicas`)
	// These only decide what producers are refused.
	harmless = append(harmless, "max.message.bytes", "max.decompressed.message.bytes", "message.timestamp.after.max.ms", "message.timestamp.before.max.ms")
	// These need cairn.durability=flushed, which flushes before every acknowledgement.
	harmless = append(harmless, "flush.messages", "flush.ms")
	defaults := settings.NewBroker(settings.NewStatic(nil, nil), nil, nil)
	for _, name := range settings.TopicNames() {
		example := append(strings.Fields(lossy[name]), "delete")
		if tiered := strings.HasPrefix(name, "remote.") || strings.HasPrefix(name, "local."); tiered || slices.Contains(harmless, name) {
			continue
		}
		if len(example) < 3 {
			t.Errorf("decide whether a change of %s can lose anything", name)
			continue
		}
		safe, unsafe := resource.Values{"cleanup.policy": example[2]}, resource.Values{"cleanup.policy": example[2]}
		safe["cairn.full"], unsafe["cairn.full"] = "trim", "trim"
		if name == settings.KeyPartitioner {
			safe["cairn.append"], unsafe["cairn.append"] = "conditional", "conditional"
		}
		safe[name], unsafe[name] = example[0], example[1]
		if topicLoss(defaults, safe, unsafe) == "" {
			t.Errorf("%s from %s to %s loses nothing", name, example[0], example[1])
		}
		if loss := topicLoss(defaults, unsafe, safe); loss != "" && !slices.Contains(lossyBothWays, name) {
			t.Errorf("%s from %s to %s: %s", name, example[1], example[0], loss)
		}
	}
	if loss := topicLoss(defaults, resource.Values{}, resource.Values{"segment.ms": "1000", "min.insync.replicas": "2"}); loss != "" {
		t.Errorf("a harmless change: %s", loss)
	}
}
