package kafkaapi

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sort"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/internal/servicekit/api"
)

// loadedGroup is what the coordinator has reported about a group.
type loadedGroup struct {
	GroupDetail
	committed map[partitionKey]int64
	shareLag  map[partitionKey]*api.Int64 // of each partition of a share group; nil if unknown
	err       error                       // wraps kerr.GroupIDNotFound if the group does not exist
}

// loadGroups returns the members and committed offsets of each group.
func loadGroups(ctx context.Context, client *kgo.Client, names []string) map[string]*loadedGroup {
	groups := make(map[string]*loadedGroup, len(names))
	for _, name := range names {
		groups[name] = &loadedGroup{GroupDetail: GroupDetail{Group: Group{Name: name}, Members: []GroupMember{}}}
	}
	// Each step leaves an error on the groups that it asked about and got no answer for.
	step := func(ask func(context.Context, *kgo.Client, []string, map[string]*loadedGroup) error, wanted func(*loadedGroup) bool) {
		asked := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !wanted(groups[name]) })
		if len(asked) == 0 {
			return
		}
		for _, name := range asked {
			groups[name].err = kerr.CoordinatorNotAvailable
		}
		err := ask(ctx, client, asked, groups)
		for _, name := range asked {
			if g := groups[name]; err != nil && g.err == kerr.CoordinatorNotAvailable {
				g.err = err
			}
		}
	}
	step(describeClassicGroups, func(*loadedGroup) bool { return true })
	step(describeConsumerGroups, func(g *loadedGroup) bool { return g.err == kerr.GroupIDNotFound })
	step(describeShareGroups, func(g *loadedGroup) bool { return g.err == kerr.GroupIDNotFound })
	step(fetchCommitted, func(g *loadedGroup) bool { return g.err == nil && g.Type != shareType })
	step(fetchShareOffsets, func(g *loadedGroup) bool { return g.err == nil && g.Type == shareType })
	for name, g := range groups {
		if g.err == kerr.GroupIDNotFound {
			g.err = &brokerError{fmt.Sprintf("group %q does not exist", name), g.err}
		} else if g.err != nil {
			g.err = fmt.Errorf("describe group %q: %w", name, g.err)
		}
		sort.Slice(g.Members, func(i, j int) bool { return g.Members[i].ID < g.Members[j].ID })
		g.MemberCount = int32(len(g.Members))
	}
	return groups
}

func describeClassicGroups(ctx context.Context, client *kgo.Client, names []string, groups map[string]*loadedGroup) error {
	responses, err := gather[*kmsg.DescribeGroupsResponse](ctx, client, &kmsg.DescribeGroupsRequest{Groups: names})
	for _, resp := range responses {
		for _, d := range resp.Groups {
			g := groups[d.Group]
			if g == nil {
				continue
			}
			if g.err = kerr.ErrorForCode(d.ErrorCode); g.err == nil && d.State == "Dead" {
				g.err = kerr.GroupIDNotFound
			}
			g.State, g.Type, g.ProtocolType, g.Assignor = d.State, "classic", d.ProtocolType, d.Protocol
			for _, m := range d.Members {
				member := GroupMember{m.MemberID, valueOf(m.InstanceID), m.ClientID, m.ClientHost, []TopicPartitions{}}
				var assigned kmsg.ConsumerMemberAssignment
				if d.ProtocolType == "consumer" && assigned.ReadFrom(m.MemberAssignment) == nil {
					for _, t := range assigned.Topics {
						member.Assignment = append(member.Assignment, TopicPartitions{t.Topic, slices.Sorted(slices.Values(t.Partitions))})
					}
				}
				g.Members = append(g.Members, member)
			}
		}
	}
	return err
}

func describeConsumerGroups(ctx context.Context, client *kgo.Client, names []string, groups map[string]*loadedGroup) error {
	responses, err := gather[*kmsg.ConsumerGroupDescribeResponse](ctx, client, &kmsg.ConsumerGroupDescribeRequest{Groups: names})
	for _, resp := range responses {
		for _, d := range resp.Groups {
			g := groups[d.Group]
			if g == nil {
				continue
			}
			g.err = kerr.ErrorForCode(d.ErrorCode)
			g.State, g.Type, g.ProtocolType, g.Assignor = d.State, "consumer", "consumer", d.AssignorName
			for _, m := range d.Members {
				member := GroupMember{m.MemberID, valueOf(m.InstanceID), m.ClientID, m.ClientHost, []TopicPartitions{}}
				for _, t := range m.Assignment.TopicPartitions {
					member.Assignment = append(member.Assignment, TopicPartitions{t.Topic, slices.Sorted(slices.Values(t.Partitions))})
				}
				g.Members = append(g.Members, member)
			}
		}
	}
	return err
}

