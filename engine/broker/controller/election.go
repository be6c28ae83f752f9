package controller

import (
	"slices"

	"cairn/engine/kafka/catalog"
)

// electionKind says which replicas may be elected.
type electionKind uint8

const (
	// cleanElection elects a replica in the ISR or ELR. It falls back to any live replica only if
	// the topic allows unclean election.
	cleanElection     electionKind = iota
	preferredElection              // the first replica, if it is in sync
	uncleanElection                // any live replica
)

// reconcile plans the state changes that a topic's partitions need, given the live brokers:
//
//   - New partitions get their first leader and ISR.
//   - Partitions without a valid leader get an election.
//   - Offline replicas leave the ISR.
//   - Reassignments whose new replicas are in sync are completed.
//
// It returns false if the metadata transaction reaches its size limit before all partitions are
// done.
func reconcile(w *work, f *facts, name string) bool {
	t := w.now.Topic(name)
	if t == nil || t.Deleting {
		return true
	}
	if !initialStates(w, f, name) {
		return false
	}
	r := reshape{topic: t}
	for i, p := range t.Partitions {
		if !p.HasState {
			continue
		}
		if to, state, ok := completed(w.now, f, t, int32(i), p); ok {
			r.set(int32(i), to, &state)
		} else if next, changed := elect(w.now, f, t, int32(i), p, cleanElection); changed {
			r.set(int32(i), p, &next)
		}
		if r.full(w) {
			r.plan(w)
			return false
		}
	}
	r.plan(w)
	return true
}

// initialStates plans the initial leader and ISR of each partition that has no state yet. It
// returns false if the transaction reaches its size limit before all partitions are done.
func initialStates(w *work, f *facts, name string) bool {
	t := w.now.Topic(name)
	var ops []catalog.Op
	size, done := w.bytes, true
	add := func(op catalog.Op) {
		ops = append(ops, op)
		size += op.Size()
	}
	for i, p := range t.Partitions {
		if p.HasState {
			continue
		}
		if !w.unbounded && (len(w.ops)+len(ops) >= multiOpsMax || size >= multiBytesMax) {
			done = false
			break
		}
		state, ok := firstState(w.now, f, t, int32(i))
		if !ok {
			continue // no replica can lead yet (offline, or its leader epochs are unknown): retry later
		}
		if !t.PartitionsNode && len(ops) == 0 {
			add(create(catalog.PartitionsPath(name), nil))
		}
		if !p.Node {
			add(create(catalog.PartitionPath(name, int32(i)), nil))
		}
		add(create(catalog.StatePath(name, int32(i)), catalog.EncodeState(state)))
	}
	if len(ops) > 0 {
		w.do(ops...)
	}
	return done
}

// firstState returns the initial state of a new partition:
//
//   - Each online replica gets a log directory.
//   - The ISR has all online replicas, except those that are shutting down or have no working log
//     directory.
//   - The leader is the first ISR member whose broker has told the controller the highest leader
//     epochs in its logs. The new leader epoch must exceed the broker's.
//
// ok is false if no replica can be the leader yet.
func firstState(s *catalog.Snapshot, f *facts, t *catalog.Topic, index int32) (state catalog.PartitionState, ok bool) {
	p := t.Partitions[index]
	state = catalog.PartitionState{
		Leader: catalog.NoLeader, ControllerEpoch: s.ControllerEpoch, Directories: map[int32]catalog.UUID{},
	}
	for _, r := range p.Replicas {
		b := s.Broker(r)
		if b == nil {
			continue // the broker is offline; the replica gets a directory when the broker registers
		}
		dir := chooseDirectory(b, t.ID, index)
		if !dir.IsZero() {
			state.Directories[r] = dir
		}
		if f.leaving.has(s, r) || dir.IsZero() && len(b.LogDirs) > 0 {
			continue
		}
		state.ISR = append(state.ISR, r)
		if state.Leader == catalog.NoLeader && f.epochs.known(b) {
			state.Leader, state.LeaderBrokerEpoch = r, b.Epoch
			state.LeaderEpoch = f.epochs.floor(r, t.ID, index) + 1
		}
	}
	return state, state.Leader != catalog.NoLeader
}

