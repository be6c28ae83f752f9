package feature

import (
	"errors"
	"fmt"
)

// OfflinePolicy says how offline nodes count in a check.
type OfflinePolicy int

const (
	// AllNodes requires that each offline node has recorded the feature. Use it if a node with an
	// older release would do harm when it returns.
	AllNodes OfflinePolicy = iota
	// KnownNodes is like AllNodes, but ignores offline nodes without a record, such as a configured
	// member that has never started.
	KnownNodes
	// OnlineNodes ignores offline nodes. Use it for requests between nodes, and for features that
	// store nothing which an older release would misread.
	OnlineNodes
)

// ErrStarting means that this node does not know the cluster's members yet.
var ErrStarting = errors.New("the cluster is starting: retry in a few seconds")

// Node is what is known about one member's release.
type Node struct {
	ID     int32
	Online bool
	// Running has the features of an online node's current process.
	Running Set
	// Trial means that an online node may still roll its update back by itself.
	Trial  bool
	Record Record
}

// Nodes is an immutable snapshot of all members. It includes nodes without Kafka.
type Nodes []Node

// Reason says why a node prevents the use of a feature.
type Reason int

// The reasons.
const (
	Older          Reason = iota + 1 // the node runs a release without the feature
	OnTrial                          // the node may roll back to such a release
	OfflineOlder                     // the node is offline, and last ran such a release
	OfflineUnknown                   // the node is offline, and has no record
)

// Error names a node that prevents the use of a feature. Its text says what to do.
type Error struct {
	Node   int32
	Reason Reason
}

func (e *Error) Error() string {
	switch e.Reason {
	case Older:
		return fmt.Sprintf("node %d runs an older release: upgrade it", e.Node)
	case OnTrial:
		return fmt.Sprintf("node %d may still roll its update back: retry in a few minutes", e.Node)
	case OfflineOlder:
		return fmt.Sprintf("node %d is offline and last ran an older release: upgrade and start it, or remove it with `cairn cluster remove %[1]d`", e.Node)
	}
	return fmt.Sprintf("node %d is offline and may run an older release: start this release on it, or remove it with `cairn cluster remove %[1]d`", e.Node)
}

// Require returns nil if all nodes support a feature. Otherwise it returns ErrStarting, or an *Error
// for an online node if one prevents the feature, or else for an offline node. It does not allocate
// when it succeeds.
//
// A node can be downgraded after the check has passed, so the result can change back.
func (nodes Nodes) Require(f Feature, offline OfflinePolicy) error {
	if len(nodes) == 0 {
		return ErrStarting
	}
	for _, online := range [...]bool{true, false} {
		for _, n := range nodes {
			if reason := n.Objection(f, offline); reason != 0 && n.Online == online {
				return &Error{n.ID, reason}
			}
		}
	}
	return nil
}

// Supports reports whether Require passes.
func (nodes Nodes) Supports(f Feature, offline OfflinePolicy) bool {
	return nodes.Require(f, offline) == nil
}

// Node returns a member. An unknown node is offline and has no record.
func (nodes Nodes) Node(id int32) Node {
	for _, n := range nodes {
		if n.ID == id {
			return n
		}
	}
	return Node{ID: id}
}

// Objection returns why this node prevents the use of a feature, or 0.
func (n Node) Objection(f Feature, offline OfflinePolicy) Reason {
	recorded := n.Record.Features.Has(f)
	switch {
	case n.Online && !n.Running.Has(f):
		return Older
	case n.Online && n.Trial && !recorded:
		return OnTrial
	case n.Online, recorded, offline == OnlineNodes:
		return 0
	case n.Record.Exists:
		return OfflineOlder
	case offline == AllNodes:
		return OfflineUnknown
	}
	return 0
}
