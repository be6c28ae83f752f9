package controller

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"
)

// The controller reassigns replicas automatically as the cluster changes:
//
//   - The replicas of a node that stays offline are recreated on other nodes. If the node was
//     removed from the cluster, that happens immediately.
//   - The replicas of a draining node (catalog.DrainsPath) move to other nodes, whether the node is
//     online or not, and even while rebalancing is paused.
//   - Topics without an explicit replication factor (AutoReplication, which includes the internal
//     topics) grow to min(3, brokers) replicas as nodes join.
//   - When that is done and all nodes have been online for a while, replicas move until the load is
//     balanced (spread.go).
//
// These are ordinary reassignments, which Kafka's tools can list and cancel. Only a few run at a
// time, and none start while rebalancing is paused. A lost replica is dropped only once its
// replacement is in the ISR, or its node has been removed. plan_balance.go moves the leaders
// afterwards.

const (
	// movesMax limits concurrent reassignments: once this many are running, including manual ones,
	// the controller starts no more. Reassignments that wait for an offline node do not count.
	movesMax = 10
	// healInterval is the delay between a metadata change and the next check for replicas to
	// reassign.
	healInterval = time.Second
	// goneInterval is how often the controller checks whether an offline node has been permanently
	// removed from the cluster. The controller must poll, because a removal does not change the
	// Kafka metadata that it watches.
	goneInterval = 5 * time.Second
	// settleTime is how long all brokers must be online before replicas are balanced between them,
	// because nodes often join or restart one after another. It is capped at
	// cairn.rebalance.away.ms.
	settleTime = time.Minute
)

// location identifies storage that can be offline. It is one of:
//
//   - a whole broker, if only the broker field is set;
//   - one of the broker's log directories, if the directory field is set too;
//   - a single replica in a working directory, if the field named alone is set too.
type location struct {
	broker    int32
	directory catalog.UUID
	alone     replicaKey
}

// absences maps each offline broker, log directory or replica to the time at which this controller
// first noticed the outage. Only storage that holds replicas is listed. The times are not
// persisted, so a new controller starts counting from zero. That can delay the replacement of a
// replica, but never hastens it.
type absences map[location]time.Duration

// locationOf returns what makes a replica offline: its broker, its log directory, or the replica
// itself. ok is false if the replica is online.
func locationOf(s *catalog.Snapshot, p *catalog.Partition, id int32) (lost location, ok bool) {
	switch {
	case s.Broker(id) == nil:
		return location{broker: id}, true
	case s.ReplicaOnline(p, id):
		return location{}, false
	case p.Directory(id).Reserved() || s.Broker(id).HasDirectory(p.Directory(id)):
		return location{broker: id, alone: replicaKey{p.Topic, p.Index}}, true
	}
	return location{broker: id, directory: p.Directory(id)}, true
}

// candidate is a partition that needs a reassignment.
type candidate struct {
	topic     *catalog.Topic
	partition int32
	want      int     // the desired number of replicas
	lost      []int32 // the replicas that have been offline for too long, or are on draining nodes
	drains    bool    // one of the lost replicas is on a draining node
	to        []int32 // the target replicas, if already chosen
	why       string  // why the reassignment cannot start; empty if it can
}

// reason describes the reassignment for the operator; the text becomes Act.What.
func (one *candidate) reason() string {
	switch {
	case one.to != nil && within(one.to, one.topic.Partitions[one.partition].Replicas):
		return "partition(s) got a new preferred leader, to balance leadership"
	case one.to != nil:
		return "replica(s) began moving to balance the load"
	case len(one.lost) > 0:
		return "partition(s) got new replicas to replace those on " + nodes(one.lost)
	}
	return fmt.Sprintf("partition(s) began growing to replication factor %d", one.want)
}

func nodes(list []int32) string {
	text := strings.Trim(strings.ReplaceAll(fmt.Sprint(list), " ", ", "), "[]")
	if len(list) == 1 {
		return "node " + text
	}
	return "nodes " + text
}

// presence is a broker's current epoch, and the time at which this controller first saw it.
type presence struct {
	epoch int64
	since time.Duration
}

// awayMax returns how long a replica may be offline before it is replaced: cairn.rebalance.away.ms,
// capped at a century.
func awayMax(s *catalog.Snapshot) time.Duration {
	return min(s.Settings.Milliseconds("cairn.rebalance.away.ms"), 100*365*24*time.Hour)
}

