package delivery

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/kafka/batch"
	"cairn/engine/servicekit/kafkaclient"
)

// Target is the cluster that receives the batches.
type Target interface {
	// NewProducer returns a producer ID that has never been used.
	NewProducer(context.Context) (Producer, error)
	// Query runs one query for plans with distinct destinations.
	Query(context.Context, Query, []*Evidence)
	// Produce sends batches with distinct destinations once, and returns their results in order.
	Produce(context.Context, []*Flight) []kafkaclient.Ack
}

// Stage tells what a Flight needs next.
type Stage uint8

// The stages of a Flight.
const (
	// Ready: store the Plan and the Ledger, and then call Send.
	Ready Stage = iota
	// Uncertain: call Examine.
	Uncertain
	// Delivered: the records are committed in the target. Move on in the source.
	Delivered
	// Dropped: this batch will not be sent again. Plan its records again.
	Dropped
)

// Flight is a planned batch.
type Flight struct {
	Plan
	// Data is the batch. It may be nil until Send, so that it need not be kept during an outage.
	Data  []byte
	Stage Stage
	// Err is the reason for the last failure.
	Err error
	// After is an offset of the target at or below all later batches, once this one is Delivered.
	After int64
	// BaseMax is the highest offset at which a Delivered batch can begin, or negative if unknown.
	BaseMax int64
	// BaseMin is the lowest such offset.
	BaseMin int64
	// Alone gives the batch a request of its own. ExtraTime extends that request's timeout.
	Alone     bool
	ExtraTime time.Duration
	// RequestBytes is the size of all batches in the flight's last request.
	RequestBytes int

	verdict  verdict // of the last examination, until the next attempt has ended
	end      int64   // of the partition at that examination
	examined bool    // whether it has ever been examined: an attempt may be on its way
	corrupt  bool    // whether the target has reported it as corrupt
	lane     *lane   // nil if a previous owner has planned it
}

// Ledger is the part of a Sender that is stored with the plans.
type Ledger struct {
	// PossiblyTwice is an upper bound of the records that the target has received twice.
	PossiblyTwice int64 `json:"possibly_twice,omitempty"`
	// Shared lists the topics that were supposed to be exclusive, but have other producers.
	Shared []string `json:"shared,omitempty"`
	// Cloned means that another copy of the stored state has been seen to produce.
	Cloned bool `json:"cloned,omitempty"`
}

// Sender assigns sequence numbers to batches, and decides their fate. At most one Flight may exist
// for each partition. Each owner of the stored state uses a new Sender.
type Sender struct {
	Ledger
	target Target
	// producer is given to new lanes. No partition without a lane has ever seen it.
	producer  *Producer
	lanes     map[kafkaclient.Partition]*lane
	withdrawn map[kafkaclient.Partition]withdrawal
}

// withdrawal describes batches that were missing when a partition ended at end, but may have been on
// their way. The partition's next delivery shows whether it has grown enough to have one of them.
type withdrawal struct{ end, least, sum int64 }

// lane is the producer's state in one partition.
type lane struct {
	topicID  [16]byte
	producer Producer
	sequence int32
	end      int64
}

// NewSender returns a Sender that continues the given Ledger.
func NewSender(target Target, ledger Ledger) *Sender {
	return &Sender{Ledger: ledger, target: target, lanes: map[kafkaclient.Partition]*lane{}, withdrawn: map[kafkaclient.Partition]withdrawal{}}
}

// Resume returns the Flight for a stored plan.
func Resume(p Plan) *Flight { return &Flight{Plan: p, Stage: Uncertain} }

