package sink

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/internal/hold"
	"cairn/engine/internal/services/connect/task"
)

// catalog finds the topics that a connector selects.
type catalog struct {
	client   *kgo.Client
	selector hold.Selector
	matcher  *hold.Matcher
}

// layout is the metadata of a topic.
type layout struct {
	id      [16]byte
	leaders []int32 // by partition; -1 for none
}

func openCatalog(env *task.Env) (c *catalog, err error) {
	c = &catalog{selector: selector(env.Config)}
	if c.matcher, err = c.selector.Compile(); err != nil {
		return nil, err
	}
	c.client, err = env.Kafka()
	return c, err
}

// topics returns the selected topics that exist. It never creates one.
func (c *catalog) topics(ctx context.Context) (map[string]layout, error) {
	request := kmsg.NewPtrMetadataRequest()
	request.AllowAutoTopicCreation = false
	if len(c.selector.Patterns) == 0 {
		for _, name := range c.selector.Topics {
			request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
		}
	}
	response, err := request.RequestWith(ctx, c.client)
	if err != nil {
		return nil, fmt.Errorf("list topics: %w", err)
	}
	found := map[string]layout{}
	for _, t := range response.Topics {
		if t.ErrorCode != 0 || t.Topic == nil || !c.matcher.Matches(*t.Topic) {
			continue
		}
		l := layout{t.TopicID, make([]int32, len(t.Partitions))}
		for _, p := range t.Partitions {
			if p.Partition >= 0 && int(p.Partition) < len(l.leaders) {
				l.leaders[p.Partition] = p.Leader
			}
		}
		found[*t.Topic] = l
	}
	return found, nil
}

// missing returns the named topics that do not exist.
func (c *catalog) missing(found map[string]layout) (names []string) {
	for _, name := range c.selector.Topics {
		if _, ok := found[name]; !ok {
			names = append(names, name)
		}
	}
	return names
}

// end returns the last stable offset of a partition.
func (c *catalog) end(ctx context.Context, p *partition) (int64, error) {
	const latest = -1
	request := kmsg.NewPtrListOffsetsRequest()
	request.IsolationLevel = readCommitted
	request.Topics = []kmsg.ListOffsetsRequestTopic{{
		Topic: p.topic.name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: p.index, CurrentLeaderEpoch: -1, Timestamp: latest}},
	}}
	response, err := request.RequestWith(ctx, c.client)
	if err != nil {
		return 0, err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return 0, kerr.UnknownTopicOrPartition
	}
	found := &response.Topics[0].Partitions[0]
	return found.Offset, kerr.ErrorForCode(found.ErrorCode)
}
