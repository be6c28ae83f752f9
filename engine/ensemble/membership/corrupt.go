package membership

import (
	"bytes"
	"encoding/json"
	"slices"

	"cairn/engine/ensemble/quorum"
)

// A node whose log is corrupt has no tree, so it knows neither the other servers nor their keys.
// Its settings may list only the servers that existed when it was set up. member.json therefore
// keeps a copy of the configuration and the keys. The copy is used only from the startup that finds
// the corruption until the node serves again (Disk.Corrupt).

// peersBytesMax limits the size of the copy, because older releases reject a member.json above 64
// KiB.
const peersBytesMax = 40 << 10

// EntriesRequest requests the entries that precede the entry with the given Index and Term. The
// response holds a piece of their encoding, starting at byte Skip.
type EntriesRequest struct {
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	Skip  int    `json:"skip,omitempty"`
}

// KeepPeers makes the next WriteDisk copy the configuration and the keys to member.json if they
// have changed. The tree must be up to date. keys is opaque JSON, or nil.
func (m *Members) KeepPeers(keys []byte) {
	if m.deps.Ask == nil || !m.peersStale && bytes.Equal(keys, m.disk.Keys) {
		return
	}
	m.peersStale = false
	servers := m.servers.Text()
	if len(m.servers.Servers) == 0 || len(servers)+len(keys) > peersBytesMax {
		servers, keys = "", nil
	}
	if d := &m.disk; d.Corrupt || servers != d.Servers || m.roster.Changed != d.Changed || !bytes.Equal(keys, d.Keys) {
		d.Servers, d.Changed, d.Keys, d.unwritten = servers, m.roster.Changed, json.RawMessage(keys), true
		d.Corrupt, m.recalled = false, quorum.Config{}
	}
}

// keptServers returns the copy of the configuration, which is empty if there is none.
func (d *Disk) keptServers() quorum.Config {
	c, _ := quorum.ParseConfig(d.Servers)
	return c
}

// HasOthers reports whether the saved configuration or configured lists a server other than own.
func (d *Disk) HasOthers(own uint64, configured quorum.Config) bool {
	return slices.ContainsFunc(slices.Concat(d.keptServers().Servers, configured.Servers), func(s quorum.Server) bool { return uint64(s.ID) != own })
}

// recallPeers loads the servers from the copy in member.json.
func (m *Members) recallPeers() {
	if c := m.disk.keptServers(); len(c.Servers) > 0 {
		m.recalled = c
		m.tellPeers(c, m.disk.Changed)
	}
}

// Others returns the ids of all other known servers in ascending order.
func (m *Members) Others() []uint64 { return m.others() }

// SalvageQuestion returns the encoded request of a node whose log is corrupt. want may be nil.
func (m *Members) SalvageQuestion(want *EntriesRequest) []byte {
	q := m.question(false)
	q.Entries = want
	return encode(q)
}

// MaySupply reports whether the requester may receive entries from this node's log. A node whose
// own log is corrupt supplies entries only if it has the saved configuration, because otherwise it
// cannot tell whether the request had to be authenticated.
func (m *Members) MaySupply(q *Question) bool {
	return q.Ensemble != "" && q.Ensemble == m.disk.Ensemble && slices.Contains(m.others(), q.Server) && (!m.cfg.Salvaging || m.disk.Servers != "")
}

// LeadsOwnEnsemble reports whether a response comes from the leader of this node's ensemble. Older
// releases report only that they know of a leader, which is accepted too.
func (m *Members) LeadsOwnEnsemble(a *Answer) bool {
	return a.Led && (a.Leads == nil || *a.Leads) && m.trusts(a)
}

// RejoinCorrupt is like Rejoin, and also records that the log is corrupt.
func (m *Members) RejoinCorrupt(cause error) Action {
	m.disk.Corrupt = true
	return m.Rejoin(cause)
}
