package catalog

import (
	"cmp"
	"slices"
)

// NoLeader is the value of Partition.Leader for a partition without a leader.
const NoLeader int32 = -1

// Partition is a partition's metadata from the replicated tree. It is immutable, including its
// slices.
type Partition struct {
	// Topic is the topic's id, and Index the partition's number.
	Topic UUID
	Index int32
	// Replicas are the brokers that hold the partition, the preferred leader first. It comes from
	// the topic's znode.
	Replicas []int32
	// Adding and Removing are the replicas that a reassignment adds and removes (KIP-455).
	Adding, Removing []int32
	// Directories holds the id of the log directory of each replica, in the order of Replicas
	// (KIP-858). An id is zero if no directory has been chosen yet, or if the replica's node has
	// chosen one but not yet told the controller. A replica with a zero id cannot join the ISR.
	Directories []UUID

	// HasState reports whether the controller has written the partition's state znode, from which
	// the fields below come.
	HasState bool
	// Leader is a broker id or NoLeader. That broker leads only if LeaderBrokerEpoch is its current
	// broker epoch: see Snapshot.LeaderOf.
	Leader int32
	// LeaderEpoch is the partition's leader epoch (KIP-101). It never decreases, and exceeds every
	// epoch that was in the leader's log when it was elected.
	LeaderEpoch int32
	// LeaderBrokerEpoch is the leader's broker epoch at the time of its election. A restarted node
	// has a new broker epoch, and therefore leads nothing until the controller elects it again.
	LeaderBrokerEpoch int64
	// ISR lists the in-sync replicas. It can be empty only if ELR is not.
	ISR []int32
	// ELR lists the eligible leader replicas outside the ISR (KIP-966).
	ELR []int32
	// Held means that the ELR counts although the ISR meets min.insync.replicas. The leader has the
	// controller clear it before committing anything.
	Held bool
	// PartitionEpoch is the version of the state znode, which increases with every change.
	PartitionEpoch int32
	// StateZxid is the zxid at which the state was last written.
	StateZxid int64
	// checkedZxid is PartitionState.CheckedZxid as stored.
	checkedZxid int64
	// Unflushed is PartitionState.Unflushed.
	Unflushed bool
	// Unverified and Unproven are as in PartitionState. Snapshot.Unverified has the complete list.
	Unverified []int32
	Unproven   Unproven
	// ControllerEpoch is the epoch of the controller that wrote the state.
	ControllerEpoch int32

	// Node is true if the znode partitions/<n> exists, and StateNode if its child named state
	// exists. The controller uses them to know which znodes to delete with the topic.
	Node, StateNode bool
}

// Directory returns the log directory id of a broker's replica, or zero if there is none.
func (p *Partition) Directory(broker int32) UUID {
	if i := slices.Index(p.Replicas, broker); i >= 0 && i < len(p.Directories) {
		return p.Directories[i]
	}
	return ZeroUUID
}

// Holds reports whether the broker is one of the partition's replicas. It returns false if p is
// nil.
func (p *Partition) Holds(broker int32) bool { return p != nil && slices.Contains(p.Replicas, broker) }

// CountsOn reports whether the broker is in the ISR or the ELR, so that the cluster relies on its
// copy of the partition.
func (p *Partition) CountsOn(broker int32) bool {
	return p != nil && (slices.Contains(p.ISR, broker) || slices.Contains(p.ELR, broker))
}

// Reassigning reports whether a reassignment is in progress.
func (p *Partition) Reassigning() bool { return len(p.Adding)+len(p.Removing) > 0 }

// Target returns the replicas that remain when the reassignment completes. Without a reassignment
// it returns Replicas.
func (p *Partition) Target() []int32 { return less(p.Replicas, p.Removing) }

// Original returns the replicas from before the reassignment, which a cancellation restores.
func (p *Partition) Original() []int32 { return less(p.Replicas, p.Adding) }

// Factor returns the replication factor that caps min.insync.replicas for this partition. A
// reassignment temporarily adds replicas, so Factor is the smaller of the replica counts before and
// after the reassignment. A reassignment therefore never raises the number of in-sync replicas that
// a write requires.
func (p *Partition) Factor() int { return min(len(p.Target()), len(p.Original())) }

// less returns the elements of the first list that are not in the second.
func less(list, without []int32) []int32 {
	if len(without) == 0 {
		return list
	}
	return slices.DeleteFunc(slices.Clone(list), func(id int32) bool { return slices.Contains(without, id) })
}

// With returns a copy of the partition with a new replica set. Remaining replicas keep their log
// directories, and new replicas have none. Removed replicas leave the ISR and the ELR.
func (p *Partition) With(replicas, adding, removing []int32) *Partition {
	next := *p
	next.Replicas, next.Adding, next.Removing = replicas, adding, removing
	removed := func(id int32) bool { return !slices.Contains(replicas, id) }
	next.ISR, next.ELR = slices.DeleteFunc(slices.Clone(p.ISR), removed), slices.DeleteFunc(slices.Clone(p.ELR), removed)
	next.Directories = nil
	if p.HasState {
		next.Directories = directoriesOf(replicas, p.State().Directories)
	}
	return &next
}

// State returns the partition's state in the form that EncodeState takes.
func (p *Partition) State() PartitionState {
	s := PartitionState{
		Leader: p.Leader, LeaderEpoch: p.LeaderEpoch, LeaderBrokerEpoch: p.LeaderBrokerEpoch, CheckedZxid: p.checked(), Unflushed: p.Unflushed,
		ISR: p.ISR, ELR: p.ELR, ControllerEpoch: p.ControllerEpoch, Directories: map[int32]UUID{},
		Unverified: p.Unverified, Unproven: p.Unproven, Held: p.Held,
	}
	for i, broker := range p.Replicas {
		if i < len(p.Directories) && !p.Directories[i].IsZero() {
			s.Directories[broker] = p.Directories[i]
		}
	}
	return s
}

// checked returns the highest broker epoch that the ISR and ELR take into account.
func (p *Partition) checked() int64 { return cmp.Or(p.checkedZxid, p.StateZxid) }

// Needs reports whether stopping the broker would shrink the ISR below the given minimum, which is
// the number of in-sync replicas that acks=all requires. The result is false if all replicas are in
// sync, even if there are too few to spare one: waiting would not help such a partition, which
// pauses in any rolling restart.
func (p *Partition) Needs(broker int32, least int) bool {
	return slices.Contains(p.ISR, broker) && len(p.ISR)-1 < min(least, len(p.Replicas)-1)
}
