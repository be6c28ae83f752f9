package catalog

import (
	"net/url"
	"strconv"
	"strings"

	"cairn/engine/auth/acl"
	"cairn/engine/auth/quota"
)

// Root is the parent of all Kafka metadata in the replicated tree. The names below it are those
// that Kafka used in ZooKeeper (kafka.zk.ZkData).
const Root = "/cairn/kafka"

// The znodes below Root.
const (
	ClusterIDPath       = Root + "/cluster/id"
	ControllerPath      = Root + "/controller"
	ControllerEpochPath = Root + "/controller_epoch"
	ProducerIDBlockPath = Root + "/latest_producer_id_block"
	brokerIDsPath       = Root + "/brokers/ids"
	topicsPath          = Root + "/brokers/topics"
	topicConfigsPath    = Root + "/config/topics"
	brokerConfigsPath   = Root + "/config/brokers"
	groupConfigsPath    = Root + "/config/groups"
	deleteTopicsPath    = Root + "/admin/delete_topics"
	RebalancePath       = Root + "/admin/rebalance"
	ACLsPath            = Root + "/acls"
	QuotasPath          = Root + "/quotas"
)

// defaultBroker is the znode name for the cluster-wide broker settings
// (ZooKeeperInternals.DEFAULT_STRING).
const defaultBroker = "<default>"

// SkeletonPaths returns the znodes that must exist before anything else is written, parents first.
func SkeletonPaths() []string {
	return []string{
		"/cairn", Root, Root + "/cluster", Root + "/brokers", brokerIDsPath, topicsPath,
		Root + "/config", topicConfigsPath, brokerConfigsPath, groupConfigsPath, Root + "/admin", deleteTopicsPath, ACLsPath, QuotasPath,
	}
}

// BrokerPath returns the path of the ephemeral znode with which a broker registers.
func BrokerPath(id int32) string { return brokerIDsPath + "/" + itoa(id) }

// TopicPath returns the path of a topic's replica assignment.
func TopicPath(topic string) string { return topicsPath + "/" + topic }

// PartitionsPath returns the path of the parent of a topic's partition znodes.
func PartitionsPath(topic string) string { return TopicPath(topic) + "/partitions" }

// PartitionPath returns the path of the parent of a partition's state znode.
func PartitionPath(topic string, partition int32) string {
	return PartitionsPath(topic) + "/" + itoa(partition)
}

// StatePath returns the path of a partition's state: leader, leader epoch and ISR.
func StatePath(topic string, partition int32) string {
	return PartitionPath(topic, partition) + "/state"
}

// TopicConfigPath returns the path of the znode with a topic's config overrides.
func TopicConfigPath(topic string) string { return topicConfigsPath + "/" + topic }

// BrokerConfigPath returns the path of one broker's dynamic settings.
func BrokerConfigPath(id int32) string { return brokerConfigsPath + "/" + itoa(id) }

// DefaultBrokerConfigPath returns the path of the cluster-wide dynamic settings.
func DefaultBrokerConfigPath() string { return brokerConfigsPath + "/" + defaultBroker }

// GroupConfigPath returns the path of a group's settings. The name is escaped, because it may
// contain any character.
func GroupConfigPath(group string) string {
	name := url.PathEscape(group)
	if strings.Trim(name, ".") == "" { // "." and ".." are not valid znode names
		name = strings.ReplaceAll(name, ".", "%2E")
	}
	return groupConfigsPath + "/" + name
}

// ACLPath returns the path of an ACL. Kafka stored all ACLs of a resource in one znode, which grew
// with every client. cairn gives each ACL its own empty znode, and encodes the ACL in the name.
func ACLPath(b acl.Binding) string { return ACLsPath + "/" + b.Key() }

// QuotaPath returns the path of an entity's quotas.
func QuotaPath(e quota.Entity) string { return QuotasPath + "/" + e.Key() }

// DeleteTopicPath returns the path of the znode that marks a topic for deletion.
func DeleteTopicPath(topic string) string { return deleteTopicsPath + "/" + topic }

func itoa(n int32) string { return strconv.FormatInt(int64(n), 10) }

// parseIndex parses a broker id or partition number from a path. The number must have no sign or
// leading zeros, and must not exceed the given maximum.
func parseIndex(s string, greatest int32) (int32, bool) {
	if s == "" || len(s) > 10 || (s[0] == '0' && len(s) > 1) || strings.Trim(s, "0123456789") != "" {
		return 0, false
	}
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil || n > int64(greatest) {
		return 0, false
	}
	return int32(n), true
}
