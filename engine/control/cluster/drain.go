package cluster

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"

	"cairn/engine/base/plural"
	"cairn/engine/control/bootstrap/formation"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
)

// A node leaves the cluster without reducing its redundancy in these steps:
//
//  1. The node creates its znode under catalog.DrainsPath. The controller then reassigns its
//     replicas, and drops each one only after the replacement is in the ISR.
//  2. When it has no replicas, the node becomes an observer.
//  3. Once it no longer votes, the cluster needs nothing on its disk. The node records that in
//     cluster.json (formation.Membership.Left), and its next start deletes its data. It then
//     waits for an invitation (drained.go).
//  4. The node removes itself from the ensemble's configuration.
//  5. The raft leader revokes the node's key, and deletes the znode (retire.go).
//
// A node that restarts before step 3 cancels the drain and stays a member.

// Errors of Drain.
var (
	errNotJoined = errors.New("only a node that has bootstrapped or joined its cluster with a join secret can be drained: " +
		"reassign this node's partitions, stop it, and run `cairn cluster remove` on another node")
	errLastNode = errors.New("the last node of a cluster cannot be drained")
	errLeft     = errors.New("this node has already left the cluster: restart it, and run `cairn join` to add it as a new node")
)

// DrainStatus is the result of one step of a drain.
type DrainStatus struct {
	Node int32 `json:"node"`
	// Left is true once the node is no longer a member. Until then, Waiting describes what the
	// drain is waiting for.
	Left    bool   `json:"left"`
	Waiting string `json:"waiting,omitempty"`
}

// drainState is the progress of this node's drain in this process.
type drainState struct {
	mu      sync.Mutex // serializes the steps, and is held while they wait for the cluster
	current bool       // the node's drain znode, if any, was requested since the node started
	left    bool       // formation.Membership.Left is saved
	done    bool       // the node has been removed from the ensemble
	logged  string
}

// drainFacts is what a draining node knows about the cluster.
type drainFacts struct {
	self      quorum.Server // zero if the node is not in the configuration
	marked    bool          // the node's znode under catalog.DrainsPath exists
	staying   int           // the other members that are not draining
	witnesses int           // those of them that cannot take replicas
	promote   quorum.Server // a staying observer that must become a voter, because no staying member votes
	votes     bool          // raft still counts the node as a voter
	left      bool          // formation.Membership.Left
	holding
}

type drainStep int

const (
	drainWait drainStep = iota
	drainMark
	drainDemote
	drainRecord
	drainRemove
	drainDone
)

// next returns the next step and a description of it, or the reason why the node cannot leave.
func (f drainFacts) next() (drainStep, string, error) {
	switch {
	case f.left && f.self.ID == 0:
		return drainDone, "", nil
	case f.left:
		return drainRemove, "the node's removal from the cluster", nil
	case f.self.ID == 0:
		return drainWait, "", errors.New("this node is not a member of the cluster")
	case f.staying == 0:
		return drainWait, "", errLastNode
	case f.factor > f.staying-f.witnesses:
		return drainWait, "", fmt.Errorf("partition %s has replication factor %d, but only %s would remain%s: add a node, or reassign the partition to fewer replicas",
			f.widest, f.factor, plural.Count(f.staying-f.witnesses, "node"), f.apartFromWitnesses())
	case !f.marked:
		return drainMark, "the replica moves to start", nil
	case f.replicas > 0:
		return drainWait, plural.Count(f.replicas, "replica") + " to move to other nodes", nil
	case !f.self.Observer:
		return drainDemote, "the node to stop voting", nil
	case f.votes:
		return drainWait, "the node to stop voting", nil
	}
	return drainRecord, "the node's removal from the cluster", nil
}

func (f drainFacts) apartFromWitnesses() string {
	if f.witnesses == 0 {
		return ""
	}
	return " apart from " + plural.Choose(f.witnesses, "the witness", "the witnesses")
}

func (m *Manager) hasJoined() bool { return m.addresses != nil && !m.IsClone() }

