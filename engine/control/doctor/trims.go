package doctor

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"cairn/engine/base/plural"
	"cairn/engine/kafka/catalog"
)

const (
	// For lack of disk space, records were deleted from all replicas before their retention
	// expired, as `cairn.full=trim` allows. `cairn acknowledge` clears this; otherwise it lasts
	// seven days. Grade: bad.
	codeRecordsDeletedEarly Code = "records-deleted-early"
	// An upgrade has set `cairn.full=trim` on topics whose oldest records a full disk had been
	// deleting, so that they keep accepting new ones. `cairn acknowledge` clears this. Grade: note.
	codeTrimKept Code = "trim-kept"
	// For lack of disk space, a node has deleted its copy of records that other replicas keep.
	// `cairn acknowledge` clears this; otherwise it lasts seven days. Grade: bad.
	codeReplicaTrimmed Code = "replica-trimmed"
	// Replicas lack old records that they deleted for disk space. They are copied again once there
	// is enough space. It is bad after a day. Grade: note or bad.
	codeReplicasIncomplete Code = "replicas-incomplete"
	// A node has set a log aside, because the leader had deleted the records after it to free disk
	// space. Clients cannot read that log, but `cairn dump` can. Grade: bad.
	codeTrimmedLogKept Code = "trimmed-log-kept"
	// A node's log directory is full, so its replicas accept no records. Grade: bad.
	codeLogDirectoryFull Code = "log-directory-full"
	// A node's default retention is shorter than that of most nodes, so it applies their retention
	// instead. Grade: note.
	codeRetentionDiffers Code = "retention-differs"
)

// trims reports the nodes that are short of space for logs, and what that has cost. The facts are in
// the cluster metadata, so every node reports them, also about offline nodes.
func (d *diagnosis) trims(s *catalog.Snapshot, now time.Time) {
	for t := range s.AllTrims() {
		first := len(d.found)
		d.earlyDeletions(t.Broker, t.Deleted.At(now))
		d.keptTrim(s, t)
		for i := first; i < len(d.found); i++ {
			d.found[i] = Acknowledgeable(d.found[i], "trims")
		}
		var lacking []string
		for topic := range s.Topics() {
			for _, p := range topic.Partitions {
				if entry := t.Replicas[p.ID()]; p.Holds(t.Broker) && lacksWhatOthersKeep(s, p, t.Broker, entry) {
					lacking = append(lacking, fmt.Sprintf("%s-%d", topic.Name, p.Index))
				}
			}
		}
		if len(lacking) > 0 {
			d.addf(Note, codeReplicasIncomplete, about(t.Broker),
				"node %d lacks old records of %s, and copies them again once its disk has space for them: %s",
				t.Broker, plural.Count(len(lacking), "partition"), abbreviate(lacking))
		}
	}
	for b := range s.Brokers() {
		for _, dir := range b.LogDirs {
			if dir.Full && !dir.Failed {
				d.addf(Bad, codeLogDirectoryFull, about(b.ID, "directory", dir.Path),
					"node %d has no space in its log directory %s, so its replicas accept no records: free some space on that disk", b.ID, dir.Path)
			}
		}
	}
	d.budgets(s)
	d.retentionDefaults(s)
}

// keptTrim reports the topics that still have the cairn.full=trim that an upgrade has given them.
func (d *diagnosis) keptTrim(s *catalog.Snapshot, t *catalog.Trims) {
	names := slices.DeleteFunc(slices.Clone(t.KeptTrim), func(name string) bool { return s.TopicOverrides(name)["cairn.full"] != "trim" })
	if len(names) > 0 {
		d.addf(Note, codeTrimKept, about(t.Broker),
			"the upgrade has set cairn.full=trim on %s, because node %d was already deleting the oldest records for disk space. "+
				"To refuse new records instead, run `cairn topic alter TOPIC --config cairn.full=refuse`", abbreviate(names), t.Broker)
	}
}

func lacksWhatOthersKeep(s *catalog.Snapshot, p *catalog.Partition, broker int32, entry catalog.Trimmed) bool {
	for _, other := range p.Replicas {
		if entry.From < entry.To && s.Fuller(p, other, broker) {
			return true
		}
	}
	return false
}

func (d *diagnosis) earlyDeletions(node int32, deleted catalog.EarlyDeletions) {
	topics, when := strings.Join(deleted.Topics, ", "), time.UnixMilli(deleted.LastMs).UTC().Format("2006-01-02 15:04 UTC")
	switch {
	case deleted.Lost > 0:
		d.found = append(d.found, Finding{Grade: Bad, Code: codeRecordsDeletedEarly, Subject: about(node), Effect: "dropped", Records: deleted.Lost, Text: fmt.Sprintf(
			"node %d was short of disk space and has deleted up to %s early that no other replica has (last at %s; topics %s): add space or shorten the retention",
			node, plural.Count(deleted.Lost, "record"), when, topics)})
	case deleted.Offsets > 0:
		d.addf(Bad, codeReplicaTrimmed, about(node),
			"node %d was short of disk space and has deleted its copy of up to %s early, which other replicas keep (last at %s; topics %s): free some space on its disk",
			node, plural.Count(deleted.Offsets, "record"), when, topics)
	}
	if len(deleted.Kept) > 0 {
		d.addf(Bad, codeTrimmedLogKept, about(node),
			"node %d has set aside records that clients can no longer read, because the leader had deleted the records after them for disk space: read them with `cairn dump` before the node needs their space, and delete %s",
			node, strings.Join(deleted.Kept, ", "))
	}
}

// retentionDefaults reports the nodes whose own retention settings are overruled by the others'.
func (d *diagnosis) retentionDefaults(s *catalog.Snapshot) {
	for b := range s.Brokers() {
		if b.Retention != nil && b.Retention.Agreed(s.RetentionOfOthers(b.ID)) != *b.Retention {
			d.addf(Note, codeRetentionDiffers, about(b.ID),
				"node %d would delete data sooner than the other nodes, so it applies their settings instead: give log.retention.*, log.cleanup.policy, "+
					"offsets.retention.minutes and transactional.id.expiration.ms the same values on all nodes", b.ID)
		}
	}
}
