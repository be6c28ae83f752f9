package kafkaapi

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/kafka/kafkaadmin"
	"cairn/engine/servicekit/route"
)

// recoveryTimeout covers the reassignments and the elections of kafkaadmin.Recover.
const recoveryTimeout = time.Minute

// LeaderlessPartition is a partition that has, or had, no leader.
type LeaderlessPartition struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Replicas  []int32 `json:"replicas" doc:"The nodes that host the partition before its recovery."`
	Lost      bool    `json:"lost" doc:"No replica is online, so a recovery discards all records."`
	Stranded  bool    `json:"stranded,omitempty" doc:"No replica is online, and no other node can host the partition."`
}

// LeaderlessPartitions is a list of partitions.
type LeaderlessPartitions struct {
	Partitions []LeaderlessPartition `json:"partitions"`
}

// PartitionRecovery asks for unclean leader elections.
type PartitionRecovery struct {
	AcceptLoss bool     `json:"accept_loss" doc:"Must be true. It confirms that acknowledged records may be lost."`
	Topics     []string `json:"topics,omitempty" doc:"The default is all topics, including internal ones."`
	Empty      bool     `json:"empty,omitempty" doc:"Also recreate the partitions that have no online replica, empty and on other nodes."`
}

func recoveryRoutes(t *route.Table) {
	route := routesOf("Topics")
	handle(t, route("listLeaderlessPartitions", "GET", "/leaderless-partitions", "List the partitions that have no leader", "Includes internal topics."), listLeaderless)
	r := route("recoverPartitions", "POST", "/leaderless-partitions/recovery", "Force an unclean leader election for leaderless partitions",
		"Records that only offline replicas have are lost, even if those nodes return. Returns the partitions that got a leader.")
	r.Timeout = recoveryTimeout
	handle(t, r, recoverPartitions)
}

func listLeaderless(ctx context.Context, client *kgo.Client, _ *struct{}) (LeaderlessPartitions, error) {
	cluster, err := kafkaadmin.Metadata(ctx, client)
	if err != nil {
		return LeaderlessPartitions{}, err
	}
	return describeLeaderless(kafkaadmin.PlanRecovery(cluster)), nil
}

func recoverPartitions(ctx context.Context, client *kgo.Client, in *struct{ Body PartitionRecovery }) (none LeaderlessPartitions, _ error) {
	if !in.Body.AcceptLoss {
		return none, route.Invalid("accept_loss must be true, because a recovery may lose acknowledged records")
	}
	cluster, err := kafkaadmin.Metadata(ctx, client, in.Body.Topics...)
	if err != nil {
		return none, err
	}
	for _, t := range cluster.Topics {
		if err := failure(t.ErrorCode, nil, "describe topic %s", valueOf(t.Topic)); err != nil {
			return none, err
		}
	}
	elected, err := kafkaadmin.Recover(ctx, client, kafkaadmin.PlanRecovery(cluster), in.Body.Empty)
	return describeLeaderless(elected), err
}

func describeLeaderless(list []kafkaadmin.Leaderless) LeaderlessPartitions {
	return LeaderlessPartitions{route.Convert(list, func(p kafkaadmin.Leaderless) LeaderlessPartition {
		return LeaderlessPartition{p.Topic, p.Partition, orEmpty(p.Replicas), p.Lost, !p.Recoverable(true)}
	})}
}
