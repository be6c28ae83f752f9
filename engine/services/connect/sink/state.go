package sink

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/reader"
	"cairn/engine/services/connect/task"
)

// The keys of a sink's state. Those that begin with "target/" belong to the target.
const (
	topicPrefix = "topic/" // and the name; the value is a topic in JSON
	startedKey  = "started"
	lostKey     = "lost" // a decimal number of records
	// sendingKey exists from the first delivery to a target that is not repeatable, until the task stops
	// in order. So the next task knows whether it may repeat records.
	sendingKey = "sending"
)

// topic is the sink's state of one topic.
type topic struct {
	name string
	id   [16]byte
	// stream is random. See Batch.Stream.
	stream     string
	partitions []*partition
}

// partition is the position in one partition.
type partition struct {
	reader.Cursor
	topic *topic
	// planned is the end of a batch that may have been delivered, or zero. plannedStream is that batch's
	// stream, if the topic has another one by now.
	planned       reader.Position
	plannedStream string
	// delivering is the offset after the batch that the target has, or 0.
	delivering int64
	// postponed, if not nil, must be complete before the partition is read again.
	postponed *postponement
	// fetched has batches from the position on that are not yet delivered, or is nil.
	fetched *reader.Result[*partition]
	// fetchedEnd is where the first leader epoch ends in fetched. The rest is fetched again.
	fetchedEnd int64
}

type storedTopic struct {
	ID         []byte             `json:"id"`
	Stream     string             `json:"stream"`
	Partitions []*storedPartition `json:"partitions"`
}

// storedPartition has the fields of hold.Position, and others that older releases drop.
type storedPartition struct {
	Offset  int64 `json:"offset"`
	Records int64 `json:"records,omitempty"`
	Planned int64 `json:"planned,omitempty"`

	Proof         []int64 `json:"proof,omitempty"`
	PlannedProof  []int64 `json:"planned_proof,omitempty"`
	PlannedStream string  `json:"planned_stream,omitempty"`
}

func newTopic(name string, id [16]byte) *topic {
	return &topic{name: name, id: id, stream: rand.Text()}
}

// grow adds partitions without a position until there are n.
func (t *topic) grow(n int) {
	for i := len(t.partitions); i < n; i++ {
		t.partitions = append(t.partitions, &partition{Cursor: reader.NewCursor(t.name, t.id, i, reader.At(reader.Earliest)), topic: t})
	}
}

// renewStream gives all records a new identity, except those of planned batches.
func (t *topic) renewStream() {
	for _, p := range t.partitions {
		if p.hasPlan() {
			p.plannedStream = cmp.Or(p.plannedStream, t.stream)
		}
	}
	t.stream = rand.Text()
}

func (t *topic) encode() []byte {
	stored := storedTopic{ID: t.id[:], Stream: t.stream}
	for _, p := range t.partitions {
		s := &storedPartition{Offset: p.Held().Offset, Records: p.At.Records, Proof: p.Proof()}
		if end := p.Ahead(p.planned); p.hasPlan() {
			s.Planned, s.PlannedProof, s.PlannedStream = end.At.Offset, end.Proof(), p.plannedStream
		}
		stored.Partitions = append(stored.Partitions, s)
	}
	data, _ := json.Marshal(stored) // it has only numbers and strings
	return data
}

// Attempted implements reader.Partition.
func (p *partition) Attempted() int64 { return max(p.planned.Offset, p.delivering) }

func (p *partition) hasPlan() bool { return p.planned.Offset > 0 }

// plan sets the end of the planned batch. There is none unless the end is after the position.
func (p *partition) plan(end reader.Position) {
	if p.planned = end; end.Offset <= max(p.At.Offset, 0) {
		p.planned, p.plannedStream = reader.Position{}, ""
	}
}

func partitionsOf(topics []*topic) (all []*partition) {
	for _, t := range topics {
		all = append(all, t.partitions...)
	}
	return all
}

