package membership

import (
	"encoding/hex"
	"fmt"
	"io"
	"slices"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/znode"
)

// Every ensemble has an id, so that a node whose data directory comes from a different ensemble is
// never mistaken for a member.
//
//   - The leader generates the id when it writes the initial member list to the tree. If an older
//     build bootstrapped the ensemble without an id, the first leader that supports ids adds one.
//   - Each node stores the id in member.json. A joining node takes the ensemble id from the
//     response that assigns its raft id.
//   - Nodes with different ensemble ids exchange only membership requests (Deps.Named).
//   - A node that joined before the ensemble had an id requests the id from the other nodes. Its
//     request lists the data directories that it knows of (Request.Kin), and a node that knows one
//     of them too supplies the id.
//   - A node from a different ensemble neither modifies nor serves its data. It reports both ids,
//     and the operator decides what to do (Disk.Discard, or a recovery).

// generateID returns a random ensemble id.
func generateID(random io.Reader) (string, error) {
	var b [16]byte
	if _, err := io.ReadFull(random, b[:]); err != nil {
		return "", fmt.Errorf("generate the cluster's ID: %w", err)
	}
	return hex.EncodeToString(b[:]), nil
}

// IdentityOps returns the operations that write the ensemble's identity to its znode. The version
// argument is the expected znode version, or -1 for any.
func IdentityOps(i quorum.Identity, version int32) []jute.Op {
	return []jute.Op{
		{Type: znode.OpEnsure, Path: quorum.PathIdentity},
		{Type: jute.OpSetData, Path: quorum.PathIdentity, Data: i.Marshal(), Version: version},
	}
}

// nameOps returns the operations that assign an id to the ensemble, or nil if it already has an id.
// If two such entries are committed, only the first takes effect.
func (m *Members) nameOps(origin quorum.Origin) []jute.Op {
	if m.identity.ID != "" || m.deps.Request == nil || m.cfg.Unnamed {
		return nil
	}
	id, err := generateID(m.deps.Random)
	if err != nil {
		m.deps.Log.Error("cannot assign an ID to the cluster; will retry", "error", err)
		return nil
	}
	return IdentityOps(quorum.Identity{ID: id, Origin: origin}, 0)
}

// identityIn reads the identity from a tree. It is empty if the ensemble has no id yet.
func identityIn(t *znode.Tree) (quorum.Identity, error) {
	data, _, code := t.Get(quorum.PathIdentity, znode.System())
	if code == jute.OK {
		return quorum.ParseIdentity(data)
	}
	return quorum.Identity{}, nil
}

// Renamed returns the new identity of an ensemble that is recovered from a single node's data.
// Nodes that still have the old ensemble id must rejoin as new members.
func Renamed(t *znode.Tree, random io.Reader) (quorum.Identity, error) {
	i, err := identityIn(t)
	if err != nil {
		return i, err
	}
	id, err := generateID(random)
	return i.Renamed(id), err
}

// readIdentity loads the ensemble's id from the tree.
func (m *Members) readIdentity(t *znode.Tree) error {
	i, err := identityIn(t)
	if err != nil || i.ID == "" || m.deps.Request == nil {
		return err
	}
	m.identity = i
	m.setEnsemble(i.ID)
	return nil
}

// setEnsemble notes which ensemble this node's data directory belongs to. The caller may hold the
// ensemble's lock, so writing member.json is left to WriteDisk.
func (m *Members) setEnsemble(id string) {
	if id == "" || id == m.disk.Ensemble {
		return
	}
	m.disk.Ensemble, m.disk.unwritten = id, true
	m.named(id)
}

// DiskDue reports whether member.json has changes that WriteDisk has not written yet.
func (m *Members) DiskDue() bool { return m.disk.unwritten }

// WriteDisk writes member.json if it has changed. A failure is only logged, because the tree has
// the same information. The only cost of a failure is one extra request to another server at the
// next start.
func (m *Members) WriteDisk() {
	if !m.disk.unwritten {
		return
	}
	m.disk.unwritten = false
	if err := m.disk.Write(); err != nil {
		m.deps.Log.Warn("cannot update member.json", "error", err)
	}
}

// named passes this node's ensemble id to the transport.
func (m *Members) named(id string) {
	if m.deps.Named != nil && id != "" {
		m.deps.Named(id)
	}
}

// knownDisksMax limits how many names of data directories a membership request lists
// (Request.Kin).
const knownDisksMax = 2 * quorum.ServersMax

// knownDisks returns the random names that identify the data directories that this node knows of.
// If this node does not know its ensemble's id, other servers recognize it as a member of their
// ensemble by a name that they know too.
func (m *Members) knownDisks() []string {
	disks := []string{m.disk.Name}
	for _, disk := range m.disk.EmptyPeers {
		disks = append(disks, disk)
	}
	for _, member := range m.roster.Members {
		if member.Disk != "" {
			disks = append(disks, member.Disk)
		}
	}
	slices.Sort(disks)
	disks = slices.Compact(disks)
	return disks[:min(len(disks), knownDisksMax)]
}

// relation says whether a requester's data directory belongs to this node's ensemble.
type relation uint8

const (
	relationUnknown relation = iota // one side has no ensemble id, or the requester has no log yet
	relationSame
	relationForeign
)

func (m *Members) relation(q *Request) relation {
	switch {
	case q.Raft == 0 || m.identity.ID == "":
		return relationUnknown
	case m.identity.Has(q.Ensemble):
		return relationSame
	case q.Ensemble != "":
		return relationForeign
	case q.Kin == nil:
		return relationUnknown // an older build without ensemble ids
	}
	own := m.knownDisks()
	if slices.ContainsFunc(q.Kin, func(disk string) bool { return slices.Contains(own, disk) }) {
		return relationSame
	}
	return relationForeign
}

// fromOtherEnsemble reports whether a response comes from a different ensemble, and logs that once.
// Either side could be the one that is out of place. This node concludes that its own data
// directory is the wrong one only if the other ensemble has a leader. Otherwise this node may hold
// the last copy of the right ensemble's data while its peers are down.
func (m *Members) fromOtherEnsemble(server uint64, a *Response) bool {
	if a.State != StateForeign && (a.Kin || a.Ensemble == "" || m.disk.Ensemble == "" || a.Ensemble == m.disk.Ensemble) {
		return false
	}
	j, log := &m.joining, m.deps.Log
	whose := fmt.Sprintf("this node's disk belongs to cluster %s, but the disk of node %d belongs to cluster %s", shownID(m.disk.Ensemble), server, shownID(a.Ensemble))
	switch {
	case a.Led && !j.misplaced:
		j.misplaced = true
		j.foreign = whose + fmt.Sprintf(", which has a leader. This node's data is neither modified nor served. Unless the address of node %d is wrong, "+
			"stop this node, and keep or discard its data with `cairn cluster rejoin`", server)
		log.Error("this node belongs to a different cluster", "reason", j.foreign, "dir", m.cfg.Dir)
	case j.foreign == "":
		j.foreign = whose + "; neither cluster has a leader: start the other nodes of the cluster that you want to keep"
		log.Warn("no quorum, and a node belongs to another cluster", "reason", j.foreign)
	}
	return true
}

func shownID(id string) string {
	if id == "" {
		return "without an id"
	}
	return id
}
