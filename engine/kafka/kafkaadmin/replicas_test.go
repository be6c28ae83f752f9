package kafkaadmin

import (
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"
)

func TestPlannedReplicasKeepTheLeaderAndTheInSyncReplicas(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes := rapid.SliceOfNDistinct(rapid.Int32Range(1, 6), 1, 6, rapid.ID)
		live := nodes.Draw(t, "live")
		var brokers []kmsg.MetadataResponseBroker
		for _, id := range live {
			brokers = append(brokers, kmsg.MetadataResponseBroker{NodeID: id, Rack: new(rapid.SampledFrom([]string{"", "a", "b"}).Draw(t, "rack"))})
		}
		partitions := make([]kmsg.MetadataResponseTopicPartition, rapid.IntRange(1, 5).Draw(t, "partitions"))
		factor, possible := rapid.IntRange(1, 6).Draw(t, "factor"), true
		for i := range partitions {
			p := &partitions[i]
			p.Partition, p.Replicas = int32(i), nodes.Draw(t, "replicas")
			p.ISR = rapid.Permutation(p.Replicas).Draw(t, "order")[:rapid.IntRange(1, len(p.Replicas)).Draw(t, "in sync")]
			p.Leader = p.ISR[0]
			possible = possible && len(slices.Compact(slices.Sorted(slices.Values(slices.Concat(live, p.Replicas))))) >= factor
		}
		changes, err := PlanReplicas(&kmsg.MetadataResponse{Brokers: brokers}, partitions, factor)
		if possible != (err == nil) || !possible && !errors.Is(err, kerr.InvalidReplicationFactor) {
			t.Fatalf("possible is %v, but the error is %v", possible, err)
		}
		for _, p := range partitions {
			to := p.Replicas
			if i := slices.IndexFunc(changes, func(c ReplicaChange) bool { return c.Partition == p.Partition }); i >= 0 {
				to = changes[i].To
			}
			count := func(among []int32) (n int) {
				for _, id := range slices.Compact(slices.Sorted(slices.Values(to))) {
					if slices.Contains(among, id) {
						n++
					}
				}
				return n
			}
			if possible && (len(to) != factor || count(slices.Concat(live, p.Replicas)) != factor || !slices.Contains(to, p.Leader) ||
				count(p.ISR) != min(len(p.ISR), factor) || count(p.Replicas) != min(len(p.Replicas), factor)) {
				t.Fatalf("%+v gets %v", p, to)
			}
		}
	})
}

func TestNewReplicasSpreadOverRacksAndThenOverNodes(t *testing.T) {
	brokers := []kmsg.MetadataResponseBroker{{NodeID: 1, Rack: new("a")}, {NodeID: 2, Rack: new("a")}, {NodeID: 3, Rack: new("b")}, {NodeID: 4, Rack: new("b")}}
	first := kmsg.MetadataResponseTopicPartition{Leader: 1, Replicas: []int32{1}, ISR: []int32{1}}
	changes, err := PlanReplicas(&kmsg.MetadataResponse{Brokers: brokers}, []kmsg.MetadataResponseTopicPartition{first, first}, 2)
	if err != nil || !slices.Equal(changes[0].To, []int32{1, 3}) || !slices.Equal(changes[1].To, []int32{1, 4}) {
		t.Fatal(changes, err)
	}
}

func TestShrinkingKeepsRacksAndNeedsALeader(t *testing.T) {
	cluster := &kmsg.MetadataResponse{Brokers: []kmsg.MetadataResponseBroker{{NodeID: 1, Rack: new("a")}, {NodeID: 2, Rack: new("a")}, {NodeID: 3, Rack: new("b")}}}
	partitions := []kmsg.MetadataResponseTopicPartition{{Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2, 3}}}
	if changes, err := PlanReplicas(cluster, partitions, 2); err != nil || !slices.Equal(changes[0].To, []int32{1, 3}) {
		t.Error(changes, err)
	}
	partitions[0].Leader = -1
	if changes, err := PlanReplicas(cluster, partitions, 2); !errors.Is(err, kerr.LeaderNotAvailable) {
		t.Error(changes, err)
	}
}

func TestManySmallTopicsSpreadEvenly(t *testing.T) {
	cluster := &kmsg.MetadataResponse{Brokers: []kmsg.MetadataResponseBroker{{NodeID: 1}, {NodeID: 2}, {NodeID: 3}}}
	for i := range int32(12) {
		cluster.Topics = append(cluster.Topics, kmsg.MetadataResponseTopic{Partitions: []kmsg.MetadataResponseTopicPartition{{Leader: i%3 + 1, Replicas: []int32{i%3 + 1}}}})
	}
	for _, factor := range []int{2, 3, 2} {
		var load [4]int
		for _, topic := range cluster.Topics {
			changes, err := PlanReplicas(cluster, topic.Partitions, factor)
			if err != nil {
				t.Fatal(err)
			}
			topic.Partitions[0].Replicas, topic.Partitions[0].ISR = changes[0].To, changes[0].To
			for _, id := range changes[0].To {
				load[id]++
			}
		}
		if slices.Max(load[1:])-slices.Min(load[1:]) > 2 {
			t.Errorf("replication factor %d gives the brokers %v replicas", factor, load[1:])
		}
	}
}
