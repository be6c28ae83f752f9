package fleet

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/cmd/cairn/command/fleet/fleetdir"
	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/kafkaread"
	"cairn/engine/kafka/retry"
)

const fetchBytesMax = 4 << 20

// contents is what the centre holds for the owner.
type contents struct {
	clusterID string
	// sites has those with a topic for reports.
	sites map[string]bool
	// records is nil if the owner may not read them.
	records fleetdir.Records
	// held has the header of the newest order of each kind, for each site whose orders the owner may read.
	// Like a report, a header is only the centre's claim.
	held map[string]map[string]order.Header
}

// contents reads the owner's records, and the orders of the given sites.
func (c centre) contents(ctx context.Context, sites []string) (all contents, _ error) {
	ctx, cancel := context.WithTimeout(ctx, 5*requestTimeout)
	defer cancel()
	err := retry.For(requestTimeout/2)(ctx, func() error {
		all = contents{sites: map[string]bool{}, records: fleetdir.Records{}, held: map[string]map[string]order.Header{}}
		for _, site := range sites {
			all.held[site] = map[string]order.Header{}
		}
		byLeader, err := all.discover(ctx, c.kafka)
		for leader, partitions := range byLeader {
			if err == nil {
				err = all.read(ctx, c.kafka.Broker(int(leader)), partitions)
			}
		}
		return err
	})
	if err != nil {
		return contents{}, failed("read the orders at the centre", err)
	}
	return all, nil
}

func (c *contents) discover(ctx context.Context, kafka kmsg.Requestor) (map[int32][]kafkaread.Partition, error) {
	response, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, kafka)
	if err != nil {
		return nil, err
	}
	c.clusterID = *cmp.Or(response.ClusterID, new(string))
	byLeader, visible := map[int32][]kafkaread.Partition{}, false
	for _, t := range response.Topics {
		name := *cmp.Or(t.Topic, new(string))
		if site, ok := fleet.SiteOf(name); ok {
			c.sites[site] = true
		}
		site, isOrders := strings.CutPrefix(name, order.TopicPrefix)
		visible = visible || isOrders
		if !isOrders || (c.held[site] == nil && name != order.SitesTopic) {
			continue
		}
		i := slices.IndexFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Partition == 0 && p.Leader >= 0 })
		if i < 0 {
			return nil, fmt.Errorf("%s: %w", name, kerr.LeaderNotAvailable)
		}
		leader := t.Partitions[i].Leader
		byLeader[leader] = append(byLeader[leader], kafkaread.Partition{Topic: name, TopicID: t.TopicID, LeaderEpoch: -1})
	}
	if !visible {
		clear(c.held)
	}
	return byLeader, nil
}

func (c *contents) read(ctx context.Context, leader kmsg.Requestor, partitions []kafkaread.Partition) error {
	ends, _ := kafkaread.ListOffsets(ctx, leader, partitions, kafkaread.Query{Timestamp: kafkaread.Latest}) // each end has the error
	var reads []kafkaread.Read
	for i, end := range ends {
		if end.Err != nil {
			return end.Err
		}
		if end.Offset > 0 {
			reads = append(reads, kafkaread.Read{Partition: partitions[i], End: end.Offset, BytesMax: fetchBytesMax})
		}
	}
	for len(reads) > 0 {
		chunks, err := kafkaread.Fetch(ctx, leader, reads, fetchBytesMax, false)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(chunks, func(c kafkaread.Chunk) bool { return !errors.Is(c.Err, kafkaread.ErrNoRecords) }) {
			return kafkaread.ErrNoRecords
		}
		for i := range chunks {
			if err := c.add(&reads[i], &chunks[i]); err != nil {
				return failed(reads[i].Topic, err)
			}
		}
		reads = slices.DeleteFunc(reads, func(r kafkaread.Read) bool { return r.From >= r.End })
	}
	return nil
}

// add takes the records of a chunk, and advances its read.
func (c *contents) add(read *kafkaread.Read, chunk *kafkaread.Chunk) error {
	site, isOwn := strings.TrimPrefix(read.Topic, order.TopicPrefix), read.Topic == order.SitesTopic
	switch {
	case errors.Is(chunk.Err, kafkaread.ErrNoRecords):
		return nil // other topics have filled the response
	case errors.Is(chunk.Err, kerr.TopicAuthorizationFailed):
		delete(c.held, site)
		if isOwn {
			c.records = nil
		}
		read.From = read.End
		return nil
	case chunk.Err != nil:
		return chunk.Err
	}
	for _, r := range recordsOf(chunk.RecordBatches) {
		if key := string(r.Key); isOwn {
			c.records[key] = bytes.Clone(r.Value)
		} else if h, _ := new(order.Receiver).Verify(key, r.Value); h.Serial > 0 && h.Site == site && h.Kind == key && !h.Restored(c.clusterID) {
			c.held[site][key] = h
		} else {
			delete(c.held[site], key)
		}
	}
	read.From = chunk.Next
	return nil
}

// recordsOf skips compressed and corrupt batches. The owner writes none, and sites run none.
func recordsOf(data []byte) (all []order.Part) {
	for batches := batch.Scan(data); batches.Next(); {
		if h := batches.Header(); !h.Attributes.Control() && h.Attributes.Codec() == batch.None && batch.VerifyCRC(batches.Bytes()) == nil {
			_ = batch.Walk(h, batches.Bytes()[batch.HeaderSize:], func(r *batch.Record) error {
				all = append(all, order.Part{Key: r.Key, Value: r.Value})
				return nil
			})
		}
	}
	return all
}
