package kafkaapi

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ReplicationChange asks for another replication factor.
type ReplicationChange struct {
	ReplicationFactor int32 `json:"replication_factor" minimum:"1" maximum:"32767"`
	DryRun            bool  `json:"dry_run,omitempty" doc:"Only report the plan."`
}

// ReplicationPlan lists the partitions whose replicas change.
type ReplicationPlan struct {
	Partitions []ReplicaChange `json:"partitions"`
}

// ReplicaChange is the old and the new replicas of a partition, as node IDs.
type ReplicaChange struct {
	Partition int32   `json:"partition"`
	From      []int32 `json:"from"`
	To        []int32 `json:"to"`
}

type replicationInput struct {
	TopicPath
	Body ReplicationChange
}

func setReplicationFactor(ctx context.Context, client *kgo.Client, in *replicationInput) (ReplicationPlan, error) {
	topic, brokers, err := lookUpTopic(ctx, client, in.Topic)
	if err != nil {
		return ReplicationPlan{}, err
	}
	moves, err := reassignments(ctx, client, topic)
	if err != nil {
		return ReplicationPlan{}, err
	}
	for i := range topic.Partitions { // plan from the outcome of the reassignments in progress
		p := &topic.Partitions[i]
		p.Replicas = slices.DeleteFunc(slices.Clone(p.Replicas), func(node int32) bool { return slices.Contains(moves[p.Partition].RemovingReplicas, node) })
	}
	changes, err := planReplicas(topic.Partitions, brokers, int(in.Body.ReplicationFactor))
	if err != nil || in.Body.DryRun {
		return ReplicationPlan{orEmpty(changes)}, err
	}
	return ReplicationPlan{orEmpty(changes)}, reassign(ctx, client, in.Topic, changes)
}

// planReplicas returns the changes that give each partition the replication factor. It moves no
// existing replica.
//
//   - A new replica goes to a live broker: in a rack that the partition does not use yet if possible,
//     and then to the broker with the fewest replicas of the topic.
//   - The replicas to remove are those out of sync, then those that share a rack, and then those on
//     the brokers with the most replicas. The leader stays.
func planReplicas(partitions []kmsg.MetadataResponseTopicPartition, brokers []kmsg.MetadataResponseBroker, factor int) ([]ReplicaChange, error) {
	load, racks := map[int32]int{}, map[int32]string{}
	for _, b := range brokers {
		racks[b.NodeID] = valueOf(b.Rack)
	}
	for _, p := range partitions {
		for _, node := range p.Replicas {
			load[node]++
		}
	}
	var changes []ReplicaChange
	for _, p := range partitions {
		to := slices.Clone(p.Replicas)
		// worse orders nodes from the best place for a replica of p to the worst.
		worse := func(a, b int32) int {
			faults := func(node int32) []int {
				sharesRack := racks[node] != "" && slices.ContainsFunc(to, func(other int32) bool { return other != node && racks[other] == racks[node] })
				return []int{countTrue(node != p.Leader), countTrue(!slices.Contains(p.ISR, node)), countTrue(sharesRack), load[node], int(node)}
			}
			return slices.Compare(faults(a), faults(b))
		}
		for len(to) > factor {
			node := slices.MaxFunc(to, worse)
			to = slices.DeleteFunc(to, func(other int32) bool { return other == node })
			load[node]--
		}
		for len(to) < factor {
			var free []int32
			for _, b := range brokers {
				if !slices.Contains(to, b.NodeID) {
					free = append(free, b.NodeID)
				}
			}
			if len(free) == 0 {
				message := fmt.Sprintf("replication factor %d needs as many nodes, but partition %d can use only %d", factor, p.Partition, len(to))
				return nil, &brokerError{message, kerr.InvalidReplicationFactor}
			}
			node := slices.MinFunc(free, worse)
			to = append(to, node)
			load[node]++
		}
		if len(to) != len(p.Replicas) {
			changes = append(changes, ReplicaChange{p.Partition, p.Replicas, to})
		}
	}
	return changes, nil
}

// reassign starts the changes. It sends a request even if there are none, so that a caller without
// the right to reassign is always refused.
func reassign(ctx context.Context, client *kgo.Client, topic string, changes []ReplicaChange) error {
	wanted := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: topic}
	for _, c := range changes {
		wanted.Partitions = append(wanted.Partitions, kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: c.Partition, Replicas: c.To})
	}
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Topics, req.TimeoutMillis, req.AllowReplicationFactorChange = []kmsg.AlterPartitionAssignmentsRequestTopic{wanted}, adminTimeoutMillis, true
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return fmt.Errorf("reassign %s: %w", topic, err)
	}
	err = failure(resp.ErrorCode, resp.ErrorMessage, "reassign %s", topic)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, failure(p.ErrorCode, p.ErrorMessage, "reassign %s-%d", topic, p.Partition))
		}
	}
	return err
}

// reassignments returns the topic's reassignments in progress, by partition.
func reassignments(ctx context.Context, client *kgo.Client, topic *kmsg.MetadataResponseTopic) (map[int32]kmsg.ListPartitionReassignmentsResponseTopicPartition, error) {
	wanted := kmsg.ListPartitionReassignmentsRequestTopic{Topic: *topic.Topic}
	for _, p := range topic.Partitions {
		wanted.Partitions = append(wanted.Partitions, p.Partition)
	}
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	req.Topics, req.TimeoutMillis = []kmsg.ListPartitionReassignmentsRequestTopic{wanted}, adminTimeoutMillis
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, fmt.Errorf("list the reassignments of %s: %w", wanted.Topic, err)
	}
	moves := map[int32]kmsg.ListPartitionReassignmentsResponseTopicPartition{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			moves[p.Partition] = p
		}
	}
	return moves, failure(resp.ErrorCode, resp.ErrorMessage, "list the reassignments of %s", wanted.Topic)
}
