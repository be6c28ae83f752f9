package link

import (
	"maps"
	"slices"

	"cairn/platform/identity"
)

// SetPeers replaces the set of peers and their addresses. Connections to and from removed nodes are
// closed. If a node's address has changed, the existing connection stays open until the node
// responds at the new address, because the node may still be listening only at the old address.
func (l *Link) SetPeers(peers Peers) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || maps.EqualFunc(peers, l.peers, slices.Equal) {
		return
	}
	for id, w := range l.lanes {
		switch at := peers[id.to]; {
		case slices.Equal(at, l.peers[id.to]):
		case len(at) > 0 && w.isUp():
			w.readdress(at)
		default:
			delete(l.lanes, id)
			w.close()
		}
	}
	for c, in := range l.incoming {
		if from := in.id.to; from != 0 && len(peers[from]) == 0 {
			_ = c.Close()
		}
	}
	maps.DeleteFunc(l.newestSequence, func(id laneID, _ uint64) bool { return len(peers[id.to]) == 0 })
	maps.DeleteFunc(l.keys.found, func(node uint64, _ identity.Public) bool { return len(peers[node]) == 0 })
	l.peers = maps.Clone(peers)
	if l.started {
		l.lanesToAll()
	}
}

// SetEnsemble sets the id of this node's ensemble, which keeps nodes of different ensembles apart:
//
//   - A new connection is accepted only if the two nodes' ids are equal or both empty.
//   - An existing connection is closed only if both ids are known and differ.
//   - Requests (Link.Request) of the Raft protocol are served regardless of the ids.
func (l *Link) SetEnsemble(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || id == l.ensemble {
		return
	}
	l.ensemble = id
	for c, in := range l.incoming {
		if in.ensemble != "" && in.ensemble != id {
			_ = c.Close()
		}
	}
	// Peers may have rejected connections because of the previous ensemble id, so redial without
	// waiting for the backoff.
	l.redial(func(w *lane) bool { return !w.isUp() })
}

// redial closes and restarts every send queue (lane) for which the given predicate is true. The
// caller holds mu.
func (l *Link) redial(which func(*lane) bool) {
	for at, w := range l.lanes {
		if which(w) {
			delete(l.lanes, at)
			w.close()
		}
	}
	if l.started {
		l.lanesToAll()
	}
}

// SetFormerEnsembles sets the ids that the ensemble had before its recoveries. A removed node with
// such an id gets ErrSuperseded.
func (l *Link) SetFormerEnsembles(ids []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.former = ids
}

func (l *Link) ensembleNow() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ensemble
}

// lanesToAll ensures that every peer has the lanes of each registered protocol. The broker's urgent
// lane is left out, because brokers send no urgent messages and its probes would only repeat those
// of raft's urgent lane. The caller holds mu.
func (l *Link) lanesToAll() {
	l.peerCount.Store(int32(len(l.peers)))
	for to := range l.peers {
		for p, h := range l.handlers {
			if h != nil && Protocol(p) != Probe {
				l.lane(laneID{to, Protocol(p), kindBulk})
			}
		}
		if l.handlers[Raft] != nil {
			l.lane(watcherOf(to))
		}
	}
}
