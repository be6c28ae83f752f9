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
	// recordVersion and recordZxid belong to the last write of the record.
	recordVersion int32
	recordZxid    int64
	// broker is the node's registration, or nil. Its Epoch is the zxid that created it.
	broker *catalog.Broker
	// pending is a correction of the record that was not yet written when the registration ended.
	pending *feature.Record
}

// state is the input of the tracker's decisions. Its methods are pure.
type state struct {
	self    int32
	build   string
	trial   bool
	members map[int32]member
	// builds has the versions that the online nodes have reported to the leader, at the last two
	// polls, latest first.
	builds [2]map[int32]string
}

// write replaces a record, unless another write has come first.
type write struct {
	node   int32
	record feature.Record
}

func readMembers(t *znode.Tree) map[int32]member {
	members := map[int32]member{}
	config, _ := metastore.ServersIn(t) // the ensemble wrote this text, so it is valid
	for _, server := range config.Servers {
		id, m := int32(server.ID), member{}
		if data, stat, ok := t.Peek(recordPath(id)); ok {
			m.record, m.recordVersion, m.recordZxid = feature.ParseRecord(data), stat.Version, stat.Mzxid
		}
		if data, stat, ok := t.Peek(catalog.BrokerPath(id)); ok {
			if b, err := catalog.DecodeBroker(data); err == nil {
				b.ID, b.Epoch = id, stat.Czxid
				m.broker = b
			}
		}
		members[id] = m
	}
	return members
}

// setMembers replaces the members. It keeps the pending corrections of those that are offline.
func (s *state) setMembers(members map[int32]member) {
	for id, old := range s.members {
		m, exists := members[id]
		if exists && id != s.self && m.broker == nil && m.recordZxid == old.recordZxid {
			m.pending = old.pending
			if old.broker != nil && s.corrected(id, old) != old.record {
				m.pending = new(s.corrected(id, old))
			}
			members[id] = m
		}
		if old.broker != nil || m.recordZxid != old.recordZxid { // the polls may be of an earlier run
			delete(s.builds[0], id)
			delete(s.builds[1], id)
		}
	}
	s.members = members
}

func (s *state) ids() []int32 { return slices.Sorted(maps.Keys(s.members)) }

// nodes returns the snapshot for feature checks.
func (s *state) nodes() (nodes feature.Nodes) {
	for _, id := range s.ids() {
		m := s.members[id]
		n := feature.Node{ID: id}
		switch {
		case id == s.self:
			n.Online, n.Running, n.Trial = true, feature.All(), s.trial
		case m.broker != nil:
			n = m.broker.Support()
		case s.builds[0][id] == s.build && !m.record.Exists:
			n.Online, n.Running, n.Trial = true, feature.All(), true
		case s.builds[0][id] != "": // a node without Kafka, or a broker that is starting
			n.Online, n.Running = true, m.record.Features
		}
		n.Record = m.record
		if m.pending != nil {
			n.Record = *m.pending
		}
		nodes = append(nodes, n)
	}
	return nodes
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

// writes returns the records that must change.
func (s *state) writes() (writes []write) {
	for _, id := range s.ids() {
		m := s.members[id]
		var want feature.Record
		if id == s.self {
			want = s.ownRecord(m.record)
		} else {
			want = s.corrected(id, m)
		}
		if want != m.record {
			writes = append(writes, write{id, want})
		}
	}
	if s.trial {
		return writes
	}
	return append(writes, s.unobserved()...)
}

// ownRecord returns this node's record. A version on trial adds no feature, because its node may go
// offline in order to roll back. It only updates the build, so that other nodes do not mistake it
// for a downgrade.
func (s *state) ownRecord(stored feature.Record) feature.Record {
	switch {
	case !s.trial:
		return feature.Record{Exists: true, Features: feature.All(), Build: s.build}
	case stored.Build != "":
		stored.Build = s.build
	}
	return stored
}

// corrected returns another node's record without the features that the node has shown to lack.
// Releases up to 3a362fa do not replace the record after a downgrade. A correction never adds a
// feature to an existing record, and a node of this release undoes a wrong one.
func (s *state) corrected(id int32, m member) feature.Record {
	if m.pending != nil {
		return *m.pending
	}
	if m.broker == nil {
		// One poll is not enough: a node reports its build before it can write its record.
		build := s.builds[0][id]
		if build == "" || build != s.builds[1][id] {
			return m.record
		}
		if supported, ok := feature.OfBuild(build); ok || (m.record.Build != "" && build != m.record.Build) {
			return limited(m.record, supported)
		}
		return m.record
	}
	n := m.broker.Support()
	switch {
	case !m.record.Exists && n.Trial:
		return feature.Record{Exists: true}
	case !m.record.Exists && n.Running != feature.All():
		return feature.Record{Exists: true, Features: n.Running}
	case m.recordZxid > m.broker.Epoch: // the registration may be left from the previous run
		return m.record
	}
	return limited(m.record, n.Running)
}

// unobserved returns the corrections of the first node that is upgraded. While all online nodes ran
// releases that correct no records, an offline node may have been downgraded unnoticed. So its record
// is limited to what this node supported before the upgrade, in the transaction that replaces this
// node's record.
func (s *state) unobserved() (writes []write) {
	before := s.members[s.self].record
	if !before.Exists || before.Build != "" {
		return nil
	}
	for _, id := range s.ids() {
		m := s.members[id]
		if m.record.Build == "" {
			continue
		}
		if m.broker != nil && s.corrected(id, m) == m.record {
			return nil
		}
		if want := limited(m.record, before.Features); m.broker == nil && want != m.record {
			writes = append(writes, write{id, want})
		}
	}
	return writes
}

func limited(r feature.Record, to feature.Set) feature.Record {
	if r.Features&^to == 0 {
		return r
	}
	return feature.Record{Exists: true, Features: r.Features & to}
}
