// Package reader reads committed records for uplinks, downlinks, sinks and transforms, and keeps their
// positions valid. A task embeds a Cursor in its record of each partition, and repeats these steps:
//
//  1. Give each cursor its topic's metadata (Cursor.Follow), and retire deleted topics (Reader.Retire).
//     Ask where to begin in each new topic, which may have been restored (Reader.Continue).
//  2. Check the positions against new leaders, and move those that a log has lost (Reader.Repair).
//  3. Fetch the readable partitions (Reader.Fetch, or Reader.Watch and Reader.Finish).
//  4. Advance Cursor.At, and store it with Cursor.Proof.
//
// Each fetch names the topic ID and the leader epoch under which the position was checked, so it fails
// instead of returning the records of another log. The rules are pure (position.go, thrift.go). All
// incidents about a task's input are raised here (incidents.go).
//
// The task's goroutine owns the reader and the cursors. Each long poll has a goroutine that touches
// neither. The package stores only positions in deleted topics, and leaves retries to the task.
package reader

import (
	"context"
	"sync"

	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/services/connect/task"
)

// Config describes what a Reader reads.
type Config struct {
	Env    *task.Env
	Client *kafkaclient.Client
	// Holder counts deleted records exactly. If it is nil, each missing offset counts as a record.
	Holder task.Holder
	// Lineages lets the task continue a restored topic. It is nil for another cluster.
	Lineages task.Lineages
	// Metered sizes fetches so that few bytes are transferred twice, at the cost of round trips.
	Metered bool
	// Rewind makes an offset that an operator has set beyond the log's end continue at the log's start,
	// and not at its end.
	Rewind bool
}

// Reader reads the partitions of one cluster for one task.
type Reader[P Partition] struct {
	Config
	// Woken receives each long poll that has ended. Pass it to Finish.
	Woken chan *Watch[P]

	log      log
	thrift   thrift
	buffer   []byte
	watches  map[int32]*Watch[P] // by broker
	watching sync.WaitGroup
}

// log responds to queries about partitions' logs. It is Config.Client, except in tests.
type log interface {
	ListOffsets(ctx context.Context, lookups []*kafkaclient.Lookup, committed bool)
	EpochEnds(ctx context.Context, lookups []*kafkaclient.EpochLookup)
}

// New returns a reader. Call Stop when it is no longer needed.
func New[P Partition](cfg Config) *Reader[P] {
	return &Reader[P]{Config: cfg, Woken: make(chan *Watch[P]), log: cfg.Client, watches: map[int32]*Watch[P]{}}
}

// Release frees the buffer for responses.
func (r *Reader[P]) Release() { r.buffer = nil }

// Stop ends the long polls. The reader stays usable.
func (r *Reader[P]) Stop() {
	for _, w := range r.watches {
		w.cancel()
	}
	clear(r.watches)
	r.watching.Wait()
}
