package records

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/retry"
)

const (
	// idWait covers the election of a controller. idWaitShort replaces it after it has expired, so
	// that a node without a quorum does not delay every request.
	idWait      = 5 * time.Second
	idWaitShort = 100 * time.Millisecond
	// poolAgeMin is the age at which a full pool starts afresh. By then, brokers may evict the state
	// of the pool before it (cairn.retry.window.ms).
	poolAgeMin = 15 * time.Minute
)

// Producers lends idempotent producers (KIP-98) to the calls of Produce, so that a leader recognizes
// a retry. It is safe for concurrent use.
//
// A producer id for each call would flood the brokers with state. Instead, a call borrows one
// producer for each of its partitions, and all partitions share the same ids. So a partition has
// only as many producers as it has had concurrent calls.
type Producers struct {
	countMax int
	floor    func() int64

	mu         sync.Mutex // protects the fields below, and each partitionProducers
	ids        []int64
	lowestID   int64
	partitions map[partitionID]*partitionProducers
	count      int // of producers in all partitions
	began      time.Time
	timedOut   bool // the last request for an id has timed out
}

type partitionID struct {
	topic     [16]byte
	partition int32
}

type partitionProducers struct {
	idle    []*producer
	usedIDs int // the length of the prefix of Producers.ids that the partition has used
}

// producer is the state of one producer id in one partition. It has at most one batch in flight.
type producer struct {
	id       int64
	epoch    int16
	sequence int32 // of the next batch
	home     *partitionProducers
}

// NewProducers returns a pool of at most countMax producers. floor returns the lowest producer id
// that may still be used (catalog.Snapshot.ProducerIDFloor).
func NewProducers(countMax int, floor func() int64) *Producers {
	return &Producers{countMax: countMax, floor: floor}
}

// borrow gives each queue a producer, unless the pool is full or no id is available.
func (p *Producers) borrow(ctx context.Context, brokers kmsg.Requestor, topic [16]byte, queues []*queue) {
	for _, q := range queues {
		for {
			var needsID bool
			q.producer, needsID = p.take(partitionID{topic, q.partition})
			if !needsID {
				break
			}
			if p.addID(ctx, brokers) != nil {
				return // Produce reports what is wrong with the brokers or the caller's rights
			}
		}
	}
}

func (p *Producers) take(key partitionID) (_ *producer, needsID bool) {
	floor := p.floor()
	p.mu.Lock()
	defer p.mu.Unlock()
	restored := p.lowestID < floor // the restored logs may have other producers with these ids
	outgrown := p.count >= p.countMax && time.Since(p.began) >= poolAgeMin
	if p.partitions == nil || restored || outgrown {
		p.reset()
	}
	home := p.partitions[key]
	if home == nil {
		home = new(partitionProducers)
	}
	switch last := len(home.idle) - 1; {
	case last >= 0:
		idle := home.idle[last]
		home.idle = home.idle[:last]
		return idle, false
	case p.count >= p.countMax:
		return nil, false
	case home.usedIDs == len(p.ids):
		return nil, true
	}
	created := &producer{id: p.ids[home.usedIDs], home: home}
	home.usedIDs++
	p.partitions[key] = home
	p.count++
	return created, false
}

// reset forgets all ids, because an id is useless without its sequences. Borrowed producers return
// to partitions that the pool no longer has.
func (p *Producers) reset() {
	p.ids, p.lowestID = nil, math.MaxInt64
	p.partitions, p.count = map[partitionID]*partitionProducers{}, 0
	p.began = time.Now()
}

func (p *Producers) addID(ctx context.Context, brokers kmsg.Requestor) error {
	wait := idWait
	p.mu.Lock()
	if p.timedOut {
		wait = idWaitShort
	}
	p.mu.Unlock()
	limited, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	id, err := requestID(limited, brokers)
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil {
		p.timedOut = p.timedOut || (limited.Err() != nil && ctx.Err() == nil)
		return err
	}
	p.timedOut = false
	p.ids, p.lowestID = append(p.ids, id), min(p.lowestID, id)
	return nil
}

func requestID(ctx context.Context, brokers kmsg.Requestor) (id int64, err error) {
	err = retry.For(idWait)(ctx, func() error {
		resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, brokers)
		if err != nil {
			return err
		}
		id = resp.ProducerID
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	return id, err
}

// giveBack returns the producers of the queues to the pool.
func (p *Producers) giveBack(queues []*queue) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, q := range queues {
		if used := q.producer; used != nil && !used.exhausted() {
			used.home.idle = append(used.home.idle, used)
		}
	}
}

// options returns the options for the next batch. A nil producer has no id.
func (p *producer) options() batch.Options {
	o := batch.NewOptions()
	if p != nil {
		o.ProducerID, o.ProducerEpoch, o.BaseSequence = p.id, p.epoch, p.sequence
	}
	return o
}

// advance prepares for the batch after f. A failed batch may have used its sequence, or may still
// arrive. So the producer starts a new epoch, in which no batch can be taken for a retry of it.
func (p *producer) advance(f *flight) {
	switch {
	case p == nil:
	case f.err == nil:
		p.sequence = batch.AddSequence(p.sequence, int32(f.count))
	default:
		p.epoch, p.sequence = p.epoch+1, 0
	}
}

// epochsReserved exceeds the number of batches that can fail in one call of Produce.
const epochsReserved = 100

// exhausted reports whether the producer may have too few epochs left for another call.
func (p *producer) exhausted() bool { return p.epoch > math.MaxInt16-epochsReserved }
