package stream

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// Send passes one record to a client library, which owns value afterwards. The library's response
// must lead to one call of Stream.Done with the same id.
type Send func(id, partition int, value []byte) error

// Load is one phase of a stream. It has either a Rate or InFlight.
type Load struct {
	Rate     float64       // records per second, sent on schedule whether or not responses arrive
	InFlight int           // number of unacknowledged records to maintain
	Duration time.Duration // how long to send
	Records  int           // if not 0, send this many records and ignore Duration
	Timeout  time.Duration // the phase ends early when a record has waited this long
}

// Result describes one phase.
type Result struct {
	Acknowledged int           // records acknowledged by the end of the phase
	Rate         float64       // acknowledgements per second; with Load.Rate, only while records were being sent
	Behind       bool          // a record reached Load.Timeout; the latencies are then lower bounds
	P50, P99     time.Duration // from a record's scheduled time to its acknowledgement
	Growth       time.Duration // median latency of the last third of the records, minus that of the first
	SendLagP99   time.Duration // how late the records were passed to the client library
}

// Stream is the records of one topic. They go to the partitions in turn.
type Stream struct {
	partitions, recordBytes int
	noise                   []byte        // incompressible bytes for the values
	progress                chan struct{} // signalled after each acknowledgement
	begin                   time.Time

	mu           sync.Mutex // guards the fields below
	records      []record   // indexed by ID
	oldest       int        // all records before this ID are acknowledged
	acknowledged int
	failure      error // the first error passed to Done
}

// record holds times since Stream.begin.
type record struct {
	due, lag, acknowledged time.Duration
	done, read             bool
}

// idBytes is the size of the ID at the start of each value.
const idBytes = 8

// New returns an empty stream. recordBytes is the size of each value, from 8 bytes to 64 KiB.
func New(partitions, recordBytes int) *Stream {
	s := &Stream{partitions: partitions, recordBytes: recordBytes, noise: make([]byte, 1<<20),
		progress: make(chan struct{}, 1), begin: time.Now()}
	_, _ = rand.NewChaCha8([32]byte{}).Read(s.noise)
	return s
}

// Done records the response for a record. An error ends the phase.
func (s *Stream) Done(id int, err error) {
	now := time.Since(s.begin)
	s.mu.Lock()
	switch {
	case err != nil && s.failure == nil:
		s.failure = fmt.Errorf("record %d was not acknowledged: %w", id, err)
	case err == nil:
		s.records[id].acknowledged, s.records[id].done = now, true
		s.acknowledged++
		for s.oldest < len(s.records) && s.records[s.oldest].done {
			s.oldest++
		}
	}
	s.mu.Unlock()
	select {
	case s.progress <- struct{}{}:
	default:
	}
}

// Run sends one phase and waits for its acknowledgements, or until a record times out. All records
// of earlier phases must have been acknowledged.
func (s *Stream) Run(ctx context.Context, send Send, load Load) (Result, error) {
	first, begin := s.Acknowledged(), time.Since(s.begin)
	inFlightMax := load.InFlight - 1
	if load.Rate > 0 {
		inFlightMax = int(^uint(0) >> 1)
	}
	for n := 0; load.Records == 0 || n < load.Records; n++ {
		var due time.Duration
		if load.Rate > 0 {
			due = begin + time.Duration(float64(n)*float64(time.Second)/load.Rate)
			time.Sleep(due - time.Since(s.begin))
		}
		behind, err := s.await(ctx, inFlightMax, load.Timeout)
		if err != nil {
			return Result{}, err
		}
		now := time.Since(s.begin)
		if behind {
			return s.result(first, begin, now), nil
		}
		if load.Rate == 0 {
			due = now
		}
		if load.Records == 0 && due >= begin+load.Duration {
			break
		}
		if err := s.send(send, record{due: due, lag: now - due}); err != nil {
			return Result{}, err
		}
	}
	end := time.Since(s.begin)
	if _, err := s.await(ctx, 0, load.Timeout); err != nil {
		return Result{}, err
	}
	if load.Rate == 0 { // a large window is acknowledged in bursts, so the last burst must count
		end = time.Since(s.begin)
	}
	return s.result(first, begin, end), nil
}

