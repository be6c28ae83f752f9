package topics

import (
	"cmp"
	"errors"

	"cairn/engine/broker/logrepair"
	"cairn/engine/broker/replica"
	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/damage"
	"cairn/engine/storage/seglog"
	"cairn/platform/vfs"
)

// onFailed notes that a replica has become unusable.
func (o *owner) onFailed(r *replica.Replica) {
	if p := o.parts[r.TopicPartition()]; p != nil && p.replica == r {
		o.setServed(p, false)
	}
}

// setServed marks a partition as online or offline on this node, for the next report to the
// controller. A partition that waits to be reopened is offline.
func (o *owner) setServed(p *part, is bool) {
	if p.unserved == is {
		p.unserved, o.offlineChanged = !is, true
	}
}

// reportOffline reports the partitions that this node cannot serve, if that set has changed. The
// controller then elects other leaders for them and removes this node from their ISRs. Partitions
// in a missing or failed log directory are omitted, because the cluster already knows about the
// directory.
func (o *owner) reportOffline() {
	if !o.offlineChanged || o.stopping != nil || o.deps.Offline == nil {
		return
	}
	o.offlineChanged = false
	offline, n, more := map[catalog.UUID][]int32{}, 0, 0
	var lacks vfs.Resource
	for _, p := range o.sorted() {
		switch {
		case !p.unserved || p.fate.removes() || o.withoutDirectory(p):
		case n < catalog.OfflineMax:
			offline[p.topicID] = append(offline[p.topicID], p.tp.Partition)
			n++
			lacks = cmp.Or(lacks, p.lacks)
		default:
			more++
		}
	}
	if more > 0 {
		o.deps.Observer.Log.Error("too many offline partitions; only some are reported to the controller", "told", n, "not_told", more)
	}
	o.table.lacks.Store(lacks)
	o.deps.Offline(offline)
}

// Shortage returns what the node lacks to open some of the partitions that it last passed to
// Deps.Offline, or "".
func (t *Topics) Shortage() string {
	lacks, _ := t.table.lacks.Load().(vfs.Resource)
	return string(lacks)
}

// errLost means that a replica's log is missing from its log directory.
var errLost = errors.New("log is lost")

// recreateIfLost restarts a replica with an empty log if its log is lost or cannot be repaired in
// place. That is safe only if the cluster no longer relies on the replica's data, so recreateIfLost
// does nothing until another node leads and the replica is in neither the ISR nor the ELR. The
// replica rejoins the ISR only after copying the leader's records.
func (o *owner) recreateIfLost(p *part) {
	lost := p.phase == phaseOffline && !p.repairing() && (errors.Is(p.err, seglog.ErrCorrupt) || errors.Is(p.err, errLost))
	if !lost || !o.review(p, logLost) {
		return
	}
	o.deps.Observer.Log.Warn("replica is corrupt or lost; copying it again from the leader", "topic", p.tp.Topic, "partition", p.tp.Partition, "error", p.err)
	for _, x := range p.damage.incidents {
		o.reports.ended(p.tp, x.cause, logrepair.Outcome{State: damage.Repaired, Detail: "replaced with a full copy from the leader; the old log is kept in a -stray directory, which you may delete"})
	}
	o.repairs.forget(p)
	p.err = nil
}
