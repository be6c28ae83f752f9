package features

import (
	"maps"
	"slices"
	"strconv"

	"cairn/engine/base/feature"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
)

// recordsPath has a child for each member, named by node ID (see feature.Record).
const recordsPath = "/cairn/features"

func recordPath(node int32) string { return recordsPath + "/" + strconv.Itoa(int(node)) }

// member is what the tree says about one node.
type member struct {
	record feature.Record
	// recordVersion is the version of the record's znode.
	recordVersion int32
	// broker is the node's registration, or nil.
	broker *catalog.Broker
}

// state is the input of the tracker's decisions. Its methods are pure.
type state struct {
	self    int32
	build   string
	trial   bool
	members map[int32]member
	// builds has the versions that the online nodes had reported to the leader at the last poll.
	builds map[int32]string
}

func readMembers(t *znode.Tree) map[int32]member {
	members := map[int32]member{}
	config, _ := metastore.ServersIn(t) // the ensemble wrote this text, so it is valid
	for _, server := range config.Servers {
		id := int32(server.ID)
		var m member
		if data, stat, ok := t.Peek(recordPath(id)); ok {
			m.record = feature.ParseRecord(data)
			m.recordVersion = stat.Version
		}
		if data, _, ok := t.Peek(catalog.BrokerPath(id)); ok {
			if b, err := catalog.DecodeBroker(data); err == nil {
				b.ID = id
				m.broker = b
			}
		}
		members[id] = m
	}
	return members
}

// setMembers replaces the members, and drops the polled builds that may be of an earlier run.
func (s *state) setMembers(members map[int32]member) {
	for id, old := range s.members {
		if old.broker != nil || members[id].record != old.record {
			delete(s.builds, id)
		}
	}
	s.members = members
}

// nodes returns the snapshot for feature checks.
func (s *state) nodes() (nodes feature.Nodes) {
	for _, id := range slices.Sorted(maps.Keys(s.members)) {
		n := s.running(id)
		n.Record = s.members[id].record
		nodes = append(nodes, n)
	}
	return nodes
}

// running returns what is known about a member's current process.
func (s *state) running(id int32) feature.Node {
	m := s.members[id]
	switch build := s.builds[id]; {
	case id == s.self:
		return feature.Node{ID: id, Online: true, Running: feature.All(), Trial: s.trial}
	case m.broker != nil:
		return m.broker.Support()
	case build == "":
		return feature.Node{ID: id}
	case build == s.build: // a node without Kafka, or a broker that is starting
		trial := m.record.Features&feature.All() != feature.All()
		return feature.Node{ID: id, Online: true, Running: feature.All(), Trial: trial}
	case build == m.record.Build:
		return feature.Node{ID: id, Online: true, Running: m.record.Features}
	}
	// The node has changed its version, and has not written its record yet.
	return feature.Node{ID: id, Online: true, Running: m.record.Features & feature.Of(feature.Floor)}
}

// needsPolling reports whether some other member has no registration that shows its release.
func (s *state) needsPolling() bool {
	for id, m := range s.members {
		if id != s.self && m.broker == nil {
			return true
		}
	}
	return false
}

// ownRecord returns the record that this node should have, and whether the stored one differs. A
// version on trial adds no feature, because its node may go offline in order to roll back. It only
// updates the build, so that other nodes do not mistake it for a downgrade.
func (s *state) ownRecord() (want feature.Record, differs bool) {
	m, isMember := s.members[s.self]
	want = m.record
	switch {
	case !s.trial:
		want = feature.Record{Exists: true, Features: feature.All(), Build: s.build}
	case want.Features != 0:
		want.Build = s.build
	default:
		want.Exists = true // so that KnownNodes counts the node while it rolls back
	}
	return want, isMember && want != m.record
}
