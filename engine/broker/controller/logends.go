package controller

import (
	"errors"
	"time"

	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
)

// endsRetryDelay is the delay before a broker is asked again for log ends that it did not report.
const endsRetryDelay = time.Second

// logEnds holds the ends of a broker's logs, for the partitions that have an unverified replica.
type logEnds struct {
	ends      map[replicaKey]logEnd
	zxid      int64         // of the metadata when the response was requested
	silent    bool          // the last request has failed
	since     time.Duration // when this controller first saw the registration
	lastAt    time.Duration // when the last request ended
	wanted    bool          // ask again, at requestAt
	requestAt time.Duration
}

// endState says whether the end of a log is known.
type endState uint8

const (
	endKnown   endState = iota
	endPending          // the broker is responsive, and is being asked
	endMissing          // the broker does not respond, or has not opened the log
)

// end returns the end of a broker's log, if the broker reported it after the given zxid. Otherwise
// it schedules a request. An unverified replica must also have stopped leading.
func (e epochs) end(b *catalog.Broker, key replicaKey, zxid int64, unverified bool) (logEnd, endState) {
	if !e.known(b) {
		return logEnd{}, endMissing // the first request is repeated anyway
	}
	r := e[b.ID]
	end, listed := r.ends[key]
	switch {
	case r.silent || (r.zxid >= zxid && !listed):
		r.want(r.lastAt + endsRetryDelay)
		return end, endMissing
	case r.zxid < zxid:
		r.want(r.lastAt + time.Millisecond)
		return end, endPending
	case end.leading && unverified:
		r.want(r.lastAt + retryDelay)
		return end, endPending
	}
	return end, endKnown
}

func (l *logEnds) want(at time.Duration) {
	if !l.wanted || at < l.requestAt {
		l.wanted, l.requestAt = true, at
	}
}

// store keeps the log ends that a comparison needs.
func (l *logEnds) store(logs []PartitionEpoch, zxid int64, s *catalog.Snapshot) {
	l.ends, l.zxid, l.silent = map[replicaKey]logEnd{}, zxid, false
	for _, log := range logs {
		t := s.TopicByID(log.Topic)
		if t == nil || t.Partition(log.Partition) == nil || s.Unverified(t, t.Partition(log.Partition)) == nil {
			continue
		}
		l.ends[replicaKey{log.Topic, log.Partition}] = logEnd{log.LastEpoch, log.End, log.Leading}
	}
}

// comparing tracks the comparisons that have not ended.
type comparing struct {
	unfinished bool          // found since the current check of all topics began
	at         time.Duration // when the earliest wait for an absent replica ends, or 0
	since      map[partitionState]time.Duration
}

// partitionState identifies one version of a partition's state.
type partitionState struct {
	replicaKey
	epoch int32
}

// began returns when the comparison in the current state of a partition began.
func (c *comparing) began(p *catalog.Partition, now time.Duration) time.Duration {
	key := partitionState{replicaKey{p.Topic, p.Index}, p.PartitionEpoch}
	if at, ok := c.since[key]; ok {
		return at
	}
	if c.since == nil {
		c.since = map[partitionState]time.Duration{}
	}
	c.since[key] = now
	return now
}

// resumeAt notes an unfinished comparison. If the deadline is in the future, all topics are checked
// again at that time.
func (c *comparing) resumeAt(now, deadline time.Duration) {
	c.unfinished = true
	if deadline > now && (c.at == 0 || deadline < c.at) {
		c.at = deadline
	}
}

// requestEpochs asks every newly registered broker for the highest leader epochs in its logs, which
// the controller needs before electing that broker. It asks again when a comparison needs newer log
// ends. It skips a registration left over from this node's previous run, which is about to be
// replaced.
func (o *owner) requestEpochs(s *catalog.Snapshot) {
	for b := range s.Brokers() {
		if b.ID == o.cfg.BrokerID && b.Incarnation != o.cfg.Incarnation {
			continue
		}
		if !o.facts.epochs.beginRequest(b, o.now) {
			continue
		}
		m, post := message{kind: epochsReported, broker: b.ID, epoch: b.Epoch, zxid: s.Zxid}, o.post
		o.brokers.HighestEpochs(b.ID, func(logs []PartitionEpoch, err error) {
			m.logs, m.err = logs, err
			post(m)
		})
	}
}

func (o *owner) epochsReported(m *message) {
	r := o.facts.epochs[m.broker]
	if r == nil || r.brokerEpoch != m.epoch {
		return
	}
	r.requested, r.wanted, r.lastAt = false, false, o.now
	if m.err == nil {
		s := o.catalog.Current()
		r.report(m.logs, s)
		r.store(m.logs, m.zxid, s)
		o.all, o.sweep = true, ""
		return
	}
	restarted := errors.Is(m.err, kerr.StaleBrokerEpoch) // the broker is about to register
	if !r.silent && !restarted {
		o.log.Warn("cannot get a broker's leader epochs; retrying until it responds", "broker", m.broker, "error", m.err)
	}
	r.silent = true
	if r.known {
		o.all, o.sweep = true, ""
		return
	}
	o.retryAt = o.now + retryDelay
}

// forgetLogEnds frees the log ends after a check of all topics, unless a comparison still needs them.
func (o *owner) forgetLogEnds() {
	if !o.facts.comparing.unfinished {
		o.facts.comparing = comparing{}
		for _, r := range o.facts.epochs {
			r.ends, r.zxid = nil, 0
		}
	}
}

// comparisonTimers returns the times at which a wait ends, or a request is due.
func (o *owner) comparisonTimers() []time.Duration {
	timers := []time.Duration{o.facts.comparing.at}
	for _, r := range o.facts.epochs {
		if r.wanted && !r.requested {
			timers = append(timers, r.requestAt)
		}
	}
	return timers
}
