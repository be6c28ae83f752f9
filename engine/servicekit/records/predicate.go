package records

import (
	"context"
	"fmt"

	"cairn/engine/base/limits"
)

// Predicate is a condition on records that may need another process. It calls f, and then ends that
// process. Only a few may run on a node, so f must not wait for an HTTP client.
// The warnings are nil if the records have given nothing to judge by.
type Predicate func(ctx context.Context, f func(Test) error) (*Warnings, error)

// JQ returns a jq expression as a condition on a topic's records, if the caller of the HTTP request may
// run one. The service that owns the child processes offers it.
type JQ func(ctx context.Context, topic, expr string) (Predicate, error)

// Warnings are the likely mistakes in a Predicate, judged by the records of one call.
type Warnings struct {
	// MissingFields are read by the condition, but missing or null in every record.
	MissingFields []string
	// Comparisons describe where a string and a number were tested for equality.
	Comparisons []string
	// Conversion is set if the condition has given a new value, which has no effect.
	Conversion string
}

// Test evaluates a Predicate on records of one partition, in the order of their offsets. It returns
// a verdict for each. The records are borrowed until it returns.
type Test func([]Record) ([]Verdict, error)

// Verdict is the result of a Test for one record.
type Verdict struct {
	Match bool
	// Failure is why the condition cannot be evaluated on the record, which then does not match.
	Failure string
}

// Failures counts the records that were read and have a Verdict.Failure, and describes the first.
type Failures struct {
	Count     int64
	Partition int32
	Offset    int64
	Reason    string
}

// UndecidedError reports a record that a result needs, and on which the Predicate has failed.
type UndecidedError struct {
	Partition int32
	Offset    int64
	Reason    string
}

func (e *UndecidedError) Error() string {
	return fmt.Sprintf("the result would be incomplete, because the jq filter fails at offset %d of partition %d: %.500s", e.Offset, e.Partition, e.Reason)
}

// A Test gets at most this many records, or about this many bytes. Fewer would spend the time on round
// trips, and more would share one limit on CPU time.
const (
	testRecordsMax = 256
	testBytesMax   = limits.RecordFetchBytes / 2
)

// run calls f with a Test, or with nil if the Predicate is nil.
func (p Predicate) run(ctx context.Context, f func(Test) error) (*Warnings, error) {
	if p == nil {
		return nil, f(nil)
	}
	return p(ctx, f)
}

// WithPlainKeys returns a Predicate that sees each record's PlainKey as its key.
func (p Predicate) WithPlainKeys() Predicate {
	return func(ctx context.Context, f func(Test) error) (*Warnings, error) {
		return p(ctx, func(test Test) error {
			var plain []Record
			return f(func(list []Record) ([]Verdict, error) {
				plain = append(plain[:0], list...)
				for i := range plain {
					plain[i].Key = list[i].PlainKey()
				}
				return test(plain)
			})
		})
	}
}

// Check returns the error that any use of the Predicate would have. It may be called on nil.
func (p Predicate) Check(ctx context.Context) error {
	_, err := p.run(ctx, func(Test) error { return nil })
	return err
}

// Search is like Use, but the Reader's pages and series have only records for which p holds. p may
// be nil.
func (rs *Readers) Search(ctx context.Context, t *Topic, p Predicate, f func(*Reader) error) (*Warnings, error) {
	// The Predicate comes first, so that a request that waits for it does not keep others from reading.
	return p.run(ctx, func(test Test) error {
		return rs.Use(ctx, t, func(rd *Reader) error {
			rd.test = test
			return f(rd)
		})
	})
}

// matchVisitor gets each record that is read. One that does not match may lack its contents.
type matchVisitor func(r *Record, match bool) error

// scanMatching is like Scan, and tells visit whether a record passes the filter and the Reader's Test.
func (rd *Reader) scanMatching(ctx context.Context, r *Range, f *Filter, visit matchVisitor) error {
	return inSteps(r, func(size int32) error { return rd.stepMatching(ctx, r, size, f, visit) })
}

