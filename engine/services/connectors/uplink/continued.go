package uplink

import (
	"context"
	"encoding/json"
	"fmt"

	"cairn/engine/base/plural"
	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/services/connect/reader"
)

// retiredTopic is what an uplink remembers about the target of a deleted source topic.
type retiredTopic struct {
	Target   string          `json:"target"`
	TargetID []byte          `json:"target_id"`
	Streams  []retiredStream `json:"streams"`
}

type retiredStream struct {
	Offset    int64   `json:"at,omitempty"`
	Partition int32   `json:"partition,omitempty"`
	Written   int64   `json:"written,omitempty"`
	Overlap   int64   `json:"overlap,omitempty"`
	History   history `json:"history,omitzero"`
}

// retired returns the topic's attachment for reader.Reader.Retire.
func (t *topic) retired() []byte {
	was := retiredTopic{Target: t.target, TargetID: t.targetID[:]}
	for _, s := range t.streams {
		was.Streams = append(was.Streams, retiredStream{s.At.Offset, s.partition, s.written, s.overlap.end, s.history})
	}
	return encode(was)
}

// continueRestored gives a new topic the positions of the deleted one that it was restored from.
func (r *runner) continueRestored(ctx context.Context, t *topic, meta *kafkaclient.Topic) error {
	c, err := r.source.Continue(ctx, meta)
	if c == nil {
		return err
	}
	var was retiredTopic
	_ = json.Unmarshal(c.Attachment, &was) // without it, the target partitions are assigned again
	t.target = was.Target
	copy(t.targetID[:], was.TargetID)
	t.grow(len(c.Offsets), reader.Earliest)
	for i, s := range t.streams {
		s.At = reader.At(c.Offsets[i])
		if i < len(was.Streams) {
			s.inherit(was.Streams[i], c.Shared[i])
		}
	}
	text := fmt.Sprintf("topic %s was restored, and the connector continues where it was", t.name)
	if c.Recovered > 0 {
		r.Lost -= min(c.Recovered, r.Lost)
		text += "; the restore has brought back " + plural.Count(c.Recovered, "unsent record")
	}
	r.record(false, text)
	return nil
}

// inherit continues a stream whose records are the same below the offset shared.
func (s *stream) inherit(was retiredStream, shared int64) {
	s.partition, s.written, s.history = was.Partition, was.Written, was.History
	if end := min(was.Overlap, shared); end > s.At.Offset {
		s.overlap.end = end
	}
	s.history.truncate(shared)
	if was.Offset > shared {
		s.history.Orphaned = max(s.written, s.history.Written)
	}
}
