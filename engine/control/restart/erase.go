package restart

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"cairn/engine/ensemble"
	"cairn/engine/kafka/catalog"
)

// CheckErasable returns an error while other members need this node's vote or its last copy of a
// partition.
func (l *Lock) CheckErasable(ctx context.Context) error {
	if l.Standalone {
		return nil
	}
	cluster, err := l.Status(ctx)
	if err != nil {
		return fmt.Errorf("cannot tell whether other nodes need this one: %w", err)
	}
	var partition string
	if l.Catalog != nil {
		partition = lastCopy(l.Catalog(), l.NodeID)
	}
	return checkErasable(cluster, l.NodeID, partition)
}

func checkErasable(cluster ensemble.Cluster, self int32, partition string) error {
	v := countVotes(cluster, self)
	const advice = "first run `cairn cluster remove %d`, or remove the node in the console, which moves its vote and its data"
	switch {
	case v.others == 0:
		return nil
	case !cluster.Serving || cluster.Leader == 0:
		return errors.New("the cluster has no quorum, and this node may have the last copy of its data")
	case v.needed():
		return fmt.Errorf("the other nodes would lose their quorum; "+advice, self)
	case partition != "":
		return fmt.Errorf("this node has the only complete copy of partition %s; "+advice, partition, self)
	}
	return nil
}

// lastCopy returns a partition that has no in-sync replica on another broker, or "".
func lastCopy(s *catalog.Snapshot, broker int32) string {
	for t := range s.Topics() {
		for i, p := range t.Partitions {
			if !t.Deleting && slices.Contains(p.Replicas, broker) && !slices.ContainsFunc(p.ISR, func(id int32) bool { return id != broker }) {
				return fmt.Sprintf("%s-%d", t.Name, i)
			}
		}
	}
	return ""
}
