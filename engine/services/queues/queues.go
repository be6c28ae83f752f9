// Package queues reports the failed and stuck records of share groups to `cairn doctor`.
//
// It has no state and no goroutine. The groups' coordinators store the losses and find the stalls,
// and each leader knows its own problems.
package queues

import (
	"cmp"
	"fmt"
	"slices"

	"cairn/engine/base/plural"
	"cairn/engine/broker"
	"cairn/engine/control/doctor"
	"cairn/engine/kafka/settings"
	"cairn/engine/servicekit/service"
)

const (
	// A share group has given up on records at its delivery limit, without a dead letter. This lasts
	// until `cairn acknowledge`, or for seven days. Grade: bad.
	codeExhausted doctor.Code = "share-records-exhausted"
	// The workers of a share group have rejected records, which got no dead letter. This lasts until
	// `cairn acknowledge`, or for seven days. Grade: bad.
	codeRejected doctor.Code = "share-records-rejected"
	// A share group has moved rejected or failed records to its dead-letter topic. This lasts until
	// `cairn acknowledge`, or for seven days. Grade: bad.
	codeDeadLettered doctor.Code = "share-dead-letters"
	// Records were deleted before a share group had finished them. This lasts until
	// `cairn acknowledge`, or for seven days. Grade: bad.
	codeExpired doctor.Code = "share-records-expired"
	// A share group has missed records that compaction had removed. This lasts until
	// `cairn acknowledge`, or for seven days. Grade: bad.
	codeCompacted doctor.Code = "share-records-compacted"
	// A share group has started at the end of a partition, and so has skipped its existing records.
	// This is a note for a new group. Otherwise, as in a partition that was added later, it is bad.
	// It lasts until `cairn acknowledge`, or for seven days. Grade: note or bad.
	codeSkipped doctor.Code = "share-records-skipped"
	// Records wait, and the workers of their share group have finished none for the group's
	// cairn.share.progress.timeout.ms, by default a minute. Grade: bad.
	codeStalled doctor.Code = "share-no-progress"
	// Records have waited for their share group's cairn.share.progress.timeout.ms, by default a
	// minute, and the group has no worker for their topic. Grade: bad.
	codeNoWorkers doctor.Code = "share-no-workers"
	// A share group cannot write to its dead-letter topic. Its deliveries will stop. Grade: bad.
	codeDeadLetters doctor.Code = "share-dead-letters-waiting"
	// A share group cannot load or store its state, so acknowledgements fail and deliveries pause.
	// Grade: bad.
	codeState doctor.Code = "share-state-unavailable"
	// One unfinished record has stopped a share group's deliveries from a partition, for the group's
	// cairn.share.progress.timeout.ms. Grade: bad.
	codeBlocked doctor.Code = "share-partition-blocked"
	// More share groups have findings than a node lists. That is bad if one of the unlisted findings
	// is. Grade: note or bad.
	codeUnlisted doctor.Code = "share-findings-unlisted"
)

const (
	dropped        = "dropped"
	timeoutSetting = settings.ShareProgressTimeout + " with `cairn group alter`"
)

// findingsMax bounds a node's summary, since any client can create groups.
const findingsMax = 100

// Open implements service.Open.
func Open(cfg service.Config, env *service.Env) (service.Service, error) {
	if env.Broker == nil {
		return service.Service{}, nil
	}
	return service.Service{Findings: func() []doctor.Finding {
		return findings(cfg.NodeID, env.Broker.ShareReports())
	}}, nil
}

// findings returns the findings of each group and topic, the bad ones first. Among those, losses
// come last, because they stay for a week and would hide a queue that has just stopped.
func findings(node int32, reports []broker.ShareReport) (found []doctor.Finding) {
	for _, r := range sumByTopic(reports) {
		found = append(append(found, leaderFindings(node, r)...), groupFindings(r)...)
	}
	slices.SortStableFunc(found, func(a, b doctor.Finding) int {
		return cmp.Or(cmp.Compare(a.Grade, b.Grade), cmp.Compare(min(a.Records, 1), min(b.Records, 1)))
	})
	if more := len(found) - findingsMax; more > 0 {
		found = append(found[:findingsMax], doctor.Finding{Grade: found[findingsMax].Grade, Code: codeUnlisted,
			Text: fmt.Sprintf("node %d has at least %s about share groups; resolve the listed ones first", node, plural.Count(more, "more finding"))})
	}
	return found
}

