package shareserver

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"cairn/engine/broker/group"
	"cairn/engine/broker/share"
	"cairn/platform/observe"
)

const (
	reportLife = 24 * time.Hour
	reportsMax = 256 // a further report replaces the oldest
)

// Report holds incidents of a share group. A coordinator reports the losses and stalls of a whole
// topic, with the partition -1. A leader reports its own problems with one partition, for at most a
// day after the last of them. Both end with their group or topic.
type Report struct {
	Group     string `json:"Group"`
	Topic     string `json:"Topic"`
	Partition int32  `json:"Partition"`
	// Exhausted records were archived at the delivery limit, and Rejected ones by a member, both
	// without a dead letter. Expired records were removed from the log before their delivery.
	// Skipped records were in the log when a new group began at its end. The numbers include offsets
	// without a record.
	Exhausted int64 `json:"Exhausted"`
	Rejected  int64 `json:"Rejected"`
	Expired   int64 `json:"Expired"`
	Skipped   int64 `json:"Skipped"`
	// Compacted records were removed by compaction before the group had finished them.
	Compacted int64 `json:"Compacted"`
	// Missed records were skipped by a group that was already running. DeadLettered records were
	// archived with a dead letter.
	Missed       int64 `json:"Missed"`
	DeadLettered int64 `json:"DeadLettered"`
	// Stalled records have waited for at least StalledFor, in which their workers finished nothing.
	// Workers is then the number of members that subscribe to the topic.
	Stalled    int64         `json:"Stalled"`
	StalledFor time.Duration `json:"StalledFor"`
	Workers    int           `json:"Workers"`
	// DeadLetterError says why DeadLettersWaiting records cannot be archived, and StateError why
	// the coordinator does not load or store the state. Each is empty while there is no such
	// problem.
	DeadLettersWaiting int64  `json:"DeadLettersWaiting"`
	DeadLetterError    string `json:"DeadLetterError"`
	StateError         string `json:"StateError"`
	// BlockedBy is the member that has stopped all deliveries for the group's progress timeout, by
	// holding the record at the offset BlockedAt. It is empty if there is none.
	BlockedBy string `json:"BlockedBy"`
	BlockedAt int64  `json:"BlockedAt"`

	changed time.Duration // the time of the last incident
}

func (r *Report) addLosses(l share.Losses) {
	r.Exhausted += l[share.Exhausted]
	r.Rejected += l[share.Discarded]
	r.DeadLettered += l[share.DeadLettered]
	r.Expired += l[share.Expired]
	r.Compacted += l[share.Compacted]
	r.Skipped += l[share.Skipped]
	r.Missed += l[share.Missed]
}

// onlySkipped reports whether nothing but Skipped may need attention.
func (r *Report) onlySkipped() bool {
	return r.Exhausted+r.Rejected+r.DeadLettered+r.Expired+r.Compacted+r.Missed+r.Stalled == 0 && r.DeadLetterError+r.StateError+r.BlockedBy == ""
}

type reportKey struct {
	id string
	group.Partition
}

// ledger holds the metrics and reports.
type ledger struct {
	delivered, accepted, released, rejected, timedOut, exhausted, expired, skipped *observe.Counter
	compacted, letters, uncopied, letterFailures, storeFailures                    *observe.Counter

	mu      sync.Mutex // protects reports; nothing else is locked while it is held
	reports map[reportKey]*Report
}

func (s *Server) openMetrics() {
	m, l := s.deps.Observer.Metrics, &s.ledger
	records := func(event string) *observe.Counter {
		return m.Counter(observe.Series("cairn_share_records_total", "event", event))
	}
	l.reports = map[reportKey]*Report{}
	l.delivered, l.accepted, l.released, l.rejected = records("delivered"), records("accepted"), records("released"), records("rejected")
	l.timedOut, l.exhausted, l.expired, l.skipped = records("timed_out"), records("exhausted"), records("expired"), records("skipped")
	l.compacted = records("compacted")
	l.letters, l.uncopied = m.Counter("cairn_share_dead_letters_total"), m.Counter("cairn_share_dead_letters_uncopied_total")
	l.letterFailures, l.storeFailures = m.Counter("cairn_share_dead_letter_failures_total"), m.Counter("cairn_share_state_failures_total")
	m.Gauge("cairn_share_memory_bytes", func() float64 { return float64(s.bytes.Load()) })
	m.Gauge("cairn_share_memory_limit_bytes", func() float64 { return float64(s.bytesMax()) })
	m.Gauge("cairn_share_sessions", func() float64 {
		s.sessions.mu.Lock()
		defer s.sessions.mu.Unlock()
		return float64(s.sessions.count)
	})
}

