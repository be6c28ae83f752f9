// Package trim delays the response to DeleteRecords until the deletion is permanent. After the
// leader has raised its log start offset, every replica that follows it or could later be elected
// must durably do the same. Otherwise a new leader could bring the records back.
//
// A waiting request is only data and timers, not a goroutine. Requests to other brokers run on the
// goroutines of package peer.
package trim

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/broker/controller"
	"cairn/engine/broker/kafkaserver"
	"cairn/engine/broker/peer"
	"cairn/engine/broker/replica"
	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/seglog"
	"cairn/platform/clock"
)

const (
	// PartsMax limits the partitions in one request, so that it fits the peer protocol's message
	// size limit.
	PartsMax = 400
	// waitMax is the longest that a broker waits for its replicas' log start offsets to advance
	// before it responds. It is shorter than the response timeout of package peer.
	waitMax = 2 * time.Second
	// Again is the delay before a request is retried.
	Again = 100 * time.Millisecond
)

// Name is the request's name in the peer protocol.
const Name = "starts"

// Deps holds the dependencies of a Trim.
type Deps struct {
	Self    int32 // this broker's id
	Clock   clock.Clock
	Catalog func() *catalog.Snapshot
	// Recent calls the done callback once the local cluster metadata includes everything that was
	// committed before the call.
	Recent func(done func(error))
	// Lookup returns a local replica.
	Lookup func(topic string, partition int32) (*replica.Replica, error)
	// Registered reports whether this broker is registered in the cluster.
	Registered func() bool
	// Running is canceled when the broker stops.
	Running context.Context
	Peers   *peer.Peers
}

// Trim makes DeleteRecords wait for all replicas. On a leader, it waits until the other brokers
// have durably advanced their log start offsets. On a follower, it responds to the leaders' queries
// about that.
type Trim struct{ Deps }

// Request is a request that asks whether each partition's durable log start offset has reached the
// given offset.
type Request struct {
	Starts struct {
		Parts []Part `json:"Parts"`
		// WaitMs is how long the receiving broker may wait for the offsets to be reached, in
		// milliseconds.
		WaitMs int64 `json:"WaitMs"`
	} `json:"Starts"`
}

// Response lists the partitions whose log start offset has not reached the required offset, by
// their index in the request.
type Response struct {
	Late []int `json:"Late,omitempty"`
}

// Part is one partition in a request, with the required log start offset.
type Part struct {
	Topic     catalog.UUID `json:"Topic"`
	Partition int32        `json:"Partition"`
	Offset    int64        `json:"Offset"`
}

// await is a DeleteRecords request that this broker has applied and that waits for the followers.
type await struct {
	b     *Trim
	until time.Duration
	done  func(late []bool)

	mu        sync.Mutex // protects the fields below; nothing is called while it is held
	parts     []waiting
	lookups   []int // partitions whose replicas are to be looked up in the cluster metadata
	lookingUp bool  // a look-up is waiting for up-to-date cluster metadata
	open      int   // number of partitions that are not done
	over      bool
}

// waiting is one partition of a DeleteRecords request.
type waiting struct {
	name      string
	requested Part
	followed  map[int32]bool // brokers whose replica has applied the deletion
	left      int            // number of brokers whose response is outstanding
	done      bool
}

