package controller

import (
	"slices"

	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
)

// AlterInSync is a leader's request to change the ISR of its partitions, like Kafka's
// AlterPartition (KIP-497).
type AlterInSync struct {
	Broker int32 `json:"Broker"`
	// BrokerEpoch is the leader's broker epoch.
	BrokerEpoch int64          `json:"BrokerEpoch"`
	Partitions  []InSyncChange `json:"Partitions"`
}

// InSyncChange is the requested ISR of one partition.
type InSyncChange struct {
	Topic     catalog.UUID `json:"Topic"`
	Partition int32        `json:"Partition"`
	// LeaderEpoch and PartitionEpoch identify the partition state on which the leader bases the
	// request.
	LeaderEpoch    int32 `json:"LeaderEpoch"`
	PartitionEpoch int32 `json:"PartitionEpoch"`
	// InSync is the new ISR, including the leader. Each replica is listed with the broker epoch
	// that it had when it last reported its progress to the leader (KIP-903).
	InSync []InSyncReplica `json:"InSync"`
}

// InSyncReplica is a broker id with a broker epoch.
type InSyncReplica struct {
	Broker int32 `json:"Broker"`
	Epoch  int64 `json:"Epoch"`
}

// InSyncResult is the result for one partition. Err is nil once the cluster metadata shows the
// requested ISR. After a timeout or a controller change, the outcome is unknown. Any other error
// means that nothing was written.
type InSyncResult struct {
	Topic     catalog.UUID
	Partition int32
	Err       *Error
}

// AlterInSync changes in-sync replicas.
func (c *Controller) AlterInSync(req AlterInSync, done func([]InSyncResult)) {
	c.submit(&inSyncAlteration{req: req, done: done}, requestTimeout)
}

// inSyncAlteration is the state of an AlterInSync request.
type inSyncAlteration struct {
	req  AlterInSync
	done func([]InSyncResult)
	// new states planned by earlier calls of step, by index in the request
	planned map[int]catalog.PartitionState
	results []InSyncResult
}

func (a *inSyncAlteration) step(w *work, f *facts) outcome {
	if a.planned == nil {
		a.planned = map[int]catalog.PartitionState{}
	}
	a.results = a.results[:0]
	for i := range a.req.Partitions {
		if w.full() {
			return again
		}
		change := &a.req.Partitions[i]
		a.results = append(a.results, InSyncResult{change.Topic, change.Partition, a.alter(w, f, i, change)})
	}
	return ready
}

