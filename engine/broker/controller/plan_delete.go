package controller

import (
	"slices"
	"time"

	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
)

// deletion is the state of a DeleteTopics request. The request marks the topics for deletion, and
// completes once their znodes are gone.
type deletion struct {
	req     DeleteTopics
	done    func([]DeletedTopic)
	results []DeletedTopic
	targets []target // resolved once, so that a topic that is recreated meanwhile is not deleted
	checked bool
}

type target struct {
	name string
	id   catalog.UUID
}

func (d *deletion) step(w *work, f *facts) outcome {
	if !d.checked {
		d.check(w.now)
	}
	gone := true
	for _, t := range d.targets {
		topic := w.now.TopicByID(t.id)
		if topic == nil {
			continue
		}
		gone = false
		if topic.Deleting {
			continue
		}
		if w.full() {
			return again
		}
		w.do(create(catalog.DeleteTopicPath(topic.Name), catalog.EncodeDeletion(t.id)))
	}
	if gone {
		return ready
	}
	return again
}

// check resolves the names and ids. The error messages match Kafka (ControllerApis.deleteTopics).
func (d *deletion) check(s *catalog.Snapshot) {
	d.checked = true
	respondWith := func(name *string, id catalog.UUID, err *Error) {
		d.results = append(d.results, DeletedTopic{Name: name, ID: id, Err: err})
	}
	if !s.Settings.Bool("delete.topic.enable") {
		for _, r := range d.req.Topics {
			respondWith(r.Name, r.ID, &Error{Kind: kerr.TopicDeletionDisabled})
		}
		return
	}
	names, ids := map[string]int{}, map[catalog.UUID]int{}
	for _, r := range d.req.Topics {
		if r.Name != nil && r.ID.IsZero() {
			names[*r.Name]++
		} else if r.Name == nil {
			ids[r.ID]++
		}
	}
	for _, r := range d.req.Topics {
		switch {
		case r.Name != nil && !r.ID.IsZero():
			respondWith(r.Name, r.ID, refuse(kerr.InvalidRequest, "You may not specify both topic name and topic id."))
		case r.Name != nil:
			d.byName(s, *r.Name, names, ids, respondWith)
		case r.ID.IsZero():
			respondWith(nil, r.ID, refuse(kerr.InvalidRequest, "Neither topic name nor id were specified."))
		default:
			d.byID(s, r.ID, ids, respondWith)
		}
	}
}

func (d *deletion) byName(s *catalog.Snapshot, name string, names map[string]int, ids map[catalog.UUID]int, respondWith func(*string, catalog.UUID, *Error)) {
	if names[name] != 1 {
		if names[name] > 1 {
			respondWith(&name, catalog.ZeroUUID, refuse(kerr.InvalidRequest, "Duplicate topic name."))
		}
		names[name] = 0
		return
	}
	t := s.Topic(name)
	switch {
	case t == nil || t.Deleting:
		respondWith(&name, catalog.ZeroUUID, &Error{Kind: kerr.UnknownTopicOrPartition})
	case ids[t.ID] > 0:
		respondWith(&name, t.ID, refuse(kerr.InvalidRequest, "The provided topic name maps to an ID that was already supplied."))
		ids[t.ID] = 0
	default:
		d.found(t, respondWith)
	}
}

func (d *deletion) byID(s *catalog.Snapshot, id catalog.UUID, ids map[catalog.UUID]int, respondWith func(*string, catalog.UUID, *Error)) {
	if ids[id] != 1 {
		if ids[id] > 1 {
			respondWith(nil, id, refuse(kerr.InvalidRequest, "Duplicate topic id."))
		}
		ids[id] = 0
		return
	}
	t := s.TopicByID(id)
	if t == nil || t.Deleting {
		respondWith(nil, id, &Error{Kind: kerr.UnknownTopicID})
		return
	}
	d.found(t, respondWith)
}

func (d *deletion) found(t *catalog.Topic, respondWith func(*string, catalog.UUID, *Error)) {
	if !slices.ContainsFunc(d.targets, func(x target) bool { return x.id == t.ID }) {
		d.targets = append(d.targets, target{name: t.Name, id: t.ID})
	}
	name := t.Name
	respondWith(&name, t.ID, nil)
}

func (d *deletion) respond() { d.done(d.results) }

func (d *deletion) fail(err *Error) {
	if !d.checked {
		for _, r := range d.req.Topics {
			d.results = append(d.results, DeletedTopic{Name: r.Name, ID: r.ID, Err: err})
		}
	}
	for i := range d.results {
		if d.results[i].Err == nil {
			d.results[i].Err = err
		}
	}
	d.done(d.results)
}

// dropTimeout is how long the controller waits for brokers to confirm that they have dropped a
// deleted topic, before it deletes the topic's znodes anyway. A broker that missed the deletion
// later finds the topic gone from the metadata, and moves the directories of its replicas aside.
const dropTimeout = 10 * time.Second

// removal tracks a topic that is marked for deletion. Its brokers drop their replicas first, and
// then its znodes are deleted.
type removal struct {
	topic   catalog.UUID
	name    string
	waiting map[int32]bool // brokers that have not yet confirmed that they dropped the topic
	until   time.Duration
}

// holders returns the registered brokers that hold replicas of a topic.
func holders(s *catalog.Snapshot, t *catalog.Topic) []int32 {
	var brokers []int32
	for _, p := range t.Partitions {
		for _, r := range p.Replicas {
			if !slices.Contains(brokers, r) && s.Broker(r) != nil {
				brokers = append(brokers, r)
			}
		}
	}
	return brokers
}

// planRemoval deletes a topic's znodes, children first. It returns false if the transaction reaches
// its size limit before all are deleted.
func planRemoval(w *work, name string) bool {
	t := w.now.Topic(name)
	if t == nil {
		w.do(remove(catalog.DeleteTopicPath(name))) // only the deletion marker is left
		return true
	}
	var ops []catalog.Op
	size := w.bytes
	add := func(op catalog.Op) {
		ops = append(ops, op)
		size += op.Size()
	}
	for i, p := range t.Partitions {
		if len(w.ops)+len(ops) >= multiOpsMax || size >= multiBytesMax {
			w.do(ops...)
			return false
		}
		if p.StateNode {
			add(remove(catalog.StatePath(name, int32(i))))
		}
		if p.Node {
			add(remove(catalog.PartitionPath(name, int32(i))))
		}
	}
	if t.PartitionsNode {
		add(remove(catalog.PartitionsPath(name)))
	}
	if w.now.HasTopicConfig(name) {
		add(remove(catalog.TopicConfigPath(name)))
	}
	add(remove(catalog.TopicPath(name)))
	add(remove(catalog.DeleteTopicPath(name)))
	w.do(ops...)
	return true
}
