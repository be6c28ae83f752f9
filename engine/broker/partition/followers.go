package partition

import (
	"math"
	"slices"
	"time"
)

// Member identifies a replica by its broker and broker epoch. An offset that the replica reported
// as flushed in an earlier broker epoch does not count in the current epoch, because the broker may
// have lost data in between (KIP-841, KIP-903).
type Member struct {
	Broker int32
	Epoch  int64 // broker epoch; 0 while the broker is not registered
}

// Membership describes a partition's replicas and ISR, according to the cluster metadata.
type Membership struct {
	// Epoch is the partition epoch. The controller increments it with each change to the
	// partition's state (KIP-497).
	Epoch int32
	// Replicas lists the followers, with their current broker epochs.
	Replicas []Member
	// InSync lists the brokers in the ISR, including the leader.
	InSync []int32
	// InSyncMin is min.insync.replicas, capped at the replication factor. With a smaller ISR, no
	// acks=all append is acknowledged and the high watermark does not advance. This ensures that
	// every replica in the ISR or ELR has all records below the high watermark (KIP-966).
	InSyncMin int
	// Full is how many followers in the ISR have a full log directory.
	Full int
	// Held means that replicas outside the ISR may still be elected. The high watermark does not advance
	// until the controller has accepted a proposal that adds no replica.
	Held bool
	// Barred lists the followers that a suspension keeps out of the ISR.
	Barred []int32
}

// Equal reports whether two memberships are identical.
func (m Membership) Equal(n Membership) bool {
	return m.Epoch == n.Epoch && m.InSyncMin == n.InSyncMin && m.Full == n.Full && m.Held == n.Held &&
		slices.Equal(m.Replicas, n.Replicas) && slices.Equal(m.InSync, n.InSync) && slices.Equal(m.Barred, n.Barred)
}

// noBound is the result of followers.bound when no follower is in sync.
const noBound = math.MaxInt64

// followers is a leader's state for the other replicas during one leader epoch. It computes the
// offset up to which all in-sync followers have flushed, and decides which followers should leave
// or join the ISR. At most one ISR change is in flight. The zero value describes a partition
// without followers.
type followers struct {
	epoch    int32 // the latest partition epoch from the cluster metadata
	list     []follower
	inSync   int // size of the ISR in the cluster metadata, including the leader
	full     int // Membership.Full
	min      int
	held     bool // Membership.Held
	deletes  bool // a deletion of records waits for the replicas outside the ISR
	proposed bool // an ISR change based on epoch is in flight
	// progressAt is when a follower last reported a higher durable offset, or 0.
	progressAt time.Duration
	own        stopwatch
}

// follower is the leader's state for one follower.
type follower struct {
	Member
	inSync bool // according to the cluster metadata
	// joining is set while a proposal to add the follower to the ISR is in flight. The follower
	// already counts as in sync, because the controller may have committed the change (the maximal
	// ISR of KIP-497).
	joining bool
	// durable is the offset below which the follower has flushed this leader's log, or -1 before
	// the follower's first report.
	durable int64
	// caughtUp is when the follower last had the leader's whole log.
	//
	// Under constant writes a follower may never be exactly at the log end. So the leader notes the
	// time of the follower's last offset report (reportAt) and its own log end offset at that time
	// (reportEnd). Once the follower reaches reportEnd, caughtUp becomes reportAt (Kafka:
	// Partition.updateFollowerFetchState).
	caughtUp  time.Duration
	reportEnd int64
	reportAt  time.Duration
	// advancedAt is when a report last raised the durable offset of an earlier one, or 0.
	advancedAt time.Duration
	barred     bool // see Membership.Barred
	stopwatch  stopwatch
}

// begin resets the state for a new leader epoch.
func (f *followers) begin(m Membership, now time.Duration) {
	*f = followers{epoch: -1}
	f.set(m, now)
}

// set applies a newer list of replicas and ISR. A follower keeps its durable offset as long as its
// broker epoch is unchanged.
func (f *followers) set(m Membership, now time.Duration) {
	if m.Epoch > f.epoch {
		f.proposed = false
	}
	old := f.list
	f.epoch, f.min, f.inSync, f.full = m.Epoch, m.InSyncMin, len(m.InSync), m.Full
	f.held, f.deletes = m.Held, f.deletes && (m.Held || f.inSync < f.min)
	f.list = make([]follower, 0, len(m.Replicas))
	for _, r := range m.Replicas {
		next := follower{Member: r, durable: -1, caughtUp: now, reportAt: now, inSync: slices.Contains(m.InSync, r.Broker), barred: slices.Contains(m.Barred, r.Broker)}
		if i := slices.IndexFunc(old, func(w follower) bool { return w.Member == r }); i >= 0 {
			w := old[i]
			next.durable, next.reportEnd, next.reportAt, next.advancedAt = w.durable, w.reportEnd, w.reportAt, w.advancedAt
			next.joining = f.proposed && w.joining && !next.inSync
			if next.inSync || next.barred {
				next.stopwatch = w.stopwatch
			}
			if w.inSync || !next.inSync {
				next.caughtUp = w.caughtUp
			}
		}
		f.list = append(f.list, next)
	}
}

