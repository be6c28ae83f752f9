package main

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// fetchTracker is a client hook that tracks whether the leader of every assigned partition responds
// to fetches. Only then does the absence of records mean that the consumer is idle.
type reach struct {
	mu       sync.Mutex // protects the fields below; nothing is called while it is held
	assigned bool       // an assignment was received, even an empty one
	mine     map[string][]int32
	at       time.Time          // when the assignment last changed
	answered map[int32]*answers // fetch responses since that change, by node
}

// responseTimes are the times of a node's first and latest fetch response.
type answers struct{ first, last time.Time }

// assign adds partitions to the assignment. kgo.OnPartitionsAssigned also calls it with an empty
// set.
func (r *reach) assign(_ context.Context, _ *kgo.Client, added map[string][]int32) {
	r.change(func() {
		r.assigned = true
		for topic, partitions := range added {
			r.mine[topic] = append(r.mine[topic], partitions...)
		}
	})
}

// revoke removes partitions from the assignment. A call of assign follows.
func (r *reach) revoke(_ context.Context, _ *kgo.Client, lost map[string][]int32) {
	r.change(func() {
		r.assigned = false
		for topic, partitions := range lost {
			r.mine[topic] = slices.DeleteFunc(r.mine[topic], func(p int32) bool { return slices.Contains(partitions, p) })
		}
	})
}

func (r *reach) change(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mine == nil {
		r.mine = map[string][]int32{}
	}
	f()
	r.at, r.answered = time.Now(), map[int32]*answers{}
}

// fetchKey is the API key of Fetch.
const fetchKey = 1

// OnBrokerRead implements kgo.HookBrokerRead.
func (r *reach) OnBrokerRead(node kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if key != fetchKey {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	switch a := r.answered[node.NodeID]; {
	case r.answered == nil:
	case err != nil:
		delete(r.answered, node.NodeID)
	case a == nil:
		r.answered[node.NodeID] = &answers{now, now}
	default:
		a.last = now
	}
}

// since returns the time since which all assigned partitions have been readable. all is false if
// there is no assignment yet, or if a partition's leader has not responded within window.
func (r *reach) since(leader func(topic string, partition int32) int32, now time.Time, window time.Duration) (at time.Time, all bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.assigned {
		return at, false
	}
	at = r.at
	for topic, partitions := range r.mine {
		for _, p := range partitions {
			a := r.answered[leader(topic, p)]
			if a == nil || now.Sub(a.last) > window {
				return at, false
			}
			at = later(at, a.first)
		}
	}
	return at, true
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
