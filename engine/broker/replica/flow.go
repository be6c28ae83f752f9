package replica

import (
	"sync/atomic"
	"time"

	"cairn/engine/broker/partition"
)

// flow publishes partition.State.Replication. The shard updates it with each check of the ISR.
type flow struct{ starvedSince, progressAt atomic.Int64 }

func (f *flow) store(s *partition.State) {
	starvedSince, progressAt := s.Replication()
	f.starvedSince.Store(int64(starvedSince))
	f.progressAt.Store(int64(progressAt))
}

// Replication returns the result of partition.State.Replication at the last check of the ISR, or
// zeros if this node is not the leader. It does not block.
func (r *Replica) Replication() (starvedSince, progressAt time.Duration) {
	if v := r.View(); !v.Leader || v.Err != nil {
		return 0, 0
	}
	return time.Duration(r.flow.starvedSince.Load()), time.Duration(r.flow.progressAt.Load())
}

// reportDelays calls Deps.Delays.
func (s *shard) reportDelays() {
	if s.deps.Delays == nil {
		return
	}
	longest := map[int32]time.Duration{}
	for _, r := range s.active {
		r.own.state.Delays(s.cfg.BrokerID, longest)
	}
	s.deps.Delays(s.now.Mono, longest, s.appended)
	s.appended = 0
}
