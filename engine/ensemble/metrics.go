package ensemble

import (
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/platform/observe"
)

// metricSet holds this package's metrics. Where ZooKeeper's ServerMetrics has an equivalent, the
// metric uses its name and unit (milliseconds), so that existing dashboards work.
type metricSet struct {
	// The commits counter counts applied entries on every node. On a follower, the received counter
	// counts the entries from the leader, and the learned counter counts the committed entries.
	// Only the leader records the number of proposals, their commit latency (acks) and the number
	// of snapshots that it has sent.
	proposals, commits, received, learned *observe.Counter
	acks                                  *observe.Summary
	sent                                  *observe.Counter
	// propagation is the time from the leader's timestamp until the entry is applied here. It is
	// subject to clock skew.
	propagation *observe.Summary
	// The looking counter counts the periods without a leader, and the elections summary records
	// their length. followSyncs and learnerSyncs record the time from finding a leader until this
	// node starts serving, as a follower or as an observer.
	looking                              *observe.Counter
	elections, followSyncs, learnerSyncs *observe.Summary

	// unavailable records the time from losing the leader until this node accepts writes again.
	// leaderUnavailable records only the periods after which this node was the leader.
	unavailable, leaderUnavailable *observe.Summary
	// The flushed summary records the number of entries per log flush. The flushes summary records
	// the duration of each flush, including its wait for the device.
	flushed, flushes *observe.Summary
	// The opened summary records the time to load the snapshot and the log at startup. The loaded
	// summary records the number of entries in the log at startup.
	opened, loaded *observe.Summary
	failures       *observe.Counter

	// fired has one summary per event type, which records how many connections each change
	// notified.
	fired map[jute.EventType]*observe.Summary

	expired                  *observe.Counter
	snapshots, snapshotFails *observe.Counter
	mismatches               *observe.Counter
	acts                     *observe.Counter // automatic membership changes made as leader
	applySeconds             *observe.Histogram
	snapshotTime             *observe.Summary
	last, min, max           int // proposal sizes; used only by the raft loop
}

func newMetricSet(m *observe.Metrics) *metricSet {
	return &metricSet{
		proposals: m.Counter("proposal_count"), commits: m.Counter("commit_count"),
		received: m.Counter("learner_proposal_received_count"), learned: m.Counter("learner_commit_received_count"),
		acks: m.Summary("quorum_ack_latency"), sent: m.Counter("snap_count"), propagation: m.Summary("propagation_latency"),
		looking: m.Counter("looking_count"), elections: m.Summary("election_time"),
		followSyncs: m.Summary("follower_sync_time"), learnerSyncs: m.Summary("observer_sync_time"),
		fired: map[jute.EventType]*observe.Summary{
			jute.EventNodeCreated: m.Summary("node_created_watch_count"), jute.EventNodeDeleted: m.Summary("node_deleted_watch_count"),
			jute.EventNodeDataChanged: m.Summary("node_changed_watch_count"), jute.EventNodeChildrenChanged: m.Summary("node_children_watch_count"),
		},
		unavailable: m.Summary("unavailable_time"), leaderUnavailable: m.Summary("leader_unavailable_time"),
		flushed: m.Summary("sync_processor_batch_size"), flushes: m.Summary("sync_processor_queue_and_flush_time_ms"),
		opened: m.Summary("dbinittime"), loaded: m.Summary("startup_txns_loaded"), failures: m.Counter("unrecoverable_error_count"),
		expired: m.Counter("stale_sessions_expired"), snapshots: m.Counter("cairn_ensemble_snapshots_total"),
		snapshotFails: m.Counter("cairn_ensemble_snapshot_failures_total"), mismatches: m.Counter("digest_mismatches_count"),
		acts:         m.Counter("cairn_ensemble_acts_total"),
		applySeconds: m.Histogram("cairn_ensemble_apply_seconds"), snapshotTime: m.Summary("snapshottime"),
		last: -1, min: -1, max: -1,
	}
}

func (m *metricSet) proposalSize(n int) {
	if m.min < 0 || n < m.min {
		m.min = n
	}
	m.last, m.max = n, max(m.max, n)
}

// notified records how many connections were notified of a change.
func (m *metricSet) notified(kind jute.EventType, connections int) {
	if s := m.fired[kind]; s != nil && connections > 0 {
		s.Add(int64(connections))
	}
}

// measure records the latencies of an applied entry. Entries replayed at startup are skipped,
// because no client waited for them.
func (o *owner) measure(p *proposal, entry *znode.Entry) {
	if p != nil && p.offered != 0 {
		o.e.metrics.acks.Add((o.now.Mono - p.offered).Milliseconds())
	}
	if ms := o.now.Wall.UnixMilli() - entry.TimeMs; ms >= 0 && entry.TimeMs >= 0 && (o.raft.Ready || o.raft.Follows()) {
		o.e.metrics.propagation.Add(ms)
	}
}
