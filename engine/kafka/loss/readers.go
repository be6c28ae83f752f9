package loss

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"

	"cairn/engine/api"
	"cairn/engine/kafka/kafkaadmin"
	"cairn/engine/kafka/wire"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// AddGroups adds to the losses of topics the groups that have not read the lost records.
func AddGroups(ctx context.Context, client kmsg.Requestor, all []Loss) {
	topics := map[string]*Loss{}
	for i, l := range all {
		if l.before != nil && l.Records > 0 {
			topics[l.Name] = &all[i]
		}
	}
	if len(topics) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, timeout/2)
	defer cancel()
	listed, _ := new(kmsg.ListGroupsRequest).RequestWith(ctx, client) // the losses stand without their readers
	if listed == nil || len(listed.Groups) == 0 {
		return
	}
	var names []string
	for _, g := range listed.Groups {
		names = append(names, g.Group)
	}
	groups := kafkaadmin.LoadGroups(ctx, client, names...)
	for _, g := range groups {
		g.Topics = slices.DeleteFunc(g.Topics, func(topic string) bool { return topics[topic] == nil })
	}
	kafkaadmin.MeasureLag(ctx, client, groups)
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		for _, topic := range groups[name].Topics {
			l := topics[topic]
			if n := skippedBy(groups[name], topic, l.before); n > 0 {
				l.Unread = append(l.Unread, Reader{"group " + name, n})
			}
		}
	}
}

// skippedBy sums Skipped over a topic.
func skippedBy(g *kafkaadmin.Group, topic string, to map[int32]int64) (n int64) {
	for _, p := range g.Partitions {
		if p.Topic == topic {
			n += Skipped(p.Position, to[p.Partition])
		}
	}
	return n
}

// OfReset returns the loss of moving a result of kafkaadmin.LoadGroups to offsets of a topic.
func OfReset(ctx context.Context, client kmsg.Requestor, g kafkaadmin.Group, topic string, to map[int32]int64) Loss {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	l := Loss{Kind: "group", Name: g.Name, Reasons: []string{"skips unread records of topic " + topic}}
	if g.Err != nil && !errors.Is(g.Err, kerr.GroupIDNotFound) {
		l.Records = Unknown
	} else if slices.Contains(g.Topics, topic) && len(g.Members) == 0 { // with members, a reset is refused
		g.Topics = []string{topic}
		kafkaadmin.MeasureLag(ctx, client, map[string]*kafkaadmin.Group{g.Name: &g})
		l.Records = skippedBy(&g, topic, to)
	}
	return l
}

// OfGroupDeletion returns the loss of deleting each group that has no members.
func OfGroupDeletion(ctx context.Context, client kmsg.Requestor, names ...string) (all []Loss) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	groups := kafkaadmin.LoadGroups(ctx, client, names...)
	kafkaadmin.MeasureLag(ctx, client, groups)
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		g := groups[name]
		unread, complete := g.Total(kafkaadmin.Position.Unread)
		if !complete || g.Err != nil {
			unread = Unknown
		}
		if len(g.Members) == 0 && !errors.Is(g.Err, kerr.GroupIDNotFound) {
			all = append(all, Loss{Kind: "group", Name: name, Records: unread, Reasons: []string{"a consumer that starts again at the end skips the unread records"}})
		}
	}
	return all
}

// OfBacklogs returns the loss of abandoning backlogs of one connector.
func OfBacklogs(name string, all []api.Backlog) Loss {
	l := Loss{Kind: "connector", Name: name, Reasons: []string{Abandons}, Unnamed: true}
	for _, b := range all {
		if b.Records < 0 {
			l.Records = Unknown
			break
		}
		l.Records += int64(b.Records)
	}
	return l
}

// OfConnectorChange returns the loss that a node has previewed for a connector or a transform.
func OfConnectorChange(kind, name string, previewed api.ConnectorLoss) Loss {
	l := OfBacklogs(name, previewed.Items)
	l.Kind = kind
	if !l.Loses() {
		l.Reasons = nil
	}
	if previewed.Warning != "" {
		l.Risks = []string{previewed.Warning}
	}
	return l
}

