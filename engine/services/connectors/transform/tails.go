package transform

import (
	"bytes"
	"context"
	"maps"
	"slices"

	"cairn/engine/servicekit/kafkaclient"
)

// tails records where a transform's records end in its outputs with cairn.durability=replicated. A
// power cut can take such records although their checkpoint survives.
type tails struct {
	Topics map[string]topicTails `json:"topics,omitempty"`
	// Lost is the number of offsets that the outputs have lost since the transform was created.
	Lost int64 `json:"lost,omitempty"`
}

type topicTails struct {
	ID         []byte         `json:"id"`
	Partitions map[int32]tail `json:"partitions"`
}

// tail says that a log had reached End in the leader epoch Epoch, which is -1 until it is verified.
type tail struct {
	End   int64 `json:"end"`
	Epoch int32 `json:"epoch"`
}

// extend adds the end offsets of new records.
func (ts *tails) extend(topics map[string]*kafkaclient.Topic, ends map[kafkaclient.Partition]int64) {
	for p, end := range ends {
		t := topics[p.Topic]
		if t == nil || t.Err != nil {
			continue
		}
		if ts.Topics == nil {
			ts.Topics = map[string]topicTails{}
		}
		if ts.Topics[p.Topic].Partitions == nil {
			ts.Topics[p.Topic] = topicTails{ID: t.ID[:], Partitions: map[int32]tail{}}
		}
		ts.Topics[p.Topic].Partitions[p.Index] = tail{End: end, Epoch: -1}
	}
}

// verify compares the tails of other leader epochs with the logs. The next call retries failed lookups.
func (ts *tails) verify(ctx context.Context, topics map[string]*kafkaclient.Topic, epochEnds func(context.Context, []*kafkaclient.EpochLookup)) {
	var lookups []*kafkaclient.EpochLookup
	for name, known := range ts.Topics {
		t := topics[name]
		if t == nil || t.Err == nil && !bytes.Equal(known.ID, t.ID[:]) {
			delete(ts.Topics, name)
			continue
		}
		for index, last := range known.Partitions {
			if leader := t.LeaderOf(index); leader.Broker >= 0 && leader.Epoch > last.Epoch {
				if last.Epoch < 0 {
					last.Epoch = leader.Epoch
				}
				lookups = append(lookups, &kafkaclient.EpochLookup{Partition: kafkaclient.Partition{Topic: name, Index: index}, Leader: leader, Epoch: last.Epoch})
			}
		}
	}
	epochEnds(ctx, lookups)
	for _, l := range lookups {
		if partitions := ts.Topics[l.Topic].Partitions; l.Err == nil && l.End >= 0 {
			end := partitions[l.Index].End
			ts.Lost += max(end-l.End, 0)
			partitions[l.Index] = tail{End: min(end, l.End), Epoch: l.Leader.Epoch}
		}
	}
}

// verifyOutputs counts what the outputs have lost, for the next commit to report.
func (s *session) verifyOutputs(topics map[string]*kafkaclient.Topic) {
	before := s.tails.Lost
	s.tails.verify(s.ctx, topics, s.owner.EpochEnds)
	s.dirty = s.dirty || s.tails.Lost > before
}

// trackOutputs moves the tails to the records of the open transaction.
func (s *session) trackOutputs() error {
	ends, err := s.transaction.unflushedEnds(s.ctx)
	if err != nil || len(ends) == 0 {
		return err
	}
	topics, err := s.owner.Metadata(s.ctx, slices.Collect(maps.Keys(s.rules)))
	if err != nil {
		return err
	}
	s.verifyOutputs(topics) // before the new tails hide a loss
	s.tails.extend(topics, ends)
	s.verifyOutputs(topics)
	return nil
}
