package controller

import (
	"slices"

	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
)

// A reassignment (KIP-455) takes three writes:
//
//  1. The controller adds the new replicas to the replica set, and records which replicas are being
//     added and removed.
//  2. The leader adds the new replicas to the ISR once they have caught up, like any follower.
//  3. When all target replicas are in the ISR, the controller removes the others (see reconcile).
//
// The reassignment never waits for a replica that it removes, and removes no in-sync replica before
// all targets are in sync.
//
// When a second reassignment replaces the first, Kafka's controller forgets the original replicas.
// In cairn, a cancellation always restores the replicas from before the first reassignment. The
// original replicas are those not marked as adding, so a replica that only an earlier reassignment
// wanted stays marked as adding, and is marked as removing too.

// reassigning is the state of an AlterPartitionReassignments request.
type reassigning struct {
	req     AlterReassignments
	done    func([]PartitionResult)
	results []PartitionResult
	taken   []bool // by index in the request: an earlier call of step has planned this entry
	twice   []bool // by index in the request: this entry is a duplicate
}

func (r *reassigning) step(w *work, f *facts) outcome {
	if r.taken == nil {
		r.taken, r.twice = make([]bool, len(r.req.Partitions)), make([]bool, len(r.req.Partitions))
		seen := make(map[TopicPartition]bool, len(r.req.Partitions))
		for i := range r.req.Partitions {
			tp := r.req.Partitions[i].TopicPartition
			r.twice[i], seen[tp] = seen[tp], true
		}
	}
	r.results = r.results[:0]
	if w.full() {
		return again
	}
	// Group the changes by topic, so that each topic's replica assignment is written once. The
	// assignment is one znode, and writing it costs time proportional to the partition count.
	changes := map[string]*reshape{}
	var order []*reshape
	ops, bytes := len(w.ops), w.bytes
	for i := range r.req.Partitions {
		one := &r.req.Partitions[i]
		if ops >= multiOpsMax || bytes >= multiBytesMax {
			break
		}
		to, state, err := r.wanted(w.now, f, i)
		r.results = append(r.results, PartitionResult{TopicPartition: one.TopicPartition, Err: err})
		if to == nil {
			continue
		}
		g := changes[one.Topic]
		if g == nil {
			g = &reshape{topic: w.now.Topic(one.Topic)}
			changes[one.Topic], order = g, append(order, g)
		}
		before := g.size
		g.set(one.Partition, to, state)
		if one.Replicas != nil {
			g.assignment.ManuallyAssigned = true
			if len(one.Replicas) != len(g.topic.Partitions[one.Partition].Target()) {
				g.assignment.AutoReplication = false // the replication factor is now explicit
			}
		}
		r.taken[i] = true
		bytes += g.size - before
		if state != nil {
			ops++
		}
	}
	for _, g := range order {
		g.plan(w)
	}
	if len(r.results) < len(r.req.Partitions) {
		return again
	}
	return ready
}

// wanted returns the new replicas (as a partition) and the new leader and ISR (as a state) that
// result from the request's entry at the given index. The partition is nil if nothing changes. The
// error messages match Kafka's ReplicationControlManager.alterPartitionReassignment.
func (r *reassigning) wanted(s *catalog.Snapshot, f *facts, at int) (to *catalog.Partition, state *catalog.PartitionState, err *Error) {
	one := &r.req.Partitions[at]
	t := s.Topic(one.Topic)
	if t == nil || t.Deleting {
		return nil, nil, refuse(kerr.UnknownTopicOrPartition, "Unable to find a topic named %s.", one.Topic)
	}
	p := t.Partition(one.Partition)
	if p == nil {
		return nil, nil, refuse(kerr.UnknownTopicOrPartition, "Unable to find partition %s:%d.", one.Topic, one.Partition)
	}
	if r.twice[at] { // Kafka's tools also reject duplicate partitions
		return nil, nil, refuse(kerr.InvalidRequest, "Partition %s:%d is listed more than once.", one.Topic, one.Partition)
	}
	if one.Replicas == nil {
		if r.taken[at] && !p.Reassigning() {
			return nil, nil, nil // an earlier call of step planned this cancellation, and it has been applied
		}
		return cancelled(s, f, t, one.Partition, p)
	}
	if r.taken[at] && slices.Equal(p.Target(), one.Replicas) {
		return nil, nil, nil
	}
	if err := checkReplicas(s, one.Replicas, 0); err != nil {
		return nil, nil, err
	}
	if have := len(p.Target()); r.req.KeepFactor && have != len(one.Replicas) {
		return nil, nil, refuse(kerr.InvalidReplicationFactor, "The replication factor is changed from %d to %d", have, len(one.Replicas))
	}
	to, state = moved(s, f, t, one.Partition, p, one.Replicas)
	return to, state, nil
}