// Prepare must succeed for a destination before each Plan. It returns an error or nil for each of
// the distinct destinations, and sends requests only for new ones.
func (s *Sender) Prepare(ctx context.Context, destinations []Destination) []error {
	errs := make([]error, len(destinations))
	var unknown []*Evidence
	var at []int
	for i, d := range destinations {
		if l := s.lanes[d.Partition]; l != nil && l.topicID != d.TopicID {
			s.Retire(d.Partition)
		}
		if s.lanes[d.Partition] == nil {
			unknown, at = append(unknown, &Evidence{Plan: &Plan{Destination: d}}), append(at, i)
		}
	}
	if len(unknown) > 0 && s.producer == nil {
		p, err := s.target.NewProducer(ctx)
		if err != nil {
			for _, i := range at {
				errs[i] = err
			}
			return errs
		}
		s.producer = &p
	}
	if len(unknown) > 0 {
		s.target.Query(ctx, QueryEnd, unknown)
	}
	for j, e := range unknown {
		if errs[at[j]] = e.Err; e.Err == nil {
			s.lanes[e.Plan.Partition] = &lane{topicID: e.Plan.TopicID, producer: *s.producer, end: e.End}
		}
	}
	return errs
}

// Retire makes the partition's next batch use a new producer ID.
func (s *Sender) Retire(p kafkaclient.Partition) {
	delete(s.lanes, p)
	s.producer = nil
}

// Plan takes over a batch of an Encoder. Exclusive means that the topic is meant for this sender alone.
func (s *Sender) Plan(d Destination, data []byte, exclusive bool) *Flight {
	h, _ := batch.Parse(data) // an Encoder has built it
	l := s.lanes[d.Partition]
	return &Flight{Data: data, lane: l, Plan: Plan{
		Destination: d, Producer: l.producer, Sequence: l.sequence, Count: h.Count, End: l.end, MaxTimestamp: h.MaxTimestamp,
		Exclusive: exclusive && !slices.Contains(s.Shared, d.Topic),
	}}
}

// Examine makes Uncertain flights Delivered or Ready. A flight stays Uncertain, with a new Err, if the
// target does not respond.
func (s *Sender) Examine(ctx context.Context, flights []*Flight) {
	evidence := make([]Evidence, len(flights))
	for i, f := range flights {
		evidence[i].Plan = &f.Plan
	}
	for q := QueryEnd; q <= QueryTimestamp; q <<= 1 {
		var undecided []*Evidence
		for i := range evidence {
			if _, next := decide(&evidence[i]); next == q && evidence[i].Err == nil {
				evidence[i].queried |= q
				undecided = append(undecided, &evidence[i])
			}
		}
		if len(undecided) > 0 {
			s.target.Query(ctx, q, undecided)
		}
	}
	for i, f := range flights {
		if f.Err = evidence[i].Err; f.Err == nil {
			s.conclude(f, &evidence[i])
		}
	}
}

func (s *Sender) conclude(f *Flight, e *Evidence) {
	f.verdict, _ = decide(e)
	f.Stage, f.end, f.examined = Ready, e.End, true
	switch f.verdict {
	case arrived, overtaken:
		s.Cloned = s.Cloned || f.verdict == overtaken
		s.delivered(f, e.End)
		f.BaseMin, f.BaseMax = e.Start(), e.End-int64(f.Count)
	case doubtful:
		// Counted before it is sent, because the response may be lost. Storing the count also stops an
		// owner that has been replaced.
		s.PossiblyTwice += int64(f.Count)
	default:
	}
}

// Drop gives up a flight whose batch cannot be built again, because the source has changed.
func (s *Sender) Drop(f *Flight) {
	if f.Stage == Uncertain || f.verdict == remembered {
		s.PossiblyTwice += int64(f.Count)
	}
	f.Stage = Dropped
	if f.lane != nil {
		s.Retire(f.Partition)
	}
}

// Withdraw drops an examined, Ready flight whose requests have failed with the given error, and reports
// true. It keeps a flight that has reached the leader. The records get a new producer ID: under the
// same sequence numbers, the target could take other records for a retry of these.
func (s *Sender) Withdraw(f *Flight, cause error) bool {
	switch count := int64(f.Count); {
	case f.verdict == remembered:
		return false
	case f.verdict == doubtful: // it is counted
	case errors.Is(cause, kafkaclient.ErrStalled): // a proxy can still deliver it at any time
		s.PossiblyTwice += count
	default:
		w, ok := s.withdrawn[f.Partition]
		if !ok {
			w = withdrawal{end: f.end, least: count}
		}
		s.withdrawn[f.Partition] = withdrawal{w.end, min(w.least, count), w.sum + count}
	}
	s.Drop(f)
	f.Err = cause
	return true
}