// Await waits until every other replica has durably advanced its log start offset. It implements
// kafkaserver.Deps.AwaitStarts.
//
// If a replica's broker is offline or its log directory has failed, Await waits for that replica
// only if it could later be elected leader, since that would bring the records back. (Kafka's
// DelayedDeleteRecords never waits for offline brokers.)
//
// Replicas and leaders may change in the meantime, and a new replica copies whatever its leader
// has. So after all responses have arrived, Await reads up-to-date cluster metadata again. A
// partition is finished only if every replica listed there has advanced.
//
// The done callback is called when all partitions are finished, when the wait time has elapsed,
// when ctx ends, or when the broker stops. Its argument marks the partitions that are not finished.
func (b *Trim) Await(ctx context.Context, starts []kafkaserver.LogStart, wait time.Duration, done func(late []bool)) {
	w := &await{b: b, until: b.Clock.Now().Mono + wait, parts: make([]waiting, len(starts))}
	snapshot := b.Catalog()
	for i, one := range starts {
		w.parts[i] = waiting{name: one.Topic, requested: Part{Partition: one.Partition, Offset: one.Offset}, followed: map[int32]bool{}, done: true}
		if t := snapshot.Topic(one.Topic); t != nil {
			if p := t.Partition(one.Partition); p != nil && len(p.Replicas) > 1 {
				w.parts[i].done = false
				w.lookups = append(w.lookups, i)
			}
		}
	}
	w.open = len(w.lookups)
	ctx, cancel := context.WithTimeout(ctx, wait)
	stopped := context.AfterFunc(b.Running, cancel)
	w.done = func(late []bool) {
		cancel()
		stopped()
		done(late)
	}
	context.AfterFunc(ctx, w.end) // may run immediately, so w must be fully initialized here
	if len(w.lookups) == 0 {
		w.end()
		return
	}
	w.lookUp()
}

// lookUp waits for up-to-date cluster metadata, and then queries the brokers whose replicas have
// not yet advanced their log start offsets.
func (w *await) lookUp() {
	w.mu.Lock()
	begin := !w.lookingUp && !w.over && len(w.lookups) > 0
	w.lookingUp = w.lookingUp || begin
	list := w.lookups
	if begin {
		w.lookups = nil
	}
	w.mu.Unlock()
	if begin {
		w.recent(list)
	}
}

func (w *await) recent(list []int) {
	w.b.Recent(func(err error) {
		switch {
		case w.ended():
		case err != nil:
			time.AfterFunc(Again, func() { w.recent(list) })
		default:
			w.b.Peers.Go(func() { w.queryAll(list) })
		}
	})
}

func (w *await) queryAll(list []int) {
	snapshot, brokers := w.b.Catalog(), map[int32][]int{}
	w.mu.Lock()
	w.lookingUp = false
	for _, i := range list {
		part := &w.parts[i]
		if t := snapshot.Topic(part.name); t != nil && t.Partition(part.requested.Partition) != nil { // otherwise the topic has been deleted
			part.requested.Topic = t.ID
			p := t.Partition(part.requested.Partition)
			for _, id := range p.Replicas {
				if id != w.b.Self && !part.followed[id] && followsOrLeads(snapshot, p, id) {
					brokers[id] = append(brokers[id], i)
					part.left++
				}
			}
		}
		if part.left == 0 {
			part.done = true
			w.open--
		}
	}
	last := w.open == 0
	w.mu.Unlock()
	if last {
		w.end()
		return
	}
	for _, id := range slices.Sorted(maps.Keys(brokers)) {
		w.query(id, brokers[id])
	}
	w.lookUp() // for partitions queued in the meantime
}

// query asks one broker about its partitions, PartsMax at a time, and retries until all their log
// start offsets have advanced.
func (w *await) query(broker int32, list []int) {
	snapshot := w.b.Catalog()
	var here, gone []int
	for _, i := range list {
		t := snapshot.TopicByID(w.parts[i].requested.Topic)
		var p *catalog.Partition
		if t != nil {
			p = t.Partition(w.parts[i].requested.Partition)
		}
		if !p.Holds(broker) || !followsOrLeads(snapshot, p, broker) {
			gone = append(gone, i)
		} else {
			here = append(here, i)
		}
	}
	w.resolve(broker, gone, false)
	if len(here) == 0 || w.ended() {
		return
	}
	now, later := here[:min(len(here), PartsMax)], here[min(len(here), PartsMax):]
	wait := min(max(w.until-w.b.Clock.Now().Mono, 0), waitMax)
	var q Request
	q.Starts.WaitMs = wait.Milliseconds()
	for _, i := range now {
		q.Starts.Parts = append(q.Starts.Parts, w.parts[i].requested)
	}
	peer.Request(w.b.Peers, broker, Name, q, func(r Response, err error) {
		var followed []int
		again := slices.Clone(later)
		for j, i := range now {
			if err != nil || slices.Contains(r.Late, j) {
				again = append(again, i)
			} else {
				followed = append(followed, i)
			}
		}
		w.resolve(broker, followed, true)
		switch {
		case len(again) == 0 || w.ended():
		case len(again) == len(later):
			w.query(broker, again)
		default:
			time.AfterFunc(Again, func() { w.query(broker, again) })
		}
	})
}

