package controller

import (
	"time"

	"cairn/engine/broker/catalog"
)

// Limits on one multi. The tree accepts larger entries, but small ones keep raft's pipeline moving
// and the tree's lock brief.
const (
	multiOpsMax   = 600
	multiBytesMax = 384 << 10
)

// work is a multi under construction: its operations so far, and the snapshot that they will
// produce. Each operation is applied to that snapshot immediately, by the same code that applies it
// after the commit, so later planning sees its effect.
type work struct {
	now       *catalog.Snapshot
	ops       []catalog.Op
	bytes     int
	unbounded bool // no size limit, for a trial that is discarded
}

// full reports whether no more should be planned into this multi.
func (w *work) full() bool {
	return !w.unbounded && (len(w.ops) >= multiOpsMax || w.bytes >= multiBytesMax)
}

// do adds operations to the multi. All of them must be valid on w.now.
func (w *work) do(ops ...catalog.Op) {
	b := catalog.Batch{Zxid: w.now.Zxid}
	for _, op := range ops {
		c := catalog.Change{Path: op.Path, Data: op.Data, Version: op.Version + 1}
		switch op.Kind {
		case catalog.OpSet:
			c.Kind = catalog.Changed
		case catalog.OpDelete:
			c.Kind = catalog.Deleted
		}
		b.Changes = append(b.Changes, c)
		w.bytes += op.Size()
	}
	w.ops = append(w.ops, ops...)
	w.now = catalog.Project(w.now, b)
}

// trial returns a scratch work without size limits, whose operations are never submitted. It serves
// ValidateOnly requests.
func (w *work) trial() *work { return &work{now: w.now, unbounded: true} }

func create(path string, data []byte) catalog.Op {
	return catalog.Op{Kind: catalog.OpCreate, Path: path, Data: data, Version: catalog.AnyVersion}
}

func set(path string, data []byte) catalog.Op {
	return catalog.Op{Kind: catalog.OpSet, Path: path, Data: data, Version: catalog.AnyVersion}
}

// setState returns the operation that writes a partition's state. It carries the znode's current
// version, so that the projected partition epoch is correct for later operations in the same multi.
func setState(t *catalog.Topic, index int32, state catalog.PartitionState) catalog.Op {
	return catalog.Op{Kind: catalog.OpSet, Path: catalog.StatePath(t.Name, index), Data: catalog.EncodeState(state), Version: t.Partition(index).PartitionEpoch}
}

func remove(path string) catalog.Op {
	return catalog.Op{Kind: catalog.OpDelete, Path: path, Version: catalog.AnyVersion}
}

// put returns the operation that sets a znode, or creates it if it does not exist.
func put(exists bool, path string, data []byte) catalog.Op {
	if exists {
		return set(path, data)
	}
	return create(path, data)
}

// facts holds the controller's state that plans need in addition to the snapshot.
type facts struct {
	epochs  epochs
	leaving leaving
	// load counts each broker's replicas, for placement.
	load load
	// now is the monotonic time. absent holds the offline locations, and since when they have been
	// offline.
	now    time.Duration
	absent absences
	// presence holds the registered brokers, and since when this controller has seen them. removed
	// reports whether a broker's node has been permanently removed from the cluster.
	presence map[int32]presence
	removed  func(broker int32) bool
	acts     acts
	// bytes holds the size of each replica, by broker. It is nil until the sizes have been
	// collected, and again after they have been used.
	bytes map[int32]map[replicaKey]int64
	// newID generates topic ids.
	newID func() (catalog.UUID, error)
	// partitionsMax is the maximum number of partitions in the cluster.
	partitionsMax int
	// thisBroker is this node's broker id.
	thisBroker int32
}

// outcome is the result of one step of a plan.
type outcome uint8

const (
	// again means that the multi is full or the plan is waiting for something. It gets another step
	// with the next snapshot.
	again outcome = iota
	// ready means that the request is complete once the operations planned so far are applied.
	ready
)

// plan is the state of one request in the controller. step has no side effects beyond the plan's
// own state and the operations that it adds. It must be safe to call repeatedly on newer snapshots,
// even if earlier operations were lost or their outcome is unknown. Finally, exactly one of answer
// and fail is called.
type plan interface {
	step(w *work, f *facts) outcome
	// answer completes the request with the results of the last step.
	answer()
	// fail completes the request with err for every item that has no error yet.
	fail(err *Error)
}
