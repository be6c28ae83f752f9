package uplink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/services/connect/delivery"
)

var errOwnTopic = errors.New("the target is the source topic itself, which would get each record twice; correct bootstrap.servers or topic.template")

// targetCluster is the cluster that the link writes to, addressed by source topics and streams.
type targetCluster struct{ *delivery.Cluster }

// refresh fetches the current metadata of the streams' target topics.
func (c targetCluster) refresh(ctx context.Context, streams []*stream) error {
	var names []string
	for _, s := range streams {
		c.Forget(s.topic.target)
		names = append(names, s.topic.target)
	}
	return c.Describe(ctx, names)
}

func (c targetCluster) newLookup(t *topic, partition int32, timestamp int64) *kafkaclient.Lookup {
	return &kafkaclient.Lookup{
		Partition: kafkaclient.Partition{Topic: t.target, Index: partition}, Timestamp: timestamp,
		Broker: c.Topic(t.target).LeaderOf(partition).Broker,
	}
}

// listOffset looks up a timestamp in a stream's target partition.
func (c targetCluster) listOffset(ctx context.Context, s *stream, timestamp int64) *kafkaclient.Lookup {
	l := c.newLookup(s.topic, s.partition, timestamp)
	c.Client.ListOffsets(ctx, []*kafkaclient.Lookup{l}, false)
	return l
}

// endOffsets returns the end offsets of a described target topic. A missing topic has none.
func (c targetCluster) endOffsets(ctx context.Context, t *topic) (map[int32]int64, error) {
	meta := c.Topic(t.target)
	if meta.Err != nil && !errors.Is(meta.Err, kerr.UnknownTopicOrPartition) {
		return nil, meta.Err
	}
	var lookups []*kafkaclient.Lookup
	for i := range meta.Leaders {
		lookups = append(lookups, c.newLookup(t, int32(i), kafkaclient.Latest))
	}
	c.Client.ListOffsets(ctx, lookups, false)
	ends := map[int32]int64{}
	for _, l := range lookups {
		if l.Err != nil {
			return nil, l.Err
		}
		ends[l.Index] = l.Offset
	}
	return ends, nil
}

// checkLoaded fails while cairn is restoring a target topic, when it cannot rule out a timestamp.
func (c targetCluster) checkLoaded(ctx context.Context, t *topic) error {
	l := c.newLookup(t, 0, noBound)
	c.Client.ListOffsets(ctx, []*kafkaclient.Lookup{l}, false)
	if delivery.Withheld(l.Err) {
		return nil
	}
	return l.Err
}

// targetPartition maps a source partition. If the topics have equally many partitions, it keeps its
// number, and so each key its partition. Otherwise the sites are spread over the target.
func targetPartition(site string, partition int32, sourceCount, targetCount int) int32 {
	if sourceCount == targetCount {
		return partition
	}
	return int32((uint64(crc32.ChecksumIEEE([]byte(site))) + uint64(partition)) % uint64(targetCount))
}

// describeTargets fetches the metadata of several topics in one request.
func (r *runner) describeTargets(ctx context.Context, streams []*stream) {
	var names []string
	for _, s := range streams {
		r.rename(s.topic)
		names = append(names, s.topic.target)
	}
	if err := r.target.Describe(ctx, names); err != nil && r.direction == up {
		r.link.up = false
	}
}

// rename applies topic.template, once no batch is on its way to the previous target.
func (r *runner) rename(t *topic) {
	if name := targetName(r.env.Config, t.name); name != t.target && !t.inFlight() {
		for _, s := range t.streams {
			if t.target != "" {
				s.history = history{Floor: max(s.At.Offset, 0)}
			}
		}
		t.target, t.targetID = name, [16]byte{}
		r.unassign(t)
	}
}