// alter validates and plans one ISR change, with the same checks as Kafka's
// ReplicationControlManager.alterPartition.
func (a *inSyncAlteration) alter(w *work, f *facts, at int, change *InSyncChange) *Error {
	b := w.now.Broker(a.req.Broker)
	if b == nil || b.Epoch != a.req.BrokerEpoch {
		return &Error{Kind: kerr.StaleBrokerEpoch}
	}
	t := w.now.TopicByID(change.Topic)
	if t == nil || t.Deleting {
		return &Error{Kind: kerr.UnknownTopicID}
	}
	p := t.Partition(change.Partition)
	if p == nil || !p.HasState {
		return &Error{Kind: kerr.UnknownTopicOrPartition}
	}
	if planned, ok := a.planned[at]; ok && p.PartitionEpoch == change.PartitionEpoch+1 && slices.Equal(planned.ISR, p.ISR) && slices.Equal(planned.ELR, p.ELR) {
		return nil // an earlier call of step planned this change, and it has been applied
	}
	switch {
	case change.PartitionEpoch > p.PartitionEpoch || change.LeaderEpoch > p.LeaderEpoch:
		return &Error{Kind: kerr.NotController} // the broker has newer metadata than this controller
	case change.LeaderEpoch < p.LeaderEpoch:
		return &Error{Kind: kerr.FencedLeaderEpoch}
	case w.now.LeaderOf(p) != a.req.Broker:
		return refuse(kerr.InvalidRequest, "Broker %d does not lead %s-%d.", a.req.Broker, t.Name, change.Partition)
	case change.PartitionEpoch < p.PartitionEpoch:
		return &Error{Kind: kerr.InvalidUpdateVersion}
	}
	proposed := withoutRefillingJoiners(w.now, p, change.InSync)
	var isr []int32
	for _, r := range proposed {
		if slices.Contains(isr, r.Broker) || !p.Holds(r.Broker) {
			return refuse(kerr.InvalidRequest, "Broker %d is not a replica of %s-%d, or is listed twice.", r.Broker, t.Name, change.Partition)
		}
		isr = append(isr, r.Broker)
	}
	if !slices.Contains(isr, a.req.Broker) {
		return refuse(kerr.InvalidRequest, "The proposed ISR of %s-%d does not include the leader.", t.Name, change.Partition)
	}
	for _, r := range proposed {
		// Check only the replicas that join the ISR; offline members are removed by elections
		// instead. A joining replica must still have the broker epoch in which it caught up. An ISR
		// member that may have lost data in an unclean shutdown is checked like a joining replica.
		if joins := !slices.Contains(p.ISR, r.Broker) || w.now.Forgetful(t, p, r.Broker); joins && !eligible(w.now, p, r) {
			return refuse(kerr.IneligibleReplica, "Broker %d is not registered with broker epoch %d, or its replica is offline.", r.Broker, r.Epoch)
		} else if joins && f.leaving.has(w.now, r.Broker) {
			return refuse(kerr.IneligibleReplica, "Broker %d is shutting down.", r.Broker)
		} else if joins && tooFullToJoin(w.now, t, p, r.Broker) {
			return refuse(kerr.IneligibleReplica, "The log directory of broker %d is full.", r.Broker)
		} else if joins && p.Directory(r.Broker).Reserved() && knownDirectory(f, w.now.Broker(r.Broker), t.ID, change.Partition).IsZero() {
			return refuse(kerr.IneligibleReplica, "Broker %d has not reported the log directory of %s-%d.", r.Broker, t.Name, change.Partition)
		}
	}
	next := p.State()
	next.ControllerEpoch = w.now.ControllerEpoch
	// Record the log directories that the metadata still lacks. A node that was offline when the
	// partition was created has chosen the directory itself.
	for _, r := range isr {
		if id := knownDirectory(f, w.now.Broker(r), t.ID, change.Partition); next.Directories[r].Reserved() && !id.IsZero() {
			next.Directories[r] = id
		}
	}
	next.ISR, next.ELR, next.Held = inOrderOf(p.Replicas, isr), eligibleLeaders(t, p, isr), false
	if !within(isr, p.ISR) {
		hold(w.now, f, t, p, &next, nil)
	}
	if next.Held == p.Held && slices.Equal(next.ISR, p.ISR) && slices.Equal(next.ELR, p.ELR) {
		return nil
	}
	// A member that may have lost records stays suspect until an election has removed it. Its new
	// broker epoch in the request shows only that it has fetched, not that it has caught up.
	if !slices.ContainsFunc(p.Replicas, func(r int32) bool { return p.CountsOn(r) && w.now.Forgetful(t, p, r) }) {
		next.CheckedZxid = w.now.Zxid
	}
	next.Unverified = without(w.now.Unverified(t, p), func(r int32) bool {
		joins := slices.Contains(isr, r) && !slices.Contains(p.ISR, r)
		return joins || !(slices.Contains(isr, r) || slices.Contains(next.ELR, r))
	})
	if len(isr) == len(p.Replicas) {
		next.Unproven = catalog.Unproven{}
	}
	a.planned[at] = next
	w.do(setState(t, change.Partition, next))
	return nil
}

func eligible(s *catalog.Snapshot, p *catalog.Partition, r InSyncReplica) bool {
	b := s.Broker(r.Broker)
	return b != nil && b.Epoch == r.Epoch && s.ReplicaOnline(p, r.Broker)
}

// inOrderOf returns the given brokers in the order in which they appear in the replica list.
func inOrderOf(replicas, brokers []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(replicas), func(r int32) bool { return !slices.Contains(brokers, r) })
}

// eligibleLeaders returns the ELR (KIP-966) that goes with a partition's new ISR. The ELR is empty
// if the new ISR meets min.insync.replicas. Otherwise it holds the previous ELR and the replicas
// that are leaving the ISR. These have every acknowledged record, because the high watermark cannot
// advance while the ISR is below the minimum.
//
// Unless it is held, the previous ELR is dropped if the old ISR meets the minimum, as after the minimum
// was lowered. The leader may then have acknowledged records that the previous ELR's members lack.
func eligibleLeaders(t *catalog.Topic, p *catalog.Partition, isr []int32) (elr []int32) {
	if len(isr) >= t.Settings.EffectiveMinISR(p.Factor()) {
		return nil
	}
	for _, r := range slices.Concat(t.Candidates(p)[len(p.ISR):], p.ISR) {
		if !slices.Contains(isr, r) && !slices.Contains(elr, r) {
			elr = append(elr, r)
		}
	}
	return elr
}

func (a *inSyncAlteration) respond() { a.done(a.results) }

func (a *inSyncAlteration) fail(err *Error) {
	results := make([]InSyncResult, 0, len(a.req.Partitions))
	for _, p := range a.req.Partitions {
		results = append(results, InSyncResult{p.Topic, p.Partition, err})
	}
	a.done(results)
}
