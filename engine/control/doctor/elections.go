package doctor

import (
	"fmt"
	"maps"
	"slices"

	"cairn/engine/base/plural"
	"cairn/engine/ensemble"
	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/damage"
)

const (
	// Partitions have no leader after a restart, because their replica waits to compare its log
	// with that of an in-sync replica that is still offline. The wait ends after
	// `cairn.election.wait.ms`. It has no time limit if the replica's disk is known to have
	// outdated data. Grade: bad.
	codeElectionWaiting Code = "election-waiting"
	// Partitions have elected a leader without comparing its log with that of a node that is still
	// offline. If that node returns with more records, they are restored or set aside. Grade: bad.
	codeElectionUncompared Code = "election-uncompared"
	// A node's disk has lost writes that it had confirmed as flushed. The records are copied from
	// the other replicas. The finding lasts for a day, or until the node restarts. Grade: bad.
	codeDiskLostWrites Code = "disk-lost-writes"
	// After a power cut, a node had fewer records than another follower. It was slower with the
	// last writes, or its disk has lost them. The finding lasts for a day, or until the node
	// restarts. Grade: note.
	codeReplicasReturnedBehind Code = "replicas-returned-behind"
	// A node that returned after an election had records that the new leader lacked, and has set
	// them aside. They were probably never acknowledged: either two other replicas lacked them, or
	// the node had not committed them when it stopped leading. In a compacted topic, the leader may
	// instead have removed them. The finding lasts for a day, or until the node restarts. Grade: note.
	codeRecordsSetAside Code = "records-set-aside"
)

// awaited returns the offline nodes with whose logs the restarted replicas of a leaderless
// partition must be compared.
func awaited(s *catalog.Snapshot, t *catalog.Topic, p *catalog.Partition) []int32 {
	if s.LeaderOf(p) != catalog.NoLeader || !slices.ContainsFunc(s.Unverified(t, p), func(r int32) bool { return s.ReplicaOnline(p, r) }) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(t.Candidates(p)), func(r int32) bool { return s.Broker(r) != nil })
}

// elections reports the nodes for which elections wait, or have not waited. It does not advise
// starting a node that was removed or has become a witness.
func (d *diagnosis) elections(c ensemble.Cluster, s *catalog.Snapshot) {
	waiting, skipped, endless := map[int32][]string{}, map[int32][]string{}, map[int32]bool{}
	members := dataNodes(c)
	for t := range s.Topics() {
		for _, p := range t.Partitions {
			for _, node := range awaited(s, t, p) {
				waiting[node] = append(waiting[node], fmt.Sprintf("%s-%d", t.Name, p.Index))
				endless[node] = endless[node] || onlyOldDisks(s, t, p)
			}
			for _, node := range p.Replicas {
				uncompared := p.Unproven.Epoch > 0 && !p.Unproven.Compared && s.LeaderOf(p) != catalog.NoLeader
				if uncompared && s.Broker(node) == nil && slices.Contains(members, node) {
					skipped[node] = append(skipped[node], fmt.Sprintf("%s-%d", t.Name, p.Index))
				}
			}
		}
	}
	for _, node := range slices.Sorted(maps.Keys(skipped)) {
		d.addf(Bad, codeElectionUncompared, about(node),
			"%s elected a leader whose log could not be compared with another, so a loss of records would go unnoticed until node %d returns: %s. Start or replace that node",
			plural.Count(len(skipped[node]), "partition"), node, abbreviate(skipped[node]))
	}
	for _, node := range slices.Sorted(maps.Keys(waiting)) {
		names := waiting[node]
		otherwise := fmt.Sprintf("Otherwise they lead %v after their restart (cairn.election.wait.ms), or at once with", s.Settings.Milliseconds("cairn.election.wait.ms"))
		if endless[node] {
			otherwise = "Their disk has returned with older data, so they lead without it only after"
		}
		d.addf(Bad, codeElectionWaiting, about(node),
			"%s %s no leader until node %d returns, because the restarted replicas must be compared with its logs: %s. "+
				"Start that node. %s `cairn topic recover --i-know-that-data-may-be-lost`",
			plural.Count(len(names), "partition"), plural.Choose(len(names), "has", "have"), node, abbreviate(names), otherwise)
	}
}

// onlyOldDisks reports whether all restarted replicas that are online have a disk that is known to be old.
func onlyOldDisks(s *catalog.Snapshot, t *catalog.Topic, p *catalog.Partition) bool {
	return !slices.ContainsFunc(s.Unverified(t, p), func(r int32) bool { return s.ReplicaOnline(p, r) && !s.RolledBack(r) })
}

// rollback reports logs that differed at startup from those of other replicas. It returns false
// for any other report.
func (d *diagnosis) rollback(node int32, r damage.Report) bool {
	switch r.Kind {
	case damage.RolledBack:
		d.addf(Bad, codeDiskLostWrites, about(node, "directory", r.Path), "node %d: %s. Replace that disk", node, DescribeDamage(r))
	case damage.Behind:
		d.addf(Note, codeReplicasReturnedBehind, about(node, "directory", r.Path),
			"node %d: %s. A slow node can lack the last writes before a power cut. If it lacked more than a second of writes, or it is always this node, replace its disk", node, DescribeDamage(r))
	case damage.Truncated:
		if !slices.ContainsFunc(d.found, func(f Finding) bool { return f.Code == codeRecordsSetAside && f.Subject == about(node) }) {
			d.addf(Note, codeRecordsSetAside, about(node),
				"node %d: %s. That is normal for unacknowledged writes at a power cut or a shutdown; `cairn scrub --status` lists all such partitions", node, DescribeDamage(r))
		}
	default:
		return false
	}
	return true
}

// describeReplica describes a report about missing records, or returns "" for one about corruption.
func describeReplica(r damage.Report, accept string) string {
	switch {
	case r.Kind == damage.RolledBack:
		return fmt.Sprintf("the disk of %s has lost flushed writes: %s; %s", r.Path, r.Cause, r.Detail)
	case r.Kind == damage.Behind:
		return fmt.Sprintf("the log directory %s was behind: %s; %s", r.Path, r.Cause, r.Detail)
	case r.Kind == damage.Truncated:
		return fmt.Sprintf("partition %s was truncated: %s; %s", r.Partition, r.Cause, r.Detail)
	case r.Kind == damage.Diverged && r.State == damage.Waiting:
		return fmt.Sprintf("partition %s has lost records: %s; %s. Free some disk space, or discard the records with %s", r.Partition, r.Cause, r.Detail, accept)
	case r.Kind == damage.Diverged:
		return fmt.Sprintf("partition %s has lost records: %s; %s. %s clears this report", r.Partition, r.Cause, r.Detail, accept)
	}
	return ""
}
