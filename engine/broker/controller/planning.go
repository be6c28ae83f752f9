package controller

import (
	"maps"
	"slices"

	"cairn/engine/kafka/catalog"
)

// plan builds and submits the next metadata transaction (ZooKeeper multi). Topic removals come
// first because they free space in the znode tree, then requests in order, then elections and
// rebalancing.
//
// It returns true if it should be called again immediately. That is the case if it completed
// requests that needed no write, and other requests remain.
func (o *owner) plan() bool {
	o.retryAt = 0
	s := o.catalog.Current()
	o.notice(s)
	o.planFlushing(s)
	w := &work{now: s}
	w.do(catalog.Op{Kind: catalog.OpCheck, Path: catalog.ControllerEpochPath, Version: o.version})
	checks := len(w.ops)
	o.planRemovals(w)
	o.planSuspension(w)
	if o.single {
		// The znode tree was full, so each change gets its own transaction. Try the elections
		// first, so that a stream of requests cannot starve them.
		o.planElections(w)
	}
	responded := false
	if !o.single || len(w.ops) == checks {
		responded = o.planRequests(w)
	}
	if !o.single {
		o.planElections(w)
		o.planHealing(w)
		o.planBalance(w)
	}
	o.requestEpochs(s)
	if len(w.ops) > checks {
		o.multi(w.ops)
		return false
	}
	if responded {
		o.finish(nil) // the requests need no changes, or the metadata already shows the changes
	}
	return responded && len(o.requests) > 0
}

// planRequests lets each waiting request, in order, add its operations to the metadata transaction
// w. It reports whether any request will be complete once w is applied.
func (o *owner) planRequests(w *work) (responded bool) {
	if !o.registered(w.now) {
		return false
	}
	for _, p := range o.requests {
		before := len(w.ops)
		if w.full() {
			break
		}
		if p.plan.step(w, &o.facts) == ready {
			p.inFlight, responded = true, true
		}
		p.part = len(w.ops) > before
		if o.single && (p.part || responded) {
			return responded
		}
	}
	o.single = false // each request has now been tried alone; resume combining them in one transaction
	return responded
}

// notice marks the topics whose metadata has changed since the last planning run, so that they are
// checked for elections.
func (o *owner) notice(s *catalog.Snapshot) {
	if o.planned == nil {
		o.all, o.sweep = true, ""
	} else if o.planned != s {
		catalog.Diff(o.planned, s, func(_, after *catalog.Topic) {
			if after != nil {
				o.dirty[after.Name] = true
			}
		})
		if !catalog.SameBrokers(o.planned, s) {
			o.all, o.sweep = true, ""
			o.facts.leaving.forget(s)
		}
	}
	if o.planned != s {
		o.healLater(healInterval)
	}
	o.planned = s
	if at := o.facts.comparing.at; at != 0 && at <= o.now {
		o.facts.comparing.at, o.all, o.sweep = 0, true, ""
	}
}

// registered reports whether this node's broker has registered in the metadata since the node
// started. It is also true if the node has no broker. The controller plans nothing until then,
// because creating a topic could fail for lack of brokers.
func (o *owner) registered(s *catalog.Snapshot) bool {
	b := s.Broker(o.cfg.BrokerID)
	return o.cfg.Incarnation.IsZero() || (b != nil && b.Incarnation == o.cfg.Incarnation)
}

// planElections updates the leader and ISR of the partitions that may need it, up to the
// transaction's size limit.
func (o *owner) planElections(w *work) {
	if o.now < o.electAt || !o.registered(w.now) {
		return // while this node's broker is unregistered, elections would needlessly replace it
	}
	if o.all {
		o.facts.comparing.unfinished = o.facts.comparing.unfinished && o.sweep != ""
		for t := range w.now.TopicsFrom(o.sweep) {
			if w.full() || !reconcile(w, &o.facts, t.Name) {
				o.sweep = t.Name
				return
			}
			delete(o.dirty, t.Name)
		}
		// topics that changed after the loop above passed them are still in o.dirty
		o.all, o.sweep = false, ""
		o.forgetLogEnds()
	}
	for _, name := range slices.Sorted(maps.Keys(o.dirty)) {
		if w.full() || !reconcile(w, &o.facts, name) {
			return
		}
		delete(o.dirty, name)
	}
}

// planRemovals deletes the znodes of topics that are marked for deletion, once their brokers have
// dropped them.
func (o *owner) planRemovals(w *work) {
	for name := range w.now.Deletions() {
		if w.full() {
			return
		}
		t := w.now.Topic(name)
		if t == nil {
			planRemoval(w, name)
			continue
		}
		r := o.removals[t.ID]
		if r == nil {
			r = o.beginRemoval(w.now, t)
		}
		if len(r.waiting) > 0 && o.now < r.until {
			continue
		}
		if planRemoval(w, name) {
			delete(o.removals, t.ID)
		}
	}
}

func (o *owner) beginRemoval(s *catalog.Snapshot, t *catalog.Topic) *removal {
	r := &removal{topic: t.ID, name: t.Name, waiting: map[int32]bool{}, until: o.now + dropTimeout}
	o.removals[t.ID] = r
	for _, broker := range holders(s, t) {
		r.waiting[broker] = true
		id, topic, post := broker, t.ID, o.post
		o.brokers.DropTopic(id, topic, func(err error) {
			post(message{kind: topicDropped, broker: id, topic: topic, err: err})
		})
	}
	return r
}
