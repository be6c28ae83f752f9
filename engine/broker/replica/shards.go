package replica

import (
	"errors"
	"fmt"
	"hash/fnv"
	"time"

	"cairn/engine/broker/batch"
	"cairn/engine/broker/partition"
	"cairn/engine/broker/seglog"
	"cairn/engine/internal/budget"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
)

// ShardsConfig holds the limits of a node's shards.
type ShardsConfig struct {
	// Count is the number of shards: one for each CPU.
	Count int
	// QueueMax bounds the messages that wait at one shard.
	QueueMax int
	// StageBytesMax bounds the bytes of appends that are gathered into one write.
	StageBytesMax int
	// WaitersMax bounds the long polls that wait at one partition. Above it, the oldest is woken
	// early.
	WaitersMax int

	bugs bugs // see WithBug
}

// Deps is the outside of the shards.
type Deps struct {
	Runtime  mailbox.Runtime
	Observer *observe.Observer
	// Moved is called when high watermarks have moved since the last checkpoint. This and the other
	// callbacks run on a shard's goroutine and must only post a message.
	Moved func()
	// Failed is called when a replica has become unusable. It may be nil.
	Failed func(r *Replica)
	// Outdated is called when a follower has to be copied again (partition.ErrOutdated). It may be nil.
	Outdated func(r *Replica)
	// Vouched is called when a follower may vouch for more of its log (View.Vouches). It may be
	// nil.
	Vouched func(r *Replica)
	// Propose asks the controller for a new ISR. isr leaves out the leader; partitionEpoch is the
	// epoch that the change is based on. written is false if the controller has refused. If nobody
	// knows the outcome, done is not called, and the catalog will show it. Propose may be nil.
	Propose func(r *Replica, epoch, partitionEpoch int32, isr []partition.Member, done func(written bool))
	// LagMax is replica.lag.time.max.ms: how long a follower may lag behind and still be in sync.
	// Default 30 s.
	LagMax time.Duration
	// Budget bounds the producer state of all partitions. Default: no bound.
	Budget *budget.Budget
}

// Shards owns all partitions of a node.
type Shards struct {
	shards []*shard
}

// NewShards starts the shards.
func NewShards(cfg ShardsConfig, deps Deps) *Shards {
	if deps.LagMax <= 0 {
		deps.LagMax = 30 * time.Second
	}
	if deps.Budget == nil {
		deps.Budget = budget.Unlimited()
	}
	s := &Shards{}
	for i := range max(cfg.Count, 1) {
		s.shards = append(s.shards, newShard(i, cfg, deps))
		s.shards[i].evictor = &evictor{budget: deps.Budget, shards: s}
	}
	return s
}

// Close ends the shards. Package topics has closed every replica before.
func (s *Shards) Close() {
	for _, sh := range s.shards {
		sh.box.Close()
	}
}

// Open makes a replica of an open log. It reads the state of the producers and brings it up to the
// log's end. That may block on the disk, so no owner may call it. The replica leads nothing yet.
func (s *Shards) Open(log *seglog.Log, highWatermark int64, cfg *Config) (*Replica, error) {
	r := &Replica{tp: log.TopicPartition(), topicID: log.TopicID()}
	r.shard = s.shards[s.pick(r.tp)]
	r.own.log, r.own.config, r.own.vouchedIn = log, cfg, noEpoch
	view := log.View()
	r.own.leadStart = -1
	r.own.state.Open(view.StartOffset(), view.EndOffset(), view.LatestEpoch(), highWatermark)
	r.own.state.SetDurability(cfg.Durability)
	r.purges.open(log, cfg)
	log.KeepState(r.own.producersAt)
	if err := r.shard.evictor.loadProducers(r); err != nil {
		return nil, fmt.Errorf("open %s-%d: %w", r.tp.Topic, r.tp.Partition, err)
	}
	log.ReserveMarkers(r.own.state.Producers.OpenTransactions)
	// What ended below the high watermark is decided; the next append may be long in coming.
	r.own.state.Producers.PassedHighWatermark(r.own.state.HighWatermark())
	r.publish()
	r.shard.evictor.opened(r)
	return r, nil
}