// moved starts a reassignment to the target replicas, and returns the resulting partition and
// state. The reassignment completes at once if there is nothing to wait for. It returns nil if
// nothing changes.
func moved(s *catalog.Snapshot, f *facts, t *catalog.Topic, index int32, p *catalog.Partition, target []int32) (*catalog.Partition, *catalog.PartitionState) {
	if !p.HasState { // the partition has never had a leader, so there is nothing to copy
		if slices.Equal(p.Replicas, target) {
			return nil, nil
		}
		return p.With(target, nil, nil), nil
	}
	original := p.Original()
	removing := slices.Sorted(slices.Values(without(p.Replicas, func(id int32) bool { return slices.Contains(target, id) })))
	replicas := slices.Concat(target, removing)
	adding := slices.Sorted(slices.Values(without(replicas, func(id int32) bool { return slices.Contains(original, id) })))
	if slices.Equal(replicas, p.Replicas) && slices.Equal(adding, p.Adding) && slices.Equal(removing, p.Removing) {
		return nil, nil
	}
	to := p.With(replicas, adding, removing)
	for i, id := range replicas {
		if b := s.Broker(id); b != nil && !p.Holds(id) {
			// This broker gets a new replica. Choose its log directory now; the broker creates the
			// empty replica only in that directory.
			to.Directories[i] = chooseDirectory(b, t.ID, index)
		}
	}
	if !to.Reassigning() { // only the order of the replicas changes
		return to, nil
	}
	if there, state, ok := completed(s, f, t, index, to); ok {
		return there, &state
	}
	state := electFor(s, f, t, index, to)
	return to, &state
}

// completed returns the partition as it will be when its reassignment is complete. ok is false if
// the reassignment cannot complete yet, because not all target replicas are online and in sync
// (PartitionReassignmentReplicas.maybeCompleteReassignment).
//
// If no member of the ISR or ELR is being removed, only the added replicas must be in sync. Kafka
// also waits for the replicas that stay, so it cannot replace a lost replica while another replica
// is offline.
//
// If the leader is among the removed replicas, a new leader is elected. A leader that stays gets a
// new leader epoch, which fences the removed replicas.
func completed(s *catalog.Snapshot, f *facts, t *catalog.Topic, index int32, p *catalog.Partition) (to *catalog.Partition, state catalog.PartitionState, ok bool) {
	if !p.Reassigning() || comparisonDue(s, t, p) {
		return nil, state, false
	}
	p = withoutForgetful(s, t, p)
	to = p.With(p.Target(), nil, nil)
	needed := to.Replicas
	if len(to.ISR) == len(p.ISR) && (p.Held || len(to.ELR) == len(p.ELR)) {
		needed = without(needed, func(id int32) bool { return !slices.Contains(p.Adding, id) })
	}
	if len(to.ISR) == 0 || !within(needed, to.ISR) || dropsFullest(s, p) {
		return nil, state, false
	}
	state = settled(s, f, t, index, p, to)
	return to, state, state.Leader != catalog.NoLeader && within(needed, state.ISR)
}

// within reports whether the first list is a subset of the second.
func within(some, all []int32) bool {
	return !slices.ContainsFunc(some, func(id int32) bool { return !slices.Contains(all, id) })
}

