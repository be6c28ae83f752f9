package shareserver

import (
	"cairn/engine/broker/replica"
	"cairn/engine/broker/share"
)

// waiting returns how many offsets a state has not finished, and whether a worker would get a
// record from them. A transaction's marker, for example, can follow the last job.
func waiting(v *replica.View, state share.State, committed bool) (lag int64, hasJobs bool) {
	if lag = state.Lag(v.Start, visibleEnd(v, committed)); lag == 0 {
		return 0, false
	}
	start, _ := state.Start() // stored states have been validated
	return lag, !walkToJobs(v, max(start, v.Start), committed, func([]share.Batch) {})
}

// walkToJobs visits consecutive batches from an offset on, until a read has a job. It reports
// whether it has reached the end of the log.
func walkToJobs(v *replica.View, from int64, committed bool, visit func([]share.Batch)) bool {
	limit := readLimit{64 << 10, true} // the first read usually finds a job
	for range skipsMax {
		r, err := readBatches(v, from, visibleEnd(v, committed), committed, limit)
		r.span.Release()
		switch {
		case err != nil || r.hasJobs:
			return false
		case len(r.batches) == 0:
			return true
		}
		visit(r.batches)
		from, limit.bytes = r.batches[len(r.batches)-1].End, 1<<20
	}
	return false
}

// passMarkers finishes the markers and aborted records that follow the last job. Their deletion
// would otherwise count as a loss. p.mu is held.
func (p *partition) passMarkers(v *replica.View) {
	first, _ := p.window.Next(share.Demand{})
	walkToJobs(v, first, p.configure().ReadCommitted, func(batches []share.Batch) {
		for i := range batches {
			batches[i].Hidden = true
		}
		p.window.Acquire(p.s.now(), share.Demand{}, batches)
	})
}
