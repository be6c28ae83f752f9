package topics

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"cairn/engine/storage/damage"
	"cairn/engine/storage/seglog"
	"cairn/platform/clock"
	"cairn/platform/observe"
)

// tails holds the reports of records that were set aside, or that wait for disk space.
type tails struct {
	clock    clock.Clock
	observer *observe.Observer
	lost     *observe.Counter

	mu      sync.Mutex // protects the fields below; nothing is called while it is held
	stored  []tail
	waiting map[seglog.TopicPartition]*waitingTail
}

type tail struct {
	seglog.Diverged
	dir *seglog.Dir
	// reportUntil ends the report of unlikely records. Those of earlier runs are not reported.
	reportUntil time.Duration
}

type waitingTail struct {
	seglog.Diverged
	cause    error
	accepted bool // an administrator allows the truncation without a copy
}

// load finds the losses of earlier runs.
func (t *tails) load(o *observe.Observer, c clock.Clock, dirs []*seglog.Dir) {
	t.clock = c
	t.observer, t.lost, t.waiting = o, o.Metrics.Counter("cairn_log_diverged_offsets_total"), map[seglog.TopicPartition]*waitingTail{}
	for _, dir := range dirs {
		found, _ := dir.Integrity.SetAsideTails() // a directory that cannot be listed is reported as failed
		for _, d := range found {
			t.stored = append(t.stored, tail{Diverged: d, dir: dir})
		}
	}
}

// setAside copies the end of a log, and reports the loss.
func (t *tails) setAside(v seglog.View, d seglog.Diverged) error {
	tp := v.TopicPartition()
	t.mu.Lock()
	d.Kept = t.waiting[tp] == nil || !t.waiting[tp].accepted
	t.mu.Unlock()
	d, err := v.Dir().Integrity.SetAsideTail(v, d)
	if err == nil {
		t.lost.Add(int(d.To - d.From))
		logFor(t.observer.Log, tp).Error("records lost: the leader lacks records that may be acknowledged, so they are set aside",
			"leader", d.Leader, "from", d.From, "end_offset", d.To, "directory", d.Path)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case err != nil && d.Kept && (t.waiting[tp] == nil || !t.waiting[tp].accepted):
		t.waiting[tp] = &waitingTail{Diverged: d, cause: err}
	case err == nil:
		delete(t.waiting, tp)
		t.stored = append(t.stored, tail{Diverged: d, dir: v.Dir()})
	}
	return err
}

// setAsideUnlikely copies the end of a log if there is space, and then deletes the previous such copy.
func (t *tails) setAsideUnlikely(v seglog.View, d seglog.Diverged) error {
	d, err := v.Dir().Integrity.SetAsideTail(v, d)
	if err != nil && !errors.Is(err, seglog.ErrFull) {
		return err
	}
	d.Kept = err == nil
	logFor(t.observer.Log, d.TopicPartition).Warn("truncating records that were probably never acknowledged, or were removed by compaction",
		"from", d.From, "end_offset", d.To, "directory", d.Path, "kept", d.Kept)
	var previous []tail
	t.mu.Lock()
	t.stored = slices.DeleteFunc(t.stored, func(x tail) bool {
		replaced := x.Unlikely && x.TopicPartition == d.TopicPartition && (d.Kept || !x.Kept)
		if replaced {
			previous = append(previous, x)
		}
		return replaced
	})
	t.stored = append(t.stored, tail{d, v.Dir(), t.clock.Now().Mono + rollbackReported})
	t.mu.Unlock()
	for _, x := range previous {
		x.dir.Integrity.RemoveTail(x.Path)
	}
	return nil
}

// forget withdraws the report of a partition that waits for disk space.
func (t *tails) forget(tp seglog.TopicPartition) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.waiting, tp)
}

func (t *tails) reports() (all []damage.Report) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, w := range t.waiting {
		r := divergedReport(w.Diverged)
		r.State, r.Detail = damage.Waiting, fmt.Sprintf("this replica is stopped until it can set them aside (%v)", w.cause)
		all = append(all, r)
	}
	slices.SortFunc(all, func(a, b damage.Report) int { return strings.Compare(a.Partition, b.Partition) })
	for _, x := range t.stored {
		if !x.Unlikely || t.clock.Now().Mono < x.reportUntil {
			all = append(all, divergedReport(x.Diverged))
		}
	}
	return all
}

func divergedReport(d seglog.Diverged) damage.Report {
	r := damage.Report{
		Kind: damage.Diverged, Partition: d.TopicPartition.String(), Path: d.Path, State: damage.Lost,
		Cause:  fmt.Sprintf("node %d became leader without offsets %d to %d, which may have been acknowledged", d.Leader, d.From, d.To-1),
		Detail: "the records are kept in " + d.Path,
	}
	if d.Leader < 0 {
		r.Cause = "a node became leader without records that may have been acknowledged"
	}
	if d.Unlikely {
		r.Kind, r.State, r.Cause = damage.Truncated, damage.Repaired, fmt.Sprintf("node %d became leader without offsets %d to %d, which were probably never acknowledged, or were removed by compaction", d.Leader, d.From, d.To-1)
	}
	if !d.Kept {
		r.Detail = "the records were discarded, because the disk had no space for them"
	}
	return r
}

// AcceptDiverged acknowledges the losses of a topic's records that a leader lacked, and returns what
// was accepted. A replica that waits for disk space then discards its records. AcceptDiverged blocks
// on disk I/O, and may be called from any goroutine.
func (t *Topics) AcceptDiverged(topic string) (accepted []damage.Report) {
	x := &t.reports.tails
	x.mu.Lock()
	for tp, w := range x.waiting {
		w.accepted = w.accepted || tp.Topic == topic
	}
	all := slices.Clone(x.stored)
	x.mu.Unlock()
	for _, one := range all {
		if one.Topic != topic || one.Unlikely || one.dir.Integrity.AcknowledgeTail(one.Diverged) != nil {
			continue // after an error, the loss stays in the reports
		}
		accepted = append(accepted, divergedReport(one.Diverged))
		x.mu.Lock()
		x.stored = slices.DeleteFunc(x.stored, func(other tail) bool { return other.Path == one.Path })
		x.mu.Unlock()
	}
	return accepted
}
