package sharegroup

import (
	"time"

	"cairn/engine/broker/group"
	"cairn/engine/broker/share"
)

// waitObservedMin is how long a coordinator must itself see records wait before it reports them by
// a stored time, so that workers can return after an outage. Shorter waits are not stored.
const waitObservedMin = time.Minute

// Older reports whether a time in Unix milliseconds is known to be at least a duration ago.
type Older func(at int64, age time.Duration) bool

// Review returns the losses and the stalls of a group, by topic.
type Review struct {
	group.Target
	// Backlogs has new observations of any of the group's partitions.
	Backlogs []Backlog
	Older    Older
}

// Backlog is the number of records that wait in a partition at a state, according to its leader.
// The state is nil for a topic in Response.Recreated.
type Backlog struct {
	Offset
	Waiting int64
}

// Problem describes a group's work on one topic.
type Problem struct {
	Topic  string       `json:"Topic"`
	Losses share.Losses `json:"Losses"`
	// Stalled is the number of records in the partitions without progress for Timeout.
	Stalled int64         `json:"Stalled"`
	Timeout time.Duration `json:"Timeout"`
	// Workers is the number of members that subscribe to the topic.
	Workers int `json:"Workers"`
}

// watch is what this coordinator has seen of a share-partition's progress.
type watch struct {
	progressed time.Duration // when a record was last finished, or 0
	waiting    int64         // 0 until a Backlog after that progress
	since      time.Duration // of the first such Backlog
}

func (q *Review) run(s *Groups, g *shareGroup) *Response {
	if g == nil {
		return notFound()
	}
	for _, b := range q.Backlogs {
		s.observe(g, b)
	}
	a, timeout := &Response{}, s.env.Settings(g.id).ProgressTimeout
	progress := &teamProgress{s: s, g: g}
	for some := range group.ByTopic(sortedPartitions(g.states)) {
		t := Problem{Topic: s.env.Topics.Name(some[0].Topic), Timeout: timeout}
		for _, p := range some {
			t.Losses = t.Losses.Plus(s.currentLosses(g, p, q.Older))
			if w := g.watches[p]; w.waiting > 0 && timeout > 0 {
				a.Watching = true
				if s.stalled(g, p, progress, timeout, q.Older) {
					t.Stalled += w.waiting
				}
			}
		}
		if t.Topic != "" && (t.Stalled > 0 || t.Losses != share.Losses{}) {
			t.Workers = g.subscribers(t.Topic)
			a.Problems = append(a.Problems, t)
		}
	}
	for _, id := range s.recreated(g) {
		s.reviewRecreated(g, id, q.Backlogs, a)
	}
	return a
}

// observe ignores a backlog whose records may have been finished since.
func (s *Groups) observe(g *shareGroup, b Backlog) {
	if e := g.states[b.Partition]; e == nil || b.State == nil || e.state.Finished() != b.State.Finished() {
		return
	}
	w := g.watches[b.Partition]
	if w.waiting == 0 {
		w.since = s.env.Now.Mono
	}
	w.waiting = b.Waiting
	g.watches[b.Partition] = w
	if b.Waiting == 0 {
		s.noteWait(g, b.Partition, 0)
	}
}

// restartWatch follows progress, or a reset of the start offset.
func (s *Groups) restartWatch(g *shareGroup, p group.Partition) {
	g.watches[p] = watch{progressed: s.env.Now.Mono}
	s.noteWait(g, p, 0)
}

// noteWait stores when the wait began, or 0 after its end.
func (s *Groups) noteWait(g *shareGroup, p group.Partition, since int64) {
	if l := g.ledgerOf(p); l.waitingSince != since {
		l.waitingSince, l.waitNoted = since, s.env.Now.Mono
		s.putLedger(g, p, l)
	}
}

// stalled reports whether a partition's records have waited for the timeout. The start of a long
// wait is stored, or else regular restarts would hide a stall from a long timeout.
func (s *Groups) stalled(g *shareGroup, p group.Partition, progress *teamProgress, timeout time.Duration, older Older) bool {
	now, observedMin := s.env.Now, min(timeout, waitObservedMin)
	if now.Mono-g.watches[p].since < observedMin {
		return false
	}
	progressed := progress.of(p)
	if progressed > g.ledgerOf(p).waitNoted {
		s.noteWait(g, p, 0)
	}
	waited := now.Mono - max(g.watches[p].since, progressed)
	if waited < observedMin {
		return false
	}
	if g.ledgerOf(p).waitingSince == 0 && timeout > observedMin && now.Wall >= group.WallMin {
		s.noteWait(g, p, now.Wall-waited.Milliseconds())
	}
	since := g.ledgerOf(p).waitingSince
	return waited >= timeout || (since != 0 && older(since, timeout))
}

// teamProgress finds when the members of a partition last finished a record in any of their
// partitions. A worker takes its partitions in turn, so one of them can wait for many jobs.
type teamProgress struct {
	s      *Groups
	g      *shareGroup
	latest map[group.Partition]time.Duration // nil until it is needed
}

func (t *teamProgress) of(p group.Partition) time.Duration {
	if t.latest == nil {
		t.latest = map[group.Partition]time.Duration{}
		for _, m := range t.g.members {
			t.add(t.s.assign(t.g, m).Assignment)
		}
	}
	return t.latest[p]
}

func (t *teamProgress) add(assignment []Assignment) {
	var own []group.Partition
	var latest time.Duration
	for _, topic := range assignment {
		for _, number := range topic.Partitions {
			p := group.Partition{Topic: topic.ID, Number: number}
			own, latest = append(own, p), max(latest, t.g.watches[p].progressed)
		}
	}
	for _, p := range own {
		t.latest[p] = max(t.latest[p], latest)
	}
}
