// Package models stores the files of machine learning models in a compacted topic. So they are
// replicated, scrubbed and backed up like other records, and take no memory while they are unused.
//
// Partition 0 has a [Model] in JSON under each name. Partition 1 has the files, in parts with the keys
// NAME/0, NAME/1 and so on. A change is one transaction. All changes use the same transactional ID, so
// of two that overlap, the earlier one fails.
//
// The package keeps no state and starts no goroutine. It neither reads the files nor checks rights.
package models

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/base/backoff"
	"cairn/engine/kafka/catalog"
	"cairn/engine/servicekit/localtopic"
	"cairn/engine/servicekit/records"
	"cairn/engine/servicekit/resource"
)

// Topic is the name of the topic and of the transactional ID.
const Topic = catalog.ModelsTopic

// The topic's partitions.
const (
	IndexPartition = 0
	filePartition  = 1
)

// ErrReplaced means that a model's file is no longer stored, because the model has changed.
var ErrReplaced = errors.New("the model was replaced or deleted while it was being read")

// Model describes a stored file.
type Model struct {
	// Version counts the uploads under the model's name.
	Version  int32  `json:"version"`
	Bytes    int64  `json:"bytes"`
	SHA256   string `json:"sha256"`
	Uploaded int64  `json:"uploaded_ms"`
	// Owner and OwnerID identify a user. They are empty if the model was uploaded with full access.
	Owner   string `json:"owner,omitempty"`
	OwnerID string `json:"owner_id,omitempty"`

	Features  int      `json:"features"`
	Outputs   []string `json:"outputs"`
	Operators []string `json:"operators"`

	// Start and End are the range of offsets that has the parts.
	Start int64 `json:"start"`
	End   int64 `json:"end"`
}

// Store opens a Kafka client with full access. Each method closes the clients that it opens.
type Store func(...kgo.Opt) (*kgo.Client, error)

// List returns the models by name, and the offset of the index up to which it has read.
func (s Store) List(ctx context.Context) (all map[string]Model, end int64, err error) {
	all = map[string]Model{}
	err = s.scan(ctx, func(t *records.Topic) (records.Range, error) {
		r, err := t.Bounds(ctx, IndexPartition)
		end = r.End
		return r, err
	}, func(r *records.Record) error {
		var m Model
		if delete(all, string(r.Key)); json.Unmarshal(r.Value, &m) == nil {
			all[string(r.Key)] = m
		}
		return nil
	})
	if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return nil, 0, fmt.Errorf("list the models: %w", err)
	}
	return all, end, nil
}

// Read calls visit for each part of a model's file, which is borrowed. The parts are valid only if Read
// succeeds.
func (s Store) Read(ctx context.Context, name string, m Model, visit func(part []byte)) error {
	sum := sha256.New()
	err := s.scan(ctx, func(*records.Topic) (records.Range, error) {
		return records.Range{Partition: filePartition, Start: m.Start, End: m.End}, nil
	}, func(r *records.Record) error {
		sum.Write(r.Value)
		visit(r.Value)
		return nil
	})
	if err == nil && hex.EncodeToString(sum.Sum(nil)) != m.SHA256 {
		err = ErrReplaced
	}
	if err != nil {
		return fmt.Errorf("read model %s: %w", name, err)
	}
	return nil
}

func (s Store) scan(ctx context.Context, choose func(*records.Topic) (records.Range, error), visit func(*records.Record) error) error {
	client, err := s()
	if err != nil {
		return err
	}
	defer client.Close()
	t, err := records.Open(ctx, client, Topic)
	if err != nil {
		return err
	}
	t.Committed = true
	r, err := choose(t)
	if err != nil {
		return err
	}
	return records.NewReaders(1).Use(ctx, t, func(rd *records.Reader) error { return rd.Scan(ctx, &r, visit) })
}

// Change stores a file under a name, or deletes the model if the file is nil. plan gets the current
// models. It may refuse the change, or returns the description of the file, which Change completes. The
// change is visible on every node when Change returns.
func (s Store) Change(ctx context.Context, name string, file resource.File, plan func(all map[string]Model) (Model, error)) (Model, error) {
	client, err := s(kgo.TransactionalID(Topic), kgo.TransactionTimeout(2*time.Minute), kgo.DefaultProduceTopic(Topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	if err != nil {
		return Model{}, err
	}
	defer client.Close()
	row := catalog.RulesOf(Topic)
	_, err = localtopic.Ensure(ctx, client, Topic, row.Partitions, row.Settings)
	if err == nil {
		_, _, err = client.ProducerID(ctx) // ends any other change
	}
	if err != nil {
		return Model{}, fmt.Errorf("store model %s: %w", name, err)
	}
	all, _, err := s.List(ctx)
	if err != nil {
		return Model{}, err
	}
	m, err := plan(all)
	if err != nil {
		return Model{}, err
	}
	offset, err := write(ctx, client, name, file, all[name], &m)
	for tries, end := 0, offset; err == nil && end <= offset; tries++ { // the coordinator responds before it writes the markers
		if _, end, err = s.List(ctx); end <= offset {
			backoff.Sleep(ctx, min(time.Duration(tries+1)*5*time.Millisecond, time.Second))
		}
	}
	if err != nil {
		return Model{}, fmt.Errorf("store model %s: %w", name, err)
	}
	return m, nil
}

// write replaces the old model in one transaction, and returns the offset of its entry in the index.
func write(ctx context.Context, client *kgo.Client, name string, file resource.File, old Model, m *Model) (offset int64, err error) {
	if err := client.BeginTransaction(); err != nil {
		return 0, err
	}
	produce := func(partition int32, key string, value []byte) {
		if r := (&kgo.Record{Partition: partition, Key: []byte(key), Value: value, Timestamp: time.UnixMilli(m.Uploaded)}); err == nil {
			if err = localtopic.Produce(ctx, client, r); err == nil {
				offset = r.Offset
			}
		}
	}
	sum := sha256.New()
	for i, part := range file {
		sum.Write(part)
		if produce(filePartition, name+"/"+strconv.Itoa(i), part); i == 0 {
			m.Start = offset
		}
		m.End = offset + 1
	}
	for i := len(file); int64(i)*resource.FilePartBytes < old.Bytes; i++ {
		produce(filePartition, name+"/"+strconv.Itoa(i), nil)
	}
	var entry []byte
	if file != nil {
		m.Version, m.Bytes, m.SHA256 = old.Version+1, file.Size(), hex.EncodeToString(sum.Sum(nil))
		entry, _ = json.Marshal(m) // it has only numbers and strings
	}
	if produce(IndexPartition, name, entry); err != nil {
		return 0, err // the next change or the timeout aborts the transaction
	}
	return offset, client.EndTransaction(ctx, kgo.TryCommit)
}
