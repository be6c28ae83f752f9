package kafkaapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/internal/servicekit/api"
)

// GroupPath is the group in a route's path.
type GroupPath struct {
	Group string `path:"group" doc:"The group's ID, percent-encoded."`
}

// Group summarizes a consumer group or a share group.
type Group struct {
	Name         string     `json:"name"`
	State        string     `json:"state" doc:"Kafka's name of the state, such as Stable, Empty or PreparingRebalance."`
	Type         string     `json:"type" doc:"The group protocol: classic, consumer for KIP-848, or share for KIP-932."`
	ProtocolType string     `json:"protocol_type" doc:"consumer for consumers, and share for share consumers; other applications, such as Kafka Connect, have their own."`
	MemberCount  int32      `json:"member_count"`
	Topics       []string   `json:"topics" doc:"The topics that the group is assigned, or has offsets for."`
	Lag          *api.Int64 `json:"lag,omitempty" doc:"The sum of the partitions' lag. Absent if any of them is unknown."`
}

// GroupDetail is a group with its members and offsets.
type GroupDetail struct {
	Group
	Assignor   string           `json:"assignor,omitempty"`
	Members    []GroupMember    `json:"members"`
	Partitions []GroupPartition `json:"partitions"`
}

// GroupMember is a member of a group.
type GroupMember struct {
	ID         string            `json:"id"`
	InstanceID string            `json:"instance_id,omitempty"`
	ClientID   string            `json:"client_id"`
	Host       string            `json:"host"`
	Assignment []TopicPartitions `json:"assignment"`
}

// TopicPartitions names partitions of a topic.
type TopicPartitions struct {
	Topic      string  `json:"topic" minLength:"1" maxLength:"249"`
	Partitions []int32 `json:"partitions,omitempty" doc:"In a request, the default is all partitions."`
}

// GroupPartition is a group's position in a partition.
type GroupPartition struct {
	Topic           string     `json:"topic"`
	Partition       int32      `json:"partition"`
	CommittedOffset *api.Int64 `json:"committed_offset,omitempty" doc:"In a share group, the offset before which all records are finished."`
	StartOffset     *api.Int64 `json:"start_offset,omitempty"`
	EndOffset       *api.Int64 `json:"end_offset,omitempty" doc:"Absent if the partition has no reachable leader."`
	Lag             *api.Int64 `json:"lag,omitempty" doc:"The offsets left to read: from the committed offset, or from the start if that is later or nothing is committed. In a share group, finished records do not count."`
	Member          string     `json:"member,omitempty" doc:"The ID of the member that is assigned the partition."`
	Members         []string   `json:"members,omitempty" doc:"Replaces member in a share group, whose members share partitions."`
}

type listGroupsInput struct {
	api.PageRequest
	Filter string `query:"filter" doc:"Only groups whose names contain this text, in any case."`
	Topic  string `query:"topic" maxLength:"249" doc:"Only groups that read this topic. Their topics and lag then cover only this topic."`
}

func listGroups(ctx context.Context, client *kgo.Client, in *listGroupsInput) (api.Page[Group], error) {
	listed, err := listedGroups(ctx, client, in.Filter)
	if err != nil {
		return api.Page[Group]{}, fmt.Errorf("list groups: %w", err)
	}
	if in.Topic != "" {
		readers, err := groupsOfTopic(ctx, client, slices.Collect(maps.Keys(listed)), in.Topic)
		if err != nil {
			return api.Page[Group]{}, err
		}
		return api.Paginate(in.PageRequest, readers, func(g Group) string { return g.Name })
	}
	page, err := api.Paginate(in.PageRequest, slices.Collect(maps.Keys(listed)), func(name string) string { return name })
	if err != nil {
		return api.Page[Group]{}, err
	}
	out := api.Page[Group]{Items: []Group{}, Next: page.Next, Total: page.Total}
	for names := range slices.Chunk(page.Items, groupsPerRequest) {
		groups := loadGroups(ctx, client, names)
		addLag(ctx, client, groups)
		for _, name := range names {
			g := groups[name].Group
			if l := listed[name]; groups[name].err != nil { // the caller may list more groups than it may describe
				g = Group{Name: name, State: l.GroupState, Type: l.GroupType, ProtocolType: l.ProtocolType, Topics: []string{}}
			}
			out.Items = append(out.Items, g)
		}
	}
	return out, nil
}

// listedGroups returns the groups whose names contain the filter, by name. With an error, it still
// returns the groups of the other coordinators.
func listedGroups(ctx context.Context, client *kgo.Client, filter string) (map[string]kmsg.ListGroupsResponseGroup, error) {
	responses, err := gather[*kmsg.ListGroupsResponse](ctx, client, kmsg.NewPtrListGroupsRequest())
	listed := map[string]kmsg.ListGroupsResponseGroup{} // two brokers can list a group while it moves
	for _, resp := range responses {
		err = cmp.Or(err, kerr.ErrorForCode(resp.ErrorCode))
		for _, g := range resp.Groups {
			if containsFold(g.Group, filter) {
				listed[g.Group] = g
			}
		}
	}
	return listed, err
}

// groupsOfTopic returns those of the groups that read a topic, with their lag in that topic.
func groupsOfTopic(ctx context.Context, client *kgo.Client, names []string, topic string) (readers []Group, err error) {
	for names := range slices.Chunk(names, groupsPerRequest) {
		groups := loadGroups(ctx, client, names)
		for _, g := range groups {
			if g.err != nil && !errors.Is(g.err, kerr.GroupAuthorizationFailed) && !errors.Is(g.err, kerr.GroupIDNotFound) {
				return nil, g.err
			}
			maps.DeleteFunc(g.committed, func(key partitionKey, _ int64) bool { return key.topic != topic })
			maps.DeleteFunc(g.shareLag, func(key partitionKey, _ *api.Int64) bool { return key.topic != topic })
			for i := range g.Members {
				g.Members[i].Assignment = slices.DeleteFunc(g.Members[i].Assignment, func(t TopicPartitions) bool { return t.Topic != topic })
			}
		}
		addLag(ctx, client, groups)
		for _, g := range groups {
			if g.err == nil && len(g.Partitions) > 0 {
				readers = append(readers, g.Group)
			}
		}
	}
	return readers, nil
}

// groupsPerRequest bounds the members and offsets that a list of groups holds at a time.
const groupsPerRequest = 200

func describeGroup(ctx context.Context, client *kgo.Client, in *GroupPath) (GroupDetail, error) {
	groups := loadGroups(ctx, client, []string{in.Group})
	addLag(ctx, client, groups)
	return groups[in.Group].GroupDetail, groups[in.Group].err
}