// survey is the result of checking all partitions: the reassignments that are needed, and those in
// progress.
type survey struct {
	moving     []TopicPartition
	active     int         // number of reassignments in progress that are copying data
	candidates []candidate // partitions that need a reassignment, smallest ISR first
	absent     absences
	presence   map[int32]presence
	due        time.Duration // when a waiting period ends and the check must run again; 0 means never
	// whole is true if the cluster is stable: no broker has joined recently, and no offline replica
	// is still within its grace period before replacement.
	whole bool
}

// takeSurvey checks the replicas of all topics, and finds the partitions that need a reassignment
// because they have lost replicas or have too few. It visits every partition, so metadata changes
// trigger it at most once per healInterval.
func takeSurvey(s *catalog.Snapshot, f *facts, before absences) survey {
	v := survey{absent: absences{}, whole: true}
	limit := awayMax(s)
	want := settings.AutoReplication(s.BrokerCount())
	for t := range s.Topics() {
		if t.Deleting {
			continue
		}
		for i, p := range t.Partitions {
			target := p.Target()
			if p.Reassigning() {
				v.moving = append(v.moving, TopicPartition{t.Name, int32(i)})
				if slices.ContainsFunc(target, func(id int32) bool { return !slices.Contains(p.ISR, id) && s.ReplicaOnline(p, id) }) {
					v.active++
				}
			}
			if !p.HasState {
				continue
			}
			one := candidate{topic: t, partition: int32(i), want: len(target)}
			if t.AutoReplication {
				one.want = max(want, len(target))
			}
			for _, id := range target {
				at, offline := locationOf(s, p, id)
				if offline && v.missed(f, before, at, limit) || s.Draining(id) {
					one.lost, one.drains = append(one.lost, id), one.drains || s.Draining(id)
				}
			}
			if len(one.lost) == 0 && (len(target) >= one.want || p.Reassigning()) {
				continue
			}
			if s.LeaderOf(p) == catalog.NoLeader {
				one.why = "the partition has no leader for a new replica to copy from"
			}
			v.candidates = append(v.candidates, one)
		}
	}
	slices.SortStableFunc(v.candidates, func(a, b candidate) int {
		return cmp.Compare(len(a.topic.Partitions[a.partition].ISR), len(b.topic.Partitions[b.partition].ISR))
	})
	v.settles(s, f, min(limit, settleTime))
	return v
}

// settles notes how long each broker has been online. If any has been online for less than the
// given duration, the cluster is not yet stable, and v.whole is cleared.
func (v *survey) settles(s *catalog.Snapshot, f *facts, wait time.Duration) {
	v.presence = map[int32]presence{}
	for b := range s.Brokers() {
		at := f.presence[b.ID]
		if at.epoch != b.Epoch {
			at = presence{b.Epoch, f.now}
		}
		v.presence[b.ID] = at
		if f.now-at.since < wait {
			v.whole = false
			v.wait(at.since + wait)
		}
	}
}

// even adds up to n load-balancing moves to the list of needed reassignments (v.candidates). It
// adds none while the cluster is unstable, or while a more urgent reassignment, which replaces or
// adds a replica, can start.
func (v *survey) even(s *catalog.Snapshot, f *facts, n int) {
	if !v.whole || slices.ContainsFunc(v.candidates, func(one candidate) bool { return one.why == "" }) {
		return
	}
	load := newSpread(s, f)
	move := func(p *spreadPartition, to []int32) {
		v.candidates = append(v.candidates, candidate{topic: p.topic, partition: p.index, want: len(to), to: to})
	}
	for ; n > 0; n-- {
		p, to := load.next()
		if p == nil {
			break
		}
		move(p, to)
	}
	if !v.idle() {
		return
	}
	for ; n > 1; n -= 2 {
		x := load.exchange()
		if x == nil {
			return
		}
		move(x.heavy, x.heavyTo)
		move(x.light, x.lightTo)
	}
}

// idle reports whether the cluster is stable and has several brokers, and no reassignment is needed
// or in progress.
func (v *survey) idle() bool {
	return v.whole && len(v.candidates)+len(v.moving) == 0 && len(v.presence) > 1
}

func (v *survey) wait(due time.Duration) {
	if v.due == 0 || due < v.due {
		v.due = due
	}
}