// followsOrLeads reports whether a broker's replica is online, or could be elected leader.
func followsOrLeads(s *catalog.Snapshot, p *catalog.Partition, broker int32) bool {
	return p.CountsOn(broker) || s.Broker(broker) != nil && s.ReplicaOnline(p, broker)
}

// resolve stops waiting for a broker on the listed partitions. The last argument is true if the
// broker has advanced their log start offsets, and false if its replicas no longer matter, for
// example because they were reassigned.
func (w *await) resolve(broker int32, list []int, followed bool) {
	w.mu.Lock()
	for _, i := range list {
		part := &w.parts[i]
		part.followed[broker] = followed
		if part.left--; part.left == 0 {
			w.lookups = append(w.lookups, i)
		}
	}
	w.mu.Unlock()
	w.lookUp()
}

func (w *await) ended() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.over
}

// end calls the done callback. Later calls do nothing.
func (w *await) end() {
	w.mu.Lock()
	again := w.over
	w.over = true
	late := make([]bool, len(w.parts))
	for i, part := range w.parts {
		late[i] = !part.done
	}
	w.mu.Unlock()
	if !again {
		w.done(late)
	}
}

// Followed serves another broker's request to confirm that this node's replicas have advanced their
// log start offsets after DeleteRecords. Until this broker has registered with the cluster, it
// confirms no partition, because its logs may not be open yet.
func (b *Trim) Followed(_ int32, q Request, done func(Response, error)) {
	if len(q.Starts.Parts) == 0 || len(q.Starts.Parts) > PartsMax {
		done(Response{}, &controller.Error{Kind: kerr.InvalidRequest})
		return
	}
	b.Peers.Go(func() {
		ctx, cancel := context.WithTimeout(b.Running, min(time.Duration(max(q.Starts.WaitMs, 0))*time.Millisecond, waitMax))
		defer cancel()
		done(Response{b.late(ctx, q.Starts.Parts)}, nil)
	})
}

// late waits until the local replicas have advanced their log start offsets or ctx ends. It returns
// the indexes of the partitions that have not advanced.
func (b *Trim) late(ctx context.Context, parts []Part) []int {
	followed := make(chan int, len(parts)) // each partition sends at most once
	late, waits := map[int]bool{}, 0
	for i, one := range parts {
		if !b.Registered() {
			late[i] = true
			continue
		}
		t := b.Catalog().TopicByID(one.Topic)
		if t == nil {
			continue // the topic has been deleted
		}
		r, err := b.Lookup(t.Name, one.Partition)
		switch {
		case err != nil, r.TopicID() != seglog.ID(one.Topic):
			// The replica is offline, not open yet, or closed, so do not confirm it. That holds
			// even if this node does not know the replica yet: the requesting broker's metadata
			// assigns the replica to this node. If the assignment changes, that broker notices
			// before it retries.
			late[i] = true
			continue
		}
		late[i] = true
		waits++
		r.AwaitStart(ctx, one.Offset, func(err error) {
			at := i
			if err != nil {
				at = -1
			}
			followed <- at
		})
	}
	for over := false; waits > 0 && !over; {
		select {
		case i := <-followed:
			waits--
			delete(late, i)
		case <-ctx.Done():
			over = true
		}
	}
	return slices.Sorted(maps.Keys(late))
}
