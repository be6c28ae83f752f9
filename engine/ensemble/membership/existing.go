package membership

import (
	"errors"
	"fmt"
)

// A majority of empty voters bootstraps without the servers that are silent, so that a new cluster
// forms although one of its machines never starts. The same majority arises when most disks of a
// cluster are replaced, and a silent server then has the only copy of the data. So an empty node
// remembers any evidence that the ensemble exists (Disk.Existing):
//
//   - A server responds that it is not empty, or refuses plaintext, which no empty server does.
//   - A configured server sends a request with an ensemble id.
//   - Another empty server has such evidence (Response.Existing).
//   - This directory has belonged to an ensemble, and its log was lost or set aside.
//
// With that evidence, the node bootstraps only once every configured server is empty. The evidence
// is durable, because after a power cut the empty nodes may start long before the survivor.

// ErrTLSRequired is the transport's error for a request that has failed after the other server had
// refused a plaintext connection.
var ErrTLSRequired = errors.New("the other node requires TLS")

// noteExisting durably records that the ensemble exists, unless this node has joined it.
func (m *Members) noteExisting() error {
	if m.disk.Begun || m.disk.Existing {
		return nil
	}
	m.disk.Existing = true
	return m.disk.Write()
}

// showsExisting reports whether a request is evidence that the ensemble exists.
func (m *Members) showsExisting(q *Request) bool {
	_, configured := m.cfg.Servers.Server(int64(q.Server))
	return configured && q.Ensemble != ""
}

// existingAdvice tells an operator how to end the wait of a node with Disk.Existing.
func (m *Members) existingAdvice() string {
	return fmt.Sprintf("the cluster already exists, so this node waits to be admitted instead of forming an empty cluster. "+
		"Make sure that a node with data runs and reaches this node at its listed address; if it has no quorum, see `cairn cluster recover --help`. "+
		"If all nodes with data are gone for good, start empty nodes in their place, "+
		"or stop all waiting nodes, move the directory %s away on each, and start them again", m.cfg.Dir)
}

// logExisting logs, once, that only the evidence keeps this node from bootstrapping. It leaves that
// out if a member has given a more exact reason to wait.
func (m *Members) logExisting() {
	j := &m.joining
	if j.advised || j.refusal != "" || j.reported != "" {
		return
	}
	j.advised = true
	m.deps.Log.Warn(m.existingAdvice(), "node", m.cfg.Server)
}
