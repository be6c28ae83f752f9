package uplink

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/servicekit/traffic"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/reader"
	"cairn/engine/services/connect/task"
)

// A task's state has these keys, each with JSON:
//
//	link           totals
//	events         the last events
//	topic/NAME/N   a chunk: the partitions from N*chunkPartitions on
//
// A chunk has a row of numbers for each partition. The second line exists while a batch is planned:
//
//	offset, leader epoch, record count, target partition,
//	the first three after the batch, producer ID, producer epoch, sequence, count, end, timestamp, exclusive
//
// Only the chunks that have changed are written.
const (
	linkKey, eventsKey, topicPrefix = "link", "events", "topic/"

	chunkPartitions          = 32
	rowFields, plannedFields = 4, 14
	eventsMax                = 10

	unknownOffset = -1
)

// totals is the state that belongs to no topic.
type totals struct {
	delivery.Ledger
	RemoteCluster string `json:"remote_cluster,omitempty"`
	// Former has the IDs that this cluster had before restores.
	Former []string `json:"former,omitempty"`
	// Mirrored means that the link has selected the registry's topic while the registry was enabled.
	// Older releases drop it.
	Mirrored bool `json:"mirrored,omitempty"`
	// Selection is selection.checksum once a downlink has followed every selected partition, and
	// otherwise 0. Older releases drop it.
	Selection uint32 `json:"selection,omitempty"`
	// Started means that start.from has been applied.
	Started   bool  `json:"started,omitempty"`
	Sent      int64 `json:"sent,omitempty"`
	Skipped   int64 `json:"skipped,omitempty"`
	Restamped int64 `json:"restamped,omitempty"`
	Dead      int64 `json:"dead,omitempty"`
	Lost      int64 `json:"lost,omitempty"`
	// Refilled counts the records that were queued again for a restored target.
	Refilled int64 `json:"refilled,omitempty"`
	// Deficits is by target topic. Older releases drop it.
	Deficits map[string]deficit `json:"deficits,omitempty"`
	// Inexact means that Lost includes offsets that may not have held a record.
	Inexact bool          `json:"inexact,omitempty"`
	Usage   traffic.Usage `json:"usage"`
	// Unreported is the part of PossiblyTwice that has no incident yet.
	Unreported int64 `json:"unreported,omitempty"`
}

// event is something that an operator should learn of, even after a restart.
type event struct {
	Time time.Time `json:"time"`
	Bad  bool      `json:"bad"`
	Text string    `json:"text"`
	// Code is empty if an older release has stored the event. A bad event with a code has an incident.
	Code task.Code `json:"code,omitempty"`
}

type chunk struct {
	ID       []byte    `json:"id"`
	Target   string    `json:"target,omitempty"`
	TargetID []byte    `json:"target_id"`
	Rows     [][]int64 `json:"rows"`
	// Proofs has reader.Cursor.Proof for each row. Older releases drop it.
	Proofs [][]int64 `json:"proofs,omitempty"`
	// They also drop stream.written, overlap.end, refill, receipt, series and history of each row,
	// and merge.before.
	Written   []int64          `json:"written,omitempty"`
	Overlaps  map[int]int64    `json:"overlaps,omitempty"`
	Refills   map[int]*refill  `json:"refills,omitempty"`
	Receipts  map[int][]int64  `json:"receipts,omitempty"`
	Series    map[int][]series `json:"series,omitempty"`
	Histories map[int]history  `json:"histories,omitempty"`
	Before    int              `json:"before,omitempty"`
}

// state is the durable state of a task, and what the task attaches to it.
type state struct {
	totals
	events []event
	topics map[string]*topic
	// dirty means that something has changed that must be written, at the latest when the task is idle.
	dirty bool
	// removed lists the keys to delete.
	removed []string
	// large means that the link has too many streams to store their series.
	large bool
}

// topic is a source topic. Its target and targetID change only while none of its streams has a flight.
type topic struct {
	name, target string
	id, targetID [16]byte
	streams      []*stream
	merge        merge

	// meta is nil until the source has listed this topic, and while it is gone: deleted or replaced.
	meta     *kafkaclient.Topic
	gone     bool
	priority int // lower is more urgent
	route    *route
	// schemaID is the last one that a value seemed to have. unaudited is meta once the source has said
	// that the topic is not audited.
	schemaID  int32
	unaudited *kafkaclient.Topic
	inspected inspection
	retention retention
	// What the target's refusals have taught, and when.
	bytesMax int
	window   *window
	guesses  int
	learned  time.Time
	// targetMissing means that the last verification has not found the target topic.
	targetMissing bool
	// createdID is the ID of the target topic if this task has created it.
	createdID   [16]byte
	deliveredAt time.Time
}

