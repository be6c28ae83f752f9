package backup

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/settings"
)

// logShare is the share of a disk that logs may fill. It must equal seglog.BudgetFraction.
const logShare = 0.8

// anyDiskCrowded reports whether a broker's disk is so full that the broker deletes the oldest segments
// of topics with cairn.full=trim. It skips brokers that do not respond.
func anyDiskCrowded(ctx context.Context, b *brokers) bool {
	for broker := range b.Catalog().Brokers() {
		var resp kmsg.DescribeLogDirsResponse
		req := &kmsg.DescribeLogDirsRequest{Version: 4} // nil Topics means all
		if b.call(ctx, broker.ID, req, &resp) == nil && slices.ContainsFunc(resp.Dirs, crowded) {
			return true
		}
	}
	return false
}

// crowded approximates the two conditions of seglog.Dir.PlanBudget: the logs exceed their share of the
// disk, or the free space is less than twice the largest possible reserve.
func crowded(dir kmsg.DescribeLogDirsResponseDir) bool {
	if dir.ErrorCode != 0 || dir.TotalBytes <= 0 || dir.UsableBytes < 0 {
		return false
	}
	logs := int64(0)
	for _, t := range dir.Topics {
		for _, p := range t.Partitions {
			logs += p.Size
		}
	}
	return float64(logs) > logShare*float64(dir.TotalBytes) || dir.UsableBytes < dir.TotalBytes/32
}

// adaptToCrowdedDisk returns a note about the topics that would lose restored records to free disk
// space. With keepExpired it also sets cairn.full=refuse on those topics.
func (p *plan) adaptToCrowdedDisk(defaults *settings.Broker) (notes []string) {
	var names []string
	for i := range p.topics {
		t := &p.topics[i]
		if set := defaults.Topic(t.settings); set.Delete && !set.RefuseWhenFull {
			names = append(names, t.name)
			if p.keepExpired {
				t.settings["cairn.full"] = "refuse"
			}
		}
	}
	switch {
	case len(names) == 0:
		return nil
	case p.keepExpired:
		return []string{nameTopics(names) + ": cairn.full=refuse is now set, because a node's disk is nearly full; " +
			"the node keeps the oldest records, and rejects writes once the disk is full"}
	}
	return []string{nameTopics(names) + ": a node's disk is nearly full, so the node may soon delete the oldest records; " +
		"to keep them, restore onto larger disks, or with --keep-expired"}
}