// missed notes that the broker, log directory or replica at the given location is offline. It
// reports whether the affected replicas should be replaced now: either the outage has lasted for
// the duration limit, or the node has been removed from the cluster.
func (v *survey) missed(f *facts, before absences, at location, limit time.Duration) bool {
	since, known := before[at]
	if !known {
		since = f.now
	}
	v.absent[at] = since
	if f.now-since >= limit || f.gone(at) {
		return true
	}
	v.whole = false
	v.wait(min(since+limit, f.now+goneInterval))
	return false
}

// gone reports whether the given offline location is a whole node, and that node has been
// permanently removed from the cluster.
func (f *facts) gone(at location) bool {
	return at == location{broker: at.broker} && f.removed(at.broker)
}

// heal starts reassignments for the partitions that need one (v.candidates), and returns those that
// it started. At most movesMax reassignments may run at once. For each partition that has to wait,
// heal stores the reason in candidate.why.
//
// The argument moves is false while rebalancing is paused, and only drains proceed then.
func (v *survey) heal(w *work, f *facts, moves bool) (begun []*candidate) {
	left := movesMax - v.active
	changes := map[string]*healing{}
	var order []*healing
	for i := range v.candidates {
		one := &v.candidates[i]
		if one.why != "" {
			continue
		}
		h := changes[one.topic.Name]
		if h == nil {
			h = newHealing(w.now, f, one.topic)
			changes[one.topic.Name] = h
		}
		p := one.topic.Partitions[one.partition]
		target := one.to
		if target == nil {
			target = h.target(one, f)
		}
		var recreated *catalog.Partition
		if target == nil {
			recreated = renewed(w.now, one)
		}
		switch {
		case target == nil && recreated == nil:
			one.why = "no broker is available for another replica"
			continue
		case !moves && !one.drains:
			one.why = "paused"
			continue
		case left <= 0:
			one.why = fmt.Sprintf("the limit of %d concurrent moves is reached", movesMax)
			continue
		case w.full():
			one.why = "it is queued and starts shortly"
			continue
		}
		to, state := recreated, &catalog.PartitionState{}
		if recreated != nil {
			*state, target = settled(w.now, f, one.topic, one.partition, p, recreated), p.Target()
		} else if to, state = moved(w.now, f, one.topic, one.partition, p, target); to == nil {
			continue
		}
		if len(h.reshape.ops) == 0 && h.reshape.assignment == nil {
			order = append(order, h)
		}
		h.reshape.set(one.partition, to, state)
		h.took(p, target)
		begun = append(begun, one)
		left--
	}
	for _, h := range order {
		h.reshape.plan(w)
	}
	return begun
}

// healing holds the replica placement state of one topic while its automatic reassignments are
// planned.
type healing struct {
	reshape reshape
	sites   []*site
}

func newHealing(s *catalog.Snapshot, f *facts, t *catalog.Topic) *healing {
	h := &healing{reshape: reshape{topic: t}, sites: sites(s, f, t.ID, 1)}
	for _, at := range h.sites {
		for _, p := range t.Partitions {
			if i := slices.Index(p.Target(), at.id); i >= 0 {
				at.took(i == 0, false)
			}
		}
	}
	return h
}

// target chooses the new replica list for a partition that needs a reassignment, or returns nil if
// no change is possible:
//
//   - Each lost replica is replaced, at the same position, by a broker that has no replica yet.
//   - Without such a broker, the addition of a lost replica is undone: the replica that it was to
//     replace stays, or else it is dropped.
//   - A lost replica is also dropped if its node was removed and the replication factor is automatic.
//   - If the partition needs more replicas, they are appended. The broker that leads the fewest of
//     the topic's partitions may then move to the front, so that a topic created on one node ends
//     up led by all nodes.
func (h *healing) target(one *candidate, f *facts) []int32 {
	p := one.topic.Partitions[one.partition]
	target := slices.Clone(p.Target())
	var has, free []*site
	for _, at := range h.sites {
		switch {
		case !slices.Contains(target, at.id):
			free = append(free, at)
		case !slices.Contains(one.lost, at.id):
			has = append(has, at)
		}
	}
	take := func() (id int32, ok bool) {
		next := nextSite(append(slices.Clone(has), free...), has, int(one.partition))
		if next == nil {
			return 0, false
		}
		has = append(has, next)
		return next.id, true
	}
	changed := false
	for _, id := range one.lost {
		i := slices.Index(target, id)
		adding, original := slices.Contains(p.Adding, id), p.Original()
		if other, ok := take(); ok {
			target[i], changed = other, true
		} else if adding && len(target) <= len(original) {
			replaced := without(original, func(id int32) bool { return slices.Contains(target, id) })
			target[i], changed = replaced[0], true
		} else if len(target) > 1 && (adding || one.topic.AutoReplication && f.gone(location{broker: id})) {
			target, changed = slices.Delete(target, i, i+1), true
		}
	}
	grows := false
	for len(target) < one.want {
		other, ok := take()
		if !ok {
			break
		}
		target, changed, grows = append(target, other), true, true
	}
	if !changed {
		return nil
	}
	if grows {
		h.preferOther(target, has)
	}
	return target
}

