package controller

import (
	"cmp"
	"slices"
	"time"

	"cairn/engine/kafka/catalog"
)

// RebalanceControl is a request to pause or resume the automatic rebalancing of replicas and
// leaders. Moves in progress run to completion, so that the data they have copied is not wasted.
// Kafka's tools can cancel them.
type RebalanceControl struct {
	Pause bool `json:"Pause"`
}

// ControlRebalance pauses or resumes automatic rebalancing.
func (c *Controller) ControlRebalance(req RebalanceControl, done func(error)) {
	c.submit(&rebalanceControl{req: req, done: done}, requestTimeout)
}

// rebalanceControl is the state of a request to pause or resume rebalancing.
type rebalanceControl struct {
	req  RebalanceControl
	done func(error)
}

func (r *rebalanceControl) step(w *work, _ *facts) outcome {
	if w.full() {
		return again
	}
	if is := w.now.Rebalance; is.Paused != r.req.Pause {
		w.do(put(is.Exists, catalog.RebalancePath, catalog.EncodeRebalance(r.req.Pause)))
	}
	return ready
}

func (r *rebalanceControl) respond() { r.done(nil) }

func (r *rebalanceControl) fail(err *Error) { r.done(err) }

// rebalanceShown limits each list in RebalanceStatus, which must fit in one response between nodes.
const rebalanceShown = 40

// RebalanceStatus describes the automatic rebalancing that is in progress or pending.
type RebalanceStatus struct {
	Paused bool `json:"paused"`
	// Moving is the number of reassignments in progress, and MovesMax is their limit. Moves lists
	// the first few.
	Moving   int             `json:"moving"`
	MovesMax int             `json:"moves_max"`
	Moves    []PartitionMove `json:"moves"`
	// Waiting is the number of partitions that need a reassignment that has not started. Wanted
	// lists the first few.
	Waiting int               `json:"waiting"`
	Wanted  []PartitionWanted `json:"wanted"`
	// Absent lists the offline nodes and log directories that hold replicas.
	Absent []Absence `json:"absent"`
	// Acts lists this controller's most recent automatic actions.
	Acts []Act `json:"acts,omitempty"`
}

// PartitionMove is a reassignment in progress, whether manual or automatic.
type PartitionMove struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Replicas  []int32 `json:"replicas"`
	Adding    []int32 `json:"adding"`
	Removing  []int32 `json:"removing"`
	InSync    []int32 `json:"in_sync"`
}

// PartitionWanted is a partition that needs a reassignment.
type PartitionWanted struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Replicas  []int32 `json:"replicas"`
	InSync    []int32 `json:"in_sync"`
	Want      int     `json:"want"` // the desired number of replicas
	To        []int32 `json:"to,omitempty"`
	Lost      []int32 `json:"lost"` // brokers whose replica must be replaced
	Why       string  `json:"why"`  // why the reassignment has not started
}

// Absence is a broker that is not registered, or a log directory that is offline.
type Absence struct {
	Broker    int32  `json:"broker"`
	Directory string `json:"directory,omitempty"`
	// AwaySeconds is how long this controller has seen the broker or directory offline. LeftSeconds
	// is the time until its replicas are replaced.
	AwaySeconds int64 `json:"away_seconds"`
	LeftSeconds int64 `json:"left_seconds"`
}

// RebalanceStatus reports the state of automatic rebalancing.
func (c *Controller) RebalanceStatus(done func(RebalanceStatus, error)) {
	c.submit(&rebalanceStatus{done: done}, requestTimeout)
}

// rebalanceStatus is the state of a RebalanceStatus request, which writes nothing.
type rebalanceStatus struct {
	done   func(RebalanceStatus, error)
	status RebalanceStatus
}

func (r *rebalanceStatus) step(w *work, f *facts) outcome {
	s := w.now
	v := takeSurvey(s, f, f.absent)
	r.status = RebalanceStatus{
		Paused: s.Rebalance.Paused, Moving: len(v.moving), MovesMax: movesMax,
		Moves: []PartitionMove{}, Wanted: []PartitionWanted{}, Absent: []Absence{},
	}
	for _, tp := range v.moving[:min(len(v.moving), rebalanceShown)] {
		p := s.Topic(tp.Topic).Partitions[tp.Partition]
		r.status.Moves = append(r.status.Moves, PartitionMove{tp.Topic, tp.Partition, p.Replicas, p.Adding, p.Removing, p.ISR})
	}
	v.even(s, f, rebalanceShown)
	v.heal(w.trial(), f, !s.Rebalance.Paused)
	r.status.Waiting = len(v.candidates)
	for _, one := range v.candidates[:min(len(v.candidates), rebalanceShown)] {
		p := one.topic.Partitions[one.partition]
		if one.why == "" {
			one.why = "it starts shortly"
		}
		r.status.Wanted = append(r.status.Wanted, PartitionWanted{one.topic.Name, one.partition, p.Replicas, p.ISR, one.want, one.to, one.lost, one.why})
	}
	r.status.Acts = f.acts.last
	limit := awayMax(s)
	for at, since := range v.absent {
		a := Absence{Broker: at.broker, AwaySeconds: int64((f.now - since) / time.Second), LeftSeconds: int64(max(since+limit-f.now, 0) / time.Second)}
		if f.gone(at) {
			a.LeftSeconds = 0
		}
		if !at.directory.IsZero() {
			a.Directory = at.directory.String()
		}
		r.status.Absent = append(r.status.Absent, a)
	}
	slices.SortFunc(r.status.Absent, func(a, b Absence) int {
		return cmp.Or(cmp.Compare(a.Broker, b.Broker), cmp.Compare(a.Directory, b.Directory))
	})
	r.status.Absent = r.status.Absent[:min(len(r.status.Absent), rebalanceShown)]
	return ready
}

func (r *rebalanceStatus) respond() { r.done(r.status, nil) }

func (r *rebalanceStatus) fail(err *Error) { r.done(RebalanceStatus{}, err) }
