package uplink

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/internal/hold"
	"cairn/engine/internal/plural"
	"cairn/engine/internal/services/connect/kafkaclient"
)

func (s *stream) held() hold.Position {
	p := hold.Position{Partition: hold.Partition{TopicID: s.topic.id, Index: s.index}, Offset: max(s.at.offset, hold.Unseen), Records: s.at.records}
	if s.flight != nil {
		p.Planned = s.piece.to.offset
	}
	return p
}

// lose counts and reports records that the source has deleted before they were copied.
func (r *runner) lose(loss hold.Loss, cause string) {
	if loss.Records > 0 {
		r.Lost, r.Inexact = r.Lost+loss.Records, r.Inexact || !loss.Exact
		r.env.Meters.Lost.Add(loss.Records)
		amount := plural.Count(loss.Records, "unsent record")
		if !loss.Exact {
			amount = "up to " + amount
		}
		cause += fmt.Sprintf(": %s %s lost", amount, plural.Choose(loss.Records, "is", "are"))
	}
	r.record(loss.Records > 0, cause)
}

// repair gives a position in the source's log to each stream that lacks one. A stream with a flight
// waits until that is settled, so that only one of the two changes its position.
func (r *runner) repair(ctx context.Context) {
	var misplaced, unsure []*stream
	for _, s := range r.streams {
		switch {
		case !s.needsRepair():
		case s.at.offset < 0:
			misplaced = append(misplaced, s)
		case s.checked != s.leader().Epoch:
			unsure = append(unsure, s)
		default:
			misplaced = append(misplaced, s)
		}
	}
	for _, group := range kafkaclient.GroupBy(unsure, (*stream).broker) {
		r.checkEpochs(ctx, group)
	}
	starts, ends := r.lookUp(ctx, misplaced, kafkaclient.Earliest), r.lookUp(ctx, misplaced, kafkaclient.Latest)
	for i, s := range misplaced {
		err := cmp.Or(starts[i].Err, ends[i].Err)
		if err == nil {
			err = r.place(ctx, s, starts[i].Offset, ends[i].Offset)
		}
		if err != nil {
			r.sourceFailed(s, err)
		}
	}
}

func (s *stream) needsRepair() bool {
	return s.topic.meta != nil && int(s.index) < len(s.topic.meta.Leaders) && s.flight == nil && !s.waiting() &&
		(s.at.offset < 0 || s.checked != s.leader().Epoch || s.outOfRange)
}

func (r *runner) lookUp(ctx context.Context, streams []*stream, timestamp int64) (lookups []*kafkaclient.Lookup) {
	for _, s := range streams {
		lookups = append(lookups, &kafkaclient.Lookup{Partition: s.partitionName(), Broker: s.broker(), Timestamp: timestamp})
	}
	r.source.client.ListOffsets(ctx, lookups, true)
	return lookups
}

func (r *runner) place(ctx context.Context, s *stream, start, end int64) error {
	switch at := s.at.offset; {
	case at == fromLatest:
		r.move(s, position{end, -1, 0})
	case at > end:
		r.cutBack(s, end, -1)
	case at < start:
		next, loss := hold.Position{Offset: start}, hold.Loss{}
		if r.direction == up {
			var err error
			if next, loss, err = r.env.Holder.Resume(ctx, s.held()); err != nil {
				return err
			}
			if loss.Deleted || next.Offset <= at {
				return kerr.UnknownTopicID // the metadata of one of the two is stale
			}
		} else if at >= 0 {
			loss.Records = start - at
		}
		if loss.Records > 0 {
			r.lose(loss, fmt.Sprintf("the source has deleted %s before offset %d", s, next.Offset))
		}
		r.move(s, position{next.Offset, -1, next.Records})
	}
	if s.at.epoch < 0 {
		s.checked = s.leader().Epoch
	}
	s.outOfRange, s.latest, s.end = false, end, end
	return nil
}

func (r *runner) move(s *stream, to position) {
	r.source.forget(s)
	s.at, s.latest, s.end, r.urgent = to, to.offset, to.offset, true
	r.touch(s)
}

func (r *runner) cutBack(s *stream, offset int64, epoch int32) {
	r.record(true, fmt.Sprintf("the source's log of %s was cut back from offset %d to %d, and is copied from there; the target keeps the records that the source has lost",
		s, s.at.offset, offset))
	r.move(s, position{offset, epoch, 0})
}

// checkEpochs finds out whether a new leader's log still leads to the streams' positions (KIP-320).
func (r *runner) checkEpochs(ctx context.Context, streams []*stream) {
	req, asked := &kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1}, map[kafkaclient.Partition]*stream{}
	for _, s := range streams {
		epoch := s.leader().Epoch
		if s.at.epoch < 0 || epoch < 0 || s.at.epoch == epoch {
			s.checked = epoch
			continue
		}
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != s.topic.name {
			req.Topics = append(req.Topics, kmsg.OffsetForLeaderEpochRequestTopic{Topic: s.topic.name})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, kmsg.OffsetForLeaderEpochRequestTopicPartition{Partition: s.index, CurrentLeaderEpoch: epoch, LeaderEpoch: s.at.epoch})
		asked[s.partitionName()] = s
	}
	if len(asked) == 0 {
		return
	}
	resp, err := kafkaclient.Request[*kmsg.OffsetForLeaderEpochResponse](ctx, r.source.client, streams[0].broker(), req)
	if err == nil {
		err = kafkaclient.ErrOmitted
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				name := kafkaclient.Partition{Topic: t.Topic, Index: p.Partition}
				if s := asked[name]; s != nil {
					delete(asked, name)
					r.applyEpochEnd(s, &p)
				}
			}
		}
	}
	for _, s := range asked {
		if errors.Is(err, kafkaclient.ErrUnsupported) {
			s.checked = s.leader().Epoch
		} else {
			r.sourceFailed(s, err)
		}
	}
}

func (r *runner) applyEpochEnd(s *stream, p *kmsg.OffsetForLeaderEpochResponseTopicPartition) {
	if p.ErrorCode != 0 {
		r.sourceFailed(s, kerr.ErrorForCode(p.ErrorCode))
		return
	}
	if p.EndOffset >= 0 && p.EndOffset < s.at.offset {
		r.cutBack(s, p.EndOffset, p.LeaderEpoch)
	}
	s.checked = s.leader().Epoch
}
