package kafkaadmin

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/retry"
)

// ShareType is the type and the protocol type of a share group (KIP-932).
const ShareType = "share"

// Group is a consumer group or a share group. Its Type is "classic", "consumer" or ShareType.
type Group struct {
	Name, State, Type, ProtocolType, Assignor string
	Members                                   []Member // ordered by ID
	// Topics are those in which the group has an offset, an assignment or a subscription, in order.
	Topics []string
	// Committed has the committed offsets, or the start offsets of a share group.
	Committed map[TopicPartition]int64
	// Partitions is set by MeasureLag, and is ordered by topic and partition.
	Partitions []GroupPartition
	// Err is kerr.GroupIDNotFound if the group does not exist.
	Err error

	unfinished map[TopicPartition]int64 // of each partition of a share group; negative if unknown
}

// Member is a member of a group.
type Member struct {
	ID, ClientID, Host string
	InstanceID         *string
	Subscription       []string
	Assignment         map[string][]int32
}

// ReadClassic sets the subscription and the assignment from the bytes of the classic consumer
// protocol. It ignores bytes that are malformed.
func (m *Member) ReadClassic(metadata, assignment []byte) {
	var joined kmsg.ConsumerMemberMetadata
	if joined.ReadFrom(metadata) == nil {
		m.Subscription = joined.Topics
	}
	var assigned kmsg.ConsumerMemberAssignment
	if assigned.ReadFrom(assignment) == nil {
		for _, t := range assigned.Topics {
			m.assign(t.Topic, t.Partitions)
		}
	}
}

func (m *Member) assign(topic string, partitions []int32) {
	if m.Assignment == nil {
		m.Assignment = map[string][]int32{}
	}
	m.Assignment[topic] = append(m.Assignment[topic], partitions...)
}

// Topics returns the topics that the member subscribes to or is assigned, with repeats.
func (m *Member) Topics() []string {
	topics := slices.Clone(m.Subscription)
	for topic := range m.Assignment {
		topics = append(topics, topic)
	}
	return topics
}