// loadTopics returns the topics of a state, ordered by name.
func loadTopics(state task.State) (topics []*topic, err error) {
	for _, key := range state.Keys() {
		name, ok := strings.CutPrefix(key, topicPrefix)
		if !ok {
			continue
		}
		var stored storedTopic
		if json.Unmarshal(state.Get(key), &stored) != nil || len(stored.ID) != len([16]byte{}) || slices.Contains(stored.Partitions, nil) {
			return nil, task.Permanent(fmt.Errorf("the stored position in topic %s is invalid; stop the connector and reset its offsets", name))
		}
		t := &topic{name: name, id: [16]byte(stored.ID), stream: stored.Stream}
		t.grow(len(stored.Partitions))
		for i, p := range t.partitions {
			s := stored.Partitions[i]
			p.At, p.plannedStream = reader.Stored(s.Offset, -1, s.Records), s.PlannedStream
			p.LoadProof(s.Proof)
			end := p.Ahead(reader.At(s.Planned))
			end.LoadProof(s.PlannedProof)
			p.plan(end.At)
		}
		topics = append(topics, t)
	}
	return topics, nil
}

func offsets(_ settings.Config, state task.State) (list []task.Offset, err error) {
	topics, err := loadTopics(state)
	for _, t := range topics {
		for _, p := range t.partitions {
			if p.At.Offset >= 0 {
				list = append(list, task.Offset{ // a topic's name needs no escapes
					Partition: fmt.Appendf(nil, `{"kafka_partition":%d,"kafka_topic":%q}`, p.Name.Index, t.name),
					Offset:    fmt.Appendf(nil, `{"kafka_offset":%d}`, p.At.Offset),
				})
			}
		}
	}
	return list, err
}

func alterOffsets(ctx context.Context, env *task.Env, changes []task.Offset) error {
	c, err := openCatalog(env)
	if err != nil {
		return err
	}
	defer c.client.Close()
	found, err := c.topics(ctx)
	if err != nil {
		return err
	}
	stored, err := loadTopics(env.State)
	if err != nil {
		return err
	}
	topics, put := map[string]*topic{}, map[string][]byte{startedKey: {1}}
	for _, t := range stored {
		topics[t.name] = t
	}
	for _, change := range changes {
		name, index, offset, err := parseOffset(change)
		if err != nil {
			return err
		}
		l := found[name]
		if l == nil || index >= len(l.Leaders) {
			return settings.Invalid("offsets", "the connector does not read partition %d of topic %q", index, name)
		}
		// After a restore, the other partitions keep their positions although the ID is new.
		if t := topics[name]; t == nil || t.id != l.ID && env.State.Get(task.RestoredKey) == nil {
			topics[name] = newTopic(name, l.ID)
		}
		t := topics[name]
		t.grow(len(l.Leaders))
		p := t.partitions[index]
		p.At = reader.At(offset)
		p.plan(p.At)
		t.renewStream()
		put[topicPrefix+name] = t.encode()
	}
	return env.State.Commit(ctx, task.Change{Put: put})
}

// parseOffset reads a position in Kafka Connect's format, in which numbers may be quoted.
func parseOffset(o task.Offset) (topic string, index int, offset int64, err error) {
	var where struct {
		Topic     string      `json:"kafka_topic"`
		Partition json.Number `json:"kafka_partition"`
	}
	err = json.Unmarshal(o.Partition, &where)
	number, numberErr := where.Partition.Int64()
	if err != nil || numberErr != nil || number < 0 || number != int64(int32(number)) || where.Topic == "" {
		return "", 0, 0, settings.Invalid("offsets", `a partition must have the form {"kafka_topic":"NAME","kafka_partition":0}`)
	}
	if o.Offset == nil {
		return where.Topic, int(number), reader.Earliest, nil
	}
	var at struct {
		Offset json.Number `json:"kafka_offset"`
	}
	err = json.Unmarshal(o.Offset, &at)
	offset, numberErr = at.Offset.Int64()
	if err != nil || numberErr != nil || offset < 0 {
		return "", 0, 0, settings.Invalid("offsets", `an offset must be null, or have the form {"kafka_offset":0}`)
	}
	return where.Topic, int(number), offset, nil
}
