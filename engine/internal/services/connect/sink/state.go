package sink

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/internal/hold"
	"cairn/engine/internal/services/connect/task"
)

// The keys of a sink's state.
const (
	topicPrefix = "topic/" // and the name; the value is a topic in JSON
	startedKey  = "started"
	lostKey     = "lost" // a decimal number of records
)

// unknown is the offset of a partition for which the sink has no position.
const unknown = -1

// topic is the sink's state of one topic.
type topic struct {
	ID []byte `json:"id"`
	// Stream is random. See Batch.Stream.
	Stream     string       `json:"stream"`
	Partitions []*partition `json:"partitions"`

	name string
}

// partition is the position in one partition. The exported fields are those of hold.Position.
type partition struct {
	Offset  int64 `json:"offset"`
	Records int64 `json:"records,omitempty"`
	Planned int64 `json:"planned,omitempty"`

	topic         *topic
	index, leader int32
	// fetched has batches from Offset on that are not yet delivered, or is nil.
	fetched *kmsg.FetchResponseTopicPartition
}

func newTopic(name string, id [16]byte) *topic {
	return &topic{name: name, ID: id[:], Stream: rand.Text()}
}

// grow adds partitions without a position until there are n.
func (t *topic) grow(n int) {
	for i := len(t.Partitions); i < n; i++ {
		t.Partitions = append(t.Partitions, &partition{Offset: unknown, topic: t, index: int32(i), leader: -1})
	}
}

func (t *topic) id() [16]byte { return [16]byte(t.ID) }

func (t *topic) encode() []byte {
	data, _ := json.Marshal(t) // it has only numbers and strings
	return data
}

func (p *partition) position() hold.Position {
	return hold.Position{Partition: hold.Partition{TopicID: p.topic.id(), Index: p.index}, Offset: p.Offset, Records: p.Records, Planned: p.Planned}
}

// loadTopics returns the topics of a state, ordered by name.
func loadTopics(state task.State) (topics []*topic, err error) {
	for _, key := range state.Keys() {
		name, ok := strings.CutPrefix(key, topicPrefix)
		if !ok {
			continue
		}
		t := &topic{name: name}
		valid := json.Unmarshal(state.Get(key), t) == nil && len(t.ID) == len([16]byte{})
		for i, p := range t.Partitions {
			if valid = valid && p != nil; valid {
				p.topic, p.index, p.leader = t, int32(i), -1
			}
		}
		if !valid {
			return nil, task.Permanent(fmt.Errorf("the stored position in topic %s is invalid; stop the connector and reset its offsets", name))
		}
		topics = append(topics, t)
	}
	return topics, nil
}

func offsets(_ task.Config, state task.State) (list []task.Offset, err error) {
	topics, err := loadTopics(state)
	for _, t := range topics {
		for _, p := range t.Partitions {
			if p.Offset != unknown {
				list = append(list, task.Offset{ // a topic's name needs no escapes
					Partition: fmt.Appendf(nil, `{"kafka_partition":%d,"kafka_topic":%q}`, p.index, t.name),
					Offset:    fmt.Appendf(nil, `{"kafka_offset":%d}`, p.Offset),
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
		if index >= len(l.leaders) {
			return task.Invalid("offsets", "the connector does not read partition %d of topic %q", index, name)
		}
		if t := topics[name]; t == nil || t.id() != l.id {
			topics[name] = newTopic(name, l.id)
		}
		t := topics[name]
		t.grow(len(l.leaders))
		p := t.Partitions[index]
		t.Stream, p.Offset, p.Records, p.Planned = rand.Text(), offset, 0, 0
		put[topicPrefix+name] = t.encode()
	}
	return env.State.Commit(ctx, task.Change{Put: put})
}

func (t *topic) appendPositions(positions []hold.Position) []hold.Position {
	for _, p := range t.Partitions {
		if p.Offset != unknown {
			positions = append(positions, p.position())
		}
	}
	return positions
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
		return "", 0, 0, task.Invalid("offsets", `a partition must have the form {"kafka_topic":"NAME","kafka_partition":0}`)
	}
	if o.Offset == nil {
		return where.Topic, int(number), unknown, nil
	}
	var at struct {
		Offset json.Number `json:"kafka_offset"`
	}
	err = json.Unmarshal(o.Offset, &at)
	offset, numberErr = at.Offset.Int64()
	if err != nil || numberErr != nil || offset < 0 {
		return "", 0, 0, task.Invalid("offsets", `an offset must be null, or have the form {"kafka_offset":0}`)
	}
	return where.Topic, int(number), offset, nil
}
