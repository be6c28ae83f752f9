package doctor

import (
	"fmt"

	"cairn/engine/base/plural"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/storage/damage"
)

const (
	// A node has logs of partitions that do not exist in the cluster, and it has not seen their
	// deletion. It keeps them until other records need the space. Removing the directories clears
	// this. Grade: note.
	codeLogsOrphaned Code = "logs-orphaned"
	// A node has set aside logs with records, because they are not the replicas that the cluster
	// assigns to it, or could not be opened. Removing the directories clears this. Grade: note.
	codeLogsSetAside Code = "logs-set-aside"
	// A node has returned without raft entries that it had acknowledged, so its disk is unreliable.
	// `cairn scrub --accept-loss --znodes` clears this. Grade: bad.
	codeRaftLogRolledBack Code = "raft-log-rolled-back"
	// Committed znode writes are lost, because a quorum formed without the only node that still had
	// them. `cairn scrub --accept-loss --znodes` clears this. Grade: bad.
	codeZnodeWritesLost Code = "znode-writes-lost"
	// A quorum formed without a node's last znode writes, which may or may not have been
	// acknowledged. `cairn scrub --accept-loss --znodes` clears this. Grade: note.
	codeZnodeWritesUnconfirmed Code = "znode-writes-unconfirmed"
	// A node that was absent during a recovery from quorum loss is fenced, and may hold acknowledged
	// records and znode writes that the cluster lacks. Usually, the old nodes have served as a second
	// cluster. `cairn scrub --accept-loss --znodes` clears this. Grade: bad.
	codeFencedNodeHasWrites Code = "fenced-node-has-writes"
)

const acceptIncidents = "`cairn scrub --accept-loss --znodes` clears this report"

// incidents adds a finding for each loss of raft entries that no admin has acknowledged.
func (d *diagnosis) incidents(all quorum.Incidents) {
	for _, i := range all {
		subject := about(i.Server, "raft", fmt.Sprint(i.First))
		entries := fmt.Sprintf("%d raft %s", i.Entries(), plural.Choose(i.Entries(), "entry", "entries"))
		switch i.Kind {
		case quorum.IncidentRolledBack:
			d.addf(Bad, codeRaftLogRolledBack, subject,
				"node %d has returned without at least %s that it had acknowledged, from index %d: its disk has lost flushed writes, or was restored "+
					"from an older copy. Unless that was intended, replace the disk. %s", i.Server, entries, i.First, acceptIncidents)
		case quorum.IncidentDiverged:
			cause := oneOf(i.Others) + " has returned with an older disk"
			if i.Recovery {
				cause = "The cluster was recovered from a node with an older log"
			}
			d.addf(Bad, codeZnodeWritesLost, subject,
				"znode writes are lost, which may include changes to topics, users and ACLs: node %d had committed at least %s that the "+
					"other nodes lacked when they elected a leader without it. %s. %s. %s",
				i.Server, entries, cause, keptOn(i), acceptIncidents)
		case quorum.IncidentUnconfirmed:
			d.addf(Note, codeZnodeWritesUnconfirmed, subject,
				"the other nodes elected a leader without node %d, and replaced %s at the end of its log. Those writes were acknowledged "+
					"only if another node has returned with an older disk. %s. %s", i.Server, entries, keptOn(i), acceptIncidents)
		case quorum.IncidentSplit:
			d.addf(Bad, codeFencedNodeHasWrites, subject,
				"node %d may hold acknowledged records and znode writes that this cluster lacks: it has served with other old nodes since the "+
					"recovery, or was ahead of the recovered node. It is fenced now. To read them, run `cairn machine recover` on it, in a network "+
					"without clients. Then erase it or switch it off. %s", i.Server, acceptIncidents)
		}
	}
}

func oneOf(nodes []uint64) string {
	if len(nodes) == 0 {
		return "Another node"
	}
	text := fmt.Sprint("Of the other voters, node ", nodes[0])
	for _, node := range nodes[1:] {
		text += fmt.Sprint(" or node ", node)
	}
	return text
}

func keptOn(i quorum.Incident) string {
	if i.Kept == "" {
		return "No copy of the entries could be kept"
	}
	return fmt.Sprintf("Node %d keeps the entries in %s", i.Server, i.Kept)
}

// orphans adds the findings about the logs that a node has set aside.
func (d *diagnosis) orphans(n damage.ScrubStatus) {
	if n.Strays > 0 {
		d.addf(Note, codeLogsSetAside, about(n.Node),
			"node %d has set aside %s with records, such as %s. Either the replica was moved while the node was offline, or the log was "+
				"replaced with the leader's. Remove the directories that end in -stray once you do not need their records",
			n.Node, plural.Count(n.Strays, "partition log"), n.StrayPath)
	}
	if n.Orphans == 0 {
		return
	}
	d.addf(Note, codeLogsOrphaned, about(n.Node),
		"node %d keeps %s that the cluster no longer has, such as %s. Either the topic was deleted while the node was offline or its disk was full, "+
			"or its creation was lost. Remove the directories that end in .orphan-stray once you do not need their records; the node does so when it needs the space",
		n.Node, plural.Count(n.Orphans, "partition log"), n.OrphanPath)
}
