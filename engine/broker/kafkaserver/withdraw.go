package kafkaserver

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"cairn/engine/broker/group"
	"cairn/engine/broker/txn"
	"cairn/engine/kafka/catalog"
	"cairn/platform/listen"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A node that has withdrawn (package diskguard) receives no more metadata, so it still appears to
// itself as a leader and coordinator. It sends clients elsewhere in two ways:
//
//   - Requests to a leader or coordinator get the errors of a former one. Closing the connection would
//     not do, because clients then retry with the same coordinator.
//   - Other requests, such as Metadata, reset the connection, and the client asks another broker. After
//     a normal close, franz-go would report a missing login instead.

var errWithdrawn = errors.New("this node has given up its roles because of a stalled disk or a faulty network")

// roles says whether the server still acts as a leader and coordinator.
type roles struct {
	withdrawn    atomic.Pointer[withdrawal] // nil unless Withdraw has been called
	unleased     atomic.Bool                // see lease.go
	refusalMarks [256]atomic.Bool
}

// withdrawal holds the argument of Withdraw.
type withdrawal struct{ keepSole bool }

// Withdraw closes all connections, whose requests may be waiting for the disk, and stops serving
// metadata, groups, transactions and partitions. With keepSole, the server still serves the
// partitions whose only in-sync replica is on this node. Withdraw does not block.
func (s *Server) Withdraw(keepSole bool) {
	if s.withdrawn.Swap(&withdrawal{keepSole}) != nil {
		return
	}
	s.abort(errWithdrawn, func(*conn) bool { return true })
	// Writes that wait for the disk may hold the whole budget, and clients still need responses.
	s.budget.extend(s.budget.max / 8)
}

// abort resets the connections that match. It does not block.
func (s *Server) abort(reason error, match func(*conn) bool) {
	s.mu.Lock()
	conns := slices.Collect(s.conns.all())
	s.mu.Unlock()
	for _, c := range conns {
		if !match(c) {
			continue
		}
		c.cancel()  // ends its wait for memory
		go func() { // closing a socket waits for a sendfile in progress
			listen.Abort(c.net)
			c.shut(reason)
		}()
	}
}

// Resume undoes Withdraw.
func (s *Server) Resume() {
	s.budget.extend(0)
	s.withdrawn.Store(nil)
}

// refusesRequest reports whether a request must reset its connection. The receiver may be nil.
func (w *withdrawal) refusesRequest(key int16, memory *budget) bool {
	if w == nil {
		return false
	}
	switch kmsg.Key(key) {
	case kmsg.Produce: // each retry holds its memory until the disk works again
		return memory.used.Load() > memory.max/2
	case kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate,
		kmsg.Fetch, kmsg.ListOffsets, kmsg.OffsetForLeaderEpoch,
		kmsg.OffsetCommit, kmsg.OffsetFetch, kmsg.OffsetDelete, kmsg.JoinGroup, kmsg.SyncGroup, kmsg.Heartbeat, kmsg.LeaveGroup,
		kmsg.DescribeGroups, kmsg.DeleteGroups, kmsg.ConsumerGroupHeartbeat, kmsg.ConsumerGroupDescribe,
		kmsg.ShareGroupHeartbeat, kmsg.ShareGroupDescribe, kmsg.ShareFetch, kmsg.ShareAcknowledge,
		kmsg.DescribeShareGroupOffsets, kmsg.AlterShareGroupOffsets, kmsg.DeleteShareGroupOffsets,
		kmsg.InitProducerID, kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn, kmsg.EndTxn, kmsg.TxnOffsetCommit, kmsg.DescribeTransactions,
		kmsg.ListGroups, kmsg.ListTransactions, kmsg.DescribeLogDirs:
		return false
	}
	return true
}

// refusesPartition reports whether another broker serves the partition. The receiver may be nil.
func (w *withdrawal) refusesPartition(p *catalog.Partition, self int32) bool {
	return w != nil && (!w.keepSole || len(p.ISR) != 1 || p.ISR[0] != self)
}

// withdrawableGroups is a group coordinator that has no groups while the server is withdrawn.
type withdrawableGroups struct {
	Groups
	server *Server
}

// Submit implements Groups.
func (g withdrawableGroups) Submit(ctx context.Context, q group.Request, done func(group.Response)) {
	if g.server.resigned() {
		done(group.Refuse(q, kerr.NotCoordinator))
		return
	}
	g.Groups.Submit(ctx, q, done)
}

// List implements Groups.
func (g withdrawableGroups) List(ctx context.Context, states []string, done func([]group.Listed, *kerr.Error)) {
	if g.server.withdrawn.Load() != nil {
		done(nil, nil)
		return
	}
	g.Groups.List(ctx, states, done)
}

// withdrawableTransactions is like withdrawableGroups, for the transaction coordinator.
type withdrawableTransactions struct {
	Transactions
	server *Server
}

// Submit implements Transactions.
func (t withdrawableTransactions) Submit(ctx context.Context, q txn.Request, done func(txn.Response)) {
	if t.server.resigned() {
		done(txn.Refuse(kerr.NotCoordinator))
		return
	}
	t.Transactions.Submit(ctx, q, done)
}

// List implements Transactions.
func (t withdrawableTransactions) List(ctx context.Context, done func([]*txn.Described, *kerr.Error)) {
	if t.server.withdrawn.Load() != nil {
		done(nil, nil)
		return
	}
	t.Transactions.List(ctx, done)
}