// cancelled returns the partition with its reassignment reverted (PartitionReassignmentRevert).
func cancelled(s *catalog.Snapshot, f *facts, t *catalog.Topic, index int32, p *catalog.Partition) (*catalog.Partition, *catalog.PartitionState, *Error) {
	if !p.Reassigning() {
		return nil, nil, &Error{Kind: kerr.NoReassignmentInProgress}
	}
	if comparisonDue(s, t, p) && slices.ContainsFunc(p.Adding, p.CountsOn) {
		return nil, nil, refuse(kerr.LeaderNotAvailable, "The logs of %s-%d are being compared after a restart. Retry when it has a leader.", t.Name, index)
	}
	to := withoutForgetful(s, t, p).With(p.Original(), nil, nil)
	if len(to.Replicas) == 0 {
		return nil, nil, refuse(kerr.InvalidReplicaAssignment, "Invalid replica assignment: addingReplicas contains all replicas.")
	}
	if p.HasState && len(to.ISR) == 0 && len(to.ELR) == 0 {
		if !t.Settings.UncleanElection {
			return nil, nil, refuse(kerr.InvalidReplicaAssignment,
				"Unable to revert partition assignment for %s:%d because it would require an unclean leader election.", t.Name, index)
		}
		to.ISR = to.Replicas[:1]
	}
	if !p.HasState {
		return to, nil, nil
	}
	state := settled(s, f, t, index, p, to)
	return to, &state, nil
}

// settled returns a partition's state after a change of its replicas. The last two arguments are
// the partition before and after the change. The leader epoch is always bumped.
func settled(s *catalog.Snapshot, f *facts, t *catalog.Topic, index int32, p, to *catalog.Partition) catalog.PartitionState {
	state := electFor(s, f, t, index, to)
	if state.LeaderEpoch == p.LeaderEpoch {
		state.LeaderEpoch++
	}
	return state
}

// electFor computes the leader, ISR and ELR of a partition whose replicas have changed.
//
// It runs a full election rather than copying the old state. Writing a state makes it look current,
// so a later election could no longer detect offline replicas, possible data loss, or an ELR
// invalidated by a lower min.insync.replicas.
//
// The current leader keeps leading even if it has not yet told this controller the highest leader
// epochs in its logs, which would keep it from being newly elected.
func electFor(s *catalog.Snapshot, f *facts, t *catalog.Topic, index int32, to *catalog.Partition) catalog.PartitionState {
	state, changed := elect(s, f, t, index, to, cleanElection)
	state.ControllerEpoch = s.ControllerEpoch
	if !changed && state.Leader == catalog.NoLeader && to.Leader != catalog.NoLeader {
		if leader := s.LeaderOf(to); slices.Contains(state.ISR, leader) {
			state.Leader = leader
		} else {
			state.LeaderEpoch++
		}
	}
	return state
}

// reshape collects the changes to the replicas, leaders and ISRs of one topic's partitions, so that
// the topic's assignment znode is written only once.
type reshape struct {
	topic      *catalog.Topic
	ops        []catalog.Op
	size       int
	assignment *catalog.TopicAssignment // nil until some replicas change
}

// set stores a partition's new replicas and state. A nil state leaves the state unchanged.
func (r *reshape) set(index int32, to *catalog.Partition, state *catalog.PartitionState) {
	if p := r.topic.Partitions[index]; to != p {
		if r.assignment == nil {
			a := catalog.AssignmentOf(r.topic)
			r.assignment = &a
		}
		r.assignment.Assign(index, to)
	}
	if state != nil {
		op := setState(r.topic, index, *state)
		r.ops = append(r.ops, op)
		r.size += op.Size()
	}
}

// full reports whether the collected leader and ISR changes would bring the metadata transaction w
// to its size limit. The write of the topic's replica assignment is not counted, because its size
// is the same however many partitions change.
func (r *reshape) full(w *work) bool {
	return len(w.ops)+len(r.ops) >= multiOpsMax || w.bytes+r.size >= multiBytesMax
}

// plan adds the collected changes to the metadata transaction w. The replica assignment is written
// first, so that a partition's leader and ISR never name a broker that is not a replica.
func (r *reshape) plan(w *work) {
	if r.assignment != nil {
		w.do(set(catalog.TopicPath(r.topic.Name), catalog.EncodeTopic(*r.assignment)))
	}
	w.do(r.ops...)
}

func (r *reassigning) respond() { r.done(r.results) }

func (r *reassigning) fail(err *Error) {
	results := make([]PartitionResult, 0, len(r.req.Partitions))
	for _, p := range r.req.Partitions {
		results = append(results, PartitionResult{TopicPartition: p.TopicPartition, Err: err})
	}
	r.done(results)
}
