package kafkaserver

import (
	"context"
	"errors"
	"fmt"
	"time"

	"cairn/engine/auth/acl"
	"cairn/engine/base/limits"
	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/wire"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Support for topics with a key index. Decompression and queries run on the connection's reader goroutine.

// readKeys makes sure that the index can read every record of a produced batch, which has passed
// checkProduced. For a topic with conditional appends, it also reads the batch's conditions.
func (a *produceAppend) readKeys() error {
	h, err := batch.Parse(a.Batch)
	if err != nil {
		return err
	}
	records := a.Batch[batch.HeaderSize:]
	if s := a.p.s; h.Attributes.Codec() != batch.None {
		opener := <-s.openers
		defer func() { s.openers <- opener }()
		if records, err = opener.Records(&h, a.Batch, s.limits.OpenBatchBytesMax); err != nil {
			return err
		}
		if err := checkDecompressed(&h, records); err != nil {
			return err
		}
	}
	if !a.topic.Settings.Conditional {
		return nil
	}
	if err := a.ReadConditions(&h, records); err != nil {
		return err
	}
	if len(a.topic.Partitions) > 1 && !a.topic.Settings.AnyPartitioner {
		// The replica rejects the batch. The reason is logged too, because many clients show only the code.
		if err := a.Conditions.CheckPlacement(&h, records, a.out.Partition, int32(len(a.topic.Partitions))); err != nil {
			a.p.s.logMisplaced(a.p.r.conn, a.topic.Name, err)
		}
	}
	return nil
}

// checkDecompressed validates the records of a compressed batch. The index reads them one at a time,
// so that each must be small enough for every node.
func checkDecompressed(h *batch.Header, records []byte) error {
	if _, err := batch.CheckRecords(h, records); err != nil {
		return err
	}
	var r batch.Record
	for len(records) > limits.RecordBytesMax {
		n, err := batch.ReadRecord(records, &r)
		if err != nil {
			return err
		}
		if n > limits.RecordBytesMax {
			return fmt.Errorf("%w: a compressed record has %d bytes, and a topic with a key index accepts at most %d", batch.ErrTooLarge, n, limits.RecordBytesMax)
		}
		records = records[n:]
	}
	return nil
}

// keyWaitMax is how long a query waits for an index that is behind its log.
const keyWaitMax = 3 * time.Second

// taggedQuery returns the query that a ListOffsets request carries in a tagged field, or nil.
func taggedQuery(req *kmsg.ListOffsetsRequest, wanted uint32) []byte {
	return tagValue(&req.UnknownTags, wanted)
}

// tagValue returns the value of a tagged field, or nil.
func tagValue(tags *kmsg.Tags, wanted uint32) (found []byte) {
	tags.Each(func(tag uint32, value []byte) {
		if tag == wanted {
			found = value
		}
	})
	return found
}

// findKey serves a ListOffsets request that carries a keyindex.Query. It needs the right to read the
// topic. Each partition of the response has the offsets of the key's committed records, or an error:
//
//   - INVALID_CONFIG: the topic has no key index.
//   - REPLICA_NOT_AVAILABLE: the index is still being built.
//   - INVALID_REQUEST: the query is malformed, or asks several partitions for more than one offset.
func (s *Server) findKey(r *request, req *kmsg.ListOffsetsRequest, query []byte) {
	ctx, cancel := context.WithTimeout(r.context(), keyWaitMax)
	defer cancel()
	snap := s.deps.Catalog.Current()
	resp := kmsg.NewPtrListOffsetsResponse()
	for i := range req.Topics {
		in := &req.Topics[i]
		topic, code := r.findTopic(snap, in.Topic, [16]byte{}, false, acl.Read)
		if len(req.Topics) > 1 {
			code = kerr.InvalidRequest.Code
		}
		out := kmsg.ListOffsetsResponseTopic{Topic: in.Topic}
		for j := range in.Partitions {
			p := kmsg.NewListOffsetsResponseTopicPartition()
			p.Partition, p.ErrorCode = in.Partitions[j].Partition, code
			if code == codeNone {
				var offsets []byte
				offsets, p.ErrorCode = s.findKeyIn(ctx, topic, p.Partition, query, len(in.Partitions))
				p.UnknownTags.Set(wire.KeyQueryTag, offsets)
			}
			out.Partitions = append(out.Partitions, p)
		}
		resp.Topics = append(resp.Topics, out)
	}
	r.respond(resp)
}

func (s *Server) findKeyIn(ctx context.Context, t *catalog.Topic, partition int32, query []byte, partitions int) ([]byte, int16) {
	if !t.Settings.KeyIndex {
		return nil, kerr.InvalidConfig.Code
	}
	_, v, code := s.findLeader(t, partition)
	switch {
	case code != codeNone:
		return nil, code
	case !caughtUp(v) || v.Keys == nil:
		return nil, kerr.OffsetNotAvailable.Code
	}
	offsets, err := v.Keys.Respond(ctx, query, partitions)
	if errors.Is(err, context.DeadlineExceeded) {
		return nil, kerr.ReplicaNotAvailable.Code
	}
	return offsets, s.codeOf(err)
}

// confirmRejection completes an append whose conditions the replica has rejected, once this node
// is known to have been the leader at that time. A leader that was replaced without knowing it could
// otherwise reject a record that follows one of the new leader's, or a retry of a batch that the new
// leader has appended. It runs on the goroutine that owns the replica.
func (a *produceAppend) confirmRejection() {
	s, epoch := a.p.s, a.leader.View().LeaderEpoch
	ctx, cancel := context.WithTimeout(a.p.r.context(), leaderWaitMax)
	stop := context.AfterFunc(ctx, func() { // without a quorum, the metadata may never be confirmed
		a.fail(kerr.NotLeaderForPartition.Code, nil)
		a.p.done1()
	})
	s.deps.Recent(func(err error) {
		defer cancel()
		if !stop() {
			return
		}
		var p *catalog.Partition
		if t := s.deps.Catalog.Current().Topic(a.topic.Name); t != nil && t.ID == a.topic.ID {
			p = t.Partition(a.out.Partition)
		}
		if err != nil || p == nil || p.LeaderEpoch != epoch {
			a.fail(kerr.NotLeaderForPartition.Code, nil)
		} else {
			a.fail(kerr.PolicyViolation.Code, a.Err)
		}
		a.p.done1()
	})
}
