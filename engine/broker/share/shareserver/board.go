package shareserver

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"cairn/engine/broker/group"
	"cairn/engine/broker/share/sharegroup"
	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	// A coordinator reviews its groups this soon after a loss, and at this interval while it has
	// reports or records wait. Otherwise each check is enough.
	reviewAfterLoss, reviewInterval = time.Second, 5 * time.Second
	// postingLife outlasts several checks, each of which repeats a posting that has reports.
	postingLife = 4 * checkPauseMax
	postTimeout = 2 * time.Second
	// These limits make a posting fit into one request.
	noticesMax, noticeGroupBytesMax = 64, 200
)

// board holds the losses and stalls that the coordinators report. Each coordinator sends its reports
// to the other brokers, so that every node's diagnosis has them without waiting for a request. A
// cluster without such reports sends nothing.
type board struct {
	s *Server

	// reviewing holds a token during a review. It orders the reviews and their postings, and protects
	// unsent. A review waits for other nodes, and waiting for a mutex would stop the simulation's clock.
	reviewing chan struct{}
	unsent    bool // a node has not confirmed the latest posting

	mu       sync.Mutex // protects the fields below; nothing blocks while it is held
	postings map[int32]posting
	timer    *time.Timer   // for the next review
	due      time.Duration // of the timer, or 0 once a review has begun, so that reviews cannot pile up
}

// posting holds all reports of one coordinator.
type posting struct {
	Node     int32    `json:"Node"`
	Notices  []notice `json:"Notices"`
	received time.Duration
}

type notice struct {
	Report
	// Shard is the group's partition of __consumer_offsets.
	Shard int32 `json:"Shard"`
}

// reports returns what the groups' current coordinators have reported.
func (b *board) reports() (all []Report) {
	now, snap := b.s.now(), b.s.deps.Catalog()
	offsets := live(snap.Topic(catalog.GroupOffsetsTopic))
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.postings, func(_ int32, p posting) bool { return offsets == nil || now-p.received > postingLife })
	for _, p := range b.postings {
		for _, n := range p.Notices {
			if shard := offsets.Partition(n.Shard); shard != nil && shard.Leader == p.Node && live(snap.Topic(n.Topic)) != nil {
				all = append(all, n.Report)
			}
		}
	}
	return all
}

// put replaces a node's posting, and returns the notices of the earlier one.
func (b *board) put(p posting) []notice {
	p.received = b.s.now()
	b.mu.Lock()
	defer b.mu.Unlock()
	earlier := b.postings[p.Node].Notices
	b.postings[p.Node] = p
	return earlier
}

// schedule arranges for a review within a delay. It does not block.
func (b *board) schedule(delay time.Duration) {
	now := b.s.now()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.s.ctx.Err() != nil || (b.due != 0 && b.due <= now+delay) {
		return
	}
	if b.timer != nil {
		b.timer.Stop()
	}
	b.due, b.timer = now+delay, time.AfterFunc(delay, func() { b.s.spawn(func() { b.review(nil) }) })
}

func (b *board) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.timer != nil {
		b.timer.Stop()
	}
}

// review renews this node's posting. The backlogs, by group, are nil except after a check.
func (b *board) review(backlogs map[string][]sharegroup.Backlog) {
	b.reviewing <- struct{}{}
	defer func() { <-b.reviewing }()
	b.mu.Lock()
	b.due = 0
	b.mu.Unlock()
	notices, watching, ok := b.collect(backlogs)
	if !ok { // the earlier posting stays
		b.schedule(reviewInterval)
		return
	}
	own, repeats := posting{Node: b.s.cfg.ID, Notices: notices}, backlogs != nil && len(notices) > 0
	if earlier := b.put(own); b.unsent || repeats || !slices.Equal(earlier, notices) {
		b.unsent = !b.post(own)
	}
	if watching || len(notices) > 0 {
		b.schedule(reviewInterval)
	}
}

// collect reviews the groups that this node coordinates. watching is set if records wait.
func (b *board) collect(backlogs map[string][]sharegroup.Backlog) (notices []notice, watching, ok bool) {
	s, now := b.s, b.s.deps.Clock.Now()
	older := func(at int64, age time.Duration) bool {
		return now.Known() && !now.Provisional() && now.UnixMilli()-at >= (age+now.Grace(age)).Milliseconds()
	}
	groups, ok := s.checker.listGroups()
	offsets := live(s.deps.Catalog().Topic(catalog.GroupOffsetsTopic))
	if !ok || offsets == nil {
		return nil, false, ok
	}
	var notes []notice // must not displace the others
	for _, g := range groups {
		a := s.submit(&sharegroup.Review{Target: group.To(g.Group), Backlogs: backlogs[g.Group], Older: older})()
		if a.Err != nil && a.Err != kerr.GroupIDNotFound {
			return nil, false, false
		}
		watching = watching || a.Watching
		for _, t := range a.Problems {
			n := notice{reportOf(g.Group, t), offsets.PartitionFor(g.Group)}
			if n.onlySkipped() {
				notes = append(notes, n)
			} else {
				notices = append(notices, n)
			}
		}
	}
	notices = append(notices, notes...)
	return slices.Clone(notices[:min(len(notices), noticesMax)]), watching, true
}

func reportOf(id string, t sharegroup.Problem) Report {
	r := Report{Group: id, Topic: t.Topic, Partition: -1}
	if len(id) > noticeGroupBytesMax {
		r.Group = strings.ToValidUTF8(id[:noticeGroupBytesMax], "")
	}
	r.addLosses(t.Losses)
	if t.Stalled > 0 {
		r.Stalled, r.StalledFor, r.Workers = t.Stalled, t.Timeout, t.Workers
	}
	return r
}

// post sends a posting to the other brokers, and reports whether all have confirmed it. Earlier
// releases take it for the check of an unknown topic.
func (b *board) post(p posting) bool {
	ctx, cancel := context.WithTimeout(b.s.ctx, postTimeout)
	defer cancel()
	snap := b.s.deps.Catalog()
	results, pending := make(chan error, snap.BrokerCount()), 0
	for broker := range snap.Brokers() {
		send := func() {
			_, err := b.s.relay.send(ctx, broker.ID, []relayed{{Check: true, Posting: &p}})
			results <- err
		}
		if broker.ID != p.Node && b.s.spawn(send) {
			pending++
		}
	}
	confirmed := true
	for range pending {
		err, ok := receive(ctx, results)
		confirmed = confirmed && ok && err == nil
	}
	return confirmed
}