// elect computes the leader, ISR and ELR that a partition should have. p is the current partition
// or, in a reassignment, the partition with its future replicas. changed is false if p already has
// that state.
//
// The rules follow KIP-966:
//
//   - A replica leaves the ISR if its broker or log directory is offline, if its broker is shutting
//     down, or if its directory is full (see staying).
//   - The replicas that leave the ISR are in the ELR until the leader commits without them (held.go).
//   - A replica that may have lost acknowledged records leaves both sets, unless no other replica
//     would remain.
//   - A replica that has restarted is not elected until its log has been compared with another, and
//     leaves the ISR if its log is shorter (compare.go).
//   - The leader comes from the ISR, else from the ELR, else from any live replica if the topic
//     allows unclean election.
//   - A leader whose broker has registered again since the election, for example after a restart,
//     is re-elected with a new leader epoch.
//   - Replicas without a log directory get one. If a replica thereby starts again with an empty
//     log, the leader epoch is bumped, so that the leader discards what it knows about that
//     replica's progress.
func elect(s *catalog.Snapshot, f *facts, t *catalog.Topic, index int32, p *catalog.Partition, kind electionKind) (next catalog.PartitionState, changed bool) {
	was, compared := p, compare(s, f, t, p, kind)
	if compared.waiting {
		next = p.State()
		next.Leader = catalog.NoLeader
		return next, false
	}
	p, recreated := withDirectories(s, f, t, index, p)
	next = p.State()
	next.CheckedZxid, next.Unverified = s.Zxid, compared.unverified
	next.ISR = without(p.ISR, func(r int32) bool { return !s.ReplicaOnline(p, r) || slices.Contains(compared.short, r) })
	forgets := func(r int32) bool { return s.Forgetful(t, p, r) && (!compared.forgetful || s.Incomplete(p, r)) }
	know := without(next.ISR, forgets)
	if (slices.ContainsFunc(p.ISR, forgets) || slices.ContainsFunc(p.ELR, forgets)) && len(know)+len(without(eligibleLeaders(t, p, know), forgets)) == 0 {
		// Every replica left in the ISR and ELR may have lost records in an unclean shutdown. Keep
		// them anyway, because no other replica is known to have more data.
		know, forgets = next.ISR, func(int32) bool { return false }
	}
	// An unverified replica must not take the place of a complete one that is leaving or full.
	unverified := func(r int32) bool { return slices.Contains(compared.unverified, r) }
	stay := staying(s, f, t, p, without(know, unverified))
	next.ISR = without(know, func(r int32) bool { return !slices.Contains(stay, r) && (!unverified(r) || f.leaving.has(s, r)) })
	next.ELR = without(eligibleLeaders(t, p, next.ISR), forgets)
	var waiting bool
	if next.Leader, waiting = choose(s, f, t, p, &next, kind); waiting {
		next.Directories = was.State().Directories
		return next, false
	}
	hold(s, f, t, p, &next, compared.short)
	if next.Unflushed && f.flushing.done(t, f.now) && len(next.ELR) == 0 { // all members of the ISR have been checked
		next.Unflushed, changed = false, true
	}
	var brokerEpoch int64
	if next.Leader != catalog.NoLeader {
		brokerEpoch = s.Broker(next.Leader).Epoch
	}
	if floor := f.epochs.floor(next.Leader, t.ID, index); next.Leader != p.Leader || !s.Elected(p, brokerEpoch) || floor > p.LeaderEpoch || recreated {
		next.LeaderEpoch = max(p.LeaderEpoch, floor) + 1
		next.LeaderBrokerEpoch = brokerEpoch
		changed = true
	}
	compared.record(p, &next)
	changed = changed || len(compared.verified) > 0 || p != was || next.Held != p.Held || !slices.Equal(next.ISR, p.ISR) || !slices.Equal(next.ELR, p.ELR)
	next.ControllerEpoch = s.ControllerEpoch
	return next, changed
}

// withoutForgetful returns p without the ISR and ELR members that may have lost records, unless no
// member would remain. Call it before removing replicas: afterwards, elect could take such a member
// for the best remaining copy.
func withoutForgetful(s *catalog.Snapshot, t *catalog.Topic, p *catalog.Partition) *catalog.Partition {
	forgets := func(r int32) bool { return s.Forgetful(t, p, r) }
	next := *p
	if next.ISR, next.ELR = without(p.ISR, forgets), without(p.ELR, forgets); len(next.ISR)+len(next.ELR) == 0 {
		return p
	}
	return &next
}

// without returns a copy of list, omitting the elements that match the predicate.
func without(list []int32, gone func(int32) bool) []int32 {
	return slices.DeleteFunc(slices.Clone(list), gone)
}

// choose selects the partition's leader, and adds it to next.ISR if necessary.
//
// It returns waiting=true if the ISR has members but none can be elected yet, because their brokers
// have not told the controller the highest leader epochs in their logs. The caller then writes no
// new state. Writing a leaderless state would mean writing all of those brokers' partitions twice,
// since the epochs arrive moments later.
func choose(s *catalog.Snapshot, f *facts, t *catalog.Topic, p *catalog.Partition, next *catalog.PartitionState, kind electionKind) (leader int32, waiting bool) {
	online := func(r int32) bool { return s.Broker(r) != nil && s.ReplicaOnline(p, r) }
	alive := func(r int32) bool { return online(r) && f.epochs.known(s.Broker(r)) }
	verified := func(r int32) bool { return alive(r) && !slices.Contains(next.Unverified, r) }
	allFull := !slices.ContainsFunc(next.ISR, func(r int32) bool { return !s.ReplicaFull(p, r) && !slices.Contains(next.Unverified, r) })
	// A new controller learns its own epochs first, which must not let it overtake a fuller replica.
	best := fullest(s, p, func(r int32) bool {
		return online(r) && !slices.Contains(next.Unverified, r) && slices.Contains(next.ISR, r) && (allFull || !s.ReplicaFull(p, r))
	})
	inSync := unsuspended(s, p, func(r int32) bool { return best(r) && alive(r) })
	if kind == preferredElection && inSync(p.Replicas[0]) {
		return p.Replicas[0], false
	}
	if p.Leader != catalog.NoLeader && inSync(p.Leader) {
		return p.Leader, false
	}
	// Search in replica order, so that the preferred leader comes first.
	if i := slices.IndexFunc(p.Replicas, inSync); i >= 0 {
		return p.Replicas[i], false
	}
	if len(next.ISR) > 0 && kind != uncleanElection {
		return catalog.NoLeader, true
	}
	i := slices.IndexFunc(p.Replicas, fullest(s, p, func(r int32) bool { return verified(r) && slices.Contains(next.ELR, r) }))
	if i < 0 && (kind == uncleanElection || t.Settings.UncleanElection) {
		i = slices.IndexFunc(p.Replicas, alive)
	}
	if i < 0 {
		return catalog.NoLeader, false
	}
	leader = p.Replicas[i]
	next.ISR = []int32{leader}
	next.ELR = slices.DeleteFunc(next.ELR, func(r int32) bool { return r == leader })
	return leader, false
}
