// Package assign distributes partitions among the members of a consumer group, as Kafka's
// server-side assignors do (KIP-848). It is pure: it has no I/O, goroutines or clock.
package assign

import (
	"bytes"
	"cmp"
	"iter"
	"slices"
)

// Topic is a topic's id.
type Topic = [16]byte

// Partition is one partition of a topic.
type Partition struct {
	Topic  Topic `json:"Topic"`
	Number int32 `json:"Number"`
}

// Compare orders partitions by topic and number.
func (p Partition) Compare(o Partition) int {
	return cmp.Or(bytes.Compare(p.Topic[:], o.Topic[:]), cmp.Compare(p.Number, o.Number))
}

// Of returns the partition's topic, for ByTopic.
func (p Partition) Of() Topic { return p.Topic }

// ByTopic yields each run of adjacent partitions that belong to the same topic.
func ByTopic[P interface{ Of() Topic }](all []P) iter.Seq[[]P] {
	return func(yield func([]P) bool) {
		for first, i := 0, 1; i <= len(all); i++ {
			if i == len(all) || all[i].Of() != all[first].Of() {
				if !yield(all[first:i]) {
					return
				}
				first = i
			}
		}
	}
}

// Member is a group member to assign partitions to.
type Member struct {
	ID       string
	Instance string // the instance id of a static member; otherwise empty
	Topics   []Topic
	Had      []Partition // its partitions in the previous assignment
}

// Assignor computes the sorted partitions of each member. The count function returns a topic's
// number of partitions.
type Assignor func(members []Member, count func(Topic) int32) [][]Partition

// Names lists the assignors by Kafka's names. The first is the default.
var Names = []string{"uniform", "range"}

// ByName returns the assignor with the given name, or nil.
func ByName(name string) Assignor {
	switch name {
	case "uniform":
		return Uniform
	case "range":
		return Range
	}
	return nil
}

// Range gives each member a contiguous range of every topic's partitions, so that partitions with
// the same number in different topics go to the same member (RangeAssignor). Static members are
// ordered first.
func Range(members []Member, count func(Topic) int32) [][]Partition {
	order := inOrder(members, func(a, b *Member) int {
		if (a.Instance == "") != (b.Instance == "") {
			if a.Instance != "" {
				return -1
			}
			return 1
		}
		return cmp.Or(cmp.Compare(a.Instance, b.Instance), cmp.Compare(a.ID, b.ID))
	})
	readers := map[Topic][]int{}
	for _, i := range order {
		for _, t := range members[i].Topics {
			readers[t] = append(readers[t], i)
		}
	}
	out := make([][]Partition, len(members))
	for _, t := range topics(readers) {
		n, next := count(t), int32(0)
		each, more := n/int32(len(readers[t])), n%int32(len(readers[t]))
		for k, i := range readers[t] {
			size := each
			if int32(k) < more {
				size++
			}
			for ; size > 0; size-- {
				out[i] = append(out[i], Partition{t, next})
				next++
			}
		}
	}
	return out
}

func inOrder(members []Member, compare func(a, b *Member) int) []int {
	order := make([]int, len(members))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(i, j int) int { return compare(&members[i], &members[j]) })
	return order
}

func topics[V any](of map[Topic]V) []Topic {
	all := make([]Topic, 0, len(of))
	for t := range of {
		all = append(all, t)
	}
	slices.SortFunc(all, func(a, b Topic) int { return bytes.Compare(a[:], b[:]) })
	return all
}