// pick spreads partitions over the shards; those of one topic go to different ones. A partition
// gets the same shard in every run, so that a simulation can be replayed.
func (s *Shards) pick(tp seglog.TopicPartition) int {
	h := fnv.New32a()
	_, _ = h.Write([]byte(tp.Topic)) // never fails
	return int((uint64(h.Sum32()) + uint64(tp.Partition)) % uint64(len(s.shards)))
}

// anyRow means that any row of the transaction index may be missing.
const anyRow int64 = -1

// loadProducers rebuilds the state of the producers: it reads the newest usable snapshot, then the
// batches after it.
//
// A snapshot from before the log's first segment is useless: a deleted batch may have continued a
// sequence or ended a transaction. Without it, a producer is unknown and may begin anywhere (Kafka:
// ProducerStateManager.truncateAndReload).
//
// The function also completes the transaction index, which a crash or a cut may have damaged. lacks
// says from which offset on the index lacks rows; only those are added. With anyRow, all rows of
// the scanned part are written anew, and readers miss them meanwhile.
//
// Where a segment begins, a crash or a cut may have taken the snapshot that it begins with, and only
// the segments before still tell what was in it: it is saved again before they go.
func loadProducers(p *partition.Producers, log *seglog.Log, lacks int64) error {
	view := log.View()
	from := view.FirstOffset() // a transaction that begins before the start may end there, too
	atMost := view.EndOffset()
	for {
		offset, blob, ok, err := log.ProducerState(atMost)
		if err != nil {
			return err
		}
		if !ok || offset < from {
			p.Forget()
			break
		}
		err = p.UnmarshalSnapshot(blob)
		if err == nil {
			from = offset
			break
		}
		if !errors.Is(err, partition.ErrSnapshot) {
			return err
		}
		if offset == 0 {
			break // torn by a crash; there is nothing before it, the log alone gives the state
		}
		atMost = offset - 1 // an older snapshot and more of the log give the same state
	}
	if lacks == anyRow {
		if err := log.ResetAborted(from); err != nil {
			return err
		}
	}
	parts := view.Parts()
	return view.Scan(from, view.EndOffset(), func(h *batch.Header, control []byte) error {
		for ; len(parts) > 0 && parts[0].End <= h.BaseOffset; parts = parts[1:] {
			if base := parts[0].End; base > from && !log.HasProducerState(base) {
				if err := log.SaveProducerState(base, p.MarshalSnapshot(nil)); err != nil && !errors.Is(err, seglog.ErrFull) {
					return err
				}
			}
		}
		if row, ok := note(p, h, control); ok && h.BaseOffset >= lacks {
			return log.AppendAborted(seglog.AbortedTxn(row))
		}
		return nil
	})
}

// note updates the producers' state with a batch of the log. If the batch is a marker that aborted
// something, it returns the row for the transaction index.
func note(p *partition.Producers, h *batch.Header, control []byte) (partition.Aborted, bool) {
	return noteAt(p, h, control, 0)
}

// noteAt is note for a batch that was produced at a known time of the monotonic clock.
func noteAt(p *partition.Producers, h *batch.Header, control []byte, heard time.Duration) (partition.Aborted, bool) {
	if control == nil {
		p.AppendedAt(h, heard)
		return partition.Aborted{}, false
	}
	marker, err := batch.ReadMarker(h, control)
	if err != nil || marker.Type != batch.Commit && marker.Type != batch.Abort {
		return partition.Aborted{}, false // another control record, such as a leader change: no producer's
	}
	return p.MarkedAt(h, marker.Type == batch.Commit, marker.CoordinatorEpoch, heard)
}