// Reports returns the reports of this node and of all coordinators, sorted.
func (s *Server) Reports() []Report {
	return slices.SortedFunc(slices.Values(append(s.leaderReports(), s.board.reports()...)), compareReports)
}

func compareReports(x, y Report) int {
	return cmp.Or(cmp.Compare(x.Group, y.Group), cmp.Compare(x.Topic, y.Topic), cmp.Compare(x.Partition, y.Partition))
}

// leaderReports returns this node's reports as a leader, sorted.
func (s *Server) leaderReports() (all []Report) {
	l, now, snap := &s.ledger, s.now(), s.deps.Catalog()
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, r := range l.reports {
		t := live(snap.TopicByID(key.Topic))
		if t == nil || now-r.changed > reportLife || (r.Skipped == 0 && r.onlySkipped()) {
			delete(l.reports, key)
			continue
		}
		r.Topic = t.Name
		all = append(all, *r)
	}
	slices.SortFunc(all, compareReports)
	return all
}

func (l *ledger) count(c share.Counts) {
	l.delivered.AddInt64(c.Delivered)
	l.accepted.AddInt64(c.Accepted)
	l.released.AddInt64(c.Released)
	l.rejected.AddInt64(c.Rejected)
	l.timedOut.AddInt64(c.TimedOut)
	l.exhausted.AddInt64(c.Exhausted)
	l.expired.AddInt64(c.Expired)
	l.skipped.AddInt64(c.Skipped)
	l.compacted.AddInt64(c.Missing)
}

func (p *partition) compacted() bool {
	t := p.s.deps.Catalog().TopicByID(p.id.Topic)
	return t != nil && t.Settings.Compact
}

// update changes a partition's report. Only an incident creates a report or extends its life.
func (l *ledger) update(p *partition, incident bool, change func(*Report)) {
	if incident {
		p.s.ScheduleCheck()
	}
	key, now := reportKey{p.queue.id, p.id}, p.s.now()
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.reports[key]
	if r == nil && !incident {
		return
	}
	if r == nil {
		if len(l.reports) >= reportsMax {
			older := func(x, y reportKey) int { return cmp.Compare(l.reports[x].changed, l.reports[y].changed) }
			delete(l.reports, slices.MinFunc(slices.Collect(maps.Keys(l.reports)), older))
		}
		r = &Report{Group: key.id, Partition: key.Number}
		l.reports[key] = r
	}
	if change(r); incident {
		r.changed = now
	}
}

// forget drops a group's reports, except those with an incident after the given time.
func (l *ledger) forget(id string, until time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.reports, func(key reportKey, r *Report) bool { return key.id == id && r.changed <= until })
}

// blockage is a result of share.Window.Blocker, with the time at which it was first seen.
type blockage struct {
	offset   int64
	member   string
	since    time.Duration
	reported bool
}

// overdue reports whether the group's progress timeout has passed since a time.
func (p *partition) overdue(since time.Duration) bool {
	timeout := p.queue.settings(p.s.deps.Catalog()).ProgressTimeout
	return timeout > 0 && p.s.now()-since > timeout
}

// noteBlockage reports a lock that a member keeps renewing while records wait. p.mu is held.
func (p *partition) noteBlockage() {
	b := &p.blockage
	switch offset, member := p.window.Blocker(); {
	case offset != b.offset || member != b.member:
		if b.reported {
			p.s.ledger.update(p, false, func(r *Report) { r.BlockedBy = "" })
		}
		*b = blockage{offset: offset, member: member, since: p.s.now()}
	case member != "" && p.overdue(b.since) && p.replica.View().HighWatermark > p.window.End():
		b.reported = true
		p.s.ledger.update(p, true, func(r *Report) { r.BlockedBy, r.BlockedAt = member, offset })
	}
}