// sumByTopic merges the partitions of each group and topic.
func sumByTopic(reports []broker.ShareReport) (sums []broker.ShareReport) {
	order := func(a, b broker.ShareReport) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Topic, b.Topic))
	}
	for _, r := range slices.SortedFunc(slices.Values(reports), order) {
		if len(sums) == 0 || order(sums[len(sums)-1], r) != 0 {
			sums = append(sums, r)
			continue
		}
		sum := &sums[len(sums)-1]
		if sum.BlockedBy == "" {
			sum.Partition, sum.BlockedBy, sum.BlockedAt = r.Partition, r.BlockedBy, r.BlockedAt
		}
		sum.Exhausted += r.Exhausted
		sum.Rejected += r.Rejected
		sum.Skipped += r.Skipped
		sum.Compacted += r.Compacted
		sum.Expired += r.Expired
		sum.Missed += r.Missed
		sum.DeadLettered += r.DeadLettered
		if r.Stalled > 0 {
			sum.Stalled, sum.StalledFor, sum.Workers = r.Stalled, r.StalledFor, r.Workers
		}
		sum.DeadLettersWaiting += r.DeadLettersWaiting
		sum.DeadLetterError, sum.StateError = cmp.Or(sum.DeadLetterError, r.DeadLetterError), cmp.Or(sum.StateError, r.StateError)
	}
	return sums
}

func leaderFindings(node int32, r broker.ShareReport) (found []doctor.Finding) {
	add := func(f doctor.Finding, format string, args ...any) {
		f.Subject = fmt.Sprintf("node/%d/group/%.200s/%s", node, r.Group, r.Topic) // a name can be 32 KB long
		f.Text = fmt.Sprintf("node %d: share group %.200q, topic %s: %s", node, r.Group, r.Topic, fmt.Sprintf(format, args...))
		found = append(found, f)
	}
	if r.StateError != "" {
		add(doctor.Finding{Grade: doctor.Bad, Code: codeState},
			"the group's state is unavailable (%s); check the free disk space, the replicas of __consumer_offsets, and the memory for groups", r.StateError)
	}
	if r.DeadLetterError != "" {
		add(doctor.Finding{Grade: doctor.Bad, Code: codeDeadLetters},
			"%s cannot be written (%s); repair the dead-letter topic, or unset errors.deadletterqueue.topic.name with `cairn group alter`",
			plural.Count(r.DeadLettersWaiting, "dead letter"), r.DeadLetterError)
	}
	if r.BlockedBy != "" {
		add(doctor.Finding{Grade: doctor.Bad, Code: codeBlocked},
			"partition %d delivers nothing until member %q finishes offset %d; stop that worker if it hangs, or raise share.partition.max.record.locks",
			r.Partition, r.BlockedBy, r.BlockedAt)
	}
	return found
}

// groupFindings returns the stalls and losses, which every node reports in the same words.
func groupFindings(r broker.ShareReport) (found []doctor.Finding) {
	add := func(f doctor.Finding, format string, args ...any) {
		f.Subject = fmt.Sprintf("group/%.200s/%s", r.Group, r.Topic)
		f.Text = fmt.Sprintf("share group %.100q, topic %s: %s", r.Group, r.Topic, fmt.Sprintf(format, args...))
		if f.Effect != "" || f.Code == codeSkipped {
			f = doctor.Acknowledgeable(f, "groups", r.Group)
		}
		found = append(found, f)
	}
	lost := func(code doctor.Code, effect string, n int64, format string) {
		if n > 0 {
			add(doctor.Finding{Grade: doctor.Bad, Code: code, Effect: effect, Records: n}, format, plural.Count(n, "record"))
		}
	}
	switch {
	case r.Stalled > 0 && r.Workers == 0:
		add(doctor.Finding{Grade: doctor.Bad, Code: codeNoWorkers},
			"no worker is running for a backlog of up to %s, which has waited for over %v; start a worker, delete the group if it is unused, or raise %s if workers run only now and then",
			plural.Count(r.Stalled, "record"), r.StalledFor, timeoutSetting)
	case r.Stalled > 0:
		add(doctor.Finding{Grade: doctor.Bad, Code: codeStalled},
			"a backlog of %s has made no progress for over %v, with %s; restart a worker that hangs and limit its jobs with --exec-timeout, or raise %s if jobs take that long",
			plural.Count(r.Stalled, "record"), r.StalledFor, plural.Count(r.Workers, "worker"), timeoutSetting)
	}
	lost(codeExpired, dropped, r.Expired, "retention or a trim has deleted up to %s before delivery; add workers, raise the topic's retention, or delete the group if it is unused")
	lost(codeExhausted, dropped, r.Exhausted, "up to %s reached the delivery limit; check the workers' logs, and set errors.deadletterqueue.topic.name to keep such records")
	lost(codeRejected, dropped, r.Rejected, "workers have rejected %s; check the workers' logs, and set errors.deadletterqueue.topic.name to keep such records")
	lost(codeDeadLettered, "dead-lettered", r.DeadLettered, "up to %s went to the dead-letter topic; read the reasons in the headers there, and check the workers' logs")
	lost(codeCompacted, dropped, r.Compacted, "compaction has removed up to %s before delivery; if each record is a job, set the topic's cleanup.policy=delete")
	const skipped = "the group has skipped up to %s that arrived before its first fetch from a partition; use `cairn group reset` to deliver them, " +
		"and set share.auto.offset.reset=earliest for future partitions"
	if r.Missed > 0 {
		lost(codeSkipped, dropped, r.Missed, skipped)
	} else if r.Skipped > 0 {
		add(doctor.Finding{Grade: doctor.Note, Code: codeSkipped}, skipped, plural.Count(r.Skipped, "record"))
	}
	return found
}
