package kafkaserver

import (
	"errors"
	"maps"
	"slices"

	"cairn/engine/broker/catalog"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A node that has withdrawn because of a stalled disk receives no more metadata, so it still appears
// to itself as a leader and coordinator. Requests that would mislead a client close the connection,
// after which every client asks another broker.

var errWithdrawn = errors.New("this node has given up its roles because its disk stalled")

// withdrawal holds the argument of Withdraw.
type withdrawal struct{ keepSole bool }

// Withdraw closes all connections, whose requests may be waiting for the disk, and stops serving
// metadata, groups, transactions and partitions. With keepSole, the server still serves the
// partitions whose only in-sync replica is on this node. Withdraw does not block.
func Withdraw(s *Server, keepSole bool) {
	if s.withdrawn.Swap(&withdrawal{keepSole}) != nil {
		return
	}
	s.mu.Lock()
	conns := slices.Collect(maps.Keys(s.conns))
	s.mu.Unlock()
	for _, c := range conns {
		go c.shut(errWithdrawn) // closing a socket waits for a sendfile in progress
	}
}

// Resume undoes Withdraw.
func Resume(s *Server) { s.withdrawn.Store(nil) }

// refusesRequest reports whether a request must close its connection. The receiver may be nil.
func (w *withdrawal) refusesRequest(key int16) bool {
	if w == nil {
		return false
	}
	switch kmsg.Key(key) {
	case kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate,
		kmsg.Produce, kmsg.Fetch, kmsg.ListOffsets, kmsg.OffsetForLeaderEpoch,
		kmsg.ListGroups, kmsg.ListTransactions, kmsg.DescribeLogDirs: // tools send these to every broker
		return !w.keepSole
	}
	return true
}

// refusesPartition reports whether another broker serves the partition. The receiver may be nil.
func (w *withdrawal) refusesPartition(p *catalog.Partition, self int32) bool {
	return w != nil && (!w.keepSole || len(p.ISR) != 1 || p.ISR[0] != self)
}