// Abandons is the reason of a loss that discards the position of a connector or a transform.
const Abandons = "abandons the records that it has not processed"

// AddConnectors adds to the losses of topics the connectors that have not delivered the lost records.
// It is for a deletion or a trim, because retention keeps such records. For a deletion, it also
// adds the transforms that read or write the topic.
func AddConnectors(ctx context.Context, client kmsg.Requestor, all []Loss) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var affected []*Loss
	var topics []string
	for i := range all {
		if l := &all[i]; l.Loses() || l.deletesTopic {
			affected, topics = append(affected, l), append(topics, l.Name)
		}
	}
	found, failure := readUsers(ctx, client, topics)
	for _, l := range affected {
		u, ok := found[l.Name]
		if !ok {
			u.err = failure
		}
		if u.err != nil && l.Records > 0 { // otherwise the change itself reports the cause
			l.Unnamed, l.Reasons = true, append(l.Reasons, "the positions of connectors cannot be read")
		}
		l.addHolds(u.holds)
		if l.deletesTopic {
			l.addTransforms(u.transforms, u.holds)
		}
	}
}

func (l *Loss) addHolds(holds wire.Holds) {
	var connectors []Reader
	for _, name := range slices.Sorted(maps.Keys(holds)) {
		var unsent int64
		for p, offset := range holds[name] {
			unsent += max(l.before[int32(p)]-max(offset, l.from[int32(p)]), 0)
		}
		if l.Records == Unknown {
			unsent = Unknown
		}
		if unsent != 0 {
			connectors = append(connectors, Reader{"connector " + name, unsent})
		} else if l.deletesTopic {
			l.Risks = append(l.Risks, "connector or transform "+name+" reads this topic")
		}
	}
	l.Unnamed = l.Unnamed || len(connectors) > 0
	l.Unread = append(connectors, l.Unread...)
}

// addTransforms adds the transforms that addHolds has not named.
func (l *Loss) addTransforms(transforms wire.Transforms, holds wire.Holds) {
	for _, name := range transforms.Readers {
		if holds[name] == nil {
			l.Risks = append(l.Risks, "transform "+name+" reads this topic")
		}
	}
	for _, name := range transforms.Writers {
		l.Risks = append(l.Risks, "transform "+name+" writes this topic, and creates it again")
	}
}

// users are the connectors and transforms of a topic.
type users struct {
	holds      wire.Holds
	transforms wire.Transforms
	err        error
}

// readUsers needs only the right to describe the topics. A server other than cairn has no users.
// With an error, it returns the topics that it has read so far.
func readUsers(ctx context.Context, client kmsg.Requestor, topics []string) (map[string]users, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == kmsg.DescribeTopicPartitions.Int16() }) {
		return nil, nil
	}
	found := map[string]users{}
	for len(topics) > 0 {
		req := kmsg.NewPtrDescribeTopicPartitionsRequest()
		for _, topic := range topics[:min(len(topics), kafkaadmin.TopicsPerQuery)] {
			req.Topics = append(req.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: topic})
		}
		req.UnknownTags.Set(wire.HoldsTag, nil)
		resp, err := req.RequestWith(ctx, client)
		if err != nil {
			return found, err
		}
		for _, t := range resp.Topics {
			if t.Topic != nil {
				found[*t.Topic] = usersOf(t.UnknownTags)
			}
		}
		// A response ends at a limit on partitions, so it can omit topics.
		rest := slices.DeleteFunc(slices.Clone(topics), func(topic string) bool { _, ok := found[topic]; return ok })
		if len(rest) == len(topics) {
			return found, errors.New("the response has none of the topics")
		}
		topics = rest
	}
	return found, nil
}

func usersOf(tags kmsg.Tags) (u users) {
	tags.Each(func(tag uint32, value []byte) {
		switch tag {
		case wire.HoldsTag:
			u.err = errors.Join(u.err, json.Unmarshal(value, &u.holds))
		case wire.TransformsTag:
			u.err = errors.Join(u.err, json.Unmarshal(value, &u.transforms))
		}
	})
	return u
}
