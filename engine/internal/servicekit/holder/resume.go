package holder

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/broker/catalog"
	"cairn/engine/internal/storage/hold"
)

// Resume returns the position from which a task can read a partition, and the unsent records that
// were deleted before it. Call it for an unseen partition, when a position is below the log start
// offset, and when the topic is gone. The task must store the new position and the loss together.
//
// All errors are transient, except ErrNoHold.
func (k *Holder) Resume(ctx context.Context, p hold.Position) (next hold.Position, lost hold.Loss, err error) {
	h := k.holds
	if t := h.catalog().TopicByID(p.TopicID); t == nil || t.Partition(p.Index) == nil {
		// The caller may know a newer topic than this node does. And if the topic is gone, the marks
		// were written before it went.
		if err := h.tree.Sync(ctx); err != nil {
			return p, lost, fmt.Errorf("read the cluster metadata: %w", err)
		}
	}
	held, err := h.named(ctx, k.name)
	if err != nil {
		return p, lost, err
	}
	s := h.catalog()
	t := s.TopicByID(p.TopicID)
	switch {
	case t == nil:
		return p, hold.ResumeDeleted(p, h.table().Marks(held.ID, p.Partition)), nil
	case t.Deleting:
		return p, lost, fmt.Errorf("topic %s is being deleted: %w", t.Name, kerr.LeaderNotAvailable)
	case t.Partition(p.Index) == nil:
		return p, lost, fmt.Errorf("partition %s-%d: %w", t.Name, p.Index, kerr.UnknownTopicOrPartition)
	}
	start, err := h.startOf(ctx, s.LeaderOf(t.Partition(p.Index)), held.ID, t.Name, p)
	if err != nil {
		return p, lost, fmt.Errorf("find the start of partition %s-%d: %w", t.Name, p.Index, err)
	}
	next, lost = hold.Resume(p, start)
	return next, lost, nil
}

// startOf returns the mark at the leader's log start offset.
func (h *Holds) startOf(ctx context.Context, leader int32, id int64, topic string, p hold.Position) (hold.Mark, error) {
	if leader == catalog.NoLeader {
		return hold.Mark{}, kerr.LeaderNotAvailable
	}
	report, err := h.ask(ctx, leader, hold.Query{Hold: id, Positions: []hold.Position{p}, Count: true})
	if errors.Is(err, kerr.UnsupportedVersion) { // the leader runs a release without holds
		start, err := h.logStart(ctx, leader, topic, p.Index)
		return hold.Anchor(p, h.table().Marks(id, p.Partition), start, start).Skip(start), err
	}
	if err != nil {
		return hold.Mark{}, err
	}
	if !report.Partitions[0].Led {
		return hold.Mark{}, kerr.NotLeaderForPartition
	}
	return report.Partitions[0].Start, nil
}

// logStart asks another broker for a log start offset, in the Kafka protocol.
func (h *Holds) logStart(ctx context.Context, leader int32, topic string, partition int32) (int64, error) {
	const earliest = -2
	request := kmsg.NewPtrListOffsetsRequest()
	request.Version = 1
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: partition, Timestamp: earliest}}}}
	response := kmsg.ListOffsetsResponse{Version: request.Version}
	if err := h.roundTrip(ctx, leader, request, &response); err != nil {
		return 0, err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return 0, errors.New("the response to ListOffsets lacks the partition")
	}
	found := response.Topics[0].Partitions[0]
	return found.Offset, kerr.ErrorForCode(found.ErrorCode)
}

// responseBytesMax is ample for a response about one partition.
const responseBytesMax = 4096

// roundTrip sends one request without tagged fields on a new connection.
func (h *Holds) roundTrip(ctx context.Context, to int32, request kmsg.Request, response kmsg.Response) error {
	c, err := h.dial(to)
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	if err := c.SetDeadline(time.Now().Add(queryTimeout)); err != nil {
		return err
	}
	if _, err := c.Write(kmsg.NewRequestFormatter().AppendRequest(nil, request, 1)); err != nil {
		return err
	}
	var header [8]byte // the size and the correlation ID
	if _, err := io.ReadFull(c, header[:]); err != nil {
		return err
	}
	body, err := io.ReadAll(io.LimitReader(c, min(int64(binary.BigEndian.Uint32(header[:]))-4, responseBytesMax)))
	if err != nil {
		return err
	}
	return response.ReadFrom(body)
}
