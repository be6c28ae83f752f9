package fleet

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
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
	History
	id  [16]byte
	end int64
}

// Read returns the histories of those of the named sites that exist, or of all if none is named, in
// the order of their names. The caller must not modify them. A failure that affects only some sites
// is in their History.Err.
func (r *Reader) Read(ctx context.Context, c Client, sites []string) ([]History, error) {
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
	histories := make([]History, 0, len(r.topics))
	for _, site := range slices.Sorted(maps.Keys(r.topics)) {
		histories = append(histories, r.topics[site].History)
	}
	return histories, ctx.Err()
}

// discover updates the set of topics, and returns those that have a leader.
func (r *Reader) discover(ctx context.Context, client kmsg.Requestor, sites []string) (map[int32][]*topic, error) {
	request := kmsg.NewPtrMetadataRequest()
	for _, site := range sites {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: new(TopicPrefix + site)})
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
		site, ok := SiteOf(*described.Topic)
		if !ok || r.topics[site] != nil {
			continue
		}
		t := known[site]
		if t == nil || t.id != described.TopicID {
			t = &topic{History: History{Site: site}, id: described.TopicID}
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

// catchUp reads topics to their ends. It terminates, because each lacks at most entriesMax offsets.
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
	request, latest := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopicPartition()
	request.ReplicaID, latest.Timestamp = -1, -1
	for _, t := range topics {
		request.Topics = append(request.Topics, kmsg.ListOffsetsRequestTopic{Topic: TopicPrefix + t.Site, Partitions: []kmsg.ListOffsetsRequestTopicPartition{latest}})
	}
	response, err := request.RequestWith(ctx, leader)
	if err != nil {
		return err
	}
	fail(topics, errOmitted)
	for _, listed := range response.Topics {
		t := find(topics, listed.Topic, [16]byte{})
		if t == nil || len(listed.Partitions) != 1 {
			continue
		}
		if t.Err = kerr.ErrorForCode(listed.Partitions[0].ErrorCode); t.Err != nil {
			continue
		}
		if t.end = max(listed.Partitions[0].Offset, 0); t.end < t.Next { // the log was truncated
			t.History = History{Site: t.Site}
		}
		t.Next = max(t.Next, t.end-entriesMax)
	}
	return nil
}

// fetch sends one request, and reports whether any topic has advanced or failed.
func fetch(ctx context.Context, leader kmsg.Requestor, topics []*topic) (advanced bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	request := kmsg.NewPtrFetchRequest()
	request.ReplicaID, request.SessionEpoch, request.MaxBytes = -1, -1, fetchBytesMax
	for _, t := range topics {
		p := kmsg.NewFetchRequestTopicPartition()
		p.FetchOffset, p.PartitionMaxBytes = t.Next, entriesMax*batchBytesMax
		request.Topics = append(request.Topics, kmsg.FetchRequestTopic{Topic: TopicPrefix + t.Site, TopicID: t.id, Partitions: []kmsg.FetchRequestTopicPartition{p}})
	}
	response, err := request.RequestWith(ctx, leader)
	if err != nil {
		return false, err
	}
	for _, fetched := range response.Topics {
		t := find(topics, fetched.Topic, fetched.TopicID)
		if t == nil || len(fetched.Partitions) != 1 {
			continue
		}
		before := t.Next
		switch p := &fetched.Partitions[0]; p.ErrorCode {
		case 0:
			t.Err = t.addBatches(p.RecordBatches)
		case kerr.OffsetOutOfRange.Code: // deleted; Kafka does not say where the log starts
			t.Next++
		default:
			t.Err = kerr.ErrorForCode(p.ErrorCode)
		}
		advanced = advanced || t.Next > before || t.Err != nil
	}
	return advanced, kerr.ErrorForCode(response.ErrorCode)
}

// find returns the topic that a response identifies by its name, or else by its ID.
func find(topics []*topic, name string, id [16]byte) *topic {
	site, named := SiteOf(name)
	for _, t := range topics {
		if named && t.Site == site || name == "" && t.id == id {
			return t
		}
	}
	return nil
}