// Send sends Ready flights once, and sets their next Stage.
func (s *Sender) Send(ctx context.Context, flights []*Flight) {
	for _, f := range flights {
		stampProducer(f.Data, f.Producer, f.Sequence)
	}
	for i, ack := range s.target.Produce(ctx, flights) {
		s.settle(flights[i], ack)
		flights[i].verdict = undecided
	}
}

func (s *Sender) settle(f *Flight, ack kafkaclient.Ack) {
	count := int64(f.Count)
	switch f.Err = ack.Err; {
	case ack.Err == nil:
		appended := ack.Base >= f.end // by this attempt, as far as can be told
		switch {
		case f.verdict == doubtful && !appended:
			s.PossiblyTwice -= count
		case f.verdict == remembered && appended:
			s.PossiblyTwice += count
		case !f.examined && ack.Base > f.End && f.Exclusive && !slices.Contains(s.Shared, f.Topic):
			s.Shared = append(s.Shared, f.Topic)
		}
		s.delivered(f, max(ack.Base, 0)+count)
		f.BaseMin, f.BaseMax = max(ack.Base, 0), ack.Base
	case errors.Is(ack.Err, kerr.DuplicateSequenceNumber):
		if f.verdict == doubtful {
			s.PossiblyTwice -= count
		}
		s.delivered(f, f.End+count)
	case errors.Is(ack.Err, kerr.CorruptMessage) && !f.corrupt: // the link may have damaged it
		f.Stage, f.corrupt = Uncertain, true
	case RefusalOf(ack.Err) != NotRefused && !f.examined:
		f.Stage = Dropped // no attempt has succeeded, so the next batch takes the same sequence number
	case RefusalOf(ack.Err) != NotRefused,
		kafkaclient.Is(ack.Err, kerr.OutOfOrderSequenceNumber, kerr.UnknownProducerID, kerr.InvalidProducerEpoch, kerr.ProducerFenced):
		s.Drop(f)
	default:
		f.Stage = Uncertain
		if f.verdict == doubtful && kafkaclient.Is(ack.Err, kafkaclient.ErrNotSent, kerr.NotEnoughReplicas, kerr.TopicAuthorizationFailed) {
			s.PossiblyTwice -= count // this attempt was certainly not appended
		}
	}
}

func (s *Sender) delivered(f *Flight, end int64) {
	f.Stage, f.Err, f.After, f.BaseMin, f.BaseMax = Delivered, nil, end, f.End, -1
	if w, ok := s.withdrawn[f.Partition]; ok {
		if others := end - int64(f.Count) - w.end; others >= w.least {
			s.PossiblyTwice += min(others, w.sum)
		}
		delete(s.withdrawn, f.Partition)
	}
	if f.lane != nil {
		f.lane.sequence, f.lane.end = batch.AddSequence(f.Sequence, f.Count), end
	}
}

// Refusal is the reason for which a target will never take a batch as it is.
type Refusal uint8

// The refusals.
const (
	NotRefused Refusal = iota
	TooLarge
	Invalid
	BadTimestamp
	BadCodec
)

// RefusalOf classifies the Err of a Flight.
func RefusalOf(err error) Refusal {
	switch {
	case kafkaclient.Is(err, kerr.MessageTooLarge, kerr.RecordListTooLarge):
		return TooLarge
	case kafkaclient.Is(err, kerr.InvalidRecord, kerr.CorruptMessage):
		return Invalid
	case errors.Is(err, kerr.InvalidTimestamp):
		return BadTimestamp
	case kafkaclient.Is(err, kerr.UnsupportedCompressionType, kerr.UnsupportedForMessageFormat):
		return BadCodec
	}
	return NotRefused
}
