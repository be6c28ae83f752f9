package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/broker/kafkaserver"
	"cairn/engine/internal/control/backup/ownstate"
	"cairn/engine/internal/storage/archive"
)

// pauseRenewal is how often the pause of compaction is repeated. That keeps its connections from
// being closed as idle, and pauses a broker that has restarted.
const pauseRenewal = time.Second

var errUnfinished = errors.New("the cluster has an unfinished restore: repeat `cairn restore`, or run `cairn restore --cancel`")

// export is a backup in progress.
type export struct {
	manifest   archive.Manifest
	tree       io.ReadCloser
	notes      []string
	fetchBytes int32

	// These fields are unset if the node does not serve Kafka.
	brokers          *brokers
	topics           []*source
	resumeCompaction func()
}

// beginExport takes the consistency point. The caller must close the result.
func (s *Service) beginExport(ctx context.Context) (_ *export, err error) {
	if err := s.sync(ctx); err != nil {
		return nil, err
	}
	if unfinished, err := s.restoring(); err != nil {
		return nil, err
	} else if unfinished {
		return nil, errUnfinished
	}
	tree, err := s.deps.Spool.SnapshotClients(ctx)
	if err != nil {
		return nil, err
	}
	e := &export{tree: tree, fetchBytes: s.cfg.Limits.BackupFetchBytes(), resumeCompaction: func() {}}
	defer func() {
		if err != nil {
			e.close()
		}
	}()
	e.manifest.Header = archive.Header{Time: s.now(), Release: s.cfg.Release, Znodes: tree.Nodes}
	if e.manifest.State, err = ownstate.Read(s.deps.Store, s.parts...); err != nil {
		return nil, err
	}
	if err := retry(ctx, func() error { return ownstate.ExportExternal(ctx, &e.manifest, s.parts) }); err != nil {
		return nil, err
	}
	if s.deps.Kafka == nil {
		return e, s.checkNoKafka()
	}
	e.brokers = newBrokers(s.deps.Kafka)
	if e.resumeCompaction, err = pauseCompaction(ctx, s.deps.Kafka); err != nil {
		return nil, err
	}
	return e, retry(ctx, func() error {
		snapshot, err := e.brokers.sync(ctx)
		if err != nil {
			return err
		}
		if snapshot.Restoring { // it has begun since the first check
			return errUnfinished
		}
		p, err := takePoint(ctx, e.brokers, snapshot, s.now, s.unfinished)
		if err == nil {
			p.describe(&e.manifest)
			e.topics, e.notes = p.topics, p.notes
		}
		return err
	})
}

