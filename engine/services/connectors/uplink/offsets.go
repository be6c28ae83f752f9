package uplink

import (
	"context"
	"encoding/json"

	"cairn/engine/base/limits"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/reader"
	"cairn/engine/services/connect/task"
)

// connectPartition and connectOffset are Kafka Connect's form of a position in a topic.
type connectPartition struct {
	Topic     string `json:"kafka_topic"`
	Partition *int32 `json:"kafka_partition"`
}

type connectOffset struct {
	Offset *int64 `json:"kafka_offset"`
}

func offsets(_ settings.Config, from task.State) (list []task.Offset, err error) {
	st, err := loadState(from)
	if err != nil {
		return nil, err
	}
	for _, t := range st.sortedTopics() {
		for _, s := range t.streams {
			if s.At.Offset >= 0 {
				list = append(list, task.Offset{Partition: encode(connectPartition{t.name, &s.index}), Offset: encode(connectOffset{&s.At.Offset})})
			}
		}
	}
	return list, nil
}

func alterOffsets(ctx context.Context, env *task.Env, list []task.Offset) error {
	st, err := loadState(env.State)
	if err != nil {
		return err
	}
	selected, err := selector(env.Config).Compile()
	if err != nil {
		return err
	}
	for _, o := range list {
		var p connectPartition
		if json.Unmarshal(o.Partition, &p) != nil || p.Partition == nil || *p.Partition < 0 || *p.Partition >= limits.UplinkPartitionsMax {
			return settings.Invalid("partition", `%.100q is not of the form {"kafka_topic":"sensors","kafka_partition":0}`, o.Partition)
		}
		if settings.CheckTopic(p.Topic) != nil || !selected.Matches(p.Topic) {
			return settings.Invalid("partition", "the connector does not copy topic %.250q", p.Topic)
		}
		offset := int64(reader.Earliest)
		if o.Offset != nil && string(o.Offset) != "null" {
			var to connectOffset
			if json.Unmarshal(o.Offset, &to) != nil || to.Offset == nil || *to.Offset < 0 {
				return settings.Invalid("offset", `%.100q is not of the form {"kafka_offset":7}`, o.Offset)
			}
			offset = *to.Offset
		}
		if st.topics[p.Topic] == nil {
			st.topics[p.Topic] = &topic{name: p.Topic}
		}
		t := st.topics[p.Topic]
		t.grow(int(*p.Partition)+1, reader.Earliest)
		s := t.streams[*p.Partition]
		s.history = history{Floor: min(s.history.Floor, max(offset, 0))}
		if offset > s.At.Offset {
			s.history.Floor = max(offset, 0)
		}
		s.At, s.flight, s.written, s.overlap, s.refill = reader.At(offset), nil, unknownOffset, overlap{}, nil
		s.receipt, s.series = receipt{}, nil
		st.touch(s)
	}
	_, err = st.commit(ctx, env.State, st.totals)
	return err
}
