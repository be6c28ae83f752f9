package kafkaserver

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/auth/acl"
	"cairn/engine/broker/controller"
	"cairn/engine/kafka/catalog"
)

// Clients cannot change topics that have a catalog.Protection. For example, a transform that loses
// its state repeats its output. These rules prevent accidents, and apply after the ACLs. As with
// Kafka's internal topics, the client id __admin_client overrides them.

// The following errors are for topics for which request.isProtected is true.

func errReservedName(topic string) *controller.Error {
	p := protectionOf(topic)
	return &controller.Error{Kind: kerr.InvalidTopicException, Message: "Topic names that begin with " + p.Prefix + " are reserved for " + p.Owner + "."}
}

func errStateDeletion(topic string) *controller.Error {
	return &controller.Error{Kind: kerr.InvalidTopicException, Message: protectionOf(topic).Deletion}
}

func errStatePartitions(topic string) *controller.Error {
	owner := protectionOf(topic).Owner
	return &controller.Error{Kind: kerr.InvalidTopicException, Message: "The internal topics of " + owner + " have a fixed number of partitions."}
}

func errStateSettings(topic string) *controller.Error {
	owner := protectionOf(topic).Owner
	return &controller.Error{
		Kind:    kerr.InvalidConfig,
		Message: "The internal topics of " + owner + " accept only incremental changes of " + strings.Join(harmlessSettings, ", ") + ".",
	}
}

// harmlessSettings cannot make a transform lose its state.
var harmlessSettings = []string{
	"min.insync.replicas", "segment.ms", "min.cleanable.dirty.ratio", "leader.replication.throttled.replicas", "follower.replication.throttled.replicas",
}

// isProtected reports whether the topic belongs to a service, and the client may not change it.
func (r *request) isProtected(topic string) bool {
	return (catalog.IsProtected(topic) || r.isRegistryTopic(topic)) && !r.privileges.has(changeProtected)
}

// isReservedName reports whether the client may not create the topic. The HTTP API creates the topic
// of models, so any client on the local listener may.
func (r *request) isReservedName(topic string) bool {
	return catalog.IsPrivate(topic) || (catalog.IsProtected(topic) && r.isProtected(topic) && r.conn.listener != localListener)
}

// isPrivate reports whether the operation would write a private log, or reveal its records to a
// network client. No ACL and no client id overrides this rule. DescribeProducers needs READ, but
// reveals no record, and a search for hanging transactions asks about every topic.
func (r *request) isPrivate(o acl.Operation, topic string) bool {
	return catalog.IsPrivate(topic) && (o == acl.Write || o == acl.Read && !r.conn.hasFullAccess() && kmsg.Key(r.api.key) != kmsg.DescribeProducers)
}

// mayWriteInternal reports whether the client may produce to an internal topic. The writer of a
// transform's topic has the topic's name as its transactional id.
func (r *request) mayWriteInternal(topic, transactionalID string) bool {
	if !catalog.IsProtected(topic) {
		return r.privileges.has(writeInternal)
	}
	return !r.isProtected(topic) || (r.conn.listener == localListener && transactionalID == topic)
}

// isHarmless reports whether a change keeps the settings that a transform depends on. AlterConfigs
// resets the settings that it omits.
func (r *request) isHarmless(change *controller.ResourceChange) bool {
	return kmsg.Key(r.api.key) == kmsg.IncrementalAlterConfigs &&
		!slices.ContainsFunc(change.Changes, func(c controller.ConfigChange) bool { return !slices.Contains(harmlessSettings, c.Name) })
}

// keepProtected moves the protected topics of a DeleteTopics request to its denied ones.
func (r *request) keepProtected(topics []controller.TopicRef, denied []controller.DeletedTopic) ([]controller.TopicRef, []controller.DeletedTopic) {
	snap := r.conn.server.deps.Catalog.Current()
	var allowed []controller.TopicRef
	for _, t := range topics {
		name := orEmpty(t.Name)
		if found := snap.TopicByID(t.ID); t.Name == nil && found != nil {
			name = found.Name
		}
		if r.isProtected(name) {
			denied = append(denied, controller.DeletedTopic{Name: t.Name, ID: t.ID, Err: errStateDeletion(name)})
		} else {
			allowed = append(allowed, t)
		}
	}
	return allowed, denied
}
