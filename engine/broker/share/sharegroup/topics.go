package sharegroup

import (
	"maps"
	"slices"
	"time"

	"cairn/engine/broker/group"
)

const (
	// deletedRetention is how long a group remembers the name of a deleted topic.
	deletedRetention = 7 * 24 * time.Hour
	// usedTopicsMax keeps a group's record well below the size limit of a batch.
	usedTopicsMax  = 1000
	usedTopicBytes = 100
)

// usedTopic is a topic on which a group has had a state. It outlives the topic, so that the jobs in
// a new topic of the same name are reported. Only the id is stored.
type usedTopic struct {
	id        [16]byte      // at the group's first fetch or last reset
	deletedAt time.Duration // when this coordinator first missed the name, or 0
	// watches is for the partitions of a recreated topic, until the group has a state for one.
	watches map[group.Partition]watch
}

// Expire forgets the topics that were deleted long ago, and removes the groups that have nothing left.
func (s *Groups) Expire(env Env) {
	s.env = env
	for _, g := range s.sorted() {
		started := g.startedTopics()
		for _, name := range slices.Sorted(maps.Keys(g.topics)) {
			t := g.topics[name]
			id, exists := env.Topics.ID(name)
			switch {
			case exists && (id != t.id || started[id]):
				t.deletedAt = 0
			case !exists && t.deletedAt == 0:
				t.deletedAt = env.Now.Mono
			case exists || env.Now.Mono-t.deletedAt >= deletedRetention:
				s.setTopic(g, name, nil)
			}
		}
		s.storeTopics(g)
		if len(g.states)+len(g.topics)+len(g.members) == 0 {
			_ = s.Delete(g.id) // only members prevent it
		}
	}
}

// rememberTopic adds a topic's name unless the group has it.
func (s *Groups) rememberTopic(g *shareGroup, id [16]byte) {
	if name := s.env.Topics.Name(id); name != "" && g.topics[name] == nil && len(g.topics) < usedTopicsMax {
		s.setTopic(g, name, &usedTopic{id: id})
	}
}

// setTopic adds or replaces a topic, or removes it if t is nil.
func (s *Groups) setTopic(g *shareGroup, name string, t *usedTopic) {
	size := usedTopicBytes + int64(len(name))
	if g.topics[name] != nil {
		delete(g.topics, name)
		s.bytes, g.topicsChanged = s.bytes-size, true
	}
	if t != nil {
		g.topics[name] = t
		s.bytes, g.topicsChanged = s.bytes+size, true
	}
}

// replaceTopics sets all topics of a group without writing them.
func (s *Groups) replaceTopics(g *shareGroup, topics map[string]*usedTopic) {
	for name := range g.topics {
		s.setTopic(g, name, nil)
	}
	for name, t := range topics {
		s.setTopic(g, name, t)
	}
	g.topicsChanged = false
}

// storeTopics writes the group's record if its topics have changed.
func (s *Groups) storeTopics(g *shareGroup) {
	if g.topicsChanged {
		g.topicsChanged = false
		s.write(groupKey(g.id), g.marshal())
	}
}

func (g *shareGroup) startedTopics() map[[16]byte]bool {
	started := map[[16]byte]bool{}
	for p := range g.states {
		started[p.Topic] = true
	}
	return started
}

// predecessor returns the group's earlier topic with the name of the given one, or nil.
func (s *Groups) predecessor(g *shareGroup, id [16]byte) *usedTopic {
	if t := g.topics[s.env.Topics.Name(id)]; t != nil && t.id != id {
		return t
	}
	return nil
}

// recreated returns the recreated topics for which the group has no state, in the order of their names.
func (s *Groups) recreated(g *shareGroup) (ids [][16]byte) {
	started := g.startedTopics()
	for _, name := range slices.Sorted(maps.Keys(g.topics)) {
		if id, ok := s.env.Topics.ID(name); ok && id != g.topics[name].id && !started[id] {
			ids = append(ids, id)
		}
	}
	return ids
}

// reviewRecreated adds the stall of one of those topics to a response.
func (s *Groups) reviewRecreated(g *shareGroup, id [16]byte, backlogs []Backlog, a *Response) {
	t, timeout := s.predecessor(g, id), s.env.Settings(g.id).ProgressTimeout
	if t == nil || timeout <= 0 {
		return
	}
	t.observe(id, backlogs, s.env.Now.Mono)
	name := s.env.Topics.Name(id)
	problem := Problem{Topic: name, Timeout: timeout, Workers: g.subscribers(name)}
	for _, w := range t.watches {
		a.Watching = true
		if s.env.Now.Mono-w.since >= timeout {
			problem.Stalled += w.waiting
		}
	}
	if problem.Stalled > 0 {
		a.Problems = append(a.Problems, problem)
	}
}

// observe keeps a watch for each partition that has records, in the topic with the given id.
func (t *usedTopic) observe(id [16]byte, backlogs []Backlog, now time.Duration) {
	if t.watches == nil {
		t.watches = map[group.Partition]watch{}
	}
	for _, b := range backlogs {
		w, ok := t.watches[b.Partition]
		if !ok {
			w.since = now
		}
		w.waiting = b.Waiting
		t.watches[b.Partition] = w
	}
	maps.DeleteFunc(t.watches, func(p group.Partition, w watch) bool { return p.Topic != id || w.waiting == 0 })
}