func fetchCommitted(ctx context.Context, client *kgo.Client, names []string, groups map[string]*loadedGroup) error {
	req := kmsg.NewPtrOffsetFetchRequest()
	for _, name := range names {
		req.Groups = append(req.Groups, kmsg.OffsetFetchRequestGroup{Group: name, MemberEpoch: -1})
	}
	responses, err := gather[*kmsg.OffsetFetchResponse](ctx, client, req)
	for _, resp := range responses {
		for _, d := range resp.Groups {
			g := groups[d.Group]
			if g == nil {
				continue
			}
			g.err, g.committed = kerr.ErrorForCode(d.ErrorCode), map[partitionKey]int64{}
			for _, t := range d.Topics {
				for _, p := range t.Partitions {
					if p.ErrorCode == 0 && p.Offset >= 0 && t.Topic != "" {
						g.committed[partitionKey{t.Topic, p.Partition}] = p.Offset
					}
				}
			}
		}
	}
	return err
}

// addLag sets the partitions, topics and lag of the groups.
func addLag(ctx context.Context, client *kgo.Client, groups map[string]*loadedGroup) {
	partitions := map[string][]int32{}
	for _, g := range groups {
		g.listPartitions()
		for _, p := range g.Partitions {
			partitions[p.Topic] = append(partitions[p.Topic], p.Partition)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, optionalTime)
	defer cancel()
	var starts map[partitionKey]int64
	var wg sync.WaitGroup
	wg.Go(func() { starts = knownOffsets(ctx, client, partitions, earliest) })
	ends := knownOffsets(ctx, client, partitions, latest)
	wg.Wait()
	for _, g := range groups {
		g.setLag(starts, ends)
	}
}

// listPartitions lists the partitions that are assigned to a member, or have a committed offset.
func (g *loadedGroup) listPartitions() {
	owners := map[partitionKey][]string{}
	for key := range g.committed {
		owners[key] = nil
	}
	for key := range g.shareLag {
		owners[key] = nil
	}
	for _, m := range g.Members {
		for _, t := range m.Assignment {
			for _, p := range t.Partitions {
				key := partitionKey{t.Topic, p}
				owners[key] = append(owners[key], m.ID)
			}
		}
	}
	g.Partitions, g.Topics = []GroupPartition{}, []string{}
	for _, key := range slices.SortedFunc(maps.Keys(owners), comparePartitions) {
		p := GroupPartition{Topic: key.topic, Partition: key.partition, CommittedOffset: optional(g.committed, key)}
		if members := owners[key]; g.Type == shareType {
			p.Members = members
		} else if len(members) > 0 {
			p.Member = members[len(members)-1]
		}
		g.Partitions = append(g.Partitions, p)
		g.Topics = append(g.Topics, key.topic)
	}
	g.Topics = slices.Compact(g.Topics)
}

func (g *loadedGroup) setLag(starts, ends map[partitionKey]int64) {
	total, complete := api.Int64(0), true
	for i := range g.Partitions {
		p := &g.Partitions[i]
		key := partitionKey{p.Topic, p.Partition}
		p.StartOffset, p.EndOffset = optional(starts, key), optional(ends, key)
		if p.StartOffset == nil || p.EndOffset == nil || g.Type == shareType && g.shareLag[key] == nil {
			complete = false
			continue
		}
		p.Lag = new(max(*p.EndOffset-max(*p.StartOffset, valueOf(p.CommittedOffset)), 0))
		if g.Type == shareType {
			*p.Lag = min(*p.Lag, *g.shareLag[key]) // the broker may still count records that retention has deleted
		}
		total += *p.Lag
	}
	if complete {
		g.Lag = &total
	}
}

func comparePartitions(a, b partitionKey) int {
	return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition))
}