// pauseCompaction pauses compaction on every broker. The caller must call resume, even after an
// error, and may call it more than once.
func pauseCompaction(ctx context.Context, k *Kafka) (resume func(), err error) {
	b := newBrokers(k)
	if err := retry(ctx, func() error { return b.instructAll(ctx, b.Catalog(), kafkaserver.BackupPauseCompaction) }); err != nil {
		return b.close, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var renewing sync.WaitGroup
	renewing.Go(func() {
		defer b.close()
		for {
			select {
			case <-time.After(pauseRenewal):
			case <-ctx.Done():
				return
			}
			for broker := range b.Catalog().Brokers() {
				_, _ = b.instruct(ctx, broker.ID, kafkaserver.BackupPauseCompaction) // the next round tries again
			}
		}
	})
	return func() { cancel(); renewing.Wait() }, nil
}

func (e *export) close() {
	e.resumeCompaction()
	if e.brokers != nil {
		e.brokers.close()
	}
	_ = e.tree.Close() // a leftover temporary file is deleted at the next start
}

// write writes the whole backup.
func (e *export) write(ctx context.Context, w *archive.Writer) error {
	if err := w.Begin(&e.manifest, e.tree); err != nil {
		return err
	}
	out := &output{w: w, brokers: e.brokers}
	for i, t := range e.topics {
		if !t.Settings.Compact {
			e.resumeCompaction()
		}
		if err := e.writeTopic(ctx, out, int32(i)); err != nil {
			_ = out.wait() // the first error is the one to report
			return err
		}
	}
	if err := out.wait(); err != nil {
		return err
	}
	return w.End(e.notes)
}

func (e *export) writeTopic(ctx context.Context, out *output, topic int32) error {
	t := e.topics[topic]
	trimmed, deleted := false, false
	for i, r := range t.ranges {
		id := archive.Partition{Topic: topic, Index: int32(i)}
		f := &fetcher{brokers: e.brokers, partitionOf: partitionOf{t, id.Index}, start: r.start, bytesMax: e.fetchBytes}
		err := copyCommitted(r, f.reader(ctx), func(batches []byte) error { return out.send(id, batches) })
		if errors.Is(err, errTopicDeleted) {
			f.start, deleted, err = r.end, true, nil
		}
		if start := min(f.start, r.end); err == nil && start > r.start {
			if trimmed, err = true, out.wait(); err == nil {
				err = out.w.Start(id, start)
			}
		}
		if err != nil {
			return fmt.Errorf("back up partition %s-%d: %w", t.Name, i, err)
		}
	}
	switch {
	case deleted:
		e.notes = append(e.notes, fmt.Sprintf("topic %s was deleted during the backup, so the backup lacks some or all of its records", t.Name))
	case trimmed:
		e.notes = append(e.notes, fmt.Sprintf("the oldest records of topic %s were deleted before the backup could read them", t.Name))
	}
	return nil
}

// fetcher reads one partition from its leader.
type fetcher struct {
	brokers *brokers
	partitionOf
	bytesMax int32 // for one fetch
	// start is the log start offset. It is raised only if records that were still to be read have
	// been deleted.
	start int64
}

// reader returns a rangeReader for the partition.
func (f *fetcher) reader(ctx context.Context) rangeReader {
	return func(from, end int64, committed bool, use func([]byte, []transaction) error) error {
		for from = max(from, f.start); from < end; {
			var batches []byte
			var aborted []transaction
			err := retry(ctx, func() (err error) {
				batches, aborted, from, err = f.fetch(ctx, from, end, committed)
				return err
			})
			if err == nil {
				err = use(batches, aborted)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
}

// fetch sends one Fetch request. It returns the complete batches below the end offset, the aborted
// transactions among them, and the offset to fetch next.
func (f *fetcher) fetch(ctx context.Context, from, end int64, committed bool) (batches []byte, aborted []transaction, next int64, err error) {
	p, err := f.request(ctx, from, committed)
	if err != nil {
		return nil, nil, from, err
	}
	if p.ErrorCode == kerr.OffsetOutOfRange.Code && p.LogStartOffset > from {
		f.start = p.LogStartOffset
		return nil, nil, f.start, nil
	}
	if err := codeError(p.ErrorCode, nil); err != nil {
		return nil, nil, from, fmt.Errorf("fetch offset %d: %w", from, err)
	}
	if batches, next, err = batchesBelow(p.RecordBatches, from, end); err != nil {
		return nil, nil, from, temporary("%w; run `cairn scrub` to repair the partition", err)
	}
	if next == from {
		limit := p.HighWatermark
		if committed {
			limit = p.LastStableOffset
		}
		if limit < end || len(p.RecordBatches) > 0 { // a new leader may not know the high watermark yet
			return nil, nil, from, temporary("the leader serves no records at offset %d, although the partition had reached offset %d", from, end)
		}
		next = end // the remaining offsets have no records
	}
	for _, a := range p.AbortedTransactions {
		aborted = append(aborted, transaction{a.ProducerID, a.FirstOffset})
	}
	return batches, aborted, next, nil
}

func (f *fetcher) request(ctx context.Context, from int64, committed bool) (*kmsg.FetchResponseTopicPartition, error) {
	s := f.brokers.Catalog()
	t := s.TopicByID(f.ID)
	broker, err := leader(s, t, f.index)
	if err != nil {
		return nil, err
	}
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.CurrentLeaderEpoch, p.FetchOffset, p.PartitionMaxBytes = f.index, t.Partitions[f.index].LeaderEpoch, from, f.bytesMax
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.ReplicaID, req.MaxBytes, req.SessionEpoch = 13, -1, f.bytesMax, -1
	req.Topics = []kmsg.FetchRequestTopic{{TopicID: f.ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	if committed {
		req.IsolationLevel = 1
	}
	var resp kmsg.FetchResponse
	if err := f.brokers.call(ctx, broker, req, &resp); err != nil {
		return nil, err
	}
	if err := codeError(resp.ErrorCode, nil); err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, errIncomplete(broker)
	}
	return &resp.Topics[0].Partitions[0], nil
}
