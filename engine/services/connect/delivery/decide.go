package delivery

import (
	"cairn/engine/kafka/batch"
	"cairn/engine/servicekit/kafkaclient"
)

// Producer identifies an idempotent producer. Its ID is negative if the target has no idempotence.
type Producer struct {
	ID    int64 `json:"ID"`
	Epoch int16 `json:"Epoch"`
}

// Destination is a partition of the target.
type Destination struct {
	kafkaclient.Partition
	TopicID [16]byte `json:"TopicID"`
}

// Plan is what must be stored before a batch is sent.
type Plan struct {
	Destination
	Producer Producer `json:"Producer"`
	Sequence int32    `json:"Sequence"`
	Count    int32    `json:"Count"`
	// End is the partition's last known end offset. The batch cannot be stored below it.
	End int64 `json:"End"`
	// MaxTimestamp is the batch's greatest timestamp.
	MaxTimestamp int64 `json:"MaxTimestamp"`
	// Exclusive means that no other producer is supposed to write to the topic, and none was seen.
	Exclusive bool `json:"Exclusive"`
}

// Query is something that the target can be asked about a planned batch.
type Query uint8

// The queries, in the order in which they are sent.
const (
	// QueryEnd sets Evidence.End and Recreated. It needs the permission Describe, which Write
	// implies.
	QueryEnd Query = 1 << iota
	// QueryProducer sets Evidence.Known and LastSequence. It needs Read.
	QueryProducer
	// QueryLog sets Evidence.Log. It needs Read.
	QueryLog
	// QueryTimestamp sets Evidence.TimestampMatches. It needs Describe.
	QueryTimestamp
)

// Presence tells whether a batch is in the target's log.
type Presence uint8

// The values of Presence.
const (
	Unknown Presence = iota
	Present
	Absent
)

// Evidence is what the target has said about a planned batch. A query that the target refuses
// leaves its fields zero.
type Evidence struct {
	Plan *Plan
	// Err means that the last query failed, and should be retried later.
	Err error

	// End is the high watermark. Recreated means that the topic has another ID than in the plan.
	End       int64
	Recreated bool
	// Known means that the partition remembers the producer, whose last record has LastSequence.
	Known        bool
	LastSequence int32
	// Log is the result of reading the batch headers between Start and End.
	Log Presence
	// TimestampMatches means that the first record at or after the batch's greatest timestamp has
	// exactly that timestamp.
	TimestampMatches bool

	queried Query
}

// Start returns the lowest offset at which the batch can be.
func (e *Evidence) Start() int64 {
	if e.Recreated || e.End < e.Plan.End {
		return 0
	}
	return e.Plan.End
}

// verdict is what to do with a batch that may have been sent before.
type verdict uint8

const (
	undecided verdict = iota
	// arrived: the batch is committed. Do not send it.
	arrived
	// overtaken: the batch is committed, and so are later ones of its producer. Only another copy of
	// the state can have planned those.
	overtaken
	// missing: the batch is not committed. Send it. If an earlier attempt is still on its way, the
	// target takes only one of them.
	missing
	// remembered: the batch is in the leader's log, but perhaps not committed. Send it. The target
	// recognizes it, and responds when it is committed.
	remembered
	// doubtful: the target cannot tell. Send the batch, and count it as possibly repeated.
	doubtful
)

// decide returns the verdict, or undecided and the next query.
func decide(e *Evidence) (verdict, Query) {
	p := e.Plan
	if e.queried&QueryEnd == 0 {
		return undecided, QueryEnd
	}
	added, count := e.End-e.Start(), int64(p.Count)
	if added < count {
		return missing, 0
	}
	fits := p.Exclusive && !e.Recreated && e.End-p.End == count
	if p.Producer.ID >= 0 {
		if v, q := decideByProducer(e, fits); v != undecided || q != 0 {
			return v, q
		}
	}
	// The end offset alone is the weakest evidence: a cloned disk may have written as many records.
	// Their timestamps would differ.
	switch {
	case fits && e.queried&QueryTimestamp == 0:
		return undecided, QueryTimestamp
	case fits && e.TimestampMatches:
		return arrived, 0
	}
	return doubtful, 0
}

func decideByProducer(e *Evidence, fits bool) (verdict, Query) {
	const sequences, nearby = 1 << 31, 4
	p := e.Plan
	if e.queried&QueryProducer == 0 {
		return undecided, QueryProducer
	}
	ahead := (int64(e.LastSequence) - int64(batch.AddSequence(p.Sequence, p.Count-1))) & (sequences - 1)
	last := e.Known && ahead == 0
	switch {
	case e.Known && ahead == sequences-int64(p.Count):
		return missing, 0
	case e.Known && ahead > 0 && ahead < sequences/2:
		return overtaken, 0
	case last && fits:
		return arrived, 0
	case last && e.End-e.Start() > nearby*int64(p.Count): // sending costs less than searching
		return remembered, 0
	case e.queried&QueryLog == 0:
		return undecided, QueryLog
	case e.Log == Present:
		return arrived, 0
	case e.Log == Absent:
		return missing, 0
	case last:
		return remembered, 0
	}
	return undecided, 0
}

// search looks for a planned batch in consecutive batches of the target's log.
type search struct {
	plan *Plan
	next int64
	// holes means that retention or compaction has removed batches, perhaps the planned one.
	holes, found bool
}

func (s *search) observe(h *batch.Header) {
	if h.NextOffset() <= s.next {
		return
	}
	s.holes = s.holes || h.BaseOffset > s.next
	s.next = h.NextOffset()
	if h.ProducerID == s.plan.Producer.ID && h.ProducerEpoch == s.plan.Producer.Epoch && h.BaseSequence == s.plan.Sequence {
		s.found = h.LastOffsetDelta == s.plan.Count-1
		s.holes = s.holes || !s.found // a part of it, from another copy of the state
	}
}

func (s *search) result(end int64) Presence {
	switch {
	case s.found:
		return Present
	case s.holes || s.next < end:
		return Unknown
	}
	return Absent
}
