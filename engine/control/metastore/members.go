package metastore

import (
	"context"
	"errors"

	"cairn/engine/base/backoff"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
)

// ErrReconfigInProgress means that the ensemble has not finished the previous reconfiguration.
var ErrReconfigInProgress = errors.New("another reconfiguration is in progress: try again in a moment")

// Reconfigure changes the ensemble's membership, like ZooKeeper's reconfig. It waits for the result
// for at most RequestTimeout.
func (s *Store) Reconfigure(request jute.ReconfigRequest) error {
	return Await(func(done func(error)) {
		s.ensemble.Reconfigure(request, func(out ensemble.Applied, err error) {
			if err == nil && out.Err != jute.OK {
				err = reconfigError(out.Err)
			}
			done(err)
		})
	})
}

// reconfigError explains an error code of reconfig to the operator.
func reconfigError(code jute.Code) error {
	switch code {
	case jute.NewConfigNoQuorum:
		return errors.New("too few voters of the new configuration are online to form a quorum: start them first, each with all nodes in its configuration")
	case jute.ReconfigInProgress:
		return ErrReconfigInProgress
	case jute.BadVersion:
		return errors.New("the configuration has changed since it was read: read it again and retry")
	case jute.BadArguments:
		return errors.New("the new configuration is invalid: a server line is malformed, a port is used twice, or there are too few voters; the leader's log gives the reason")
	case jute.Unimplemented:
		return ensemble.ErrAlone
	}
	return code
}

// Resign transfers the raft leadership before the node stops, so that the other nodes need no
// election.
func (s *Store) Resign() error {
	resigned := make(chan struct{})
	s.ensemble.Resign(func() { close(resigned) })
	<-resigned
	return nil
}

// Servers returns the ensemble's configuration from this node's copy of the tree.
func (s *Store) Servers() (c quorum.Config, err error) {
	viewErr := s.View(func(t *znode.Tree) { c, err = ServersIn(t) })
	return c, errors.Join(viewErr, err)
}

// AwaitIdentity returns the ensemble's identity, once this node's copy of the tree has one. If the
// context ends first, it returns the context's cause.
func (s *Store) AwaitIdentity(ctx context.Context) (quorum.Identity, error) {
	for {
		if data, err := s.Read(quorum.PathIdentity); err == nil && len(data) > 0 {
			return quorum.ParseIdentity(data)
		}
		if !backoff.Sleep(ctx, retryBackoff) {
			return quorum.Identity{}, context.Cause(ctx)
		}
	}
}

// ServersIn parses the ensemble's configuration in a tree.
func ServersIn(t *znode.Tree) (quorum.Config, error) {
	config, _, _ := t.Peek(znode.PathConfig)
	return quorum.ParseConfig(string(config))
}

// Removed reports whether a node is no longer in the ensemble's configuration. It returns false if
// the configuration is empty or cannot be read.
func (s *Store) Removed(node int32) bool {
	c, err := s.Servers()
	if err != nil || len(c.Servers) == 0 {
		return false
	}
	_, member := c.Server(int64(node))
	return !member
}

// RackIn returns a node's rack (broker.rack), read from the znode in which its broker has
// registered. The ensemble uses the racks when it chooses voters.
func RackIn(t *znode.Tree, node int64) (name string, known bool) {
	data, _, ok := t.Peek(catalog.BrokerPath(int32(node)))
	if !ok {
		return "", false
	}
	b, err := catalog.DecodeBroker(data)
	if err != nil {
		return "", false
	}
	return b.Rack, true
}

// PausedIn reports whether an operator has paused automatic rebalancing.
func PausedIn(t *znode.Tree) bool {
	data, _, ok := t.Peek(catalog.RebalancePath)
	if !ok {
		return false
	}
	r, err := catalog.DecodeRebalance(data)
	return err == nil && r.Paused
}
