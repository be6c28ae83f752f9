package membership

import (
	"bytes"
	"encoding/json"
	"slices"

	"cairn/engine/ensemble/quorum"
)

// A node whose log is corrupt has no tree, and so knows neither the other servers nor their keys; its
// settings may name only those that existed when it was set up. The disk's file therefore keeps a
// copy of both. The copy is used only from the start that finds the corruption until the node
// serves again (Disk.Corrupt).

// peersBytesMax bounds that copy: older releases refuse a file of more than 64 KiB.
const peersBytesMax = 40 << 10

// EntriesRequest asks for the entries that precede the entry of Index and Term. The response holds
// their encoding from byte Skip on, or a piece of it.
type EntriesRequest struct {
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	Skip  int    `json:"skip,omitempty"`
}

// KeepPeers has WriteDisk copy the configuration and the keys into the file if they have changed.
// The tree must be recent. keys is JSON that only the caller understands, or nil.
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

// keptServers is the copy of the configuration; empty if there is none.
func (d *Disk) keptServers() quorum.Config {
	c, _ := quorum.ParseConfig(d.Servers)
	return c
}

// HasOthers reports whether the copy or the configured servers name a server other than own.
func (d *Disk) HasOthers(own uint64, configured quorum.Config) bool {
	return slices.ContainsFunc(slices.Concat(d.keptServers().Servers, configured.Servers), func(s quorum.Server) bool { return uint64(s.ID) != own })
}

// recallPeers takes the servers from the copy.
func (m *Members) recallPeers() {
	if c := m.disk.keptServers(); len(c.Servers) > 0 {
		m.recalled = c
		m.tellPeers(c, m.disk.Changed)
	}
}

// Others are the other servers that this node knows of, in the order of their numbers.
func (m *Members) Others() []uint64 { return m.others() }

// SalvageQuestion is the question of a node whose log is corrupt. want may be nil.
func (m *Members) SalvageQuestion(want *EntriesRequest) []byte {
	q := m.question(false)
	q.Entries = want
	return encode(q)
}

// MaySupply reports whether a server may have entries of this node's log. Without the copy, a node
// whose own log is corrupt does not know whether the question had to be authenticated.
func (m *Members) MaySupply(q *Question) bool {
	return q.Ensemble != "" && q.Ensemble == m.disk.Ensemble && slices.Contains(m.others(), q.Server) && (!m.cfg.Salvaging || m.disk.Servers != "")
}

// LeadsOwnEnsemble reports whether a response comes from the leader of this node's ensemble. Older
// releases say only that they know of a leader.
func (m *Members) LeadsOwnEnsemble(a *Answer) bool {
	return a.Led && (a.Leads == nil || *a.Leads) && m.trusts(a)
}

// RejoinCorrupt is Rejoin for a corrupt log.
func (m *Members) RejoinCorrupt(cause error) Action {
	m.disk.Corrupt = true
	return m.Rejoin(cause)
}
