package kafkaserver

import (
	"errors"
	"hash/crc32"
	"slices"
	"sync/atomic"

	"cairn/engine/kafka/catalog"
	"cairn/platform/listen"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A node without a lease cannot know whether the others have a quorum. So it keeps serving committed
// records, its last metadata, and the partitions that no other node could take over. A client that needs
// more gets NOT_LEADER_OR_FOLLOWER. Its next Metadata request resets the connection, so that it asks
// another broker. The node's services and the clients of its Unix socket have nowhere else to go.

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

// needsReset reports whether a request must reset its connection.
func (c *conn) needsReset(key int16) bool {
	return kmsg.Key(key) == kmsg.FindCoordinator && c.redirected()
}

// resigned reports whether the node has given up its groups and transactions.
func (r *roles) resigned() bool { return r.unleased.Load() || r.withdrawn.Load() != nil }

// refusedForLease reports whether a partition may have a leader of which this node does not know. If so,
// it marks the client for respondMetadata.
func (r *request) refusedForLease(t *catalog.Topic, index int32) bool {
	s := r.conn.server
	if !s.unleased.Load() {
		return false
	}
	p := t.Partition(index)
	if p == nil || len(p.Replicas) == 1 || (!t.Settings.UncleanElection && slices.Equal(t.Candidates(p), []int32{s.cfg.BrokerID})) {
		return false
	}
	r.refusalMark().Store(true)
	return true
}

// refusalMark belongs to a client, because some request metadata on a separate connection. A collision
// costs one reconnect.
func (r *request) refusalMark() *atomic.Bool {
	marks := &r.conn.server.refusalMarks
	return &marks[crc32.ChecksumIEEE(append(r.conn.clientAddr.AsSlice(), r.clientID...))%uint32(len(marks))]
}

// respondMetadata sends a response, or resets the connection if the client needs newer metadata.
func (r *request) respondMetadata(resp *kmsg.MetadataResponse) {
	unknown := func(t kmsg.MetadataResponseTopic) bool { return kerr.IsRetriable(kerr.ErrorForCode(t.ErrorCode)) }
	if r.conn.redirected() && len(resp.Topics) > 0 && (r.refusalMark().Swap(false) || slices.ContainsFunc(resp.Topics, unknown)) {
		listen.Abort(r.conn.net)
		r.conn.shut(errNoLease)
	}
	r.respond(resp)
}

// exhausted reports whether a consumer has read all that this replica knows to be committed.
func (f *fetch) exhausted(p *fetchPart) bool {
	return p.offset >= p.view.HighWatermark || (f.committed && p.offset >= p.view.LastStable)
}
