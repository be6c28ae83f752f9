package broker

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/api/kafkaadmin"
	"cairn/engine/broker/catalog"
	"cairn/engine/broker/group"
	"cairn/engine/broker/internal/share"
	"cairn/engine/broker/internal/sharegroup"
	"cairn/engine/broker/replica"
	"cairn/platform/observe"
)

// openMetrics registers the metrics that count ISR changes and leader elections. Gauges are
// computed on each scrape, by WriteMetrics.
func (b *Broker) openMetrics() {
	m, self := b.deps.Observer.Metrics, b.cfg.ID
	shrinks, expands := m.Counter("cairn_isr_shrinks_total"), m.Counter("cairn_isr_expands_total")
	elections, unclean := m.Counter("cairn_leader_elections_total"), m.Counter("cairn_unclean_leader_elections_total")
	l := leaderless{since: map[partitionKey]time.Duration{}, took: m.Histogram("cairn_partition_leaderless_seconds")}
	b.catalog.OnChange(func(before, after *catalog.Snapshot) {
		moves := catalog.MovesOf(before, after, self)
		shrinks.Add(moves.InSyncShrinks)
		expands.Add(moves.InSyncExpands)
		elections.Add(moves.Elections)
		unclean.Add(moves.UncleanElections)
		l.follow(before, after, b.deps.Clock.Now().Mono)
	})
}

// leaderless measures how long partitions have no usable leader. An interval starts when this
// node's metadata shows that a partition has no leader, or that its leader is offline. Only the
// goroutine that applies raft entries uses this type.
type leaderless struct {
	since map[partitionKey]time.Duration
	took  *observe.Histogram
}

type partitionKey struct {
	topic     catalog.UUID
	partition int
}

func (l *leaderless) follow(before, after *catalog.Snapshot, now time.Duration) {
	if !catalog.SameBrokers(before, after) {
		for t := range after.Topics() {
			for i, p := range t.Partitions {
				if p.HasState && p.Leader >= 0 && after.LeaderOf(p) == catalog.NoLeader {
					l.begin(partitionKey{t.ID, i}, now)
				}
			}
		}
	}
	catalog.Diff(before, after, func(was, is *catalog.Topic) {
		if is == nil {
			for i := range was.Partitions {
				delete(l.since, partitionKey{was.ID, i})
			}
			return
		}
		for i, p := range is.Partitions {
			at, waits := l.since[partitionKey{is.ID, i}]
			switch led := after.LeaderOf(p) != catalog.NoLeader; {
			case led && waits:
				l.took.Observe((now - at).Seconds())
				delete(l.since, partitionKey{is.ID, i})
			case !led && p.HasState:
				l.begin(partitionKey{is.ID, i}, now)
			}
		}
	})
}

func (l *leaderless) begin(key partitionKey, now time.Duration) {
	if _, ok := l.since[key]; !ok {
		l.since[key] = now
	}
}

// metricsTime is the timeout for collecting metrics from coordinators, replicas or other brokers.
const metricsTime = 2 * time.Second

// WriteMetrics writes the broker's current metrics in the Prometheus text format.
func (b *Broker) WriteMetrics(ctx context.Context, out io.Writer) {
	w := &strings.Builder{}
	s := b.catalog.Current()
	h := s.Health(b.cfg.ID)
	controller := 0
	if s.ControllerID == b.cfg.ID && s.Broker(b.cfg.ID) != nil {
		controller = 1
	}
	for _, g := range []struct {
		name  string
		value int
	}{
		{"cairn_active_controller", controller}, {"cairn_brokers", h.Brokers}, {"cairn_topics", h.Topics}, {"cairn_partitions", h.Partitions},
		{"cairn_replicas", h.Replicas}, {"cairn_leaders", h.Leaders}, {"cairn_offline_replicas", h.OfflineReplicas},
		{"cairn_under_replicated_partitions", h.UnderReplicated}, {"cairn_under_min_isr_partitions", h.UnderMinInSync},
		{"cairn_at_min_isr_partitions", h.AtMinInSync}, {"cairn_offline_partitions", h.OfflinePartitions},
		{"cairn_not_preferred_leaders", h.NotPreferred}, {"cairn_reassigning_partitions", h.Reassigning},
		{"cairn_late_transaction_partitions", len(b.LateTransactions())},
	} {
		fmt.Fprintf(w, "%s %d\n", g.name, g.value)
	}
	for _, u := range b.Unkept() {
		fmt.Fprintf(w, "%s 1\n", observe.Series("cairn_setting_without_effect", "setting", u.Name))
	}
	b.writeTopics(w)
	b.writeGroups(ctx, w)
	_, _ = io.WriteString(out, w.String()) // an error means that the client has disconnected @2000
}

// writeTopics writes the traffic and lag metrics of this node's replicas, one series per topic.
func (b *Broker) writeTopics(w *strings.Builder) {
	sums := map[string]replica.Counts{}
	b.topics.All(func(r *replica.Replica) {
		c, sum := r.Counts(), sums[r.TopicPartition().Topic]
		sum.AppendedBytes += c.AppendedBytes
		sum.AppendedRecords += c.AppendedRecords
		sum.ReadBytes += c.ReadBytes
		sum.Lag = max(sum.Lag, c.Lag)
		sums[r.TopicPartition().Topic] = sum
	})
	names := slices.Sorted(maps.Keys(sums))
	for _, series := range []struct {
		name string
		of   func(replica.Counts) int64
	}{
		{"cairn_topic_received_bytes_total", func(c replica.Counts) int64 { return c.AppendedBytes }},
		{"cairn_topic_received_records_total", func(c replica.Counts) int64 { return c.AppendedRecords }},
		{"cairn_topic_sent_bytes_total", func(c replica.Counts) int64 { return c.ReadBytes }},
		{"cairn_topic_replica_lag_records_max", func(c replica.Counts) int64 { return c.Lag }},
	} {
		for _, name := range names {
			fmt.Fprintf(w, "%s %d\n", observe.Series(series.name, "topic", name), series.of(sums[name]))
		}
	}
}

