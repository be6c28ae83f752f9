package journal

import "time"

const (
	// streakMin is the number of consecutive commits in which a stream must seem to wait.
	streakMin = 8
	// An exemption lasts for exemptionMin intervals. If it is needed again at once, it lasts four times
	// as long as before, so the exemptions on a partition's replicas soon overlap.
	exemptionMin, exemptionMax = 16, 1024
	// wasteMax is the number of wasted commits that ends an exemption. Each commit may waste up to
	// wasteTolerated.
	wasteMax, wasteTolerated = 4, 1.0 / 8
	// pausePerCommit is the pause after such an end, in intervals for each early commit. Wrong
	// exemptions thus add about 3 % to the commits.
	pausePerCommit = 32
	// A stream whose rate has doubled gains a lead, counted in commits. It is faster from leadMin on.
	leadMin, leadMax = 2, 8
)

// backoff exempts a producer that waits for each acknowledgement from Pacer.WearInterval. Such a
// producer sends one request per commit, so the interval would only throttle it.
//
// A follower must come to the same conclusion as its leader, and does not see the producers. So
// backoff looks at streams of appends: one for each partition, and one for all partitions together.
//
//  1. A stream seems to wait if its appends arrive in one burst, and then sit out the interval.
//  2. After streakMin such commits, the stream is exempt: its appends start a commit as if there were
//     no interval. The other streams share these commits, so one exemption is enough.
//  3. A producer that batches while it waits looks the same, and so does a sensor whose period equals
//     the interval. They get no faster, and only spread their records over more commits. That waste
//     ends the exemption, and pauses the search. Commits of a single record still count during the
//     pause, because their records cannot be spread further.
type backoff struct {
	// waiting holds the streams of the next commit, and previous those of the latest one.
	waiting, previous map[Partition]burst
	exemption         exemption // the current one, or the latest
	pausedUntil       time.Duration
}

// allPartitions is the stream of all appends. No topic has an empty name.
var allPartitions Partition

// burst is what one stream adds to one commit.
type burst struct {
	first, last time.Duration // arrivals
	rank        int           // order of the first arrival among the streams
	records     int64
	// streak counts the commits up to this one in which the stream seemed to wait.
	streak        int
	streakRecords int64
}

type exemption struct {
	stream    Partition
	until     time.Duration
	intervals int     // its length
	baseline  float64 // the stream's records per commit before the exemption
	lead      float64
	waste     float64
	early     int // commits that skipped the interval since waste was 0
}

func (b *backoff) arrived(now time.Duration, from Partition, records int64) {
	if b.waiting == nil {
		b.waiting, b.previous = map[Partition]burst{}, map[Partition]burst{}
	}
	for _, stream := range [...]Partition{allPartitions, from} {
		s, ok := b.waiting[stream]
		if !ok {
			s.first, s.rank = now, len(b.waiting)
		}
		s.last, s.records = now, s.records+records
		b.waiting[stream] = s
	}
}

// exempt reports whether the next commit has an append of an exempt stream.
func (b *backoff) exempt() bool {
	s, ok := b.waiting[b.exemption.stream]
	return ok && s.first < b.exemption.until
}

// due returns when the next commit may start, given the start of the previous one.
func (b *backoff) due(previous, interval time.Duration) time.Duration {
	switch e, s := &b.exemption, b.waiting[b.exemption.stream]; {
	case !b.exempt():
		return previous + interval
	case e.lead < leadMin && float64(s.records) < e.baseline*(1-wasteTolerated):
		// Another replica may still hold the producers back. Splitting their burst would look like waste.
		return min(s.first+interval/8, previous+interval)
	}
	return 0
}

// began records a commit that starts now. The one before it has started at the time previous.
func (b *backoff) began(now, previous, interval time.Duration) {
	switch e := &b.exemption; {
	case now < e.until:
		if e.wasteful(b.waiting[e.stream].records, float64(now-previous)/float64(interval)) {
			b.pausedUntil = now + time.Duration(min(e.early*pausePerCommit, exemptionMax))*interval
			*e = exemption{}
		}
	case now >= b.pausedUntil || b.waiting[allPartitions].records == 1:
		b.search(now, previous, interval)
	}
	clear(b.previous)
	b.waiting, b.previous = b.previous, b.waiting
}

// search extends the streaks, and exempts the earliest stream whose streak is long enough.
func (b *backoff) search(now, previous, interval time.Duration) {
	var found burst
	next := exemption{intervals: exemptionMin}
	for stream, s := range b.waiting {
		if s.first >= previous+interval || s.last-s.first > interval/4 {
			continue
		}
		before := b.previous[stream]
		s.streak, s.streakRecords = before.streak+1, before.streakRecords+s.records
		b.waiting[stream] = s
		if s.streak >= streakMin && (found.streak == 0 || s.rank < found.rank) {
			found, next.stream = s, stream
		}
	}
	if found.streakRecords == 0 {
		return
	}
	if last := b.exemption; last.intervals > 0 && now < last.until+4*streakMin*interval {
		next.intervals = min(4*last.intervals, exemptionMax)
	}
	next.until, next.baseline = now+time.Duration(next.intervals)*interval, float64(found.streakRecords)/float64(found.streak)
	b.exemption = next
}

// wasteful records a commit with the given records of the stream, which follows the previous one by
// the given number of intervals. It reports whether the exemption should end.
func (e *exemption) wasteful(records int64, intervals float64) bool {
	filled := float64(records) / e.baseline
	e.lead = min(max(e.lead+filled-2*intervals, 0), leadMax)
	if e.waste += 1 - wasteTolerated - filled; e.waste <= 0 || e.lead >= leadMin {
		e.waste, e.early = 0, 0
	} else if intervals < 1 {
		e.early++
	}
	return e.waste >= wasteMax
}