// renewed returns a copy of the partition in which each lost replica is recreated, empty, in
// another log directory of the same node. It returns nil if no replica can be recreated. This
// covers a node with a replaced disk when no other node can take the replica. An offline replica on
// a working disk is left for its node to repair. Replicas in the ISR or ELR are skipped, so no
// needed data is discarded.
//
// The caller must bump the leader epoch. The node may still have the same broker epoch, so the
// leader could otherwise attribute the lost replica's progress to the new, empty replica.
func renewed(s *catalog.Snapshot, one *candidate) (to *catalog.Partition) {
	p := one.topic.Partitions[one.partition]
	for _, id := range one.lost {
		b := s.Broker(id)
		if b == nil || p.CountsOn(id) || s.Draining(id) {
			continue
		}
		directory := chooseDirectory(b, one.topic.ID, one.partition)
		if directory.IsZero() || directory == p.Directory(id) {
			continue
		}
		if to == nil {
			to = p.With(p.Replicas, p.Adding, p.Removing)
		}
		to.Directories[slices.Index(to.Replicas, id)] = directory
	}
	return to
}

// preferOther reorders the replica list target so that the broker with the fewest leaderships comes
// first, as the preferred leader. It does so only if that improves the balance of leaderships.
func (h *healing) preferOther(target []int32, has []*site) {
	first := slices.IndexFunc(has, func(at *site) bool { return at.id == target[0] })
	if first < 0 {
		return
	}
	best := slices.MinFunc(has, func(a, b *site) int {
		return cmp.Or(cmp.Compare(a.topicPreferred, b.topicPreferred), cmp.Compare(a.load.leaders, b.load.leaders), cmp.Compare(a.rotation, b.rotation))
	})
	inTopic, inAll := has[first].topicPreferred-best.topicPreferred, has[first].load.leaders-best.load.leaders
	if inTopic > 1 || inTopic == 1 && inAll > 1 {
		i := slices.Index(target, best.id)
		copy(target[1:i+1], target[:i])
		target[0] = best.id
	}
}

// took updates the per-broker counts for a planned move, so that later moves of the same topic take
// it into account.
func (h *healing) took(p *catalog.Partition, target []int32) {
	for _, at := range h.sites {
		switch had, has := slices.Index(p.Target(), at.id), slices.Index(target, at.id); {
		case had < 0 && has >= 0:
			at.took(has == 0, true)
		case had > 0 && has == 0:
			at.topicPreferred++
			at.load.leaders++
		case had == 0 && has != 0:
			at.topicPreferred--
			at.load.leaders--
		}
	}
}

// healLater schedules a check for replicas that need reassigning, no later than the given delay
// from now.
func (o *owner) healLater(in time.Duration) {
	if at := o.now + in; o.healAt == 0 || at < o.healAt {
		o.healAt = at
	}
}

// planHealing plans automatic reassignments, if their check is due. They replace lost replicas, add
// missing replicas, and balance the load.
func (o *owner) planHealing(w *work) {
	if o.healAt == 0 || o.now < o.healAt || o.now < o.electAt || o.all || len(o.dirty) > 0 || w.full() || !o.registered(w.now) {
		return
	}
	v := takeSurvey(w.now, &o.facts, o.facts.absent)
	o.facts.absent, o.facts.presence, o.healAt = v.absent, v.presence, 0
	v.even(w.now, &o.facts, movesMax-v.active)
	for _, one := range v.heal(w, &o.facts, !w.now.Rebalance.Paused) {
		o.facts.acts.plan(one.reason())
	}
	if v.due > 0 {
		o.healAt = v.due
	}
	if o.facts.bytes = nil; v.idle() && !w.now.Rebalance.Paused {
		o.weigh(w.now)
	}
}