// PreviewDrain returns how many replicas a drain of this node would move, or the refusal with which
// Drain would fail. It changes nothing.
func (m *Manager) PreviewDrain(ctx context.Context) (replicas int, refusal string, _ error) {
	if !m.hasJoined() {
		return 0, errNotJoined.Error(), nil
	}
	m.drain.mu.Lock()
	defer m.drain.mu.Unlock()
	f, err := m.drainFacts(ctx)
	if err != nil {
		return 0, "", err
	}
	if _, _, err := f.next(); err != nil {
		refusal = err.Error()
	}
	return f.replicas, refusal, nil
}

// Drain takes the next step of this node's departure from the cluster. The caller repeats the call
// until the status says that the node has left. An error means that the node cannot leave, and that
// the drain is canceled. Temporary failures are reported in DrainStatus.Waiting.
func (m *Manager) Drain(ctx context.Context) (DrainStatus, error) {
	if !m.hasJoined() {
		return DrainStatus{}, errNotJoined
	}
	m.drain.mu.Lock()
	defer m.drain.mu.Unlock()
	status := DrainStatus{Node: m.cfg.NodeID, Left: m.drain.done}
	if status.Left {
		return status, nil
	}
	m.drain.current = true
	f, err := m.drainFacts(ctx)
	if err != nil {
		status.Waiting = "the cluster to respond: " + err.Error()
		return status, nil //nolint:nilerr // the failure is temporary
	}
	step, waiting, err := f.next()
	if err != nil {
		m.log.Warn("cannot drain this node", "error", err)
		return status, errors.Join(err, m.unmarkDrain(ctx, int64(m.cfg.NodeID)))
	}
	if err := m.takeDrainStep(ctx, step, f); err != nil {
		waiting += ": " + err.Error()
	}
	if !m.drain.done && waiting != m.drain.logged {
		m.drain.logged = waiting
		m.log.Info("draining this node", "waiting_for", waiting)
	}
	if status.Left = m.drain.done; !status.Left {
		status.Waiting = waiting
	}
	return status, nil
}

func (m *Manager) takeDrainStep(ctx context.Context, step drainStep, f drainFacts) error {
	self := f.self
	switch step {
	case drainMark:
		return m.store.WriteIdempotent(ctx, metastore.Upsert(drainPath(self.ID), nil)...)
	case drainDemote:
		self.Observer, f.promote.Observer = true, false
		lines := serverLine(self)
		if f.promote.ID != 0 {
			lines += "," + serverLine(f.promote)
		}
		return m.store.Reconfigure(jute.ReconfigRequest{Joining: lines, CurConfigID: -1})
	case drainRecord:
		if err := m.markDrained(); err != nil {
			return err
		}
		if err := m.updateMembership(func(p *formation.Membership) { p.Left = true }); err != nil {
			return err
		}
		m.drain.left = true
		fallthrough
	case drainRemove:
		if err := m.store.Reconfigure(jute.ReconfigRequest{Leaving: strconv.FormatInt(self.ID, 10), CurConfigID: -1}); err != nil {
			return err
		}
		fallthrough
	case drainDone:
		m.drain.done = true
		m.log.Info("this node has left the cluster; stop it now. Its next start deletes its data")
	}
	return nil
}

// drainFacts reads the current state of the cluster. The caller holds m.drain.mu.
func (m *Manager) drainFacts(ctx context.Context) (f drainFacts, err error) {
	// A removed node cannot read the tree once its key is revoked, but remembers the configuration.
	if f.left = m.drain.left; f.left && (m.addresses.server(m.cfg.NodeID).ID == 0 || m.deps.Link.KeyRejected()) {
		return f, nil
	}
	if err := m.store.Sync(ctx); err != nil {
		return f, err
	}
	status, err := m.AwaitStatus(ctx)
	if err != nil {
		return f, err
	}
	self := int64(m.cfg.NodeID)
	f.votes = slices.ContainsFunc(status.Members, func(o ensemble.ClusterMember) bool {
		return int64(o.Server) == self && (o.State == "leader" || o.State == "follower")
	})
	c, err := m.store.Servers()
	if err != nil {
		return f, err
	}
	drains, err := m.drains()
	if err != nil {
		return f, err
	}
	f.self, _ = c.Server(self)
	_, f.marked = drains[self]
	staying := slices.DeleteFunc(slices.Clone(c.Servers), func(s quorum.Server) bool {
		_, draining := drains[s.ID]
		return draining || s.ID == self
	})
	dataNodes := slices.DeleteFunc(slices.Clone(staying), func(s quorum.Server) bool { return m.store.IsWitness(int32(s.ID)) })
	f.staying, f.witnesses = len(staying), len(staying)-len(dataNodes)
	if len(dataNodes) > 0 {
		staying = dataNodes // the controller needs a voter that is no witness
	}
	if len(staying) > 0 && !slices.ContainsFunc(staying, func(s quorum.Server) bool { return !s.Observer }) {
		f.promote = staying[0]
	}
	f.holding, err = m.holdingOf(self)
	return f, err
}

