package link

import (
	"slices"

	"cairn/platform/identity"
)

// In a cluster without a join secret, a node with a new disk has a new key, and no credential other
// than its listed address. Keys.ByAddress therefore accepts two keys for each peer:
//
//   - The key that the cluster lists.
//   - The key that this node has found by connecting to the peer's listed address.
//
// Each node checks the address itself. If the leader did so for all, a node that was offline during
// a replacement could never connect to the new node, although the two may be the only majority.
//
// The second key also counts while TLS is optional. A node that replays the log from its beginning
// sees outdated keys, and must stay connected to peers that already require TLS.

func (k Keys) byAddress() bool { return k.ByAddress && !k.Only }

// trustsAddress reports whether any machine at the target's address counts as its node. The caller
// holds mu.
func (l *Link) trustsAddress(at target) bool {
	return !l.keys.Only && slices.Contains(l.peers[at.nodeID], at.address)
}

// noteFound records the key that a machine has proved to hold in an outgoing handshake.
func (l *Link) noteFound(at target, key identity.Public) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.trustsAddress(at) {
		return
	}
	if l.keys.found == nil {
		l.keys.found = map[uint64]identity.Public{}
	}
	l.keys.found[at.nodeID] = key
}

// isInquiry reports whether an unauthenticated connection is served as a Caller with Inquiry. A peer
// must use TLS for that, because only the refusal of plaintext makes a new node present its key.
// The caller holds mu.
func (l *Link) isInquiry(in *incoming, h hello) bool {
	if !l.keys.byAddress() || !h.isPublic() || l.authenticated(in, h.from) {
		return false
	}
	_, handled := l.handlers[h.protocol].(CallerHandler)
	return handled && (in.key != nil || len(l.peers[h.from]) == 0)
}
