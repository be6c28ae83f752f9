package backup

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/backup/series"
)

// recopyBytesMin is the size below which a compacted partition's increments are not worth replacing.
const recopyBytesMin = 1 << 20

// partitionLog describes a partition's current log.
type partitionLog interface {
	// reaches reports whether the batches of a leader epoch still extend to an offset (KIP-320).
	reaches(epoch int32, offset int64) (bool, error)
	// complete reports whether each offset of a range still has its record or marker.
	complete(from, end int64) (bool, error)
	size() (int64, error)
}

// resumeAt decides where an increment continues a partition. It copies the whole partition again if:
//
//   - the log was truncated below the previous position;
//   - compaction has removed a record beyond that position. The record may have been a tombstone,
//     without which a restore would bring back its key;
//   - the increments of a compacted partition have grown to twice its size;
//   - the log begins earlier than that of a trimmed leader, at whose start the stored records begin.
//
// A retention hold would avoid the second case. But during an outage of the target it would fill the
// disk, and so stop the producers of topics with cairn.full=refuse.
func resumeAt(previous series.Position, r sourceRange, compacted, trimmed bool, log partitionLog) (series.Position, error) {
	start := min(r.start, r.end)
	anew := series.Position{Start: start, Offset: start, Epoch: -1, Compacted: compacted, Trimmed: trimmed}
	if previous.Index == "" || previous.Offset <= max(start, previous.Start) || (previous.Trimmed && start < previous.Start) {
		return anew, nil
	}
	if intact, err := log.reaches(previous.Epoch, previous.Offset); err != nil || !intact {
		return anew, err
	}
	if r.end < previous.Offset {
		return anew, fmt.Errorf("the new leader's high watermark has not yet reached offset %d", previous.Offset)
	}
	if compacted && previous.Bytes > recopyBytesMin {
		if size, err := log.size(); err != nil || previous.Bytes > 2*size {
			return anew, err
		}
	}
	if compacted || previous.Compacted {
		if complete, err := log.complete(previous.Offset, r.end); err != nil || !complete {
			return anew, err
		}
	}
	// A new leader may have older records that have expired. Their packs may already be pruned.
	if start > previous.Start {
		previous.Start, previous.Trimmed = start, trimmed
	}
	previous.Compacted = compacted
	return previous, nil
}

// These errors end an attempt. In the next one, resumeAt sees the change.
var (
	errTruncated = errors.New("the log was truncated during the backup")
	errCompacted = errors.New("the log was compacted during the backup")
)

// cursor moves a position over a log, and checks that what resumeAt has found still holds.
type cursor struct {
	series.Position
	stored   int64 // the offset before which a merge copies records again
	epochMax int32 // the leader epoch at the consistency point
	// gapless means that no offset may be missing. A compaction that began before the pause continues.
	gapless bool
}

// pass takes the next batches, with their markers. Only stable batches move the position.
func (c *cursor) pass(batches []byte, stable bool) error {
	for scan := batch.Scan(batches); scan.Next(); {
		switch h := scan.Header(); {
		case h.LeaderEpoch > c.epochMax:
			return errTruncated
		case !stable:
		case c.gapless && h.NextOffset()-c.Offset > int64(h.Count):
			return errCompacted
		default:
			c.Offset, c.Epoch = h.NextOffset(), h.LeaderEpoch
		}
	}
	return nil
}

// skipTo moves over the offsets without batches at the end of the stable range.
func (c *cursor) skipTo(offset int64) error {
	if c.gapless && c.Offset < offset {
		return errCompacted
	}
	c.Offset = max(c.Offset, offset)
	return nil
}

// leaderLog is the partitionLog of a partition's leader.
type leaderLog struct {
	ctx context.Context
	*fetcher
}

func (l leaderLog) reaches(epoch int32, offset int64) (intact bool, err error) {
	if epoch == l.Partitions[l.index].LeaderEpoch {
		return true, nil // a leader never truncates its log
	}
	req := &kmsg.OffsetForLeaderEpochRequest{Version: 4, ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{
		Topic: l.Name, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{Partition: l.index, CurrentLeaderEpoch: -1, LeaderEpoch: epoch}},
	}}}
	var resp kmsg.OffsetForLeaderEpochResponse
	err = l.request(req, &resp, func(broker int32) error {
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return errIncomplete(broker)
		}
		p := resp.Topics[0].Partitions[0]
		intact = p.LeaderEpoch == epoch && p.EndOffset >= offset
		return codeError(p.ErrorCode, nil)
	})
	return intact, err
}

func (l leaderLog) complete(from, end int64) (bool, error) {
	var records int64
	err := l.reader(l.ctx)(from, end, false, func(batches []byte, _ []transaction) error {
		for scan := batch.Scan(batches); scan.Next(); {
			records += int64(scan.Header().Count)
		}
		return nil
	})
	return records == end-from, err
}

func (l leaderLog) size() (bytes int64, err error) {
	req := &kmsg.DescribeLogDirsRequest{Version: 4, Topics: []kmsg.DescribeLogDirsRequestTopic{{Topic: l.Name, Partitions: []int32{l.index}}}}
	var resp kmsg.DescribeLogDirsResponse
	err = l.request(req, &resp, func(broker int32) error {
		for _, dir := range resp.Dirs {
			for _, t := range dir.Topics {
				if len(t.Partitions) == 1 && !t.Partitions[0].IsFuture {
					bytes = t.Partitions[0].Size
					return nil
				}
			}
		}
		return temporary("node %d does not report the partition's size", broker)
	})
	return bytes, err
}

// request sends a request to the leader, and retries until read accepts the response.
func (l leaderLog) request(req kmsg.Request, resp kmsg.Response, read func(broker int32) error) error {
	return retry(l.ctx, func() error {
		s := l.brokers.Catalog()
		broker, err := leader(s, s.TopicByID(l.ID), l.index)
		if err == nil {
			err = l.brokers.call(l.ctx, broker, req, resp)
		}
		if err != nil {
			return err
		}
		return read(broker)
	})
}
