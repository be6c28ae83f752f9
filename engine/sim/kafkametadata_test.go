package sim

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// metadataEvery is the least time between two metadata requests: retry.backoff.ms.
	metadataEvery = 100 * time.Millisecond
	// metadataAgeDefault is the default of metadata.max.age.ms.
	metadataAgeDefault = 5 * time.Minute
)

// leaderInfo is what metadata said of a partition.
type leaderInfo struct {
	node  uint64
	epoch int32
}

// invalidMetadata are the errors that extend InvalidMetadataException in Kafka's Java client. After
// any other retriable error, such as NOT_ENOUGH_REPLICAS, it sends its retry to the same node.
var invalidMetadata = []*kerr.Error{
	kerr.UnknownTopicOrPartition, kerr.LeaderNotAvailable, kerr.NotLeaderForPartition, kerr.ReplicaNotAvailable, kerr.NetworkException,
	kerr.KafkaStorageError, kerr.ListenerNotFound, kerr.FencedLeaderEpoch, kerr.UnknownTopicID, kerr.InconsistentTopicID,
}

// refreshAfter refreshes the metadata if an error code says that it is stale.
func (k *kafkaClient) refreshAfter(code int16) {
	if slices.Contains(invalidMetadata, kerr.TypedErrorForCode(code)) {
		k.refresh()
	}
}

// refresh requests metadata from any node. Like real clients, those of the simulation do so only after
// a lost connection or an error in invalidMetadata, and for metadata that is missing or has expired.
func (k *kafkaClient) refresh() {
	if k.requesting || k.w.now()-k.requested < metadataEvery {
		return
	}
	k.requesting, k.requested = true, k.w.now()
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range slices.Concat(k.w.kafka.topics, k.extraTopics) {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	k.request(k.pick(), req, 12, func(resp kmsg.Response, err error) {
		k.requesting = false
		if err == nil {
			k.refreshed = k.w.now()
			for _, t := range resp.(*kmsg.MetadataResponse).Topics {
				k.learn(t)
			}
		}
	})
}

func (k *kafkaClient) learn(t kmsg.MetadataResponseTopic) {
	var partitions []partitionName
	for _, p := range t.Partitions {
		name := partitionName{incarnationName(*t.Topic, t.TopicID), p.Partition}
		partitions = append(partitions, name)
		k.topicIDs[name.topic], k.topicNames[t.TopicID] = t.TopicID, name.topic
		switch {
		case p.LeaderEpoch < k.leaders[name].epoch:
		case p.Leader < 0:
			k.leaders[name] = leaderInfo{epoch: p.LeaderEpoch}
		case p.ErrorCode == 0:
			k.leaders[name] = leaderInfo{uint64(p.Leader), p.LeaderEpoch}
		}
	}
	k.topicPartitions[*t.Topic] = partitions
}

// leader returns a partition's leader according to the client's metadata.
func (k *kafkaClient) leader(p partitionName) (uint64, bool) {
	nodeID := k.leaders[p].node
	k.refreshUnless(nodeID != 0)
	return nodeID, nodeID != 0
}

// partitionsOf returns the partitions of topics according to the client's metadata.
func (k *kafkaClient) partitionsOf(topics ...string) (all []partitionName) {
	for _, topic := range topics {
		k.refreshUnless(len(k.topicPartitions[topic]) > 0)
		all = append(all, k.topicPartitions[topic]...)
	}
	return all
}

func (k *kafkaClient) refreshUnless(known bool) {
	if !known || k.w.now()-k.refreshed >= k.metadataAgeMax {
		k.refresh()
	}
}