// CancelDrain makes this node eligible for replicas again. Moves in progress run to completion.
func (m *Manager) CancelDrain(ctx context.Context) error {
	if m.addresses == nil {
		return errNotJoined
	}
	m.drain.mu.Lock()
	defer m.drain.mu.Unlock()
	if m.drain.left {
		return errLeft
	}
	return m.unmarkDrain(ctx, int64(m.cfg.NodeID))
}

// cancelEarlierDrain cancels a drain that began before this node started. That includes the drain
// of a node that was replaced, but has returned with its disk.
func (m *Manager) cancelEarlierDrain(ctx context.Context) error {
	m.drain.mu.Lock()
	defer m.drain.mu.Unlock()
	if m.drain.current {
		return nil
	}
	if err := m.store.Sync(ctx); err != nil {
		return err
	}
	drains, err := m.drains()
	if _, marked := drains[int64(m.cfg.NodeID)]; marked {
		m.log.Info("canceling this node's drain, because the node has restarted")
		err = m.unmarkDrain(ctx, int64(m.cfg.NodeID))
	}
	m.drain.current = err == nil
	return err
}

func (m *Manager) unmarkDrain(ctx context.Context, node int64) error {
	err := m.store.WriteIdempotent(ctx, jute.Op{Type: jute.OpDelete, Path: drainPath(node), Version: -1})
	if errors.Is(err, catalog.ErrNoNode) {
		return nil
	}
	return err
}

// drains returns the nodes that have a znode under catalog.DrainsPath. The value is the ID of the
// node's replacement, or 0 if the node is leaving at its own request.
func (m *Manager) drains() (replacements map[int64]int64, err error) {
	err = m.store.View(func(t *znode.Tree) {
		t.Walk(catalog.DrainsPath, func(name string, data []byte, _ jute.Stat) bool {
			if node, err := strconv.ParseInt(path.Base(name), 10, 32); err == nil {
				if replacements == nil {
					replacements = map[int64]int64{}
				}
				successor := strings.TrimSuffix(string(data), provisionalSuffix)
				replacements[node], _ = strconv.ParseInt(successor, 10, 32) // empty means 0
			}
			return true
		})
	})
	return replacements, err
}

func drainPath(node int64) string { return path.Join(catalog.DrainsPath, strconv.FormatInt(node, 10)) }

// holding summarizes the partition replicas that are assigned to a node.
type holding struct {
	replicas int
	factor   int    // the highest replication factor of their partitions
	widest   string // a partition with that factor
}

// holdingOf reads a node's replicas from the tree, so that it also works on a node without a broker.
func (m *Manager) holdingOf(node int64) (h holding, err error) {
	var topics []string
	var assignments [][]byte
	err = m.store.View(func(t *znode.Tree) {
		topics, _, _ = t.Children(path.Dir(catalog.TopicPath("t")), znode.System())
		for _, topic := range topics {
			data, _, _ := t.Peek(catalog.TopicPath(topic))
			assignments = append(assignments, data)
		}
	})
	for i, data := range assignments {
		a, err := catalog.DecodeTopic(data)
		if err != nil {
			return h, fmt.Errorf("read the replicas of topic %s: %w", topics[i], err)
		}
		for partition, replicas := range a.Partitions {
			if !slices.Contains(replicas, int32(node)) {
				continue
			}
			h.replicas++
			if factor := len(replicas) - len(a.Removing[int32(partition)]); factor > h.factor {
				h.factor, h.widest = factor, fmt.Sprintf("%s-%d", topics[i], partition)
			}
		}
	}
	return h, err
}
