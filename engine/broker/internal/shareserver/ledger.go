package shareserver

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"cairn/engine/broker/group"
	"cairn/engine/broker/internal/share"
	"cairn/platform/observe"
)

const (
	reportLife = 24 * time.Hour
	reportsMax = 256 // a further report replaces the oldest
)

// Report holds the incidents of a share-partition on this node. It ends a day after the last of
// them.
type Report struct {
	Group, Topic string
	Partition    int32
	// Exhausted records were archived at the delivery limit without a dead letter. Expired records
	// were removed from the log before their delivery.
	Exhausted, Rejected, Expired int64
	// DeadLetterError says why DeadLettersWaiting records cannot be archived, and StateError why
	// the coordinator does not load or store the state. Each is empty while there is no such
	// problem.
	DeadLettersWaiting          int64
	DeadLetterError, StateError string

	changed, lost time.Duration // the times of the last incident and the last exhausted or expired record
}

type reportKey struct {
	id string
	group.Partition
}

// ledger holds the metrics and reports.
type ledger struct {
	delivered, accepted, released, rejected, timedOut, exhausted, expired *observe.Counter
	letters, uncopied, letterFailures, storeFailures                      *observe.Counter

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
	l.timedOut, l.exhausted, l.expired = records("timed_out"), records("exhausted"), records("expired")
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

// Reports returns the current reports, sorted.
func (s *Server) Reports() (all []Report) {
	l, now, snap := &s.ledger, s.now(), s.deps.Catalog()
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, r := range l.reports {
		t := live(snap.TopicByID(key.Topic))
		if t == nil || now-r.changed > reportLife || r.Exhausted+r.Rejected+r.Expired == 0 && r.DeadLetterError+r.StateError == "" {
			delete(l.reports, key)
			continue
		}
		r.Topic = t.Name
		all = append(all, *r)
	}
	slices.SortFunc(all, func(x, y Report) int {
		return cmp.Or(cmp.Compare(x.Group, y.Group), cmp.Compare(x.Topic, y.Topic), cmp.Compare(x.Partition, y.Partition))
	})
	return all
}

func (l *ledger) count(p *partition, c share.Counts) {
	l.delivered.AddInt64(c.Delivered)
	l.accepted.AddInt64(c.Accepted)
	l.released.AddInt64(c.Released)
	l.rejected.AddInt64(c.Rejected)
	l.timedOut.AddInt64(c.TimedOut)
	l.exhausted.AddInt64(c.Exhausted)
	l.expired.AddInt64(c.Expired)
	if c.Exhausted+c.Rejected+c.Expired == 0 {
		return
	}
	now := p.s.now()
	l.update(p, true, func(r *Report) {
		r.Exhausted, r.Rejected, r.Expired = r.Exhausted+c.Exhausted, r.Rejected+c.Rejected, r.Expired+c.Expired
		if c.Exhausted+c.Expired > 0 {
			r.lost = now
		} else if now-r.lost > reportLife { // daily rejections must not keep an old loss in the report
			r.Exhausted, r.Expired = 0, 0
		}
	})
}

// update changes a partition's report. Only an incident creates a report or extends its life.
func (l *ledger) update(p *partition, incident bool, change func(*Report)) {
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
