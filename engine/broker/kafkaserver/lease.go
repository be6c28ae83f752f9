package kafkaserver

import (
	"errors"
	"slices"

	"cairn/engine/broker/catalog"
	"cairn/platform/door"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A node without a lease sends clients elsewhere as a withdrawn one does (withdraw.go). It cannot know
// whether the other nodes have a quorum, so it keeps serving the partitions that none of them could
// take over. Its own services and the clients of its Unix socket have nowhere to go, and may still read.

var errNoLease = errors.New("this node cannot reach a quorum")

// SetLease says whether the node holds its lease, which a new server assumes. When the lease ends, the
// server closes its clients' connections, whose requests may wait for followers. It does not block.
func (s *Server) SetLease(held bool) {
	if s.unleased.Swap(!held) || held {
		return
	}
	s.log.Error("the lease has expired for lack of a quorum; sending Kafka clients to other nodes")
	s.abort(errNoLease, (*conn).redirected)
}

// redirected reports whether the client should move to another node because the lease has ended.
func (c *conn) redirected() bool {
	return c.server.unleased.Load() && !c.isPeer() && c.listener != localListener && c.listener != delegatedListener
}

// asksElsewhere reports whether a request must reset its connection.
func (c *conn) asksElsewhere(key int16) bool {
	return kmsg.Key(key) == kmsg.FindCoordinator && c.redirected()
}

// resigned reports whether the node has given up its groups and transactions.
func (r *roles) resigned() bool { return r.unleased.Load() || r.withdrawn.Load() != nil }

// mayHaveMoved reports whether a partition may have a leader of which this node does not know.
func (s *Server) mayHaveMoved(t *catalog.Topic, index int32) bool {
	p := t.Partition(index)
	return s.unleased.Load() && p != nil && len(p.Replicas) > 1 &&
		(t.Settings.UncleanElection || !slices.Equal(t.Candidates(p), []int32{s.cfg.BrokerID}))
}

// respondMetadata sends a response, or resets the connection if it may name former leaders.
func (r *request) respondMetadata(snap *catalog.Snapshot, resp *kmsg.MetadataResponse) {
	outdated := func(described kmsg.MetadataResponseTopic) bool {
		t := snap.TopicByID(described.TopicID)
		return t == nil || slices.ContainsFunc(t.Partitions, func(p *catalog.Partition) bool { return r.conn.server.mayHaveMoved(t, p.Index) })
	}
	if r.conn.redirected() && slices.ContainsFunc(resp.Topics, outdated) {
		door.Abort(r.conn.net)
		r.conn.shut(errNoLease)
	}
	r.respond(resp)
}
