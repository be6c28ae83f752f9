package backup

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/api/fleet/order"
	"cairn/engine/base/limits"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"
	"cairn/engine/storage/backup/archive"
)

// produceOverhead is an upper bound on the bytes that a Produce request adds to a single batch.
const produceOverhead = 1 << 10

// ordersNote is for a fleet's centre. A restore cannot withhold the orders instead: they are
// encrypted, so it would withhold the backup's cancellations too.
const ordersNote = "an offline site will run the backup's orders, even those that you have cancelled or replaced since; " +
	"before such a site reconnects, repeat each later `cairn fleet cancel`, `push` or `update`"

// plan holds the Kafka metadata that a restore creates.
type plan struct {
	topics []fittedTopic // in the order of the manifest
	// brokerDefaults holds the new cluster-wide dynamic settings, or is nil if they stay unchanged.
	brokerDefaults map[string]string
	shares         []archive.GroupOffsets
	notes          []string
	keepExpired    bool // see restoreOptions
}

// makePlan fits a backup to a cluster. It fails if the cluster cannot hold the backup.
func makePlan(m *archive.Manifest, s *catalog.Snapshot, bounds *limits.Limits, opts restoreOptions) (*plan, error) {
	p := &plan{keepExpired: opts.keepExpired || opts.imports != nil} // an import shortens no retention
	nodes := max(s.BrokerCount(), 1)                                 // this node may still be registering
	current, _ := s.DefaultBrokerOverrides()
	defaults, notes := fitBrokerDefaults(current, m.Header.BrokerDefaults, nodes)
	if p.notes = notes; !maps.Equal(defaults, current) {
		if err := s.Settings.ValidateBroker(defaults, false); err != nil {
			return nil, fmt.Errorf("this cluster rejects the backup's cluster-wide settings: %q", err.Error())
		}
		p.brokerDefaults = defaults
	}
	own, _ := s.BrokerOverrides(s.Base().BrokerID)
	cluster := target{nodes: nodes, settings: settings.NewBroker(s.Base().Static, defaults, own), keepExpired: opts.keepExpired}
	changed := map[string][]string{} // topic names by change
	for i := range m.Topics {
		t := cluster.fit(&m.Topics[i])
		if err := cluster.settings.ValidateTopic(t.settings); err != nil {
			return nil, fmt.Errorf("this cluster rejects the settings of topic %s: %q", t.name, err.Error())
		}
		for _, change := range t.changes {
			changed[change] = append(changed[change], t.name)
		}
		if strings.HasPrefix(t.name, order.TopicPrefix) && t.name != order.SitesTopic {
			changed[ordersNote] = append(changed[ordersNote], t.name)
		}
		p.topics = append(p.topics, t)
	}
	for _, change := range slices.Sorted(maps.Keys(changed)) {
		p.notes = append(p.notes, nameTopics(changed[change])+": "+change)
	}
	p.shares, notes = fitShareGroups(m)
	p.notes = append(p.notes, notes...)
	partitions := m.PartitionCount() + internalPartitions(s, len(m.Offsets)+len(m.Shares) > 0)
	switch {
	case partitions > bounds.Storage.PartitionsMax:
		return nil, fmt.Errorf("the restore needs %d partitions, but this node's limit is %d: give the nodes more memory with --memory", partitions, bounds.Storage.PartitionsMax)
	case opts.totals.BatchBytesMax > int64(bounds.Kafka.FrameBytesMax-produceOverhead):
		return nil, fmt.Errorf("the backup has a record batch of %d bytes, but this node accepts requests of up to %d bytes: give the nodes more memory with --memory",
			opts.totals.BatchBytesMax, bounds.Kafka.FrameBytesMax)
	}
	return p, nil
}

// internalPartitions returns how many partitions the internal topics have after a restore.
func internalPartitions(s *catalog.Snapshot, hasOffsets bool) (n int) {
	for name := range catalog.CoordinatorTopics() {
		if t := s.Topic(name); t != nil {
			n += len(t.Partitions)
		} else if name == catalog.GroupOffsetsTopic && hasOffsets {
			n += int(s.Settings.Int("offsets.topic.num.partitions"))
		}
	}
	return n
}

// nameTopics names the first few topics of a list.
func nameTopics(names []string) string {
	const shown = 5
	if len(names) == 1 {
		return "topic " + names[0]
	}
	text := "topics " + strings.Join(names[:min(len(names), shown)], ", ")
	if len(names) > shown {
		text += fmt.Sprintf(" and %d more", len(names)-shown)
	}
	return text
}

// checkSpace fails if the records certainly do not fit on the brokers' disks. It assumes the lowest
// replication factor for all topics, so a restore can still run out of space.
func (p *plan) checkSpace(ctx context.Context, b *brokers, recordBytes int64) error {
	if len(p.topics) == 0 {
		return nil
	}
	replicas := math.MaxInt
	for i := range p.topics {
		replicas = min(replicas, p.topics[i].replicas)
	}
	free := int64(0)
	for broker := range b.Catalog().Brokers() {
		var resp kmsg.DescribeLogDirsResponse
		req := &kmsg.DescribeLogDirsRequest{Version: 4, Topics: []kmsg.DescribeLogDirsRequestTopic{}}
		if err := b.call(ctx, broker.ID, req, &resp); err != nil {
			return err
		}
		for _, dir := range resp.Dirs {
			if dir.ErrorCode == 0 && dir.UsableBytes < 0 {
				return nil // the free space is unknown
			}
			free += max(dir.UsableBytes, 0)
		}
	}
	if recordBytes > free/int64(replicas) {
		return fmt.Errorf("there are %d MiB of records with a replication factor of at least %d, but the nodes have only %d MiB of free disk space in all",
			recordBytes>>20, replicas, free>>20)
	}
	return nil
}
