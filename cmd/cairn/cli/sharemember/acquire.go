package sharemember

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/engine/kafka/kafkaadmin"
)

// idleWait is how long Acquire waits for records, at all leaders together.
const idleWait = 500 * time.Millisecond

var errUnassigned = errors.New("the group has not assigned any partition to this member")

// Acquire asks each leader in turn for up to limit records, and returns the first delivery. Without
// a delivery or an error, all assigned partitions are readable and have no available records.
func (m *Member) Acquire(ctx context.Context, limit int) (*Delivery, error) {
	var failure error
	if slices.ContainsFunc(m.sessions, func(s *session) bool { return s.failed }) {
		m.routed = nil // or the next fetch would wait for a hung leader once more
	}
	switch now := m.membership.Load(); {
	case now.assigned == nil, now.err != nil && !Retriable(now.err):
		return nil, cmp.Or(now.err, errUnassigned)
	case now.assigned != m.routed:
		if failure = m.route(ctx, now.assigned); failure == nil {
			m.routed = now.assigned
		}
	}
	for range m.sessions {
		s := m.sessions[0]
		m.sessions = append(slices.Delete(m.sessions, 0, 1), s)
		var wait time.Duration // an idle leader must not delay the records of a busy one
		if m.idle {
			wait = idleWait / time.Duration(len(m.sessions))
		}
		d, err := s.fetch(ctx, limit, wait)
		if err != nil {
			if m.routed, failure = nil, err; !Retriable(err) {
				return nil, err
			}
		}
		if d != nil {
			m.idle = false
			return d, nil
		}
	}
	m.idle = true
	return nil, failure
}

// route gives each assigned partition to the session of its leader. If a partition has no leader, it
// routes the others and returns an error.
func (m *Member) route(ctx context.Context, assigned *assignment) (failure error) {
	topics, err := m.describeTopics(ctx)
	if err != nil {
		return fmt.Errorf("fetch topic metadata: %w", err)
	}
	names, leaders := map[[16]byte]string{}, map[partitionID]int32{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			if t.Topic != nil && p.Leader >= 0 {
				names[t.TopicID], leaders[partitionID{t.TopicID, p.Partition}] = *t.Topic, p.Leader
			}
		}
	}
	for _, s := range m.sessions {
		s.wanted, s.failed = partitions{}, false
	}
	for _, t := range assigned.TopicPartitions {
		for _, p := range t.Partitions {
			id := partitionID{t.TopicID, p}
			if leader, ok := leaders[id]; ok {
				m.sessionOf(leader).wanted[id] = kafkaops.TopicPartition{Topic: names[t.TopicID], Partition: p}
			} else {
				failure = kerr.LeaderNotAvailable
			}
		}
	}
	// An unused session holds no records, and ends when the client closes its idle connection.
	m.sessions = slices.DeleteFunc(m.sessions, func(s *session) bool { return len(s.wanted) == 0 })
	return failure
}

// describeTopics also makes the client drop the brokers that have left, and end their requests. It is
// safe for concurrent use.
func (m *Member) describeTopics(ctx context.Context) (map[string]kmsg.MetadataResponseTopic, error) {
	return hedge(ctx, func() (map[string]kmsg.MetadataResponseTopic, error) {
		return kafkaadmin.DescribeTopics(ctx, m.client, m.topics)
	})
}

func (m *Member) sessionOf(leader int32) *session {
	for _, s := range m.sessions {
		if s.leader == leader {
			return s
		}
	}
	s := &session{group: m.group, member: m.id, leader: leader, broker: m.client.Broker(int(leader)), wanted: partitions{}}
	m.sessions = append(m.sessions, s)
	return s
}