// Drain waits for the records that a phase has left unacknowledged.
func (s *Stream) Drain(ctx context.Context, timeout time.Duration) error {
	behind, err := s.await(ctx, 0, timeout)
	if behind {
		return fmt.Errorf("a record was not acknowledged within %v", timeout)
	}
	return err
}

// Acknowledged returns the number of acknowledged records of all phases.
func (s *Stream) Acknowledged() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.acknowledged
}

// Read notes that a consumer has received value. It fails if the stream never sent that value.
func (s *Stream) Read(value []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(value) == s.recordBytes {
		id := binary.BigEndian.Uint64(value)
		if id < uint64(len(s.records)) && slices.Equal(value[idBytes:], s.body(int(id))) {
			s.records[id].read = true
			return nil
		}
	}
	return fmt.Errorf("the consumer received a record of %d bytes that was never sent", len(value))
}

// Lost returns the number of acknowledged records that were not passed to Read.
func (s *Stream) Lost() (lost int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.records {
		if r.done && !r.read {
			lost++
		}
	}
	return lost
}

func (s *Stream) send(send Send, r record) error {
	s.mu.Lock()
	id := len(s.records)
	s.records = append(s.records, r)
	s.mu.Unlock()
	value := binary.BigEndian.AppendUint64(make([]byte, 0, s.recordBytes), uint64(id))
	return send(id, id%s.partitions, append(value, s.body(id)...))
}

// body is a record's value after its ID.
func (s *Stream) body(id int) []byte {
	at := id % (len(s.noise) / s.recordBytes) * s.recordBytes
	return s.noise[at+idBytes : at+s.recordBytes]
}

// await waits until at most inFlightMax records are unacknowledged. It returns true instead when
// the oldest of them has waited for the timeout.
func (s *Stream) await(ctx context.Context, inFlightMax int, timeout time.Duration) (behind bool, err error) {
	for {
		s.mu.Lock()
		inFlight, left, err := len(s.records)-s.acknowledged, timeout, s.failure
		if inFlight > 0 {
			left -= time.Since(s.begin) - s.records[s.oldest].due
		}
		s.mu.Unlock()
		switch {
		case ctx.Err() != nil:
			return false, ctx.Err()
		case err != nil:
			return false, err
		case left <= 0:
			return true, nil
		case inFlight <= inFlightMax:
			return false, nil
		}
		select {
		case <-s.progress:
		case <-time.After(left):
		case <-ctx.Done():
		}
	}
}

// result summarizes the records from the ID first on, and counts the rate from begin to end.
func (s *Stream) result(first int, begin, end time.Duration) (r Result) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Since(s.begin)
	var latencies, lags []time.Duration
	for _, record := range s.records[first:] {
		lags = append(lags, record.lag)
		if !record.done {
			r.Behind = true
			latencies = append(latencies, now-record.due)
			continue
		}
		latencies = append(latencies, record.acknowledged-record.due)
		r.Acknowledged++
		if record.acknowledged <= end {
			r.Rate++
		}
	}
	r.Rate /= (end - begin).Seconds()
	third := len(latencies) / 3
	r.Growth = percentile(latencies[len(latencies)-third:], 50) - percentile(latencies[:third], 50)
	r.P50, r.P99, r.SendLagP99 = percentile(latencies, 50), percentile(latencies, 99), percentile(lags, 99)
	return r
}

// percentile sorts values in place. It returns 0 if there are none.
func percentile(values []time.Duration, percent int) time.Duration {
	if len(values) == 0 {
		return 0
	}
	slices.Sort(values)
	return values[len(values)*percent/100]
}
