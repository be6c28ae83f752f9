package uplink

import (
	"context"
	"slices"
	"time"

	"cairn/engine/servicekit/kafkaclient"
)

const (
	centreInterval = time.Minute
	// recheckInterval applies for each recheckPartitions idle partitions, which bounds the traffic.
	recheckInterval   = 5 * time.Minute
	recheckPartitions = 16
	// connectedTime is how long after a delivery its connection is taken to be open.
	connectedTime = time.Minute
)

// recheck lets an uplink notice a restored target that no batch reveals. It does not poll, because
// an idle site cannot afford the logins.
type recheck struct {
	centreID           string    // the last one that the fleet's reports have seen
	centreAt, topicsAt time.Time // when the next checks are due
	deliveredAt        time.Time // of the last batch of any topic
}

// recheckCluster connects again, once, when the fleet's reports reach another cluster. That is only
// a hint: the link's target need not be the centre.
func (r *runner) recheckCluster(ctx context.Context) {
	if r.env.Centre == nil || time.Now().Before(r.recheck.centreAt) {
		return
	}
	r.recheck.centreAt = time.Now().Add(centreInterval)
	centre := r.env.Centre()
	if centre == nil {
		return
	}
	if id := centre.CentreID(ctx); id != "" && id != r.recheck.centreID {
		r.recheck.centreID, r.link.up = id, r.link.up && id == r.RemoteCluster
	}
}

// recheckTopics compares the IDs of idle target topics while a connection is open anyway. It also
// adds the deleted topics to the daily verification, which skips them.
func (r *runner) recheckTopics(ctx context.Context) {
	now := time.Now()
	connected := now.Sub(r.recheck.deliveredAt) < connectedTime && !now.Before(r.recheck.topicsAt)
	if r.direction == down || (!connected && now.Before(r.gaps.verifyAt)) {
		return
	}
	due := slices.DeleteFunc(slices.Clone(r.streams), func(s *stream) bool {
		t := s.topic
		idle := t.meta != nil && t.targetID != [16]byte{} && now.Sub(t.deliveredAt) >= connectedTime
		return !idle || (!connected && r.Deficits[t.target].Missing == 0)
	})
	r.recheck.topicsAt = now.Add(recheckInterval * time.Duration(1+len(due)/recheckPartitions))
	if r.target.refresh(ctx, due) != nil {
		return
	}
	for _, group := range kafkaclient.GroupBy(due, func(s *stream) *topic { return s.topic }) {
		r.unalignRestored(group[0].topic)
	}
}