// writeGroups writes the lag of the groups that this node coordinates, for the partitions of which it
// has a replica.
func (b *Broker) writeGroups(ctx context.Context, w *strings.Builder) {
	ctx, cancel := context.WithTimeout(ctx, metricsTime)
	defer cancel()
	listed := make(chan []group.Listed, 1)
	b.coordinators.Groups.List(ctx, nil, func(l []group.Listed, _ *kerr.Error) { listed <- l })
	var deleted strings.Builder // the series of one metric must be adjacent
	for some := range slices.Chunk(receive(ctx, listed), groupsAtOnce) {
		answers := make([][]chan group.Answer, len(some))
		for i, g := range some {
			for _, q := range lagRequests(g) {
				answered := make(chan group.Answer, 1)
				answers[i] = append(answers[i], answered)
				b.coordinators.Groups.Ask(ctx, q, func(a group.Answer) { answered <- a })
			}
		}
		for i, g := range some {
			p := progress{b.catalog.Current(), map[string]map[int32]int64{}, map[group.Partition]share.State{}}
			complete := true
			for _, answered := range answers[i] {
				complete = complete && p.add(receive(ctx, answered))
			}
			if complete {
				b.writeGroup(w, &deleted, g, p)
			}
		}
	}
	w.WriteString(deleted.String())
}

// groupsAtOnce is how many groups are queried for their offsets concurrently. Querying thousands of
// groups one at a time would exceed metricsTime on a busy node.
const groupsAtOnce = 128

// receive returns the zero value if the context ends first.
func receive[T any](ctx context.Context, c <-chan T) (v T) {
	select {
	case v = <-c:
	case <-ctx.Done():
	}
	return v
}

// lagRequests returns the requests for a group's offsets, and for its members' topics.
func lagRequests(g group.Listed) []group.Request {
	to := group.To(g.Group)
	offsets := &group.FetchOffsets{Target: to, All: true}
	switch {
	case g.Share:
		return []group.Request{&sharegroup.ReadOffsets{Target: to}}
	case g.State == group.Empty.String() || (!g.Served && g.ProtocolType != "consumer"):
		return []group.Request{offsets}
	case g.Served:
		return []group.Request{offsets, &group.DescribeServed{Target: to}}
	}
	return []group.Request{offsets, &group.Describe{Target: to}}
}

// progress is what a coordinator has reported about a group.
type progress struct {
	metadata  *catalog.Snapshot
	committed map[string]map[int32]int64 // has an entry for each topic that the group reads
	states    map[group.Partition]share.State
}

// add returns false if the answer is missing.
func (p progress) add(answer group.Answer) bool {
	var topics []string
	switch a := answer.(type) {
	case *group.FetchAnswer:
		for _, t := range a.Topics {
			for _, o := range t.Partitions {
				if o.Offset >= 0 {
					p.offsetsIn(t.Topic)[o.Partition] = o.Offset
				}
			}
		}
		return a.Err == nil
	case *sharegroup.Answer:
		for _, o := range a.Offsets {
			if t := p.metadata.TopicByID(o.Topic); t != nil && o.State != nil {
				p.offsetsIn(t.Name)[o.Number], _ = o.State.Start() // stored states have been validated
				p.states[o.Partition] = o.State
			}
		}
	case *group.DescribeAnswer:
		for _, m := range a.Members {
			var member kafkaadmin.Member
			member.ReadClassic(m.Metadata, m.Assignment)
			topics = append(topics, member.Topics()...)
		}
	case *group.ServedAnswer:
		for _, m := range a.Members {
			topics = append(topics, m.Topics...)
			for _, assigned := range m.Has {
				topics = append(topics, assigned.Name)
			}
		}
	}
	for _, topic := range topics {
		p.offsetsIn(topic)
	}
	return answer != nil
}

func (p progress) offsetsIn(topic string) map[int32]int64 {
	if p.committed[topic] == nil {
		p.committed[topic] = map[int32]int64{}
	}
	return p.committed[topic]
}

func (b *Broker) writeGroup(lags, deleted *strings.Builder, g group.Listed, p progress) {
	for _, name := range slices.Sorted(maps.Keys(p.committed)) {
		t := p.metadata.Topic(name)
		if t == nil || t.Deleting {
			continue
		}
		for number := range int32(len(t.Partitions)) {
			r, err := b.topics.Lookup(name, number)
			offset, committed := p.committed[name][number]
			if err != nil || r == nil || (g.Share && !committed) {
				continue
			}
			v := r.View()
			at := kafkaadmin.Position{Committed: offset, Start: v.Start, End: v.HighWatermark, Share: g.Share}
			if !committed {
				at.Committed = kafkaadmin.Unknown
			}
			if p.metadata.LeaderOf(t.Partitions[number]) != b.cfg.ID {
				at.Start = v.SharedStart() // the leader may have what this replica has deleted for space
			}
			if g.Share {
				at.Unfinished = p.states[group.Partition{Topic: t.ID, Number: number}].Lag(at.Start, at.End)
			}
			labels := []string{"group", g.Group, "topic", name, "partition", strconv.Itoa(int(number))}
			fmt.Fprintf(lags, "%s %d\n", observe.Series("cairn_group_lag_records", labels...), at.Lag())
			fmt.Fprintf(deleted, "%s %d\n", observe.Series("cairn_group_deleted_unread_records", labels...), at.DeletedUnread())
		}
	}
}
