package ensemble

import (
	"time"

	"cairn/engine/ensemble/znode"
)

// overQuotaEvery is the minimum time between log messages about exceeded quotas. The metric counts
// every violation.
const overQuotaEvery = time.Second

// overQuota holds the leader's state for rate-limited logging of exceeded quotas.
type overQuota struct {
	last     *znode.OverQuota // the violation to log, or nil
	loggedAt time.Duration    // time of the last log message
}

// noteOverQuota counts a quota violation. The caller holds the write lock, so logging is left to
// logOverQuota.
func (o *owner) noteOverQuota(over *znode.OverQuota) {
	if over == nil || !o.raft.Leads() {
		return
	}
	o.quotas.last = over
	kind := "soft"
	if over.Hard {
		kind = "hard"
	}
	o.e.deps.Observer.Metrics.Counter("cairn_ensemble_quota_exceeded_total", "limit", kind).Inc()
}

// logOverQuota logs the latest quota violation, at most once per overQuotaEvery.
func (o *owner) logOverQuota() {
	over := o.quotas.last
	if o.quotas.last = nil; over == nil || o.quotas.loggedAt != 0 && o.now.Mono-o.quotas.loggedAt < overQuotaEvery {
		return
	}
	o.quotas.loggedAt = o.now.Mono
	o.e.deps.Observer.Log.Warn("quota exceeded", "path", over.Path, "limit", over.Limit, "most", over.Most, "wanted", over.Want, "refused", over.Hard)
}
