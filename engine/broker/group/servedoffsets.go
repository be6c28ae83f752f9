package group

import (
	"cairn/engine/broker/group/assign"
	"cairn/engine/kafka/batch"

	"github.com/twmb/franz-go/pkg/kerr"
)

// servedCommitter validates the sender of an offset commit to a consumer-protocol group, and
// returns the group (Kafka's ConsumerGroup.validateOffsetCommit). A commit with an older member
// epoch is accepted here, because serving.stale later decides for each partition whether the member
// may still commit it.
func (s serving) servedCommitter(q *Commit) (*group, *kerr.Error) {
	g := s.groups[q.Group]
	m := g.served.members[q.MemberID]
	inTxn := q.Txn != (batch.Txn{})
	switch {
	case q.Generation < 0 && len(g.served.members) == 0, inTxn && q.Generation < 0 && q.MemberID == "" && q.InstanceID == nil:
		return g, nil
	case m == nil:
		return nil, kerr.UnknownMemberID
	case !inTxn && m.classic == nil && q.Version < 9:
		return nil, kerr.UnsupportedVersion
	case q.Generation > m.epoch:
		return nil, m.staleEpoch(inTxn)
	}
	return g, nil
}

// staleEpoch returns the error for a request with the wrong member epoch.
func (m *consumer) staleEpoch(inTxn bool) *kerr.Error {
	if m.classic != nil || inTxn {
		return kerr.IllegalGeneration
	}
	return kerr.StaleMemberEpoch
}

// stale checks one partition of an offset commit that has an older member epoch than the member's
// current one. It returns an error if the member no longer owns the partition, or received it only
// after that older epoch.
func (s serving) stale(g *group, q *Commit, topic string, partition int32) *kerr.Error {
	if g.served == nil {
		return nil
	}
	m := g.served.members[q.MemberID]
	if m == nil || q.Generation == m.epoch {
		return nil
	}
	id, _ := s.settings.topics().ID(topic)
	p := assign.Partition{Topic: id, Number: partition}
	epoch, ok := m.has[p]
	if !ok {
		epoch, ok = m.gives[p]
	}
	if !ok || q.Generation < epoch {
		return m.staleEpoch(q.Txn != (batch.Txn{}))
	}
	return nil
}

// mayFetch validates the member id and epoch of an OffsetFetch. Requests from non-members always
// pass.
func (g *group) mayFetch(q *FetchOffsets) *kerr.Error {
	if q.MemberID == nil || g == nil || g.served == nil {
		return nil
	}
	switch m := g.served.members[*q.MemberID]; {
	case m == nil:
		return kerr.UnknownMemberID
	case m.epoch != q.Epoch:
		return m.staleEpoch(false)
	}
	return nil
}
