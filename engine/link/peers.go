package link

import (
	"maps"
	"slices"
)

// SetPeers replaces the set of peers and their addresses. Connections to and from removed nodes are
// closed. If a node's address has changed, its connection stays open until the node responds at the
// new address, because it may not have moved yet.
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
	maps.DeleteFunc(l.newestTurn, func(id laneID, _ uint64) bool { return len(peers[id.to]) == 0 })
	l.peers = maps.Clone(peers)
	if l.started {
		l.lanesToAll()
	}
}

// SetEnsemble sets the id of this node's ensemble. Two nodes connect only if their ids are equal or
// both empty. An existing connection stays open unless both ids are known and differ. Raft requests
// are served regardless of the id.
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
	// Connections that peers rejected may succeed now, so redial without waiting for the backoff.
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

func (l *Link) ensembleNow() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ensemble
}

// lanesToAll ensures that every peer has an urgent and a bulk send queue for each registered
// protocol. The caller holds mu.
func (l *Link) lanesToAll() {
	for to := range l.peers {
		for p, h := range l.handlers {
			if h != nil {
				l.lane(laneID{to, Protocol(p), kindBulk})
				l.lane(laneID{to, Protocol(p), kindUrgent})
			}
		}
	}
}
