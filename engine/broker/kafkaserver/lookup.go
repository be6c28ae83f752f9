package kafkaserver

import (
	"errors"

	"cairn/engine/broker/replica"
	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/seglog"

	"github.com/twmb/franz-go/pkg/kerr"
)

// visible returns t, or nil if t is being deleted. Clients must not see such topics.
func visible(t *catalog.Topic) *catalog.Topic {
	if t == nil || t.Deleting {
		return nil
	}
	return t
}

// findTopic looks up a topic by id or by name. If there is no such topic, it returns nil and an
// error code.
func findTopic(snap *catalog.Snapshot, name string, id [16]byte, byID bool) (*catalog.Topic, int16) {
	if byID {
		if t := visible(snap.TopicByID(catalog.UUID(id))); t != nil {
			return t, codeNone
		}
		return nil, kerr.UnknownTopicID.Code
	}
	if t := visible(snap.Topic(name)); t != nil {
		return t, codeNone
	}
	return nil, kerr.UnknownTopicOrPartition.Code
}

// findLeader returns the local replica of a partition and a snapshot of its state, or an error code
// if that replica is not the leader.
func (s *Server) findLeader(t *catalog.Topic, p int32) (Replica, *replica.View, int16) {
	rep, v, code := s.findReplica(t, p)
	if code == codeNone && !v.Leader {
		return nil, nil, kerr.NotLeaderForPartition.Code
	}
	return rep, v, code
}

// awaitsFuller reports whether clients must wait for the next leader, rather than skip the records
// that this one has deleted for local space.
func (d *Deps) awaitsFuller(t *catalog.Topic, p int32, v *replica.View) bool {
	return v.SharedStart() < v.Start && d.AwaitsFuller != nil && d.AwaitsFuller(t.Partition(p))
}

// findReplica returns the local replica of a partition, leader or follower, and a snapshot of its
// state.
func (s *Server) findReplica(t *catalog.Topic, p int32) (Replica, *replica.View, int16) {
	if t.Partition(p) == nil {
		return nil, nil, kerr.UnknownTopicOrPartition.Code
	}
	if s.withdrawn.Load().refusesPartition(t.Partition(p), s.cfg.BrokerID) {
		return nil, nil, kerr.NotLeaderForPartition.Code
	}
	rep, err := s.deps.Replicas.Lookup(t.Name, p)
	switch {
	case errors.Is(err, replica.ErrUnknown):
		return nil, nil, kerr.NotLeaderForPartition.Code // the partition exists, but not on this node
	case err != nil:
		return nil, nil, s.codeOf(err)
	case rep.TopicID() != seglog.ID(t.ID):
		return nil, nil, kerr.NotLeaderForPartition.Code // the topic was deleted and recreated
	}
	v := rep.View()
	if v.Err != nil {
		return nil, nil, s.codeOf(v.Err)
	}
	return rep, v, codeNone
}

// preferredReplica returns an in-sync replica in the client's rack, which the client should fetch
// from instead of this leader (KIP-392, RackAwareReplicaSelector). ok is false if there is none, or
// if this node is in that rack. Any in-sync replica will do, because each has all records below the
// high watermark.
func (s *Server) preferredReplica(snap *catalog.Snapshot, t *catalog.Topic, partition int32, rack string) (id int32, ok bool) {
	own := snap.Broker(s.cfg.BrokerID)
	p := t.Partition(partition)
	if p == nil || own == nil || own.Rack == rack {
		return -1, false
	}
	for _, id := range p.ISR {
		if b := snap.Broker(id); b != nil && b.Rack == rack && snap.ReplicaOnline(p, id) && !lacksRecords(snap, p, id) {
			return id, true
		}
	}
	return -1, false
}

// lacksRecords reports whether a replica may have deleted records that the leader still has. It would
// send their consumers back to the leader.
func lacksRecords(snap *catalog.Snapshot, p *catalog.Partition, broker int32) bool {
	_, trimmed := snap.Trimmed(p, broker)
	return trimmed
}

// node is a broker's address as advertised to clients.
type node struct {
	id   int32
	host string
	port int32
	rack *string
}

// nodes returns the live brokers with their addresses for the listener that the client connected
// to. This node is always included, even before it has registered as a broker in the cluster
// metadata, so that a client that connects during startup has a broker to retry with.
func (s *Server) nodes(c *conn, snap *catalog.Snapshot) []node {
	list := make([]node, 0, snap.BrokerCount()+1)
	self := false
	for b := range snap.Brokers() {
		n := node{id: b.ID}
		if b.Rack != "" {
			n.rack = &b.Rack
		}
		if b.ID == s.cfg.BrokerID {
			n.host, n.port = c.advertised()
			self = true
		} else if c.listener == localListener || c.listener == delegatedListener {
			n.host, n.port = LocalHost(b.ID), localPort
		} else {
			e, ok := c.endpointOf(b)
			if n.host, n.port = e.Host, e.Port; isUnspecified(n.host) && s.cfg.PeerHost != nil {
				n.host = s.cfg.PeerHost(b.ID, c.localHost)
			}
			if !ok || n.host == "" {
				continue // that broker has no address for this listener
			}
		}
		list = append(list, n)
	}
	if !self {
		n := node{id: s.cfg.BrokerID}
		n.host, n.port = c.advertised()
		list = append(list, n)
	}
	return list
}

// controllerID returns the broker id to report as the controller, to which clients send admin
// requests. That is the controller's node if it is a registered broker. Otherwise it is this
// broker, which forwards such requests.
func (s *Server) controllerID(snap *catalog.Snapshot) int32 {
	if snap.ControllerID >= 0 && snap.Broker(snap.ControllerID) != nil {
		return snap.ControllerID
	}
	return s.cfg.BrokerID
}

// currentLeader returns the leader to report to a client that sent its request to the wrong node
// (KIP-951). ok is false if code is not a leadership error or the partition has no leader.
func currentLeader(snap *catalog.Snapshot, t *catalog.Topic, p int32, code int16) (leader, epoch int32, ok bool) {
	if code != kerr.NotLeaderForPartition.Code && code != kerr.FencedLeaderEpoch.Code || t == nil {
		return -1, -1, false
	}
	part := t.Partition(p)
	if leader = snap.LeaderOf(part); leader < 0 {
		return -1, -1, false
	}
	return leader, part.LeaderEpoch, true
}

// cutOff reports whether this node lacks a quorum, so that other nodes may have taken its roles.
func (s *Server) cutOff() bool { return s.deps.Serving != nil && !s.deps.Serving() }
