package kafkaclient

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Topic is the metadata of a topic.
type Topic struct {
	Name string
	// ID is zero if the cluster is older than Kafka 2.8.
	ID       [16]byte
	Internal bool
	// Leaders has an entry for each partition. It is not empty unless Err is set.
	Leaders []Leader
	// Operations has a bit for each kmsg.ACLOperation that is allowed. It is negative if unknown.
	Operations int32
	Err        error
}

// Leader is the leader of a partition. Either field is -1 if it is unknown.
type Leader struct{ Broker, Epoch int32 }

// LeaderOf returns the leader of a partition, which need not exist.
func (t *Topic) LeaderOf(partition int32) Leader {
	if t == nil || partition < 0 || int(partition) >= len(t.Leaders) {
		return Leader{-1, -1}
	}
	return t.Leaders[partition]
}

// Cluster returns the cluster's ID, once Metadata has succeeded.
func (c *Client) Cluster() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cluster
}

// Brokers returns the IDs of the brokers, in order.
func (c *Client) Brokers() []int32 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Sorted(maps.Keys(c.brokers))
}

// Controller returns the broker that takes administrative requests.
func (c *Client) Controller() int32 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.brokers[c.controller] == "" {
		return AnyBroker
	}
	return c.controller
}

// Metadata describes the named topics, or all topics if names is nil, and learns the brokers'
// addresses. Every named topic is in the result. It creates no topic.
func (c *Client) Metadata(ctx context.Context, names []string) (map[string]*Topic, error) {
	req := kmsg.NewPtrMetadataRequest()
	if names != nil {
		req.Topics, req.IncludeTopicAuthorizedOperations = make([]kmsg.MetadataRequestTopic, len(names)), true
	}
	topics := map[string]*Topic{}
	for i, name := range names {
		req.Topics[i].Topic = &name
		topics[name] = &Topic{Name: name, Err: kerr.UnknownTopicOrPartition}
	}
	resp, err := Request[*kmsg.MetadataResponse](ctx, c, AnyBroker, req)
	if err == nil {
		err = c.learn(resp)
	}
	if err != nil {
		return nil, err
	}
	for i := range resp.Topics {
		if t := &resp.Topics[i]; t.Topic != nil && (names == nil || topics[*t.Topic] != nil) {
			topics[*t.Topic] = topicOf(t)
		}
	}
	return topics, nil
}

func topicOf(from *kmsg.MetadataResponseTopic) *Topic {
	t := &Topic{Name: *from.Topic, ID: from.TopicID, Internal: from.IsInternal, Operations: from.AuthorizedOperations, Err: Error(from.ErrorCode, nil)}
	if t.Err == nil && len(from.Partitions) == 0 {
		t.Err = kerr.LeaderNotAvailable
	}
	for range from.Partitions {
		t.Leaders = append(t.Leaders, Leader{-1, -1})
	}
	for _, p := range from.Partitions {
		if p.Partition >= 0 && int(p.Partition) < len(t.Leaders) {
			t.Leaders[p.Partition] = Leader{max(p.Leader, -1), p.LeaderEpoch}
		}
	}
	return t
}

func (c *Client) checkCluster(ctx context.Context, cn *conn) error {
	resp, err := cn.exchange(ctx, call{req: &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}})
	if err != nil {
		if c.cfg.SASL == nil && ctx.Err() == nil && !errors.Is(err, ErrStalled) {
			return fmt.Errorf("%w (if the listener requires a login, set security.protocol and sasl.mechanism)", err)
		}
		return err
	}
	return c.learn(resp.(*kmsg.MetadataResponse))
}

func (c *Client) learn(resp *kmsg.MetadataResponse) error {
	var id string
	if resp.ClusterID != nil {
		id = *resp.ClusterID
	}
	if !plain(id) {
		return fmt.Errorf("the broker reports the invalid cluster ID %.40q", id)
	}
	brokers := map[int32]string{}
	for _, b := range resp.Brokers {
		if b.NodeID >= 0 && plain(b.Host) {
			brokers[b.NodeID] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cfg.PinCluster && c.cluster != "" && id != c.cluster {
		return fmt.Errorf("%w: its cluster ID is %s instead of %s", ErrOtherCluster, id, c.cluster)
	}
	c.cluster, c.controller = id, resp.ControllerID
	if len(brokers) > 0 {
		c.brokers = brokers
	}
	return nil
}

// plain reports whether a name from a broker can be shown and stored as it is.
func plain(s string) bool {
	return len(s) <= 255 && !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' })
}
