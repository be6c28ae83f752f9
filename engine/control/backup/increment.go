package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/kafkaread"
	"cairn/engine/storage/backup/archive"
	"cairn/engine/storage/backup/series"
	"cairn/platform/heap"
)

const (
	// An increment saves its progress after checkpointPacks, or on a slow link after checkpointInterval.
	checkpointPacks    = 16
	checkpointInterval = time.Minute
	// scarceBytes is an allowance that may end within two packs.
	scarceBytes = 10 << 20
	// incrementFetchBytes is a fraction of a pack, because a pack holds whole responses.
	incrementFetchBytes = 1 << 20
)

// ErrCompactionPause means that an increment was abandoned, so that compaction could resume.
var ErrCompactionPause = errors.New("copying the compacted topics takes longer than compaction may be paused")

// Increment describes a completed run of a scheduled backup.
type Increment struct {
	series.Run
	// Records is the number of records that were copied.
	Records int64 `json:"records"`
	// Missed is an upper bound on the records that retention has deleted before a run on schedule
	// could copy them, and MissedIn names their topics.
	Missed   int64  `json:"missed,omitempty"`
	MissedIn string `json:"missed_in,omitempty"`
	// BehindIn names the topics of the partitions that Run.Behind counts.
	BehindIn string `json:"behind_in,omitempty"`
}

// IncrementOptions are the caller's limits on a run, and its view of the run's losses.
type IncrementOptions struct {
	// PauseMax limits the pause of compaction.
	PauseMax time.Duration
	// Interval is the time between runs. After Deadline, unless that is zero, this run is late.
	Interval time.Duration
	Deadline time.Time
	// Missed is told of the records that were deleted before a late run could copy them. It is
	// called before a saved state moves past them.
	Missed func(records int64, topics string)
	// Allowance returns how many more bytes the store accepts. Near the end, each pack is followed
	// by a checkpoint.
	Allowance func() int64
	// Omits, unless nil, reports whether the run leaves out a topic, with its groups' offsets.
	Omits func(topic string) bool
}

// scheduled has what distinguishes the consistency point of a run from that of a full backup.
type scheduled struct {
	stored standIn
	omits  func(topic string) bool
}

// increment is a run in progress.
type increment struct {
	*export
	options IncrementOptions
	out     *series.Writer
	result  Increment
	missed  missedRecords
	now     func() time.Time
	saved   time.Time // of the last checkpoint
	garbage heap.Early
}

