package kinds

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"cairn/engine/kafka/loss"
	"cairn/engine/kafka/settings"
	"cairn/engine/servicekit/resource"
)

func (t topics) loss(have, want resource.Values) string {
	if want == nil {
		return "deletes all records"
	}
	return topicLoss(t.metadata().Settings, have, want)
}

// topicLoss compares the effective settings. A test lists each topic setting that cannot cause a
// loss.
func topicLoss(defaults *settings.Broker, have, want resource.Values) string {
	was, next := defaults.Topic(overridesOf(have)), defaults.Topic(overridesOf(want))
	// An unset limit counts as lower, because another node may have another default.
	unset := func(key string) bool { return have[key] != "" && want[key] == "" }
	replicas := cmp.Or(max(count(have, factorKey), 0), settings.AutoReplication(math.MaxInt))
	l := resource.Losses(slices.Concat(loss.Deletions(was, next), loss.Risks(was, next, replicas)))
	l.Add(next.Delete && (unset("retention.ms") || unset("retention.bytes")), "unset retention can delete records")
	l.Add(want[factorKey] != have[factorKey] && count(want, factorKey) < replicas, "fewer replicas delete copies of the records")

	l.Add(count(want, partitionsKey) > count(have, partitionsKey), "more partitions move keys, and cannot be removed")
	return l.String()
}

// countLoss adds the number of records to the loss of a change that deletes some.
func (t topics) countLoss(ctx context.Context, run *resource.Run, c *resource.Change) {
	if c.Loss == "" {
		return
	}
	var l loss.Loss
	if defaults := t.metadata().Settings; c.Want == nil {
		l = loss.OfDeletion(ctx, run.Kafka, c.Name)[0]
	} else {
		l = loss.OfChange(ctx, run.Kafka, c.Name, defaults.Topic(overridesOf(c.Have)), defaults.Topic(overridesOf(c.Want)), time.Now())
	}
	if l.Loses() {
		c.Loss += ": " + l.Extent()
	}
}
