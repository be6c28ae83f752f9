package topics

import (
	"errors"
	"fmt"

	"cairn/engine/broker/batch"
	"cairn/engine/broker/partition"
	"cairn/engine/broker/replica"
	"cairn/engine/broker/seglog"
)

// refetchFlippedEpoch removes a follower's last batch if a flipped bit has raised its leader epoch
// above the leader's. After a crash nothing on the node contradicts such an epoch, and no leader can
// tell the follower where their logs diverge. The follower is not in sync, so nothing depends on its
// copy of the batch, and it fetches the batch again. If more than the last batch has such an epoch,
// the log is set aside and copied whole.
func (r *repairs) refetchFlippedEpoch(p *part, leaderEpoch int32) {
	v := p.replica.View()
	if v.Err != nil || v.Log.LatestEpoch() <= leaderEpoch {
		return
	}
	epochs := v.Log.Epochs()
	last, before := epochs[len(epochs)-1], int32(0)
	if len(epochs) > 1 {
		before = epochs[len(epochs)-2].Epoch
	}
	tp, reports := p.tp, r.owner.reports
	cause := &seglog.CorruptionError{
		File: v.Log.Dir().Path() + "/" + tp.String(),
		Err:  fmt.Errorf("leader epoch %d at offset %d is above the partition's, %d", last.Epoch, last.StartOffset, leaderEpoch),
	}
	if !oneBitAbove(last.Epoch, before, leaderEpoch) || !isLastBatch(v.Log, last.StartOffset) {
		r.note(p, cause) // no repair in place applies to a whole directory
		return
	}
	position := v.Position()
	position.Epoch = leaderEpoch
	p.replica.Copy(&replica.CopyRequest{
		Asked: position, Behind: true, Answer: replica.Answer{Diverging: &partition.EpochEnd{Epoch: before, End: last.StartOffset}},
		Done: func(c *replica.CopyRequest) {
			if c.Err == nil && !c.Stale {
				reports.repaired(tp, "fetched again from the leader", cause)
			}
		},
	})
}

// oneBitAbove reports whether clearing one bit of epoch gives a value from low to high.
func oneBitAbove(epoch, low, high int32) bool {
	for bit := range 31 {
		if e := epoch &^ (1 << bit); low <= e && e <= high {
			return true
		}
	}
	return false
}

var errMoreBatches = errors.New("more batches follow")

// isLastBatch reports whether the batch at an offset ends the log.
func isLastBatch(v seglog.View, offset int64) bool {
	return v.Scan(offset, v.EndOffset(), func(h *batch.Header, _ []byte) error {
		if h.NextOffset() < v.EndOffset() {
			return errMoreBatches
		}
		return nil
	}) == nil
}
