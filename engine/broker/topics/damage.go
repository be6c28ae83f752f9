package topics

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"cairn/engine/broker/logrepair"
	"cairn/engine/storage/damage"
	"cairn/engine/storage/seglog"
	"cairn/platform/observe"
)

// Selection selects all partitions of the node, all partitions of a topic, or one partition.
type Selection struct {
	Topic     string // empty for all topics
	Partition int32  // -1 for all partitions of the topic
}

func (s Selection) has(tp seglog.TopicPartition) bool {
	return s.Topic == "" || s.Topic == tp.Topic && (s.Partition < 0 || s.Partition == tp.Partition)
}

// Corrupt is called when a read finds corruption in an open log. It does not block.
func (t *Topics) Corrupt(tp seglog.TopicPartition, cause *seglog.CorruptionError) {
	t.inbox.Post(message{kind: msgCorrupt, selection: Selection{tp.Topic, tp.Partition}, err: cause})
}

// AwaitRepairs calls the done callback once no repair of the selected partitions is due or running,
// and every selected partition that can be opened is open. The callback must not block.
func (t *Topics) AwaitRepairs(s Selection, done func()) {
	t.inbox.Post(message{kind: msgAwaitRepairs, selection: s, settled: done})
}

// RetryRepairs retries the failed and waiting repairs of the selected partitions, and then behaves
// like AwaitRepairs. If acceptLoss is true, the repairs discard damaged records for which no
// reachable replica has a copy.
func (t *Topics) RetryRepairs(s Selection, acceptLoss bool, done func()) {
	t.inbox.Post(message{kind: msgRetryRepairs, selection: s, more: acceptLoss, settled: done})
}

// CountOffline returns the number of selected partitions that this node holds but cannot serve.
func (t *Topics) CountOffline(s Selection) (n int) {
	t.table.mu.RLock()
	defer t.table.mu.RUnlock()
	for topic, list := range t.table.topics {
		for i, e := range list {
			if errors.Is(e.err, ErrOffline) && s.has(seglog.TopicPartition{Topic: topic, Partition: int32(i)}) {
				n++
			}
		}
	}
	return n
}

// LossesChanged replaces the list of record ranges that a partition has lost to corruption. It is
// called after an administrator has acknowledged losses, or after they were removed from the list.
func (t *Topics) LossesChanged(tp seglog.TopicPartition, losses []seglog.Loss) {
	t.reports.setLosses(tp, losses)
}

// Damage lists unrepaired corruption, data losses that no administrator has acknowledged, and the
// most recent repairs. It may be called from any goroutine.
func (t *Topics) Damage() []damage.Report { return t.reports.list() }

// Rewritten is called after corrupt metadata files of a log have been rewritten. It logs and counts
// each file as a repair. It may be called from any goroutine.
func (t *Topics) Rewritten(tp seglog.TopicPartition, files seglog.Rewritten) {
	t.reports.rewritten(tp, files...)
}

// reports holds the node's corruption reports for its logs.
type reports struct {
	observer        *observe.Observer
	detected, fixed *observe.Counter
	lost            *observe.Counter
	dirs            []*seglog.Dir
	tails           tails
	rollbacks       rollbacks

	mu      sync.Mutex // protects the fields below; nothing is called while it is held
	current map[seglog.TopicPartition][]damage.Report
	losses  map[seglog.TopicPartition][]seglog.Loss
	recent  []damage.Report // repaired, oldest first
}

// recentMax is how many repairs are remembered.
const recentMax = 64

func newReports(o *observe.Observer) *reports {
	return &reports{
		observer: o, detected: o.Metrics.Counter("cairn_log_corruptions_total"), fixed: o.Metrics.Counter("cairn_log_repairs_total"),
		lost:    o.Metrics.Counter("cairn_log_lost_offsets_total"),
		current: map[seglog.TopicPartition][]damage.Report{}, losses: map[seglog.TopicPartition][]seglog.Loss{},
	}
}

func reportOf(tp seglog.TopicPartition, cause *seglog.CorruptionError, out logrepair.Outcome) damage.Report {
	r := damage.Report{Path: cause.File, Position: cause.Position, Cause: fmt.Sprint(cause.Err), State: cmp.Or(out.State, damage.Repairing), Detail: out.Detail}
	if tp.Topic != "" {
		r.Partition = tp.String()
	}
	return r
}

func (r *reports) found(tp seglog.TopicPartition, cause *seglog.CorruptionError) {
	r.detected.Inc()
	logFor(r.observer.Log, tp).Error("corruption detected", "file", cause.File, "position", cause.Position, "cause", cause.Err)
}

// logFor adds the partition to a logger, unless the corrupt file belongs to a whole log directory.
func logFor(log *slog.Logger, tp seglog.TopicPartition) *slog.Logger {
	if tp.Topic == "" {
		return log
	}
	return log.With("topic", tp.Topic, "partition", tp.Partition)
}

// ended logs and counts the outcome of a repair attempt.
func (r *reports) ended(tp seglog.TopicPartition, cause *seglog.CorruptionError, out logrepair.Outcome) {
	log := logFor(r.observer.Log, tp).With("file", cause.File, "detail", out.Detail)
	switch out.State {
	case damage.Repaired:
		r.fixed.Inc()
		log.Warn("corruption repaired")
		r.mu.Lock()
		defer r.mu.Unlock()
		r.recent = append(r.recent[max(len(r.recent)+1-recentMax, 0):], reportOf(tp, cause, out))
	case damage.Lost:
		r.lost.Add(int(out.LostOffsets))
		log.Error("records lost to corruption; the damaged bytes are quarantined")
	default:
		log.Error("corruption not repaired", "state", out.State)
	}
}

func (r *reports) rewritten(tp seglog.TopicPartition, files ...*seglog.CorruptionError) {
	for _, cause := range files {
		r.found(tp, cause)
		r.ended(tp, cause, logrepair.Outcome{State: damage.Repaired, Detail: "written again"})
	}
}

func (r *reports) setLosses(tp seglog.TopicPartition, losses []seglog.Loss) {
	losses = slices.DeleteFunc(slices.Clone(losses), func(l seglog.Loss) bool { return l.Acknowledged })
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.losses[tp] = losses; len(losses) == 0 {
		delete(r.losses, tp)
	}
}

// publish updates the list of a partition's unrepaired corruption that Topics.Damage returns.
func (r *repairs) publish(p *part) {
	o := r.owner
	var list []damage.Report
	for _, x := range p.damage.incidents {
		list = append(list, reportOf(p.tp, x.cause, x.outcome))
	}
	all := o.reports
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.current[p.tp] = list; len(list) == 0 {
		delete(all.current, p.tp)
	}
}

func (r *reports) list() []damage.Report {
	all := slices.Concat(journalReports(r.dirs), r.tails.reports(), r.rollbacks.reports())
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, tp := range slices.SortedFunc(maps.Keys(r.current), seglog.TopicPartition.Compare) {
		all = append(all, r.current[tp]...)
	}
	for _, tp := range slices.SortedFunc(maps.Keys(r.losses), seglog.TopicPartition.Compare) {
		for _, loss := range r.losses[tp] {
			all = append(all, logrepair.LossReport(tp, loss))
		}
	}
	return append(all, r.recent...)
}
