package doctor

import (
	"fmt"

	"cairn/engine/base/pressure"
	"cairn/engine/broker/budget"
)

// Limit is a resource limit of the node or the cluster, such as the number of partitions, together
// with the current usage.
type Limit struct {
	Name      string // one of the constants below; also the label value in metrics
	Used, Max int64
}

// The names of the limits.
const (
	LimitPartitions           = "partitions"
	LimitKafkaConnections     = "kafka_connections"
	LimitOpenFiles            = "open_files"
	LimitACLs                 = "acls"
	LimitQuotas               = "quotas"
	LimitUsers                = "users"
	LimitZnodeBytes           = "znode_bytes"
	LimitZooKeeperConnections = "zookeeper_connections"
	LimitZooKeeperSessions    = "zookeeper_sessions"
	LimitZooKeeperWatches     = "zookeeper_watches"
)

const moreMemory = "give cairn more memory with --memory"

// limitTexts describe what each limit counts and what to do when it is reached. The limit on znodes
// is reported separately.
var limitTexts = map[string]struct{ what, advice string }{
	LimitPartitions:           {"partitions", "delete topics, or " + moreMemory},
	LimitKafkaConnections:     {"Kafka connections on this node", "look for clients that leak connections, or " + moreMemory},
	LimitOpenFiles:            {"open files and connections on this node", "look for clients that leak connections, or " + moreDescriptors},
	LimitACLs:                 {"ACLs", "delete some, or use prefixed resources"},
	LimitQuotas:               {"client quotas", "delete some, or use default quotas"},
	LimitUsers:                {"users", "delete some with `cairn user delete`, or " + moreMemory},
	LimitZooKeeperConnections: {"ZooKeeper connections on this node", "look for clients that leak connections, or " + moreMemory},
	LimitZooKeeperSessions:    {"ZooKeeper sessions", "look for clients that leak sessions, or " + moreMemory},
	LimitZooKeeperWatches:     {"ZooKeeper watches on this node", "look for clients that leak watches, or " + moreMemory},
}

// limits reports every limit whose usage is 80 % or more.
func (d *diagnosis) limits(f *Facts) {
	for _, l := range f.Limits {
		text, ok := limitTexts[l.Name]
		switch {
		case !ok || l.Max <= 0:
		case l.Used >= l.Max:
			d.addf(Bad, codeLimitUsage, about(d.node, "limit", l.Name),
				"the limit of %d %s is reached, and new ones are refused: %s", l.Max, text.what, text.advice)
		case l.Used*100/l.Max >= pressure.FullPercentLow:
			d.addf(Note, codeLimitUsage, about(d.node, "limit", l.Name),
				"there are %d %s, %d %% of the limit of %d: %s", l.Used, text.what, l.Used*100/l.Max, l.Max, text.advice)
		}
	}
	for _, u := range f.ClientState {
		d.clientState(u)
	}
}

// clientState checks the memory that producers, transactional IDs or groups use on one node. Idle
// producers and transactional IDs are evicted automatically, so high usage is a problem only if new
// clients are rejected.
func (d *diagnosis) clientState(u budget.Usage) {
	if u.EvictingEarly {
		d.addf(Bad, codeProducerStateEvicted, about(u.Node),
			"node %d replicates more producer state than fits in its memory, so retries may cause duplicates after it becomes a leader: "+
				"give it as much --memory as the other nodes", u.Node)
	}
	if u.Limit <= 0 || u.Used*100/u.Limit < pressure.FullPercentLow {
		return
	}
	subject := about(u.Node, "limit", string(u.Kind))
	use := fmt.Sprintf("on node %d use %d %% of their %.1f MiB", u.Node, u.Used*100/u.Limit, float64(u.Limit)/(1<<20))
	if u.Kind == budget.Groups {
		const advice = "delete idle groups with `cairn group delete --idle 24h`, or " + moreMemory
		if u.Refusing || u.Used >= u.Limit {
			d.addf(Bad, codeLimitUsage, subject, "consumer groups %s, and new groups are refused: %s", use, advice)
		} else {
			d.addf(Note, codeLimitUsage, subject,
				"consumer groups %s, and new groups are refused at 100 %%: %s", use, advice)
		}
		return
	}
	what := "producers"
	if u.Kind == budget.TransactionalIDs {
		what = "transactional ids"
	}
	if u.Refusing {
		d.addf(Bad, codeLimitUsage, subject,
			"%s %s, and new ones had to wait in the last ten minutes: make applications reuse their %s, lower cairn.retry.window.ms, or %s",
			what, use, what, moreMemory)
	} else {
		d.addf(Note, codeLimitUsage, subject,
			"%s %s; idle ones are evicted as needed (%d so far)", what, use, u.Evicted)
	}
}