// LoadGroups returns the members and offsets of each named group. The client must route requests to
// their brokers, and return the other responses with one broker's error, as kgo.Client does.
func LoadGroups(ctx context.Context, client kmsg.Requestor, names ...string) map[string]*Group {
	groups := make(map[string]*Group, len(names))
	for _, name := range names {
		groups[name] = &Group{Name: name, Committed: map[TopicPartition]int64{}, unfinished: map[TopicPartition]int64{}}
	}
	missing := func(g *Group) bool { return g.Err == kerr.GroupIDNotFound }
	for _, step := range []struct {
		send   func(context.Context, kmsg.Requestor, []string, map[string]*Group) error
		wanted func(*Group) bool
		// optional means that older brokers lack the request, and so have no group of that type.
		optional bool
	}{
		{describeClassicGroups, func(*Group) bool { return true }, false},
		{describeConsumerGroups, missing, true},
		{describeShareGroups, missing, true},
		{fetchCommitted, func(g *Group) bool { return g.Err == nil && g.Type != ShareType }, false},
		{fetchShareOffsets, func(g *Group) bool { return g.Err == nil && g.Type == ShareType }, false},
	} {
		var requested []string
		for name, g := range groups {
			if step.wanted(g) {
				requested, g.Err = append(requested, name), kerr.CoordinatorNotAvailable // until there is a response
			}
		}
		if len(requested) == 0 {
			continue
		}
		err := step.send(ctx, client, requested, groups)
		if step.optional && err != nil && !retry.Transient(err) && ctx.Err() == nil {
			err = kerr.UnsupportedVersion
		}
		for _, name := range requested {
			g := groups[name]
			if err != nil && g.Err == kerr.CoordinatorNotAvailable {
				g.Err = err
			}
			if step.optional && g.Err == kerr.UnsupportedVersion {
				g.Err = kerr.GroupIDNotFound
			}
		}
	}
	for _, g := range groups {
		slices.SortFunc(g.Members, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
		for _, m := range g.Members {
			g.Topics = append(g.Topics, m.Topics()...)
		}
		g.Topics = slices.Compact(slices.Sorted(slices.Values(g.Topics)))
	}
	return groups
}

// valueOf returns an empty response in place of a missing one.
func valueOf[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}

func describeClassicGroups(ctx context.Context, client kmsg.Requestor, names []string, groups map[string]*Group) error {
	resp, err := (&kmsg.DescribeGroupsRequest{Groups: names}).RequestWith(ctx, client)
	for _, d := range valueOf(resp).Groups {
		g := groups[d.Group]
		if g == nil {
			continue
		}
		g.Err, g.State, g.Type, g.ProtocolType, g.Assignor = kerr.ErrorForCode(d.ErrorCode), d.State, "classic", d.ProtocolType, d.Protocol
		if g.Err == nil && d.State == "Dead" {
			g.Err = kerr.GroupIDNotFound
		}
		for _, m := range d.Members {
			member := Member{ID: m.MemberID, InstanceID: m.InstanceID, ClientID: m.ClientID, Host: m.ClientHost}
			if d.ProtocolType == "consumer" {
				member.ReadClassic(m.ProtocolMetadata, m.MemberAssignment)
			}
			g.Members = append(g.Members, member)
		}
	}
	return err
}

func describeConsumerGroups(ctx context.Context, client kmsg.Requestor, names []string, groups map[string]*Group) error {
	resp, err := (&kmsg.ConsumerGroupDescribeRequest{Groups: names}).RequestWith(ctx, client)
	for _, d := range valueOf(resp).Groups {
		g := groups[d.Group]
		if g == nil {
			continue
		}
		g.Err, g.State, g.Type, g.ProtocolType, g.Assignor = kerr.ErrorForCode(d.ErrorCode), d.State, "consumer", "consumer", d.AssignorName
		for _, m := range d.Members {
			member := Member{ID: m.MemberID, InstanceID: m.InstanceID, ClientID: m.ClientID, Host: m.ClientHost, Subscription: m.SubscribedTopics}
			for _, t := range m.Assignment.TopicPartitions {
				member.assign(t.Topic, t.Partitions)
			}
			g.Members = append(g.Members, member)
		}
	}
	return err
}

func describeShareGroups(ctx context.Context, client kmsg.Requestor, names []string, groups map[string]*Group) error {
	resp, err := (&kmsg.ShareGroupDescribeRequest{GroupIDs: names}).RequestWith(ctx, client)
	for _, d := range valueOf(resp).Groups {
		g := groups[d.GroupID]
		if g == nil {
			continue
		}
		if g.Err = kerr.ErrorForCode(d.ErrorCode); g.Err != nil {
			continue
		}
		g.State, g.Type, g.ProtocolType, g.Assignor = d.GroupState, ShareType, ShareType, d.Assignor
		for _, m := range d.Members {
			member := Member{ID: m.MemberID, ClientID: m.ClientID, Host: m.ClientHost}
			for _, t := range m.Assignment.TopicPartitions {
				member.assign(t.Topic, t.Partitions)
			}
			g.Members = append(g.Members, member)
		}
	}
	return err
}

func fetchCommitted(ctx context.Context, client kmsg.Requestor, names []string, groups map[string]*Group) error {
	req := kmsg.NewPtrOffsetFetchRequest()
	for _, name := range names {
		req.Groups = append(req.Groups, kmsg.OffsetFetchRequestGroup{Group: name, MemberEpoch: -1})
	}
	resp, err := req.RequestWith(ctx, client)
	for _, d := range valueOf(resp).Groups {
		g := groups[d.Group]
		if g == nil {
			continue
		}
		g.Err = kerr.ErrorForCode(d.ErrorCode)
		for _, t := range d.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 && p.Offset >= 0 && t.Topic != "" {
					g.Topics, g.Committed[TopicPartition{t.Topic, p.Partition}] = append(g.Topics, t.Topic), p.Offset
				}
			}
		}
	}
	return err
}

func fetchShareOffsets(ctx context.Context, client kmsg.Requestor, names []string, groups map[string]*Group) error {
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	for _, name := range names {
		req.Groups = append(req.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: name})
	}
	resp, err := req.RequestWith(ctx, client)
	for _, d := range valueOf(resp).Groups {
		g := groups[d.GroupID]
		if g == nil {
			continue
		}
		g.Err = kerr.ErrorForCode(d.ErrorCode)
		for _, t := range d.Topics {
			g.Topics = append(g.Topics, t.Topic)
			for _, p := range t.Partitions {
				key := TopicPartition{t.Topic, p.Partition}
				g.unfinished[key] = Unknown
				if p.ErrorCode == 0 && p.StartOffset >= 0 {
					g.Committed[key], g.unfinished[key] = p.StartOffset, p.Lag
				}
			}
		}
	}
	return err
}
