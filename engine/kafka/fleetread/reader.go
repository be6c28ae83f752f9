// Package fleetread reads the reports of a fleet's sites from the centre, which may be any Kafka
// cluster. Package fleet defines the reports. This package starts no goroutine.
package fleetread

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/api/fleet"
	"cairn/engine/kafka/kafkaread"
)

const (
	// topicsPerRequest bounds the memory of a response.
	topicsPerRequest = 100
	fetchBytesMax    = 1 << 20
	requestTimeout   = 10 * time.Second
)

var errOmitted = errors.New("the broker's response omits its records; a quota may be exceeded")

// Client reaches the centre. With a kgo.Client, these are the client itself and its method Broker.
type Client struct {
	Any    kmsg.Requestor
	Broker func(id int32) kmsg.Requestor
}

// Reader reads the ends of the sites' topics, and remembers them, so that the next call fetches only
// new reports. Its zero value is ready. It is not safe for concurrent use.
type Reader struct{ topics map[string]*topic }

type topic struct {
	fleet.History
	id  [16]byte
	end int64
}

func (t *topic) partition() kafkaread.Partition {
	return kafkaread.Partition{Topic: fleet.TopicPrefix + t.Site, TopicID: t.id, LeaderEpoch: -1}
}

// Read returns the histories of those of the named sites that exist, or of all if none is named, in
// the order of their names. The caller must not modify them. A failure that affects only some sites
// is in their fleet.History.Err.
func (r *Reader) Read(ctx context.Context, c Client, sites []string) ([]fleet.History, error) {
	byLeader, err := r.discover(ctx, c.Any, sites)
	if err != nil {
		return nil, fmt.Errorf("list the sites' topics: %w", err)
	}
	for leader, led := range byLeader {
		var failure error // after one timeout, the broker's other topics do not wait for another
		for topics := range slices.Chunk(led, topicsPerRequest) {
			if failure == nil {
				failure = catchUp(ctx, c.Broker(leader), topics)
			}
			if failure != nil {
				fail(topics, failure)
			}
		}
	}
	histories := make([]fleet.History, 0, len(r.topics))
	for _, site := range slices.Sorted(maps.Keys(r.topics)) {
		histories = append(histories, r.topics[site].History)
	}
	return histories, ctx.Err()
}

// discover updates the set of topics, and returns those that have a leader.
func (r *Reader) discover(ctx context.Context, client kmsg.Requestor, sites []string) (map[int32][]*topic, error) {
	request := kmsg.NewPtrMetadataRequest()
	for _, site := range sites {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: new(fleet.TopicPrefix + site)})
	}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	known, byLeader := r.topics, map[int32][]*topic{}
	r.topics = make(map[string]*topic, len(known))
	for _, described := range response.Topics {
		if described.Topic == nil || described.ErrorCode == kerr.UnknownTopicOrPartition.Code {
			continue
		}
		site, ok := fleet.SiteOf(*described.Topic)
		if !ok || r.topics[site] != nil {
			continue
		}
		t := known[site]
		if t == nil || t.id != described.TopicID {
			t = &topic{History: fleet.History{Site: site}, id: described.TopicID}
		}
		r.topics[site], t.Err = t, kerr.ErrorForCode(described.ErrorCode)
		i := slices.IndexFunc(described.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Partition == 0 && p.Leader >= 0 })
		switch {
		case t.Err != nil:
		case i < 0:
			t.Err = kerr.LeaderNotAvailable
		default:
			leader := described.Partitions[i].Leader
			byLeader[leader] = append(byLeader[leader], t)
		}
	}
	return byLeader, nil
}

func fail(topics []*topic, err error) {
	for _, t := range topics {
		t.Err = err
	}
}

// catchUp reads topics to their ends. It terminates, because each lacks at most fleet.EntriesMax
// offsets.
func catchUp(ctx context.Context, leader kmsg.Requestor, topics []*topic) error {
	err := listEnds(ctx, leader, topics)
	for behind, advanced := slices.Clone(topics), true; err == nil; advanced, err = fetch(ctx, leader, behind) {
		behind = slices.DeleteFunc(behind, func(t *topic) bool { return t.Err != nil || t.Next >= t.end })
		if len(behind) == 0 || !advanced {
			fail(behind, errOmitted)
			break
		}
	}
	return err
}

func listEnds(ctx context.Context, leader kmsg.Requestor, topics []*topic) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	partitions := make([]kafkaread.Partition, len(topics))
	for i, t := range topics {
		partitions[i] = t.partition()
	}
	ends, err := kafkaread.ListOffsets(ctx, leader, partitions, kafkaread.Query{Timestamp: kafkaread.Latest})
	for i, t := range topics {
		if t.Err = ends[i].Err; t.Err != nil {
			continue
		}
		if t.end = ends[i].Offset; t.end < t.Next { // the log was truncated
			t.History = fleet.History{Site: t.Site}
		}
		t.Next = max(t.Next, t.end-fleet.EntriesMax)
	}
	return err
}

// fetch sends one request, and reports whether any topic has advanced or failed.
func fetch(ctx context.Context, leader kmsg.Requestor, topics []*topic) (advanced bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	reads := make([]kafkaread.Read, len(topics))
	for i, t := range topics {
		reads[i] = kafkaread.Read{Partition: t.partition(), From: t.Next, End: t.end, BytesMax: fleet.EntriesMax * fleet.BatchBytesMax}
	}
	chunks, err := kafkaread.Fetch(ctx, leader, reads, fetchBytesMax, false)
	for i, c := range chunks {
		if errors.Is(c.Err, kafkaread.ErrNoRecords) {
			continue // other topics may have filled the response
		}
		t := topics[i]
		t.Err, advanced = cmp.Or(c.Err, t.AddBatches(c.RecordBatches)), true
		if t.Err == nil {
			t.Next = max(t.Next, c.Next)
		}
	}
	return advanced, err
}