// stream is a source partition.
type stream struct {
	reader.Cursor
	topic *topic
	index int32
	// partition is the target partition, or -1.
	partition int32
	// written is an offset of the target partition that separates the records before At from the later
	// ones, or unknownOffset.
	written int64
	overlap overlap
	history history
	// refill is nil until a downlink has delivered a batch to the target partition.
	refill *refill
	// receipt is zero unless an uplink's last batch went to a topic with other producers. unverified
	// means that verifyTargets has yet to check the stream.
	receipt    receipt
	series     []series
	unverified bool
	// flight, if not nil, holds the records of piece, which begins at the position At.
	flight *delivery.Flight
	piece  *piece
	dirty  bool

	reading
	// next, if not nil, has been built ahead from the cursor.
	next *piece
	// countMax, if not zero, limits the next batch after a refusal.
	countMax int
	trial    trial
	// served orders the streams of one priority.
	served uint64
	// err is why the stream waits until retryAt.
	err      error
	failures int
	failing  task.Streak
	refusals int // of timestamps, in a row
	retryAt  time.Time

	// raises counts the attempts to make room for the next record.
	raises int
}

// cursor returns where the stream's next batch begins.
func (s *stream) cursor() reader.Position {
	if s.flight != nil {
		return s.piece.to
	}
	return s.At
}

func (s *stream) destination() delivery.Destination {
	return delivery.Destination{Partition: kafkaclient.Partition{Topic: s.topic.target, Index: s.partition}, TopicID: s.topic.targetID}
}

func (t *topic) grow(partitions int, offset int64) {
	for i := len(t.streams); i < partitions; i++ {
		t.streams = append(t.streams, &stream{Cursor: reader.NewCursor(t.name, t.id, i, reader.At(offset)), topic: t, index: int32(i), partition: -1})
	}
}

func (t *topic) inFlight() bool {
	return slices.ContainsFunc(t.streams, func(s *stream) bool { return s.flight != nil })
}

func (t *topic) key(chunk int) string { return topicPrefix + t.name + "/" + strconv.Itoa(chunk) }

func (st *state) touch(streams ...*stream) {
	for _, s := range streams {
		s.dirty, st.dirty = true, true
	}
}

// unassign discards a topic's target partitions, and what is known about them.
func (st *state) unassign(t *topic) {
	for _, s := range t.streams {
		if s.partition >= 0 {
			s.partition, s.written, s.refill, s.receipt, s.series = -1, 0, nil, receipt{}, nil
		}
	}
	t.merge.turns, t.retention = nil, retention{}
	st.touch(t.streams...)
}

func (st *state) remove(t *topic) {
	for i := 0; i < len(t.streams); i += chunkPartitions {
		st.removed, st.dirty = append(st.removed, t.key(i/chunkPartitions)), true
	}
	delete(st.topics, t.name)
}

func (st *state) sortedTopics() []*topic {
	return slices.SortedFunc(maps.Values(st.topics), func(a, b *topic) int { return strings.Compare(a.name, b.name) })
}

func loadState(from task.State) (*state, error) {
	st := &state{topics: map[string]*topic{}}
	for _, key := range from.Keys() {
		var err error
		switch value := from.Get(key); {
		case key == linkKey:
			err = json.Unmarshal(value, &st.totals)
		case key == eventsKey:
			err = json.Unmarshal(value, &st.events)
		case strings.HasPrefix(key, topicPrefix):
			err = st.loadChunk(key, value)
		}
		if err != nil {
			return nil, fmt.Errorf("read %s of the connector's state: %w; reset its offsets to start again", key, err)
		}
	}
	return st, nil
}

func (st *state) loadChunk(key string, value []byte) error {
	name, digits, _ := strings.Cut(strings.TrimPrefix(key, topicPrefix), "/")
	var c chunk
	if err := json.Unmarshal(value, &c); err != nil {
		return err
	}
	n, err := strconv.Atoi(digits)
	if err != nil || n < 0 || n >= limits.UplinkPartitionsMax/chunkPartitions || len(c.Rows) > chunkPartitions {
		return fmt.Errorf("invalid chunk number or size %d", len(c.Rows))
	}
	t := st.topics[name]
	if t == nil {
		t = &topic{name: name}
		st.topics[name] = t
	}
	t.target, t.merge.before = c.Target, max(t.merge.before, c.Before)
	copy(t.id[:], c.ID)
	copy(t.targetID[:], c.TargetID)
	t.grow(n*chunkPartitions+len(c.Rows), reader.Earliest)
	for i, row := range c.Rows {
		if len(row) != rowFields && len(row) != plannedFields {
			return fmt.Errorf("row %d has %d fields", i, len(row))
		}
		var proof []int64
		if i < len(c.Proofs) {
			proof = c.Proofs[i]
		}
		s := t.streams[n*chunkPartitions+i]
		s.load(row, proof)
		copy(s.receipt[:], c.Receipts[i])
		s.series, s.history = c.Series[i], c.Histories[i]
		if s.refill = c.Refills[i]; s.refill != nil {
			s.refill.restartAt(s.refill.Flushed, time.Now())
		}
		if s.overlap.end = c.Overlaps[i]; i < len(c.Written) {
			s.written = c.Written[i]
		} else if s.partition >= 0 {
			s.written = unknownOffset
		}
	}
	return nil
}

