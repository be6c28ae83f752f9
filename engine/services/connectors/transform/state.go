package transform

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/base/limits"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/retry"
	"cairn/engine/servicekit/localtopic"
	"cairn/engine/servicekit/records"
	"cairn/engine/services/connect/reader"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/transform/steps"
)

// Each transform has a compacted topic with one partition, and a transactional ID of the same name.
// Every transaction ends with a checkpoint.
//
//	key "checkpoint"                              a checkpoint in JSON
//	key "steps"                                   the text of the steps, if they have state
//	key 0x00 | input partition uvarint | key      an entry of the steps' state; null deletes it
const (
	statePrefix   = limits.TransformPrefix + "."
	checkpointKey = "checkpoint"
	stepsKey      = "steps"
	// stateBatchBytes is the topic's max.message.bytes.
	stateBatchBytes = limits.RecordBytesMax
)

func stateTopic(name, instance string) string { return statePrefix + name + "." + instance }

func ensureStateTopic(ctx context.Context, client *kgo.Client, topic string) error {
	row := catalog.RulesOf(topic)
	_, err := localtopic.Ensure(ctx, client, topic, row.Partitions, row.Settings)
	return err
}

func entryKey(partition int32, key []byte) []byte {
	return append(binary.AppendUvarint(make([]byte, 1, 4+len(key)), uint64(partition)), key...)
}

func parseEntryKey(stored []byte) (partition int32, key []byte, ok bool) {
	if len(stored) == 0 || stored[0] != 0 {
		return 0, nil, false
	}
	p, n := binary.Uvarint(stored[1:])
	return int32(p), stored[1+max(n, 0):], n > 0
}

// Totals count what a transform has committed since its creation.
type Totals struct {
	Read     int64 `json:"read"`
	Written  int64 `json:"written"`
	Filtered int64 `json:"filtered"`
	// Errors counts the dead letters.
	Errors    int64 `json:"errors"`
	Late      int64 `json:"late"`
	Evicted   int64 `json:"evicted"`
	Anomalies int64 `json:"anomalies"`
	// Lost counts the records that were deleted before the transform could read them.
	Lost int64 `json:"lost"`
}

// checkpoint is a transform's position.
type checkpoint struct {
	Topic string `json:"topic"`
	// TopicID identifies the input, and StateID the topic that has the checkpoint.
	TopicID []byte `json:"topic_id"`
	StateID []byte `json:"state_id"`
	// Offsets has the next offset to read, and Records the count of hold.Position, by partition.
	Offsets []int64 `json:"offsets"`
	Records []int64 `json:"records"`
	// Proofs has reader.Cursor.Proof by partition. Older releases drop it.
	Proofs [][]int64 `json:"proofs,omitempty"`
	Totals Totals    `json:"totals"`
	TimeMs int64     `json:"time_ms"`

	// Older releases drop the following fields too. Checksum and Survey are those of child.Summary,
	// and Ordered and KeysMove those of growth.
	Harm     steps.Harm `json:"harm,omitzero"`
	Checksum *uint32    `json:"checksum,omitempty"`
	Survey   []byte     `json:"survey,omitempty"`
	Ordered  int        `json:"ordered,omitempty"`
	KeysMove bool       `json:"keys_move,omitempty"`
	Tails    tails      `json:"tails,omitzero"`
	// Steps is Spec.stepsID. Without it, the record with stepsKey may be outdated.
	Steps string `json:"steps,omitempty"`
	// FormerDefaults is the task.Env.FormerDefaults with which those steps have run.
	FormerDefaults bool `json:"former_defaults,omitempty"`
	// Unconfirmed lists the partitions in which a record that was read may still close windows.
	Unconfirmed []int32 `json:"unconfirmed,omitempty"`
	// Open is the number of records in open windows.
	Open int64 `json:"open,omitempty"`

	offset int64 // in the state topic
}

// appliesTo reports whether the offsets refer to the given input. A restore from a backup gives all
// topics new IDs, so the input's ID counts only while the state topic has kept its own.
func (c *checkpoint) appliesTo(topic string, topicID, stateID [16]byte) bool {
	return c.Topic == topic && (slices.Equal(c.TopicID, topicID[:]) || c.restored(stateID))
}

// restored reports whether the checkpoint has come from a backup.
func (c *checkpoint) restored(stateID [16]byte) bool { return !slices.Equal(c.StateID, stateID[:]) }

// partitions returns the positions.
func (c *checkpoint) partitions() (list []*partition) {
	var id [16]byte
	copy(id[:], c.TopicID)
	for i, offset := range c.Offsets {
		list = append(list, &partition{Cursor: reader.NewCursor(c.Topic, id, i, reader.Stored(offset, -1, c.Records[i]))})
		if i < len(c.Proofs) {
			list[i].LoadProof(c.Proofs[i])
		}
	}
	return list
}

