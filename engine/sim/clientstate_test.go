package sim

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/broker/budget"
	"cairn/engine/kafka/batch"
	"cairn/engine/node"
)

// churn gives the nodes a budget for client state of a few kilobytes, and exceeds it with
// short-lived producers and single-use transactional ids. The other clients' rules hold unchanged,
// and these are added:
//
//   - A retry within the retry window is detected, on whichever node leads by then.
//   - A transactional id keeps its producer, however long it was idle.
//   - No account stays far above its ceiling.
//
// A nil churn does nothing.
type churn struct {
	w       *world
	budgets []*budget.Budget // of every process so far
	jobs    int              // short-lived producers that have started
	names   int              // transactional ids that have started
	idle    []idleID

	retries, returns int
}

// idleID is a transactional id that was initialized, and its producer.
type idleID struct {
	id       string
	producer int64
	epoch    int16
}

const (
	churnTopic  = "churn"
	churnWindow = time.Second
	// churnProducerBytes leaves the partitions of the other clients below their fair share of
	// replayed state, and the latest bursts in churnTopic too.
	churnProducerBytes = 24 << 10
	churnIDBytes       = 6 << 10
	// jobBurst is how many producers a job pipelines to fill the budget within a short run.
	jobBurst = 24
	// churnFirstID is above every producer id that a run gives out.
	churnFirstID = 1 << 40
)

// newChurn returns nil for three seeds out of four, and for runs that are about something else.
func newChurn(w *world) *churn {
	if w.kafka == nil || w.cfg.seed%4 != 3 || w.cfg.bug != nil || w.cfg.amid != nil || w.cfg.single || w.cfg.ordinary {
		return nil
	}
	w.kafka.topics = append(w.kafka.topics, churnTopic)
	return &churn{w: w}
}

func (c *churn) configure(cfg *node.Config, adjust *node.Adjust) {
	if c == nil {
		return
	}
	cfg.Limits.ClientState.ProducerBytesMax, cfg.Limits.ClientState.TransactionalIDBytesMax = churnProducerBytes, churnIDBytes
	cfg.Kafka.Settings["cairn.retry.window.ms"] = strconv.FormatInt(churnWindow.Milliseconds(), 10)
	adjust.Broker.Budget = func(b *budget.Budget) { c.budgets = append(c.budgets, b) }
}

func (c *churn) start() {
	if c == nil {
		return
	}
	for n := range 2 {
		jobs := newKafkaClient(c.w, fmt.Sprint("jobs ", n), 80+n)
		jobs.again(func() { c.job(jobs, partitionName{churnTopic, int32(n)}) })
		ids := &transactor{kafkaClient: newKafkaClient(c.w, fmt.Sprint("ids ", n), 90+n)}
		ids.again(func() { c.nextID(ids) })
	}
	c.watch(map[pin]bool{})
}

type pin struct {
	budget   *budget.Budget
	producer int64
}

// watch checks the accounts, and registers the long-lived producers as connected on every node.
// Those retry for as long as a fault lasts, which a window of one second would not cover.
func (c *churn) watch(pinned map[pin]bool) {
	producers := append(slices.Sorted(maps.Keys(c.w.kafka.ids)), c.w.kafka.events.producerIDs()...)
	for _, b := range c.budgets {
		for _, producer := range producers {
			if p := (pin{b, producer}); !pinned[p] {
				pinned[p] = true
				b.Connections.Open().Use(producer)
			}
		}
		for _, account := range b.Accounts() {
			if !account.Below(budget.Ceiling * 5 / 4) {
				c.w.failf("client state exceeds its budget: %+v", account.Usage(0))
			}
		}
	}
	c.w.sched.After(churnWindow/4, "churn", func() {
		if !c.w.over {
			c.watch(pinned)
		}
	})
}

func (c *churn) calm() bool { return c.w.kafka.admin.calm }

// job has a burst of new producers write one batch each. The last one retries its batch after it
// was acknowledged, as if the response had been lost.
func (c *churn) job(k *kafkaClient, p partitionName) {
	next := func() { k.again(func() { c.job(k, p) }) }
	if c.calm() {
		return
	}
	for range jobBurst - 1 {
		c.jobs++
		c.produce(k, p, c.jobs, func(int64, bool) {})
	}
	c.jobs++
	number, began := c.jobs, c.w.now()
	c.produce(k, p, number, func(first int64, ok bool) {
		if !ok {
			next()
			return
		}
		c.retry(k, p, number, first, began, next)
	})
}