// locate returns the metadata of a target topic, after describeTargets. It creates a missing topic.
func (r *runner) locate(ctx context.Context, t *topic) (*kafkaclient.Topic, error) {
	meta := r.target.Topic(t.target)
	switch {
	case meta == nil:
		return nil, errors.New("the target's metadata is not available")
	case !errors.Is(meta.Err, kerr.UnknownTopicOrPartition) || t.target != targetName(r.env.Config, t.name):
		return meta, meta.Err
	case !r.env.Config.Bool("create.topics"):
		return nil, fmt.Errorf("create the topic in the target, or set create.topics=true: %w", meta.Err)
	}
	settings, err := topicSettings(ctx, r.source.Client, t.name)
	if err != nil && !t.gone {
		return nil, err
	}
	if r.mirrors(t.name) { // also if the source does not tell its settings
		settings = map[string]string{policySetting: "compact", sizeSetting: settings[sizeSetting]}
	}
	err = r.create(ctx, t, settings)
	if _, refused := errors.AsType[*kerr.Error](err); refused {
		err = fmt.Errorf("%w; create it in the target, or grant Create", err)
		meta.Err = err // the topic's other partitions need not try again in this round
	}
	if err != nil {
		return nil, err
	}
	meta = r.target.Topic(t.target)
	for _, other := range r.topics {
		if other.target == t.target {
			other.createdID = meta.ID
		}
	}
	return meta, meta.Err
}

// assign reports whether a stream has a target partition. The choice is stored, and stays when either
// topic gets more partitions, because the order within the source partition depends on it.
func (r *runner) assign(ctx context.Context, s *stream) bool {
	t := s.topic
	if t.target != targetName(r.env.Config, t.name) {
		return false
	}
	if err := r.admitMirror(ctx, t); err != nil {
		r.failed(s, err, false)
		return false
	}
	meta, err := r.locate(ctx, t)
	if err != nil {
		r.targetFailed(s, err)
		return false
	}
	if meta.ID == t.id && r.RemoteCluster == r.env.ClusterID {
		r.failed(s, errOwnTopic, false)
		return false
	}
	if err := r.guardRegistry(ctx, s, meta); err != nil {
		r.target.Forget(t.target) // the next attempt notices a new topic or leader
		r.failed(s, err, false)
		return false
	}
	if r.unalignRestored(t) || r.awaitsAlignment(t) {
		return false
	}
	if meta.ID != t.targetID {
		if t.inFlight() {
			return false
		}
		if t.targetID != [16]byte{} {
			if err := r.gaps.checkReplacement(ctx, t); err != nil {
				r.target.Forget(t.target)
				r.targetFailed(s, err)
				return false
			}
			r.note(codeChanged, fmt.Sprintf("target topic %s was replaced; the records that were sent before are not sent again", t.target))
		}
		t.targetID = meta.ID
		r.unassign(t)
	}
	if err := r.mapPartitions(ctx, t, len(meta.Leaders)); err != nil {
		r.sourceFailed(s, err)
		return false
	}
	if r.direction == down {
		r.env.Meters.UseTopic(t.target)
	}
	return true
}

// mapPartitions gives a target partition to each stream that lacks one. An added partition of a
// compacted topic joins the one that its keys come from if the count was multiplied, so that their new
// values replace the old ones. Growing the target would leave the old values there for ever.
func (r *runner) mapPartitions(ctx context.Context, t *topic, targetCount int) (err error) {
	unmapped := func(s *stream) bool { return s.flight == nil && (s.partition < 0 || int(s.partition) >= targetCount) }
	before, joining := slices.IndexFunc(t.streams, unmapped), false
	if before < 0 {
		return nil
	}
	if before > 0 && len(t.streams) != targetCount {
		if joining, err = r.compacted(ctx, t); err != nil {
			return err
		}
	}
	for i, s := range t.streams {
		if joining && unmapped(s) {
			s.partition = t.streams[i%before].partition
		}
		if unmapped(s) {
			s.partition = targetPartition(r.env.Config.String("site"), s.index, len(t.streams), targetCount)
		}
	}
	t.merge = merge{before: cmp.Or(t.merge.before, before, len(t.streams))}
	r.touch(t.streams...)
	return nil
}