// grows is called before an append, with the current log end offset. It marks the followers that
// have the whole log as caught up at the current time. Unlike Kafka's followers, cairn's do not
// report their offsets while the log is idle. Without this step, the first append after an idle
// period would make all followers appear to have lagged for that whole period.
func (f *followers) grows(end int64, now time.Duration) {
	for i := range f.list {
		if w := &f.list[i]; w.durable >= end {
			w.caughtUp = now
		}
	}
}

// recordDurable stores a follower's durable offset. It returns false, and ignores the report, if
// the follower is unknown or unregistered, or if the offset is beyond the leader's log end offset.
func (f *followers) recordDurable(m Member, offset, end int64, now time.Duration) bool {
	i := slices.IndexFunc(f.list, func(w follower) bool { return w.Member == m })
	if i < 0 || m.Epoch == 0 || offset > end {
		return false
	}
	w := &f.list[i]
	if offset > w.durable {
		if w.durable >= 0 {
			w.advancedAt = now
		}
		w.durable, f.progressAt = offset, now
	}
	switch {
	case w.durable >= end:
		w.caughtUp = now
	case w.durable >= w.reportEnd:
		w.caughtUp = max(w.caughtUp, w.reportAt)
	}
	w.reportEnd, w.reportAt = end, now
	return true
}

// lag returns the lag of the slowest registered follower, in records that it has not reported as
// durable. It returns 0 if no follower is registered.
func (f *followers) lag(start, end int64) (lag int64) {
	for i := range f.list {
		if w := &f.list[i]; w.Member.Epoch != 0 {
			lag = max(lag, end-max(w.durable, start))
		}
	}
	return lag
}

// bound returns the lowest durable offset among the followers that are in the ISR or joining it.
func (f *followers) bound() int64 {
	bound := int64(noBound)
	for i := range f.list {
		if w := &f.list[i]; w.inSync || w.joining {
			bound = min(bound, w.durable)
		}
	}
	return bound
}

// enough reports whether the ISR alone may advance the high watermark.
func (f *followers) enough() bool { return (f.inSync >= f.min && !f.held) || len(f.list) == 0 }

// releases reports whether the leader has something to commit, and only Membership.Held prevents that.
func (f *followers) releases(highWatermark, end int64) bool {
	return f.held && f.inSync >= f.min && (highWatermark < end || f.deletes)
}

// propose computes an ISR change (Partition.maybeExpandIsr, maybeShrinkIsr). A follower leaves if
// it has lagged for longer than lagMax. A follower joins if its durable offset has reached both the
// high watermark and the start of this leader's epoch, and it is still replicating.
//
// It returns the new ISR without the leader. ok is false if nothing needs to change, or if a change
// is in flight. A change stays in flight until the controller rejects it or the cluster metadata
// shows a newer partition epoch.
func (f *followers) propose(highWatermark, epochStart, end int64, now, lagMax time.Duration) (isr []Member, ok bool) {
	if f.proposed {
		return nil, false
	}
	releases := f.releases(highWatermark, end) // no follower joins then, because the controller may refuse it
	ok = releases
	for i := range f.list {
		w := &f.list[i]
		switch {
		case w.inSync && w.durable < end && now-w.caughtUp > lagMax:
			ok = true
			continue
		case !w.inSync && !w.barred && !releases && w.Epoch != 0 && w.durable >= max(highWatermark, epochStart) && w.replicates(highWatermark, end, now):
			ok, w.joining = true, true
		case !w.inSync:
			continue
		}
		isr = append(isr, w.Member)
	}
	f.proposed = ok
	return isr, ok
}

// advancedWithin is how recently a follower must have made progress to join at the high watermark.
const advancedWithin = 3 * time.Second

// replicates reports whether a follower that has reached the high watermark can take it further. A
// follower that receives nothing stays at the high watermark that it has stalled. Readmitting it would
// make the ISR look complete, and block the next writes again.
func (w *follower) replicates(highWatermark, end int64, now time.Duration) bool {
	return w.durable >= end || w.durable > highWatermark || (w.advancedAt != 0 && now-w.advancedAt <= advancedWithin)
}

// starvedSince returns since when no in-sync follower has replicated any of the records that they
// all lack, or 0. It takes two followers to show that the cause is the leader.
func (f *followers) starvedSince(end int64) (since time.Duration) {
	starved := 0
	for i := range f.list {
		if w := &f.list[i]; w.inSync && w.durable >= end {
			return 0
		} else if w.inSync {
			starved, since = starved+1, max(since, w.caughtUp, f.progressAt)
		}
	}
	if starved < 2 || f.full > 0 {
		return 0
	}
	return since
}

// Replication returns two times of a leader, each of which may be 0: since when writes have waited
// for followers that replicate nothing, and when a follower last made progress.
func (s *State) Replication() (starvedSince, progressAt time.Duration) {
	if s.leader && s.highWatermark < s.end {
		starvedSince = s.followers.starvedSince(s.end)
	}
	return starvedSince, s.followers.progressAt
}

// waits reports whether an in-sync follower's durable offset is below the log end offset while no
// ISR change is in flight.
func (f *followers) waits(end int64) bool {
	return !f.proposed && slices.ContainsFunc(f.list, func(w follower) bool { return w.inSync && w.durable < end })
}

// settle clears the pending ISR change after the controller has definitely rejected it.
func (f *followers) settle() {
	f.proposed = false
	for i := range f.list {
		f.list[i].joining = false
	}
}