func (c *churn) retry(k *kafkaClient, p partitionName, number int, first int64, began time.Duration, next func()) {
	k.again(func() {
		c.produce(k, p, number, func(offset int64, ok bool) {
			switch {
			case c.w.now()-began >= churnWindow:
			case !ok:
				c.retry(k, p, number, first, began, next)
				return
			case offset != first:
				c.w.failf("%v: job %d is written at offset %d and again at %d, within %v", p, number, first, offset, c.w.now()-began)
			default:
				c.retries++
			}
			next()
		})
	})
}

// produce sends a job's only batch once.
func (c *churn) produce(k *kafkaClient, p partitionName, number int, done func(offset int64, ok bool)) {
	nodeID, ok := k.leader(p)
	if !ok {
		done(0, false)
		return
	}
	builder := batch.NewBuilder(batch.Options{LeaderEpoch: -1, ProducerID: churnFirstID + int64(number)})
	builder.Append(c.w.clock.Now().UnixMilli(), nil, []byte("job"))
	records, err := builder.Build(nil)
	if err != nil {
		c.w.failf("%v", err)
		return
	}
	part := kmsg.ProduceRequestTopicPartition{Partition: p.partition, Records: records}
	req := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 1500, Topics: []kmsg.ProduceRequestTopic{{Topic: p.topic, Partitions: []kmsg.ProduceRequestTopicPartition{part}}}}
	k.request(nodeID, req, 9, func(resp kmsg.Response, err error) {
		if err == nil {
			r := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
			if e := kerr.TypedErrorForCode(r.ErrorCode); e == nil {
				done(r.BaseOffset, true)
				return
			} else if !e.Retriable {
				c.w.failf("%v: job %d is refused: %v", p, number, e)
			}
			k.refreshAfter(r.ErrorCode)
		} else {
			k.refresh()
		}
		done(0, false)
	})
}

// nextID initializes a new transactional id, or returns to the one that has been idle longest.
func (c *churn) nextID(x *transactor) {
	if c.calm() {
		return
	}
	if len(c.idle) > 20 && c.w.rand().IntN(3) == 0 {
		old := c.idle[0]
		c.idle = c.idle[1:]
		c.returnTo(x, old)
		return
	}
	c.names++
	id := fmt.Sprint("sink ", c.names)
	req := &kmsg.InitProducerIDRequest{TransactionalID: &id, TransactionTimeoutMillis: 60_000, ProducerID: -1, ProducerEpoch: -1}
	c.requestCoordinator(x, id, req, 4, func(resp kmsg.Response) {
		if r, ok := resp.(*kmsg.InitProducerIDResponse); ok && r.ErrorCode == 0 {
			c.idle = append(c.idle, idleID{id, r.ProducerID, r.ProducerEpoch})
		}
		c.nextID(x)
	})
}

// returnTo has the producer of an idle id abort an empty transaction, which only it may do.
func (c *churn) returnTo(x *transactor, old idleID) {
	req := &kmsg.EndTxnRequest{TransactionalID: old.id, ProducerID: old.producer, ProducerEpoch: old.epoch}
	c.requestCoordinator(x, old.id, req, 5, func(resp kmsg.Response) {
		if r, ok := resp.(*kmsg.EndTxnResponse); ok {
			if e := kerr.TypedErrorForCode(r.ErrorCode); e == nil {
				c.returns++
			} else if !passes(e) {
				c.w.failf("the producer of the idle transactional id %q is refused: %v", old.id, e)
			}
		}
		c.nextID(x)
	})
}

// requestCoordinator sends a request once. The response is nil if there was none.
func (c *churn) requestCoordinator(x *transactor, id string, req kmsg.Request, version int16, done func(kmsg.Response)) {
	x.at = 0
	x.find(1, id, &x.at, func() {
		if x.at == 0 {
			done(nil)
			return
		}
		x.request(x.at, req, version, func(resp kmsg.Response, _ error) { done(resp) })
	})
}

// count adds what the run has exercised to the totals.
func (c *churn) count(total map[string]int) {
	if c == nil {
		return
	}
	total["retries of short-lived producers"] += c.retries
	total["returns to idle transactional ids"] += c.returns
	for _, b := range c.budgets {
		for _, account := range []*budget.Account{b.Producers, b.TransactionalIDs} {
			u := account.Usage(0)
			total[u.Kind+" evicted"] += int(u.Evicted)
			total[u.Kind+" refused"] += int(u.Refused)
		}
	}
}
