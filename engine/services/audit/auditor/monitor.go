package auditor

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"cairn/engine/base/plural"
	"cairn/engine/control/doctor"
	"cairn/engine/services/audit"
	"cairn/platform/observe"
)

const (
	// A topic's records no longer match its audit trail, so a new trail began. Grade: bad.
	codeAuditTrailBroken doctor.Code = "audit-trail-broken"
	// Audit checkpoints cannot be signed or published. Grade: bad.
	codeAuditFailing doctor.Code = "audit-failing"
	// Records of an audited topic were deleted, by DeleteRecords or because the disk budget was
	// reached. Grade: note.
	codeAuditTrimmed doctor.Code = "audit-trimmed"
	// `cairn.audit` is set on the topic of the checkpoints, where it has no effect. Grade: note.
	codeAuditIgnored doctor.Code = "audit-ignored"
)

const (
	// failingAfter is how long a partition may fail before that is reported. It covers an election.
	failingAfter = 30 * time.Second
	// brokenFor is how long a broken trail is reported.
	brokenFor = 7 * 24 * time.Hour
)

// topicHealth sums up the partitions of a topic that this node leads.
type topicHealth struct {
	unsigned, trimmed, failing, broken int64
	// failure and breach describe the lowest such partition.
	failure, breach string
}

func (a *Auditor) health() map[string]*topicHealth {
	a.mu.Lock()
	led := a.led // never modified once it is set
	a.mu.Unlock()
	now, all := a.deps.Clock.Now(), map[string]*topicHealth{}
	for _, key := range slices.SortedFunc(maps.Keys(led), func(p, q partition) int { return int(q.index - p.index) }) {
		p, h := led[key], all[key.topic]
		if h == nil {
			h = new(topicHealth)
			all[key.topic] = h
		}
		h.unsigned, h.trimmed = h.unsigned+p.unsigned, h.trimmed+p.trimmed
		if p.err != nil && now.Mono-p.failed >= failingAfter {
			h.failing, h.failure = h.failing+1, fmt.Sprintf("partition %d: %v", key.index, p.err)
		}
		if l := p.previous; l != nil && l.Reason != audit.Restored && now.Wall.Sub(l.Time) < brokenFor {
			h.broken, h.breach = h.broken+1, fmt.Sprintf("the log of partition %d was found %s at %s", key.index, l.Reason, l.Time.Format(time.RFC3339))
		}
	}
	return all
}

// WriteMetrics writes the metrics of the partitions that this node leads, in the Prometheus text format.
func (a *Auditor) WriteMetrics(w io.Writer) {
	all := a.health()
	if n := a.checkpoints.Load(); n > 0 || len(all) > 0 {
		_, _ = fmt.Fprintf(w, "%s %d\n", observe.Series("cairn_audit_checkpoints_total"), n) // w is a buffer
	}
	for _, topic := range slices.Sorted(maps.Keys(all)) {
		write := func(metric string, value int64) {
			_, _ = fmt.Fprintf(w, "%s %d\n", observe.Series(metric, "topic", topic), value)
		}
		write("cairn_audit_unsigned_offsets", all[topic].unsigned)
		write("cairn_audit_trimmed_offsets", all[topic].trimmed)
		write("cairn_audit_failing_partitions", all[topic].failing)
		write("cairn_audit_broken_partitions", all[topic].broken)
	}
}

// Findings returns the problems of the partitions that this node leads, and the number of topics that
// have none.
func (a *Auditor) Findings() (list []doctor.Finding, healthy int) {
	all := a.health()
	for _, topic := range slices.Sorted(maps.Keys(all)) {
		h, before := all[topic], len(list)
		add := func(code doctor.Code, grade doctor.Grade, format string, args ...any) {
			list = append(list, doctor.Finding{Code: code, Subject: "topic/" + topic, Grade: grade,
				Text: "topic " + topic + ": " + strings.ReplaceAll(fmt.Sprintf(format, args...), "\n", "; ")})
		}
		if h.broken > 0 {
			add(codeAuditTrailBroken, doctor.Bad, "%s, so a new audit trail began; run `cairn audit verify %s` with a checkpoint that you have kept", h.breach, topic)
		}
		if h.failing > 0 {
			add(codeAuditFailing, doctor.Bad, "the audit checkpoints of %s cannot be signed or published (%s); retention waits for unsigned records", plural.Count(h.failing, "partition"), h.failure)
		}
		if h.trimmed > 0 {
			add(codeAuditTrimmed, doctor.Note, "%s left the audit trail by DeleteRecords or the disk budget; cairn.full=refuse prevents the latter", plural.Count(h.trimmed, "offset"))
		}
		if len(list) == before {
			healthy++
		}
	}
	if t := a.deps.Catalog().Topic(CheckpointTopic); t != nil && t.Settings.Audit {
		list = append(list, doctor.Finding{Grade: doctor.Note, Code: codeAuditIgnored, Subject: "topic/" + CheckpointTopic,
			Text: "cairn.audit has no effect on the topic " + CheckpointTopic + ", which holds the checkpoints"})
	}
	return list, healthy
}
