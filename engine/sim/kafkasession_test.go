package sim

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/batch"
)

var (
	markUnlistedFetch = newMark("records for partitions that a session's request omitted")
	markForgotten     = newMark("partitions removed from a fetch session")
	markOffsetReset   = newMark("offsets reset after a deletion")
)

// fetchSession is a member's side of a fetch session (KIP-227). The member checks that it receives
// only committed records of its partitions, without a gap.
type fetchSession struct {
	id, epoch  int32
	partitions []fetchPosition // as the node knows them
	busy       bool
}

type fetchPosition struct {
	partitionName
	offset      int64
	leaderEpoch int32
}

func indexOfPartition(all []fetchPosition, p partitionName) int {
	return slices.IndexFunc(all, func(f fetchPosition) bool { return f.partitionName == p })
}

// poll sends a fetch to each leader that has none in flight.
func (m *member) poll() {
	wanted := map[uint64][]fetchPosition{}
	for _, c := range m.claims {
		if nodeID, ok := m.leader(c.partitionName); ok && c.position >= 0 {
			wanted[nodeID] = append(wanted[nodeID], fetchPosition{c.partitionName, c.position, m.leaders[c.partitionName].epoch})
		} else if c.position == positionReset && !c.resetting {
			c.resetting = true
			m.listOffset(c.partitionName, earliestOffset, func(offset int64, ok bool) {
				c.resetting = false
				if ok {
					c.position = offset
				}
			})
		}
	}
	for _, nodeID := range m.w.brokers {
		if m.sessions[nodeID] == nil {
			m.sessions[nodeID] = &fetchSession{}
		}
		if s := m.sessions[nodeID]; !s.busy && len(wanted[nodeID]) > 0 {
			m.fetch(nodeID, s, wanted[nodeID])
		}
	}
}

// fetchRequest lists the differences between a session's partitions and the wanted ones.
func (m *member) fetchRequest(s *fetchSession, wanted []fetchPosition) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis, req.MinBytes, req.SessionID, req.SessionEpoch = 200, 1, s.id, s.epoch
	req.MaxBytes = 200 << (4 * m.w.rand().IntN(4)) // a full response leaves partitions for the next one
	for _, f := range wanted {
		if !slices.Contains(s.partitions, f) {
			part := kmsg.NewFetchRequestTopicPartition()
			part.Partition, part.FetchOffset, part.PartitionMaxBytes, part.CurrentLeaderEpoch = f.partition, f.offset, 1<<20, f.leaderEpoch
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{TopicID: m.topicIDs[f.topic], Partitions: []kmsg.FetchRequestTopicPartition{part}})
		}
	}
	for _, f := range s.partitions {
		if indexOfPartition(wanted, f.partitionName) < 0 {
			req.ForgottenTopics = append(req.ForgottenTopics, kmsg.FetchRequestForgottenTopic{TopicID: m.topicIDs[f.topic], Partitions: []int32{f.partition}})
			m.w.reach(markForgotten)
		}
	}
	return req
}

func (m *member) fetch(nodeID uint64, s *fetchSession, wanted []fetchPosition) {
	req, before := m.fetchRequest(s, wanted), s.partitions
	*s = fetchSession{id: s.id, busy: true} // after a failure, the next request replaces the session
	m.request(nodeID, req, 16, func(resp kmsg.Response, err error) {
		s.busy = false
		if err != nil {
			m.refresh()
			return
		}
		r := resp.(*kmsg.FetchResponse)
		if r.ErrorCode != 0 {
			m.retriable("Fetch", r.ErrorCode)
			return
		}
		if r.SessionID != 0 {
			s.id, s.epoch, s.partitions = r.SessionID, req.SessionEpoch+1, wanted
		}
		for _, t := range r.Topics {
			for _, got := range t.Partitions {
				p := partitionName{m.topicNames[t.TopicID], got.Partition}
				i := indexOfPartition(wanted, p)
				if i < 0 {
					m.w.failf("node %d sends %v to %s, whose session lacks it", nodeID, p, m.name)
					return
				}
				if len(got.RecordBatches) > 0 && slices.Contains(before, wanted[i]) {
					m.w.reach(markUnlistedFetch)
				}
				if c := m.claim(p); c != nil && c.position == wanted[i].offset {
					m.consume(nodeID, c, &got)
				}
			}
		}
	})
}

func (m *member) consume(nodeID uint64, c *claim, got *kmsg.FetchResponseTopicPartition) {
	p := c.partitionName
	t := m.w.kafka.truth[p]
	if got.ErrorCode == kerr.OffsetOutOfRange.Code && c.position < t.deleting {
		c.position = positionReset
		m.w.reach(markOffsetReset)
		return
	}
	if got.ErrorCode != 0 {
		m.retriable(fmt.Sprintf("Fetch of %v at %d from node %d", p, c.position, nodeID), got.ErrorCode)
		return
	}
	for s := batch.Scan(got.RecordBatches); s.Next(); {
		h := s.Header()
		err := batch.Walk(h, s.Bytes()[batch.HeaderSize:], func(r *batch.Record) error {
			offset := h.BaseOffset + int64(r.OffsetDelta)
			if offset > c.position || offset >= t.ends {
				return fmt.Errorf("it gets offset %d at position %d, and the high watermark is %d", offset, c.position, t.ends)
			}
			if offset == c.position {
				m.w.kafka.consumed(p, offset, string(r.Value))
				t.timestamps[offset] = h.MaxTimestamp // the records of a batch share their timestamp
				c.position++
			}
			return nil
		})
		if err != nil {
			m.w.failf("%s reads %v from node %d: %v", m.name, p, nodeID, err)
		}
	}
}
