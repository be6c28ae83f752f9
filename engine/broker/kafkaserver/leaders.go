package kafkaserver

import (
	"slices"

	"cairn/engine/auth/acl"
	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
)

// named is the set of resources that a request lists. The value is true for duplicates.
//
// One request can repeat a resource hundreds of thousands of times. Each repetition would cost as
// much as the first, such as listing all partitions of a topic or calling a partition's leader. So
// describe APIs report each resource once, and APIs that query or change partitions return
// INVALID_REQUEST for duplicates, as Kafka's ListOffsets does.
type named[K comparable] map[K]bool

// first adds key to the set and reports whether it is new.
func (n named[K]) first(key K) bool {
	_, again := n[key]
	n[key] = again
	return !again
}

// once removes duplicates from ids in place, keeping the first occurrence of each.
func once(ids []string) []string {
	names := named[string]{}
	return slices.DeleteFunc(ids, func(id string) bool { return !names.first(id) })
}

// namedTopic describes the requested partitions of one topic, for submitToLeaders.
type namedTopic struct {
	name  string
	count int
	// partition returns the number of the i-th partition, and a pointer to its error code in the
	// response.
	partition func(i int) (number int32, code *int16)
	// needs is the operation that the client must be authorized for on the topic.
	needs acl.Operation
	// refuse returns an error code if the topic does not support the request. It may be nil.
	refuse func(*catalog.Topic) int16
	// submit sends the operation for the i-th partition to the local replica that leads it. When
	// the operation has completed, ask calls the done callback, on any goroutine.
	submit func(i int, leader Replica, done func())
}

// submitToLeaders runs an operation (namedTopic.submit) on every requested partition that this node
// leads, and sets an error code for every other requested partition. When all the operations have
// completed, it calls the done callback once, on any goroutine.
func (r *request) submitToLeaders(topics int, topic func(i int) namedTopic, done func()) {
	names := named[partitionKey]{}
	for i := range topics {
		t := topic(i)
		for j := range t.count {
			number, _ := t.partition(j)
			names.first(partitionKey{topic: t.name, partition: number})
		}
	}
	s := r.conn.server
	snap := s.deps.Catalog.Current()
	g := &gather{left: 1, done: done}
	for i := range topics {
		t := topic(i)
		found, refused := r.findTopic(snap, t.name, [16]byte{}, false, t.needs)
		if found != nil && t.refuse != nil {
			refused = t.refuse(found)
		}
		for j := range t.count {
			number, code := t.partition(j)
			if *code = refused; refused == codeNone && names[partitionKey{topic: t.name, partition: number}] {
				*code = kerr.InvalidRequest.Code
			}
			if *code != codeNone {
				continue
			}
			leader, _, missing := s.findLeader(found, number)
			if *code = missing; missing == codeNone {
				g.more()
				t.submit(j, leader, g.one)
			}
		}
	}
	g.one()
}
