package membership

import (
	"bytes"
	"encoding/json"
	"slices"

	"cairn/engine/ensemble/quorum"
)

// A node whose log is corrupt has no tree, so it knows neither the other servers nor their
// authentication keys. Its settings may list only the servers that existed when the node was set
// up. The member.json file therefore keeps a copy of the configuration and the keys. The copy is
// used only while Disk.Corrupt applies: from the startup that finds the corruption until the node
// serves again.

// peersBytesMax limits the size of the server configuration and keys that are copied to
// member.json, because older releases reject that file if it exceeds 64 KiB.
const peersBytesMax = 40 << 10

// EntriesRequest asks another server for the log entries that precede the entry with the given
// Index and Term. The response holds a chunk of the encoded entries, starting at byte offset Skip.
type EntriesRequest struct {
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	Skip  int    `json:"skip,omitempty"`
}

// KeepPeers makes the next WriteDisk copy the server configuration and the servers' authentication
// keys to member.json, if they have changed. The copy lets the node reach the other servers if its
// log becomes corrupt. The tree must be up to date. The keys argument is opaque JSON, or nil.
func (m *Members) KeepPeers(keys []byte) {
	if m.deps.Request == nil || !m.peersStale && bytes.Equal(keys, m.disk.Keys) {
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

// keptServers returns the server configuration saved in member.json. It is empty if none was saved.
func (d *Disk) keptServers() quorum.Config {
	c, _ := quorum.ParseConfig(d.Servers)
	return c
}

// HasOthers reports whether any server besides this node appears in the configuration saved in
// member.json or in the given configuration. The first argument is this node's server id.
func (d *Disk) HasOthers(own uint64, configured quorum.Config) bool {
	return slices.ContainsFunc(slices.Concat(d.keptServers().Servers, configured.Servers), func(s quorum.Server) bool { return uint64(s.ID) != own })
}

// recallPeers loads the server configuration saved in member.json, and passes the addresses to the
// transport.
func (m *Members) recallPeers() {
	if c := m.disk.keptServers(); len(c.Servers) > 0 {
		m.recalled = c
		m.publishPeers(c, m.disk.Changed)
	}
}

// Others returns the ids of all other known servers in ascending order.
func (m *Members) Others() []uint64 { return m.others() }

// SalvageRequest returns the encoded membership request of a node whose log is corrupt. Unless
// want is nil, the request also asks for the log entries that want describes.
func (m *Members) SalvageRequest(want *EntriesRequest) []byte {
	q := m.newRequest(false)
	q.Entries = want
	return encode(q)
}

// MaySupply reports whether the requester may receive entries from this node's log, to repair its
// own. If this node's log is corrupt too, this node supplies entries only if member.json has a
// saved configuration. Without the saved configuration, this node cannot tell whether requests must
// be authenticated.
func (m *Members) MaySupply(q *Request) bool {
	return q.Ensemble != "" && q.Ensemble == m.disk.Ensemble && slices.Contains(m.others(), q.Server) && (!m.cfg.Salvaging || m.disk.Servers != "")
}

// LeadsOwnEnsemble reports whether a response comes from the leader of this node's ensemble. Older
// releases say only that they know of a leader, not whether they are the leader; such a response
// counts too.
func (m *Members) LeadsOwnEnsemble(a *Response) bool {
	return a.Led && (a.Leads == nil || *a.Leads) && m.trusts(a)
}

// RejoinCorrupt is like Rejoin, for a log that is corrupt, rolled back or diverged. The ensemble
// exists, so the node will not take part in bootstrapping another.
func (m *Members) RejoinCorrupt(cause error) Action {
	m.disk.Corrupt = true
	return m.Rejoin(cause)
}
