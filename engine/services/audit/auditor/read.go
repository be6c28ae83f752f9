package auditor

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/kafka/batch"
	"cairn/engine/servicekit/records"
	"cairn/engine/services/audit"
)

// Prove calls f with the means to read the records that a state covers, through the given client.
func (a *Auditor) Prove(ctx context.Context, t *records.Topic, index int32, s *audit.State, f func(audit.Read) error) error {
	if err := acquire(ctx, a.proving); err != nil {
		return err
	}
	defer func() { <-a.proving }()
	t.Committed = true
	return f(a.reader(ctx, t, index, s.Offset))
}

func openTopic(ctx context.Context, client *kgo.Client, name string) (*records.Topic, error) {
	t, err := records.Open(ctx, client, name)
	t.Committed = true
	return t, err
}

// reader returns the function that reads a partition's leaves below an offset. Its error wraps
// audit.ErrExpired if the first record was deleted, which would otherwise look like tampering.
func (a *Auditor) reader(ctx context.Context, t *records.Topic, index int32, end int64) audit.Read {
	return func(from int64, visit func(int64, []byte) error) error {
		var leaf []byte
		first := int64(-1)
		err := a.readers.Use(ctx, t, func(rd *records.Reader) error {
			return rd.Scan(ctx, &records.Range{Partition: index, Start: from, End: end}, func(r *records.Record) (err error) {
				if first < 0 {
					first = r.Offset
				}
				if leaf, err = appendLeaf(leaf[:0], r); err != nil {
					return err
				}
				return visit(r.Offset, leaf)
			})
		})
		if first == from || first < 0 && err != nil {
			return err
		}
		switch now, failed := t.Bounds(ctx, index); {
		case failed != nil:
			return failed
		case now.Start > from:
			return audit.ErrExpired
		}
		return err
	}
}

func appendLeaf(b []byte, r *records.Record) ([]byte, error) {
	if r.Unreadable != "" {
		if err := batch.VerifyCRC(r.Batch); err != nil { // a repair can bring the record back
			return b, fmt.Errorf("the batch at offset %d is corrupt (%w): %w", r.Offset, err, kerr.CorruptMessage)
		}
		return audit.AppendOpaque(b, r.Offset, r.Batch[batch.HeaderSize:]), nil
	}
	b = audit.AppendRecord(b, r.Offset, r.Timestamp, r.Key, r.Value, len(r.Headers))
	for _, h := range r.Headers {
		b = audit.AppendHeader(b, h.Key, h.Value)
	}
	return b, nil
}
