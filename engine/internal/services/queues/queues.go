// Package queues reports the failed and stuck records of share groups to `cairn doctor`.
//
// It has no state and no goroutine. The broker counts the records of the partitions that it leads.
package queues

import (
	"cmp"
	"fmt"
	"slices"

	"cairn/engine/broker"
	"cairn/engine/doctor"
	"cairn/engine/internal/plural"
	"cairn/engine/internal/servicekit/service"
)

const (
	// In the last day, a share group has given up on records at its delivery limit, without a dead letter.
	codeExhausted doctor.Code = "share-records-exhausted"
	// In the last day, the workers of a share group have rejected records.
	codeRejected doctor.Code = "share-records-rejected"
	// In the last day, records were deleted before a share group had finished them.
	codeExpired doctor.Code = "share-records-expired"
	// In the last day, a share group has missed records that compaction had removed.
	codeCompacted doctor.Code = "share-records-compacted"
	// In the last day, a share group has begun at the end of a partition that already had records.
	codeSkipped doctor.Code = "share-records-skipped"
	// A share group cannot write to its dead-letter topic. Its deliveries will stop.
	codeDeadLetters doctor.Code = "share-dead-letters-waiting"
	// A share group cannot load or store its state, so acknowledgements fail and deliveries pause.
	codeState doctor.Code = "share-state-unavailable"
	// For over a minute, one unfinished record has stopped a share group's deliveries from a partition.
	codeBlocked doctor.Code = "share-partition-blocked"
	// Share groups get no records, because a node runs a release without them.
	codeSuspended doctor.Code = "share-groups-suspended"
	// More share groups have findings than a node lists.
	codeUnlisted doctor.Code = "share-findings-unlisted"
)

// findingsMax bounds a node's summary, since any client can create groups.
const findingsMax = 20

// Open implements service.Open.
func Open(cfg service.Config, env *service.Env) (service.Service, error) {
	if env.Broker == nil {
		return service.Service{}, nil
	}
	return service.Service{Findings: func() []doctor.Finding {
		found := findings(cfg.NodeID, env.Broker.ShareReports())
		if n := env.Broker.SuspendedShareGroups(); n > 0 {
			found = append(found, doctor.Finding{Grade: doctor.Bad, Code: codeSuspended, Subject: fmt.Sprint("node/", cfg.NodeID),
				Text: fmt.Sprintf("node %d has suspended %s, because another node runs an older release; find it with `cairn cluster members`, and upgrade it",
					cfg.NodeID, plural.Count(n, "share group"))})
		}
		return found
	}}, nil
}

// findings returns the findings of each group and topic, the bad ones first.
func findings(node int32, reports []broker.ShareReport) (found []doctor.Finding) {
	for _, r := range sumByTopic(reports) {
		found = append(found, findingsOf(node, r)...)
	}
	slices.SortStableFunc(found, func(a, b doctor.Finding) int { return cmp.Compare(a.Grade, b.Grade) })
	if more := len(found) - findingsMax; more > 0 {
		found = append(found[:findingsMax], doctor.Finding{Grade: found[findingsMax].Grade, Code: codeUnlisted,
			Text: fmt.Sprintf("node %d has %s about share groups; resolve the listed ones first", node, plural.Count(more, "more finding"))})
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
		sum.DeadLettersWaiting += r.DeadLettersWaiting
		sum.DeadLetterError, sum.StateError = cmp.Or(sum.DeadLetterError, r.DeadLetterError), cmp.Or(sum.StateError, r.StateError)
	}
	return sums
}

func findingsOf(node int32, r broker.ShareReport) (found []doctor.Finding) {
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
	if r.Expired > 0 {
		add(doctor.Finding{Grade: doctor.Bad, Code: codeExpired, Effect: "dropped", Records: r.Expired},
			"retention or a trim has deleted up to %s; add workers, raise the topic's retention, or delete the group if it is unused", plural.Count(r.Expired, "unfinished record"))
	}
	if r.Exhausted > 0 {
		add(doctor.Finding{Grade: doctor.Bad, Code: codeExhausted, Effect: "dropped", Records: r.Exhausted},
			"up to %s reached the delivery limit; check the workers' logs, and set errors.deadletterqueue.topic.name to keep such records", plural.Count(r.Exhausted, "record"))
	}
	if r.Compacted > 0 {
		add(doctor.Finding{Grade: doctor.Note, Code: codeCompacted, Effect: "dropped", Records: r.Compacted},
			"compaction has removed up to %s; if each record is a job, set the topic's cleanup.policy=delete", plural.Count(r.Compacted, "unfinished record"))
	}
	if r.Skipped > 0 {
		add(doctor.Finding{Grade: doctor.Note, Code: codeSkipped},
			"the group has skipped up to %s that arrived before its first fetch from a partition; use `cairn group reset` to deliver them, "+
				"and set share.auto.offset.reset=earliest for future partitions", plural.Count(r.Skipped, "record"))
	}
	if r.Rejected > 0 {
		add(doctor.Finding{Grade: doctor.Note, Code: codeRejected}, "workers have rejected %s", plural.Count(r.Rejected, "record"))
	}
	return found
}
