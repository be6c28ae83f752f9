package group

// txn holds the offsets that a producer has committed in an open transaction. They take effect when
// the transaction's commit marker is written to the log.
type txn struct {
	groups map[string]map[string]map[int32]*offset // by group and topic
}

// pendTxn stores a pending offset of an open transaction.
func (s *Groups) pendTxn(g *group, producer int64, topic string, partition int32, o *offset) {
	t := s.txns[producer]
	if t == nil {
		t = &txn{groups: map[string]map[string]map[int32]*offset{}}
		s.txns[producer] = t
	}
	topics := t.groups[g.id]
	if topics == nil {
		topics = map[string]map[int32]*offset{}
		t.groups[g.id] = topics
	}
	partitions := topics[topic]
	if partitions == nil {
		partitions = map[int32]*offset{}
		topics[topic] = partitions
	}
	if old := partitions[partition]; old != nil {
		s.growOffsets(g, -old.size())
	} else {
		g.txnOffsets++
	}
	partitions[partition] = o
	s.growOffsets(g, o.size())
}

func (s *Groups) hasPendingTxn(g *group, topic string, partition int32) bool {
	if g.txnOffsets == 0 {
		return false
	}
	for _, t := range s.txns {
		if t.groups[g.id][topic][partition] != nil {
			return true
		}
	}
	return false
}

// dropPendingTxn discards a partition's pending transactional offsets, because a newer tombstone
// supersedes them.
func (s *Groups) dropPendingTxn(g *group, topic string, partition int32) {
	if g.txnOffsets == 0 {
		return
	}
	for _, t := range s.txns {
		if o := t.groups[g.id][topic][partition]; o != nil {
			delete(t.groups[g.id][topic], partition)
			g.txnOffsets--
			s.growOffsets(g, -o.size())
		}
	}
}

// endTxn commits or aborts a producer's pending offsets (Kafka's
// OffsetMetadataManager.replayEndTransactionMarker). If a partition has both a plain and a
// transactional commit, the commit whose record is later in the log wins, regardless of when the
// transaction ended.
func (s *Groups) endTxn(producer int64, commit bool) {
	t := s.txns[producer]
	if t == nil {
		return
	}
	delete(s.txns, producer)
	for id, topics := range t.groups {
		g := s.groups[id]
		if g == nil {
			continue
		}
		for topic, partitions := range topics {
			for p, o := range partitions {
				g.txnOffsets--
				s.growOffsets(g, -o.size())
				if old := g.offsets[topic][p]; commit && (old == nil || o.position > old.position) {
					s.put(g, topic, p, o)
				}
			}
		}
	}
}