// lastCheckpoint returns the last checkpoint in a range of a state topic, or nil.
func lastCheckpoint(ctx context.Context, rd *records.Reader, all records.Range) (found *checkpoint, err error) {
	for size := int64(4); found == nil && err == nil && all.Start < all.End; size *= 4 {
		tail := records.Range{Start: max(all.Start, all.End-size), End: all.End}
		all.End = tail.Start
		err = rd.Scan(ctx, &tail, func(r *records.Record) error {
			if string(r.Key) != checkpointKey {
				return nil
			}
			found = &checkpoint{offset: r.Offset}
			if json.Unmarshal(r.Value, found) != nil || len(found.Records) != len(found.Offsets) || found.Ordered < 0 {
				return task.Permanent(errors.New("the stored position is invalid: delete the transform and create it again"))
			}
			return nil
		})
	}
	return found, err
}

// readState calls f with a reader of a state topic's committed records, and with the range that has
// them. If settled is true, the range includes the transactions whose markers are on their way.
func readState(ctx context.Context, client *kgo.Client, topic string, settled bool, f func(*records.Reader, records.Range) error) error {
	t, err := records.Open(ctx, client, topic)
	if err != nil {
		return err
	}
	t.Committed = !settled
	all, err := t.Bounds(ctx, 0)
	if err != nil {
		return err
	}
	t.Committed = true
	return records.NewReaders(1).Use(ctx, t, func(rd *records.Reader) error { return f(rd, all) })
}

// Progress is how far a transform has committed.
type Progress struct {
	Totals
	// Lag is the number of committed input offsets after the position. At the end of the input, it
	// counts the partitions with an unconfirmed record, so that 0 means that the output is complete.
	Lag int64
	// Open is the number of records in open windows.
	Open int64
	// CommittedMs is the time of the last commit, or 0 if there was none.
	CommittedMs int64
}

// Progress reads the progress of a transform, whether or not it runs.
func (n *Node) Progress(ctx context.Context, name, instance string, s *Spec) (p Progress, err error) {
	id, err := n.assume(ctx, Creator{}, clientID(name))
	if err != nil {
		return p, err
	}
	defer id.close()
	state := stateTopic(name, instance)
	var c *checkpoint
	err = readState(ctx, id.admin, state, false, func(rd *records.Reader, all records.Range) (err error) {
		c, err = lastCheckpoint(ctx, rd, all)
		return err
	})
	if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return p, err
	}
	topics, err := id.kafka.Metadata(ctx, []string{s.From, state})
	if err != nil {
		return p, err
	}
	if c != nil {
		p.Totals, p.Open, p.CommittedMs = c.Totals, c.Open, c.TimeMs
	}
	input, err := records.Open(ctx, id.admin, s.From)
	if errors.Is(err, kerr.UnknownTopicOrPartition) || err == nil && c == nil && s.Latest {
		return p, nil
	} else if err != nil {
		return p, err
	}
	input.Committed = true
	ranges, err := input.Ranges(ctx, records.Selection{})
	if c != nil && c.appliesTo(s.From, topics[s.From].ID, topics[state].ID) {
		for i := range min(len(ranges), len(c.Offsets)) {
			ranges[i].Start = max(ranges[i].Start, c.Offsets[i])
		}
		p.Lag = int64(len(c.Unconfirmed))
	}
	p.Lag = cmp.Or(records.Count(ranges), p.Lag)
	return p, err
}

// purge implements task.Type.Purge. It lists the topics before the transforms, so that it never sees
// the topic of a new transform without that transform.
func purge(ctx context.Context, env *task.Env) error {
	client, err := env.Kafka()
	if err != nil {
		return err
	}
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client)
	if err != nil {
		return err
	}
	peers, err := env.Peers(ctx)
	if err != nil {
		return err
	}
	var unused []string
	for _, t := range metadata.Topics {
		if t.Topic != nil && strings.HasPrefix(*t.Topic, statePrefix) &&
			!slices.ContainsFunc(peers, func(p task.Peer) bool { return stateTopic(p.Name, p.Instance) == *t.Topic }) {
			unused = append(unused, *t.Topic)
		}
	}
	if len(unused) == 0 {
		return nil
	}
	outcomes, err := retry.DeleteTopics(ctx, client, unused...)
	for _, o := range outcomes {
		if !errors.Is(o.Err, kerr.UnknownTopicOrPartition) {
			err = errors.Join(err, o.Err)
		}
	}
	return err
}
