package node

import (
	"fmt"
	"io"

	"cairn/engine/broker/controller"
	"cairn/engine/doctor"
	"cairn/platform/observe"
)

// limitsOf reads the limits that clients can reach, for the doctor and the metrics.
func limitsOf(n *Node) (all []doctor.Limit) {
	add := func(name string, used, most int) {
		all = append(all, doctor.Limit{Name: name, Used: int64(used), Max: int64(most)})
	}
	bounds, status := n.cfg.Limits, n.ensemble.Status()
	all = append(all, doctor.Limit{Name: doctor.LimitZnodeBytes, Used: status.TreeBytes, Max: status.TreeBytesMax})
	add(doctor.LimitUsers, n.users.Count(), bounds.ClientState.UsersMax)
	if n.broker != nil {
		s := n.broker.Catalog()
		add(doctor.LimitPartitions, s.PartitionCount(), bounds.Storage.PartitionsMax)
		add(doctor.LimitKafkaConnections, n.broker.Connections(), bounds.Kafka.ConnectionsMax)
		add(doctor.LimitACLs, s.ACLs.Len(), controller.ACLsMax)
		add(doctor.LimitQuotas, s.Quotas.Len(), controller.QuotasMax)
	}
	if n.zookeeper != nil {
		stats := n.zookeeper.Stats()
		add(doctor.LimitZooKeeperConnections, stats.Connections, n.zkserverConfig().Limits.ConnectionsMax)
		add(doctor.LimitZooKeeperSessions, stats.Sessions, bounds.ZooKeeper.SessionsMax)
		add(doctor.LimitZooKeeperWatches, stats.Watches(), bounds.ZooKeeper.WatchesMax)
	}
	return all
}

func writeLimits(w io.Writer, limits []doctor.Limit) {
	for _, l := range limits {
		_, _ = fmt.Fprintf(w, "%s %d\n%s %d\n", // the client has gone if it fails
			observe.Series("cairn_limit_used", "limit", l.Name), l.Used, observe.Series("cairn_limit_max", "limit", l.Name), l.Max)
	}
}