// stepMatching is the part of scanMatching that handles one fetch.
func (rd *Reader) stepMatching(ctx context.Context, r *Range, size int32, f *Filter, visit matchVisitor) error {
	return rd.matching(r, f, visit, func(r *Range, visit func(*Record) error) error { return rd.step(ctx, r, size, visit) })
}

// matching tells visit whether each record that step visits passes the filter and the Reader's Test.
func (rd *Reader) matching(r *Range, f *Filter, visit matchVisitor, step func(*Range, func(*Record) error) error) error {
	if rd.test == nil {
		return step(r, func(rec *Record) error { return visit(rec, f.Match(rec)) })
	}
	ahead, q := *r, &rd.queue
	q.visited, q.visit, q.needs = r, visit, f.Needs
	q.reset()
	err := step(&ahead, func(rec *Record) error { return q.add(rd, rec, f.Match(rec)) })
	if err == nil {
		err = q.flush(rd)
	}
	if err == nil {
		r.Start = ahead.Start
	}
	return err
}

// testQueue holds the records that were read ahead for one call of a Test. When it visits a record,
// it sets the range and the Reader's counters back to that record, so a visitor can stop anywhere.
type testQueue struct {
	visited *Range
	visit   matchVisitor
	needs   func(*Record) bool // see Filter.Needs
	queued  []queuedRecord
	tested  []Record // the queued records that need a verdict
	arena   []byte   // has their contents
	bytes   int
}

func (q *testQueue) reset() {
	if q.arena == nil || cap(q.arena) > 2*testBytesMax {
		q.arena = []byte{}
	}
	q.queued, q.tested, q.arena, q.bytes = q.queued[:0], q.tested[:0], q.arena[:0], 0
}

type queuedRecord struct {
	Record
	match, tested  bool
	records, bytes int64 // the Reader's counters after this record
}

func (q *testQueue) add(rd *Reader, rec *Record, match bool) error {
	q.queued = append(q.queued, queuedRecord{match: match, tested: match && rec.Unreadable == "", records: rd.records, bytes: rd.bytes})
	next := &q.queued[len(q.queued)-1]
	if match {
		next.Record = rec.cloneInto(&q.arena, 0)
	} else {
		next.Partition, next.Offset, next.Timestamp = rec.Partition, rec.Offset, rec.Timestamp
	}
	if next.tested {
		q.tested = append(q.tested, next.Record)
	}
	q.bytes += next.memory()
	if len(q.tested) < testRecordsMax && q.bytes < testBytesMax {
		return nil
	}
	return q.flush(rd)
}

func (q *testQueue) flush(rd *Reader) (err error) {
	var verdicts []Verdict
	if len(q.tested) > 0 {
		if verdicts, err = rd.test(q.tested); err != nil {
			return err
		}
	}
	for i := range q.queued {
		next := &q.queued[i]
		if next.tested {
			failure := verdicts[0].Failure
			if failure != "" && q.needs != nil && q.needs(&next.Record) {
				return &UndecidedError{next.Partition, next.Offset, failure}
			}
			next.match = verdicts[0].Match
			rd.failures.add(&next.Record, failure)
			verdicts = verdicts[1:]
		}
		q.visited.Start, rd.records, rd.bytes = next.Offset+1, next.records, next.bytes
		if err := q.visit(&next.Record, next.match); err != nil {
			return err
		}
	}
	q.reset()
	return nil
}

func (f *Failures) add(r *Record, reason string) {
	if reason == "" {
		return
	}
	if f.Count++; f.Count == 1 {
		f.Partition, f.Offset, f.Reason = r.Partition, r.Offset, reason
	}
}

// merge adds the failures of later records.
func (f *Failures) merge(later Failures) {
	if f.Count == 0 {
		*f = later
	} else {
		f.Count += later.Count
	}
}
