package zkserver

import (
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/zkserver/zkadmin"
	"cairn/engine/ensemble/znode"
	"cairn/platform/observe"
)

// meterNames and summaryNames list the counters and summaries that mntr reports. cairn records them
// under the same names as ZooKeeper's ServerMetrics.
var (
	meterNames = []string{
		"commit_count", "proposal_count", "learner_proposal_received_count", "learner_commit_received_count", "looking_count",
		"snap_count", "stale_sessions_expired", "digest_mismatches_count", "unrecoverable_error_count",
		"large_requests_rejected", "throttled_ops", "stale_requests_dropped", "request_throttle_wait_count",
	}
	summaryNames = []string{
		"fsynctime", "snapshottime", "readlatency", "updatelatency", "propagation_latency", "quorum_ack_latency", "election_time",
		"follower_sync_time", "observer_sync_time", "node_created_watch_count", "node_deleted_watch_count",
		"node_changed_watch_count", "node_children_watch_count", "unavailable_time", "leader_unavailable_time", "sync_processor_batch_size",
		"sync_processor_queue_and_flush_time_ms", "dbinittime", "startup_txns_loaded", "connection_token_deficit",
	}
)

// meters holds the metrics for meterNames and summaryNames, in the same order.
type meters struct {
	counted []*observe.Counter
	summed  []*observe.Summary
}

func metersOf(m *observe.Metrics) (all meters) {
	for _, name := range meterNames {
		all.counted = append(all.counted, m.Counter(name))
	}
	for _, name := range summaryNames {
		all.summed = append(all.summed, m.Summary(name))
	}
	return all
}

func (m *meters) counters() []zkadmin.Counter {
	all := make([]zkadmin.Counter, len(m.counted))
	for i, c := range m.counted {
		all[i] = zkadmin.Counter{Name: meterNames[i], Value: int64(c.Get())}
	}
	return all
}

func (m *meters) summaries() []zkadmin.Summary {
	all := make([]zkadmin.Summary, len(m.summed))
	for i, s := range m.summed {
		all[i] = zkadmin.Summary{Name: summaryNames[i], Span: s.Span()}
	}
	return all
}

// reset resets the summaries, for the srst command. Counters are not reset, because monitoring
// systems compute rates from them.
func (m *meters) reset() {
	for _, s := range m.summed {
		s.Reset()
	}
}

// quorum returns the leader, voters and followers as this server knows them, for the admin
// commands.
func (s *Server) quorum(status *ensemble.Status) *zkadmin.Quorum {
	q := &zkadmin.Quorum{Leader: int64(status.Leader), Voters: len(status.Voters), PendingSyncs: status.ReadsWaiting, Servers: s.servers}
	if status.LeadsSince != 0 {
		q.LeaderUptime = s.deps.Clock.Now().Mono - status.LeadsSince
	}
	for _, l := range s.deps.Ensemble.Learners() {
		q.Learners = append(q.Learners, zkadmin.Learner{Server: int64(l.Server), Votes: l.Votes, Observer: l.Observer, Active: l.Active, Synced: l.Synced})
	}
	return q
}

// servers returns the ensemble's configuration from the tree. It is empty while this server is not
// serving.
func (s *Server) servers() quorum.Config {
	var text string
	_ = s.view(func(t *znode.Tree, _ *ensemble.Watches) {
		if data, _, code := t.Get(znode.PathConfig, znode.System()); code == jute.OK {
			text = string(data)
		}
	})
	c, err := quorum.ParseConfig(text)
	if err != nil {
		// The error can be ignored: the ensemble would not have started with an invalid
		// configuration.
		return quorum.Config{}
	}
	return c
}
