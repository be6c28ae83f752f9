package kafkaserver

import (
	"context"
	"time"

	"cairn/engine/auth/acl"
	"cairn/engine/auth/quota"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/wire"
	"cairn/platform/sockio"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ShareStateTag is the tagged field in which backups read and restore the states of the records
// after a share group's start offset. If a DescribeShareGroupOffsets request has the tag, so has
// each partition of the response. AlterShareGroupOffsets accepts that value for a partition.
//
// On a ShareAcknowledge request, the tag says that the member has not attempted the records that
// it releases, so that their deliveries do not count. On DeleteShareGroupOffsets, it acknowledges
// the group's losses.
const ShareStateTag = 0xca55

// ShareState returns the value of ShareStateTag.
func ShareState(tags *kmsg.Tags) (state []byte, ok bool) {
	tags.Each(func(key uint32, value []byte) {
		if key == ShareStateTag {
			state, ok = value, true
		}
	})
	return state, ok
}

// Call is a request that another package serves. One goroutine at a time may use it, and must end
// it with Respond, RespondShareFetch or a true result of TooMany, even if the connection has
// closed.
type Call struct {
	// Body is the decoded request. Its strings may be kept, but its byte slices may not.
	Body kmsg.Request
	// Context is canceled when the connection closes.
	Context  context.Context
	ClientID string
	// FromPeer is set if the client is another node.
	FromPeer bool

	r    *request
	work cpuTimer
}

func handleShare(s *Server, r *request) {
	r.moments.kept = r.now()
	s.deps.Shares(&Call{Body: r.body, Context: r.context(), ClientID: r.clientID, FromPeer: r.conn.isPeer(), r: r})
}

// StartWork starts to measure the goroutine's CPU time for the client's request quota.
func (c *Call) StartWork() { c.work = c.r.conn.begin(c.ClientID) }

// StopWork charges the CPU time since StartWork. Call it before a wait, during which the thread
// works for other clients. Responding calls it too.
func (c *Call) StopWork() {
	const unknown = time.Millisecond // the most that is charged if the goroutine has changed threads
	if conn := c.r.conn; c.work.limit.Rate != 0 {
		worked, now := c.work.took(conn.server.deps.Clock, unknown)
		conn.charge(c.work.limit, worked, now)
		c.work = cpuTimer{}
	}
}

// Withdrawn reports whether the node must not act as a coordinator (see Server.Withdraw).
func (c *Call) Withdrawn() bool { return c.r.conn.server.resigned() }

// ClientHost is the client's address as Kafka shows it for members of groups.
func (c *Call) ClientHost() string { return c.r.clientHost() }

// May reports whether the client is authorized for an operation. Denials are logged.
func (c *Call) May(o acl.Operation, t acl.ResourceType, name string) bool { return c.r.may(o, t, name) }

// Sees reports whether the client may describe a topic. Denials are not logged.
func (c *Call) Sees(topic string) bool { return c.r.permits(acl.Describe, acl.Topic)(topic) }

// GroupOperations returns the authorized operations field for a group (KIP-430).
func (c *Call) GroupOperations(requested bool, id string) int32 {
	return c.r.operations(requested, groupOperations, acl.Group, id)
}

// TooMany closes the connection and returns true if the request lists more items than are allowed.
func (c *Call) TooMany(what string, n, most int) bool { return c.r.tooMany(what, n, most) }

// Leader returns the local leader replica of a partition that the client may read, or an error
// code.
func (c *Call) Leader(snap *catalog.Snapshot, topic [16]byte, partition int32) (Replica, int16) {
	t, code := c.r.findTopic(snap, "", topic, true, acl.Read)
	if code != codeNone {
		return nil, code
	}
	rep, _, code := c.r.conn.server.findLeader(t, partition)
	return rep, code
}

// Redirect returns the leader to report with a partition's error code, if any (KIP-951).
func (c *Call) Redirect(snap *catalog.Snapshot, topic [16]byte, partition int32, code int16) (leader kmsg.ShareFetchResponseNodeEndpoint, epoch int32, ok bool) {
	s := c.r.conn.server
	if id, epoch, ok := currentLeader(snap, snap.TopicByID(topic), partition, code); ok {
		for _, n := range s.nodes(c.r.conn, snap) {
			if n.id == id {
				return kmsg.ShareFetchResponseNodeEndpoint{NodeID: id, Host: n.host, Port: n.port, Rack: n.rack}, epoch, true
			}
		}
	}
	return leader, -1, false
}

// Code returns the Kafka error code for an error of a replica or its log.
func (c *Call) Code(err error) int16 { return c.r.conn.server.codeOf(err) }

// FetchBytesMax limits a requested response size by fetch.max.bytes and by the client's quota.
func (c *Call) FetchBytesMax(requested int32) int {
	return c.r.conn.fetchBytesMax(c.ClientID, requested)
}

// FetchThrottle returns how long the client's fetch quota allows no more records.
func (c *Call) FetchThrottle() time.Duration { return c.r.conn.throttleTime(quota.Fetch, c.ClientID) }

// Respond sends the response.
func (c *Call) Respond(resp kmsg.Response) {
	c.StopWork()
	c.r.respond(resp)
}

// RespondShareFetch sends a response with records (see wire.EncodeShareFetch), and charges them to
// the client's fetch quota. The sent callback is called once their files are no longer needed.
//
// The response has a short throttle time at most, because a client that waits can neither renew nor
// acknowledge its records. The caller enforces the quota instead, with FetchThrottle.
func (c *Call) RespondShareFetch(resp *kmsg.ShareFetchResponse, records []sockio.Part, sent func()) {
	c.r.recordUsage(quota.Fetch, float64(total(len(records), func(i int) int { return int(records[i].Length) + len(records[i].Bytes) })))
	c.StopWork()
	c.r.throttle = min(c.r.throttle, requestWaitMax)
	c.r.setThrottle(resp)
	parts, err := wire.EncodeShareFetch(c.r.correlation, resp, records)
	if err != nil {
		sent()
		c.r.closeConn(err.Error())
		return
	}
	c.r.respondParts(parts, sent)
}