func (s *stream) load(row, proof []int64) {
	s.At, s.partition = reader.Stored(row[0], int32(row[1]), row[2]), int32(row[3])
	s.LoadProof(proof)
	if len(row) == plannedFields {
		s.piece = &piece{from: s.At, to: s.At.Advance(row[4], int32(row[5]), row[6]-row[2]), count: int(row[10])}
		s.piece.skipped = row[6] - row[2] - row[10]
		s.flight = delivery.Resume(delivery.Plan{
			Destination: s.destination(), Producer: delivery.Producer{ID: row[7], Epoch: int16(row[8])},
			Sequence: int32(row[9]), Count: int32(row[10]), End: row[11], MaxTimestamp: row[12], Exclusive: row[13] == 1,
		})
	}
}

func (s *stream) row() []int64 {
	row := []int64{s.At.Offset, int64(s.At.Epoch), s.At.Records, int64(s.partition)}
	if f := s.flight; f != nil {
		to := s.piece.to
		row = append(row, to.Offset, int64(to.Epoch), to.Records, f.Producer.ID, int64(f.Producer.Epoch), int64(f.Sequence), int64(f.Count), f.End, f.MaxTimestamp, 0)
		if f.Exclusive {
			row[plannedFields-1] = 1
		}
	}
	return row
}

// commit writes what has changed, with the given totals, and returns the number of bytes. It takes
// several writes only if thousands of partitions have changed. The chunks of a topic stay together.
func (st *state) commit(ctx context.Context, to task.State, sums totals) (written int, err error) {
	put := map[string][]byte{linkKey: encode(sums)}
	if len(st.events) > 0 {
		put[eventsKey] = encode(st.events)
	}
	for _, key := range st.removed {
		put[key] = nil
	}
	st.limitSeries()
	size := 0
	for _, t := range st.topics {
		changed, bytes := t.changes(st.large)
		if size+bytes > limits.TaskChangeBytesMax*7/8 {
			if err := to.Commit(ctx, task.Change{Put: put}); err != nil {
				return 0, err
			}
			put, size = map[string][]byte{}, 0
		}
		maps.Copy(put, changed)
		size, written = size+bytes, written+bytes
	}
	st.dirty, st.removed = false, nil
	return written, to.Commit(ctx, task.Change{Put: put})
}

// changes returns the chunks that have changed since the last call, and their size. See state.large.
func (t *topic) changes(large bool) (changed map[string][]byte, bytes int) {
	for first := 0; first < len(t.streams); first += chunkPartitions {
		streams := t.streams[first:min(first+chunkPartitions, len(t.streams))]
		if !slices.ContainsFunc(streams, func(s *stream) bool { return s.dirty }) {
			continue
		}
		c := chunk{
			ID: t.id[:], Target: t.target, TargetID: t.targetID[:], Before: t.merge.before,
			Overlaps: map[int]int64{}, Refills: map[int]*refill{}, Receipts: map[int][]int64{}, Series: map[int][]series{},
			Histories: map[int]history{},
		}
		for i, s := range streams {
			if c.Written = append(c.Written, s.written); s.overlap.end > 0 {
				c.Overlaps[i] = s.overlap.end
			}
			if h := s.storedHistory(); h != (history{}) {
				c.Histories[i] = h
			}
			if s.refill != nil {
				c.Refills[i] = s.refill
			}
			if s.receipt != (receipt{}) {
				c.Receipts[i] = s.receipt.stored(large)
			}
			if len(s.series) > 0 && !large {
				c.Series[i] = s.series
			}
			c.Rows, c.Proofs, s.dirty = append(c.Rows, s.row()), append(c.Proofs, s.Proof()), false
		}
		if changed == nil {
			changed = map[string][]byte{}
		}
		key := t.key(first / chunkPartitions)
		changed[key] = encode(c)
		bytes += len(key) + len(changed[key])
	}
	return changed, bytes
}

// encode returns the JSON of a value whose encoding cannot fail.
func encode(v any) []byte {
	b, _ := json.Marshal(v)
	return b
}
