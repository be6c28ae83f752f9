package kafkaadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/base/backoff"
)

const (
	// electionTimeout bounds the wait for new replicas to come online, and for the new leaders.
	electionTimeout = 30 * time.Second
	electionPause   = 200 * time.Millisecond
	// forbiddenAttempts lets a partition that forbids unclean elections get a leader by itself, as it may
	// seconds after a node was removed. The refusal advises the user to give up that protection.
	forbiddenAttempts = int(10 * time.Second / electionPause)
	// uncleanElection is the election type that accepts a replica outside the ISR (KIP-460).
	uncleanElection = 1
)

// Leaderless is a partition without a leader.
type Leaderless struct {
	Topic     string
	Partition int32
	Replicas  []int32
	// Lost means that no replica is online. Replacements are then the brokers on which the partition
	// can be recreated empty, if there are any.
	Lost         bool
	Replacements []int32
	// Leader is -1, except in the result of [Recover].
	Leader int32
}

// Recoverable reports whether the partition can get a leader, given whether it may become empty.
func (p Leaderless) Recoverable(empty bool) bool {
	return !p.Lost || (empty && len(p.Replacements) > 0)
}

// Metadata returns the metadata of the named topics, or of all topics if there are no names.
func Metadata(ctx context.Context, client kmsg.Requestor, names ...string) (*kmsg.MetadataResponse, error) {
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	cluster, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, fmt.Errorf("describe topics: %w", err)
	}
	return cluster, nil
}

// PlanRecovery returns the leaderless partitions, by topic and number.
func PlanRecovery(cluster *kmsg.MetadataResponse) (plan []Leaderless) {
	var online []int32
	for _, b := range cluster.Brokers {
		online = append(online, b.NodeID)
	}
	slices.Sort(online)
	for _, t := range cluster.Topics {
		for _, p := range t.Partitions {
			if p.Leader >= 0 {
				continue
			}
			l := Leaderless{Topic: valueOf(t.Topic), Partition: p.Partition, Replicas: p.Replicas, Leader: -1}
			isOnline := func(id int32) bool { return slices.Contains(online, id) && !slices.Contains(p.OfflineReplicas, id) }
			if !slices.ContainsFunc(p.Replicas, isOnline) {
				l.Lost, l.Replacements = true, replacements(l, online)
			}
			plan = append(plan, l)
		}
	}
	slices.SortFunc(plan, func(a, b Leaderless) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return plan
}

// replacements chooses new replicas. It keeps the replication factor if there are enough brokers.
func replacements(p Leaderless, online []int32) []int32 {
	others := slices.DeleteFunc(slices.Clone(online), func(id int32) bool { return slices.Contains(p.Replicas, id) })
	if len(others) == 0 {
		return nil
	}
	first := int(p.Partition) % len(others)
	return slices.Concat(others[first:], others[:first])[:min(len(p.Replicas), len(others))]
}

// Recover forces an unclean leader election for the recoverable partitions of a plan, which loses
// the records that only offline replicas have. It returns the partitions that got a leader, also
// with an error.
func Recover(ctx context.Context, client kmsg.Requestor, plan []Leaderless, empty bool) ([]Leaderless, error) {
	wanted := slices.DeleteFunc(slices.Clone(plan), func(p Leaderless) bool { return !p.Recoverable(empty) })
	moves := map[string][]ReplicaChange{}
	for _, p := range wanted {
		if p.Lost {
			moves[p.Topic] = append(moves[p.Topic], ReplicaChange{p.Partition, p.Replicas, p.Replacements})
		}
	}
	for topic, changes := range moves {
		if err := Reassign(ctx, client, topic, changes, electionTimeout); err != nil {
			return nil, err
		}
	}
	return electUnclean(ctx, client, wanted)
}

// electUnclean retries unclean elections until the metadata shows a leader for each partition,
// because a new replica takes a moment to come online.
func electUnclean(ctx context.Context, client kmsg.Requestor, wanted []Leaderless) (elected []Leaderless, _ error) {
	ctx, cancel := context.WithTimeout(ctx, electionTimeout)
	defer cancel()
	for attempt := 0; len(wanted) > 0; attempt++ {
		err := requestElections(ctx, client, wanted)
		mayPass := errors.Is(err, kerr.PolicyViolation) && attempt < forbiddenAttempts
		if err != nil && !mayPass {
			return elected, err
		}
		backoff.Sleep(ctx, electionPause)
		cluster, err := Metadata(ctx, client)
		if err != nil {
			return elected, fmt.Errorf("%s still without a leader: %w", partitionNames(wanted), err)
		}
		var waiting []Leaderless
		for _, p := range wanted {
			p.Leader = leaderIn(cluster, p)
			if p.Leader >= 0 {
				elected = append(elected, p)
			} else {
				waiting = append(waiting, p)
			}
		}
		wanted = waiting
	}
	return elected, nil
}

// requestElections sends one request, and ignores retriable errors of partitions.
func requestElections(ctx context.Context, client kmsg.Requestor, wanted []Leaderless) error {
	req := kmsg.NewPtrElectLeadersRequest()
	req.ElectionType = uncleanElection
	for i, p := range wanted {
		if i == 0 || p.Topic != wanted[i-1].Topic {
			req.Topics = append(req.Topics, kmsg.ElectLeadersRequestTopic{Topic: p.Topic})
		}
		last := &req.Topics[len(req.Topics)-1]
		last.Partitions = append(last.Partitions, p.Partition)
	}
	resp, err := req.RequestWith(ctx, client)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return fmt.Errorf("elect leaders for %s: %w", partitionNames(wanted), err)
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := ResponseError(p.ErrorCode, p.ErrorMessage); err != nil && !kerr.IsRetriable(err) {
				return fmt.Errorf("elect a leader for %s-%d: %w", t.Topic, p.Partition, err)
			}
		}
	}
	return nil
}

func leaderIn(cluster *kmsg.MetadataResponse, of Leaderless) int32 {
	for _, t := range cluster.Topics {
		if valueOf(t.Topic) != of.Topic {
			continue
		}
		for _, p := range t.Partitions {
			if p.Partition == of.Partition {
				return p.Leader
			}
		}
	}
	return -1
}

// partitionNames names the first partition of a non-empty list and counts the others.
func partitionNames(list []Leaderless) string {
	name := fmt.Sprintf("%s-%d", list[0].Topic, list[0].Partition)
	if len(list) > 1 {
		name += fmt.Sprintf(" and %d more", len(list)-1)
	}
	return name
}
