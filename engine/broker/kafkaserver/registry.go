package kafkaserver

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/catalog"
)

// Support for the schema registry. Its topic has no row in the table of internal topics, because
// other registries use the same name: on a node without cairn's registry, it is a user's topic.

var registryProtection = &catalog.Protection{
	Owner: "the schema registry",
	Deletion: "This topic holds the schema registry's schemas, without which records cannot be decoded. " +
		"Use `cairn schema delete`, or first restart the nodes without schema-registry-listen.",
}

// ProtectRegistryTopic keeps this node's clients from deleting or reconfiguring the topic.
func (s *Server) ProtectRegistryTopic(name string) { s.principals.registryTopic.Store(&name) }

// HighWatermark returns what ListOffsets would report as the end of a topic's first partition. It
// returns false unless this node is the leader.
func (s *Server) HighWatermark(t *catalog.Topic) (int64, bool) {
	in := kmsg.ListOffsetsRequestTopicPartition{Timestamp: timestampLatest, CurrentLeaderEpoch: -1}
	var out kmsg.ListOffsetsResponseTopicPartition
	code := s.listOffset(0, false, t, &in, &out)
	return out.Offset, code == codeNone
}

// isRegistryTopic reports whether the registry protects the topic from this client. A topic that is
// unfit for schemas is not protected, so that an operator can correct it.
func (r *request) isRegistryTopic(name string) bool {
	s := r.conn.server
	if orEmpty(s.principals.registryTopic.Load()) != name || r.privileges.has(changeRegistryTopic) {
		return false
	}
	t := s.deps.Catalog.Current().Topic(name)
	return t != nil && len(t.Partitions) == 1 && !t.Settings.Delete
}

// protectionOf describes a topic for which request.isProtected is true.
func protectionOf(topic string) *catalog.Protection {
	return cmp.Or(catalog.RulesOf(topic).Protection, registryProtection)
}
