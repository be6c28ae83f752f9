package records

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli/kafkaops"
)

// fetchTracker is a Kafka client hook that tracks whether the leader of every assigned partition is
// responding to fetches. A consumer that receives no records counts as idle only while all of these
// leaders respond.
type fetchTracker struct {
	mu                sync.Mutex // protects the fields below; nothing is called while it is held
	assigned          bool       // an assignment was received, even an empty one
	partitionsByTopic map[string][]int32
	at                time.Time // when the assignment last changed
	// responses has, for each broker, the times of its fetch responses since the assignment last
	// changed.
	responses map[int32]*responseTimes
}

// responseTimes are the times of a node's first and latest fetch response.
type responseTimes struct{ first, last time.Time }

// assign adds partitions to the assignment. The Kafka client also calls it when no partitions were
// added.
func (r *fetchTracker) assign(_ context.Context, _ *kgo.Client, added map[string][]int32) {
	r.change(func() {
		r.assigned = true
		for topic, partitions := range added {
			r.partitionsByTopic[topic] = append(r.partitionsByTopic[topic], partitions...)
		}
	})
}

// revoke removes partitions from the assignment. The Kafka client calls assign afterwards, when the
// rebalance has completed.
func (r *fetchTracker) revoke(_ context.Context, _ *kgo.Client, lost map[string][]int32) {
	r.change(func() {
		r.assigned = false
		for topic, partitions := range lost {
			r.partitionsByTopic[topic] = slices.DeleteFunc(r.partitionsByTopic[topic], func(p int32) bool { return slices.Contains(partitions, p) })
		}
	})
}

func (r *fetchTracker) change(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.partitionsByTopic == nil {
		r.partitionsByTopic = map[string][]int32{}
	}
	f()
	r.at, r.responses = time.Now(), map[int32]*responseTimes{}
}

// fetchKey is the API key of Fetch.
const fetchKey = 1

// OnBrokerRead implements kgo.HookBrokerRead.
func (r *fetchTracker) OnBrokerRead(node kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if key != fetchKey {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	switch a := r.responses[node.NodeID]; {
	case r.responses == nil:
	case err != nil:
		delete(r.responses, node.NodeID)
	case a == nil:
		r.responses[node.NodeID] = &responseTimes{now, now}
	default:
		a.last = now
	}
}

// since returns the time at which all assigned partitions became readable. Its second result is
// false if there is no assignment yet, or if some partition's leader has not responded within the
// given window.
func (r *fetchTracker) since(leader func(topic string, partition int32) int32, now time.Time, window time.Duration) (at time.Time, all bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.assigned {
		return at, false
	}
	at = r.at
	for topic, partitions := range r.partitionsByTopic {
		for _, p := range partitions {
			a := r.responses[leader(topic, p)]
			if a == nil || now.Sub(a.last) > window {
				return at, false
			}
			at = later(at, a.first)
		}
	}
	return at, true
}

// assignment returns the assigned partitions. Its second result is false during a rebalance.
func (r *fetchTracker) assignment() (list []kafkaops.TopicPartition, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for topic, partitions := range r.partitionsByTopic {
		for _, p := range partitions {
			list = append(list, kafkaops.TopicPartition{Topic: topic, Partition: p})
		}
	}
	return list, r.assigned
}

// leaderOf returns a function that looks up a partition's leader in the client's cached metadata.
// The function returns -1 if there is no leader.
func leaderOf(client *kgo.Client) func(string, int32) int32 {
	return func(topic string, partition int32) int32 {
		leader, _, err := client.PartitionLeader(topic, partition)
		if err != nil {
			return -1
		}
		return leader
	}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
