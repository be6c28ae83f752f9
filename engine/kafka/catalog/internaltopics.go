package catalog

import (
	"iter"
	"strconv"
	"strings"

	"cairn/engine/base/limits"
)

// The internal topics' names (org.apache.kafka.common.internals.Topic).
const (
	GroupOffsetsTopic     = "__consumer_offsets"
	TransactionStateTopic = "__transaction_state"
	// MetadataTopic is Kafka's metadata log. cairn has no such topic, and clients may not create it.
	MetadataTopic = "__cluster_metadata"
)

// The names of the topics of cairn's services.
const (
	ModelsTopic          = limits.TransformPrefix + "_models"
	AuditCheckpointTopic = "cairn-audit"
	MQTTTopic            = "__cairn_mqtt"
)

// ReservedPrefix begins the name of every hidden topic. Connectors and transforms do not accept
// such names from users.
const ReservedPrefix = "__"

// TopicRules is one row of the table of internal topics. The zero value describes a user's topic.
type TopicRules struct {
	// Name is the topic's name. If it is empty, the row covers all names with Protection.Prefix.
	Name string
	// Hidden topics are listed as internal. Ordinary clients cannot produce to them or delete their
	// records, and retention holds skip them.
	Hidden bool
	// Coordinator is set for a coordinator's log. It is the prefix of the broker settings with which
	// the controller creates the topic. A backup copies the records of all topics except these.
	Coordinator string
	// Private is set for a log that one service on its leader appends to and trims. Clients cannot
	// read or write it, backups and leader balancing skip it, and the controller creates it.
	Private bool
	// Protection, if set, reserves the topic for a service.
	Protection *Protection
	// Partitions and Settings are those with which a service creates the topic. Settings is shared,
	// and must not be modified.
	Partitions int32
	Settings   map[string]string
}

// Protection keeps clients from creating, deleting or reconfiguring a service's topics. Under ACLs,
// only admins can use their names. A restore replaces them with those in the backup.
type Protection struct {
	// Prefix begins the names of the service's topics and transactional IDs.
	Prefix string
	// Owner names the service in error messages. Deletion is the response to DeleteTopics.
	Owner, Deletion string
}

var transformProtection = &Protection{
	Prefix: limits.TransformPrefix, Owner: "transforms",
	Deletion: "This internal topic holds the state or the models of transforms. Use `cairn transform delete` or `cairn model delete`.",
}

var mqttProtection = &Protection{
	Prefix: MQTTTopic, Owner: "the MQTT server",
	Deletion: "This internal topic holds the sessions and the retained messages of the MQTT server.",
}

// internalTopics lists the topics that cairn creates for itself. The first matching row applies.
var internalTopics = []TopicRules{
	{Name: GroupOffsetsTopic, Hidden: true, Coordinator: "offsets.topic"},
	{Name: TransactionStateTopic, Hidden: true, Coordinator: "transaction.state.log"},
	{Name: MQTTTopic, Hidden: true, Private: true, Protection: mqttProtection, Partitions: 1, Settings: map[string]string{
		"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1", "cairn.full": "refuse", "segment.bytes": "8388608",
		"cairn.durability": "flushed", "min.insync.replicas": "auto", "unclean.leader.election.enable": "false", "message.timestamp.type": "CreateTime",
	}},
	{Name: ModelsTopic, Hidden: true, Protection: transformProtection, Partitions: 2, Settings: map[string]string{
		"cleanup.policy": "compact", "segment.bytes": "8388608", "max.message.bytes": "1048576", "cairn.durability": "flushed",
	}},
	// The state of each transform. Small segments and short-lived markers keep its load time short.
	{Hidden: true, Protection: transformProtection, Partitions: 1, Settings: map[string]string{
		"cleanup.policy": "compact", "cairn.durability": "flushed", "max.message.bytes": strconv.Itoa(limits.RecordBytesMax),
		"segment.bytes": "4194304", "delete.retention.ms": "3600000",
	}},
	{Name: AuditCheckpointTopic, Partitions: 1, Settings: map[string]string{"cleanup.policy": "delete", "cairn.durability": "flushed"}},
}

// RulesOf returns the rules for the topic with the given name, which need not exist.
func RulesOf(topic string) TopicRules {
	for i := range internalTopics {
		if r := &internalTopics[i]; r.covers(topic) {
			return *r
		}
	}
	return TopicRules{}
}

func (r *TopicRules) covers(topic string) bool {
	if r.Name == "" {
		return strings.HasPrefix(topic, r.Protection.Prefix)
	}
	return topic == r.Name
}

// IsInternal reports whether topic is the name of one of Kafka's internal topics, or of a private log.
func IsInternal(topic string) bool {
	r := RulesOf(topic)
	return r.Coordinator != "" || r.Private
}

// IsPrivate reports whether the topic is a service's private log.
func IsPrivate(topic string) bool {
	return strings.HasPrefix(topic, ReservedPrefix) && RulesOf(topic).Private
}

// IsHidden reports whether clients see the topic as internal.
func IsHidden(topic string) bool { return RulesOf(topic).Hidden }

// IsProtected reports whether the name is reserved for a service.
func IsProtected(topic string) bool { return RulesOf(topic).Protection != nil }

// CoordinatorTopics returns the names of the coordinators' logs.
func CoordinatorTopics() iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, r := range internalTopics {
			if r.Coordinator != "" && !yield(r.Name) {
				return
			}
		}
	}
}