// WriteIncrement adds a run to a series; see series.Writer for the state. A run can take days, so
// it does not exclude the node's other backups and restores.
func (s *Service) WriteIncrement(ctx context.Context, cfg series.WriterConfig, state *series.State, options IncrementOptions) (Increment, error) {
	if err := s.checkEnabled(backupProperty); err != nil {
		return Increment{}, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	e, err := s.beginExport(ctx, &scheduled{stored: storedRanges(state), omits: options.Omits})
	if err != nil {
		return Increment{}, err
	}
	defer e.close()
	limit, resume := time.AfterFunc(options.PauseMax, func() { cancel(ErrCompactionPause) }), e.resumeCompaction
	e.resumeCompaction = func() { limit.Stop(); resume() }
	n, save := &increment{export: e, options: options, now: s.now, saved: time.Now()}, cfg.Save
	cfg.Save = func(state *series.State) error {
		n.missed.report(options)
		return save(state)
	}
	cfg.Behind, n.result.BehindIn = describeBehind(e.topics)
	cfg.Omitted = e.omitted
	n.out = series.NewWriter(ctx, cfg, state)
	if err := n.run(ctx); err != nil {
		return Increment{}, cmp.Or(context.Cause(ctx), err)
	}
	return n.result, nil
}

func (n *increment) run(ctx context.Context) (err error) {
	if err := n.out.Begin(&n.manifest, n.tree, n.treeBytes); err != nil {
		return err
	}
	_ = n.tree.Close() // frees its disk space; see export.close for the error
	n.tree = io.NopCloser(nil)
	topics := slices.SortedStableFunc(slices.Values(n.topics), compareLifetimes)
	for i, t := range topics {
		if !t.Settings.Compact {
			n.resumeCompaction()
		}
		if i > 0 && compareLifetimes(topics[i-1], t) != 0 {
			if err := n.out.Cut(); err != nil {
				return err
			}
		}
		for index := range t.ranges {
			if t.behind[int32(index)] {
				continue
			}
			if err := n.copyPartition(ctx, partitionOf{t, int32(index)}); err != nil {
				return fmt.Errorf("back up partition %s-%d: %w", t.Name, index, err)
			}
		}
	}
	n.resumeCompaction()
	n.result.Missed, n.result.MissedIn = n.missed.onSchedule.describe()
	n.result.Run, err = n.out.Commit()
	return err
}

// compareLifetimes puts compacted topics first, and groups topics whose records expire together. One
// record that is kept forever would otherwise keep a whole pack.
func compareLifetimes(a, b *source) int {
	return cmp.Or(cmp.Compare(readOrder(a), readOrder(b)), cmp.Compare(a.Settings.Retention, b.Settings.Retention),
		cmp.Compare(a.Settings.RetentionBytes, b.Settings.RetentionBytes))
}

func (n *increment) copyPartition(ctx context.Context, x partitionOf) error {
	r, key := x.ranges[x.index], series.KeyOf(x.ID[:], int(x.index))
	f := newFetcher(n.brokers, x, r.start, incrementFetchBytes)
	previous, known := n.out.Position(key)
	if known {
		n.missed.add(x.Topic, r.start-previous.Offset, n.manifest.Header.Time, n.options)
	}
	at, err := resumeAt(previous, r, x.Settings.Compact, x.trimmed[x.index], leaderLog{ctx, f})
	stored, at := at.Offset, n.out.Rewind(key, at)
	c := &cursor{Position: at, stored: stored, epochMax: x.Partitions[x.index].LeaderEpoch}
	if err == nil {
		f.start = max(f.start, at.Start)
		r.start, r.stable = at.Offset, max(r.stable, at.Offset)
		n.out.Open(key, at)
		c.gapless = c.Index != "" && (c.Compacted || previous.Compacted)
		use := func(batches []byte) error { return n.append(batches, f.start) }
		if err = copyCommitted(r, n.tracking(ctx, f, c), use); err == nil {
			err = c.skipTo(r.stable)
		}
	}
	if errors.Is(err, kafkaread.ErrTopicDeleted) {
		n.out.Open(key, series.Position{Start: r.end, Offset: r.end})
		return nil
	}
	if err == nil {
		n.out.Advance(f.start, c.Offset, c.Epoch)
	}
	return err
}

// tracking returns a reader that moves the position over the stable batches, and saves it at times.
func (n *increment) tracking(ctx context.Context, f *fetcher, at *cursor) rangeReader {
	return func(from, end int64, stable bool, use func([]byte, []transaction) error) error {
		return f.reader(ctx)(from, end, stable, func(batches []byte, aborted []transaction) error {
			n.missed.add(f.Topic, f.start-max(at.Offset, at.stored), n.now(), n.options)
			at.Offset = max(at.Offset, f.start)
			// A new leader may have restarted, and compacted the log before the pause reached it.
			if t := n.brokers.Catalog().TopicByID(f.ID); at.Compacted && t != nil && t.Partitions[f.index].LeaderEpoch != at.epochMax {
				return errors.New("the leader changed during the backup")
			}
			if err := at.pass(batches, stable); err != nil {
				return err
			}
			if err := use(batches, aborted); err != nil {
				return err
			}
			n.out.Advance(f.start, at.Offset, at.Epoch)
			if at.Offset < at.stored { // an interrupted merge must not move the saved position back
				return nil
			}
			if !n.checkpointDue() {
				return nil
			}
			n.saved = time.Now()
			return n.out.Checkpoint()
		})
	}
}

func (n *increment) checkpointDue() bool {
	packs := n.out.Unsaved()
	return packs > 0 && (packs >= checkpointPacks || time.Since(n.saved) >= checkpointInterval || n.options.Allowance() < scarceBytes)
}

// append stores batches of a partition with the given log start offset.
func (n *increment) append(batches []byte, start int64) error {
	for scan := batch.Scan(batches); scan.Next(); {
		n.result.Records += archive.CountFrom(scan.Header(), scan.Bytes(), start)
	}
	n.garbage.Collect()
	return n.out.Append(batches)
}
