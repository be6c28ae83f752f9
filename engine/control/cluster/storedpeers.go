package cluster

import (
	"encoding/json"

	"cairn/engine/control/bootstrap/formation"
	"cairn/engine/ensemble/membership"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/link"
	"cairn/platform/identity"
	"cairn/platform/vfs"
)

// StoredPeers returns what a link needs to reach this node's peers before the replicated tree is
// open. listed is the membership in the node's settings, or nil. The result has no peers if the
// node is standalone.
//
// StoredPeers writes nothing and needs no lock. It skips a file that it cannot read, because the
// node repairs or reports that file later in its start.
func (m *Machine) StoredPeers(listed *formation.Ensemble) (link.Config, link.Keys) {
	e := listed
	var keys link.Keys
	if e == nil {
		e, keys = m.storedMembership()
	}
	if e == nil {
		return link.Config{}, keys
	}
	cfg := link.Config{NodeID: e.NodeID, Cluster: e.Cluster, Peers: e.Peers}
	if key, err := identity.Read(m.FS, m.Dir); err == nil {
		cfg.Key = &key
	}
	// cluster.json has only the nodes that existed when this node joined.
	var disk membership.Disk
	b, err := membership.Protected.Read(m.FS, m.path(m.EnsembleDir))
	if err != nil || json.Unmarshal(b, &disk) != nil {
		return cfg, keys
	}
	if servers, err := quorum.ParseConfig(disk.Servers); err == nil && len(servers.Servers) > 0 {
		cfg.Peers = e.Addresses(servers, disk.Changed)
	}
	var current link.Keys
	if json.Unmarshal(disk.Keys, &current) == nil {
		keys = current
	}
	return cfg, keys
}

// storedMembership returns the content of cluster.json, or nil unless the node may contact peers.
func (m *Machine) storedMembership() (*formation.Ensemble, link.Keys) {
	b, err := StateFile.Read(m.FS, m.Dir)
	if err != nil {
		return nil, link.Keys{}
	}
	stored, err := formation.ParseMembership(b)
	if err != nil || stored.Left || stored.Copy {
		return nil, link.Keys{}
	}
	e, err := stored.Ensemble()
	if err != nil {
		return nil, link.Keys{}
	}
	return e, keysOf(stored)
}

// HasMembership reports whether a data directory has the cluster.json of a current member.
func HasMembership(fs vfs.FS, dir string) bool {
	e, _ := (&Machine{FS: fs, Dir: dir}).storedMembership()
	return e != nil
}
