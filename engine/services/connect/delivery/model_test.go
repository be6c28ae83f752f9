package delivery

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/kafka/batch"
	"cairn/engine/servicekit/kafkaclient"
)

// model is one partition of Kafka, with the producer state of ProducerStateManager.
type model struct {
	log       []stored
	committed int // the number of batches below the high watermark
	// forgotten is the number of batches whose producers have expired, and restarted the number of
	// which only each producer's last is remembered.
	forgotten, restarted int
	producers            int64
	countMax             int32
	// delayed holds requests that are still on their way.
	delayed [][]byte
	// outages counts the breaks that were long enough for producers to expire.
	outages int
}

type stored struct {
	batch.Header
	records []modelRecord
}

type modelRecord struct {
	value     string
	timestamp int64
}

func (m *model) end(batches int) int64 {
	if batches == 0 {
		return 0
	}
	return m.log[batches-1].NextOffset()
}

// remembered returns a producer's last batches, newest first.
func (m *model) remembered(producer int64) (list []*stored) {
	for i := len(m.log) - 1; i >= m.forgotten && len(list) < 5 && producer >= 0; i-- {
		if m.log[i].ProducerID == producer && (len(list) == 0 || i >= m.restarted) {
			list = append(list, &m.log[i])
		}
	}
	return list
}

func (m *model) append(data []byte) kafkaclient.Ack {
	h, err := batch.Parse(data)
	if err = errors.Join(err, batch.VerifyCRC(data)); err != nil {
		panic(err)
	}
	b := stored{Header: h}
	if err := batch.Walk(&h, data[batch.HeaderSize:], func(r *batch.Record) error {
		b.records = append(b.records, modelRecord{string(r.Value), r.Timestamp(&h)})
		return nil
	}); err != nil {
		panic(err)
	}
	switch { // Kafka validates a batch before it looks for a duplicate
	case h.Count > m.countMax:
		return kafkaclient.Ack{Err: kerr.MessageTooLarge}
	case slices.ContainsFunc(b.records, func(r modelRecord) bool { return r.value[0] == '!' }):
		return kafkaclient.Ack{Err: kerr.InvalidRecord}
	}
	last := m.remembered(h.ProducerID)
	for _, old := range last {
		if old.BaseSequence == h.BaseSequence && old.Count == h.Count {
			return kafkaclient.Ack{Base: old.BaseOffset}
		}
	}
	if len(last) > 0 && h.BaseSequence != batch.AddSequence(last[0].LastSequence(), 1) {
		return kafkaclient.Ack{Err: kerr.OutOfOrderSequenceNumber}
	}
	b.BaseOffset = m.end(len(m.log))
	m.log = append(m.log, b)
	return kafkaclient.Ack{Base: b.BaseOffset}
}

// forget is a break that outlasts producer.id.expiration.ms. No connection survives it.
func (m *model) forget() {
	m.committed, m.forgotten, m.delayed = len(m.log), len(m.log), nil
	m.outages++
}

// failOver elects a replica that has only the committed batches.
func (m *model) failOver() {
	m.log, m.restarted = m.log[:m.committed], min(m.restarted, m.committed)
}

// connection is one owner's way to the model. Other events can happen at each of its steps.
type connection struct {
	*model
	random     *rand.Rand
	step       func()
	mayRead    bool
	idempotent bool
	faulty     *bool
	outagesAt  int // when the connection was opened
}

var errBroken = errors.New("the connection is broken")

func (c *connection) fails() bool {
	c.step()
	return c.outagesAt != c.outages || *c.faulty && c.random.IntN(8) == 0
}

func (c *connection) NewProducer(context.Context) (Producer, error) {
	switch {
	case c.fails():
		return Producer{}, errBroken
	case !c.idempotent:
		return Producer{-1, -1}, nil
	}
	c.producers++
	return Producer{ID: c.producers}, nil
}

func (c *connection) Query(_ context.Context, q Query, list []*Evidence) {
	e := list[0]
	switch {
	case c.fails():
		e.Err = errBroken
	case q == QueryEnd:
		e.End = c.end(c.committed)
	case q == QueryProducer && c.mayRead:
		if last := c.remembered(e.Plan.Producer.ID); len(last) > 0 {
			e.Known, e.LastSequence = true, last[0].LastSequence()
		}
	case q == QueryLog && c.mayRead:
		s := search{plan: e.Plan, next: e.Start()}
		for i := 0; i < c.committed && !s.found; i++ {
			s.observe(&c.log[i].Header)
		}
		e.Log = s.result(e.End)
	case q == QueryTimestamp:
		for _, b := range c.log[:c.committed] {
			if i := slices.IndexFunc(b.records, func(r modelRecord) bool { return r.timestamp >= e.Plan.MaxTimestamp }); i >= 0 {
				e.TimestampMatches = b.records[i].timestamp == e.Plan.MaxTimestamp
				return
			}
		}
	}
}

func (c *connection) Produce(_ context.Context, flights []*Flight) []kafkaclient.Ack {
	data := flights[0].Data
	if c.fails() {
		return []kafkaclient.Ack{{Err: kafkaclient.ErrNotSent}}
	}
	fault := c.random.IntN(10)
	if !*c.faulty {
		fault = -1
	}
	switch fault {
	case 0: // the request is lost
		return []kafkaclient.Ack{{Err: errBroken}}
	case 1: // the request arrives later, if at all
		if c.idempotent {
			c.delayed = append(c.delayed, slices.Clone(data))
		}
		return []kafkaclient.Ack{{Err: errBroken}}
	case 2: // the followers are slow
		if ack := c.append(data); ack.Err != nil || !c.idempotent {
			c.committed = len(c.log)
			return []kafkaclient.Ack{ack}
		}
		return []kafkaclient.Ack{{Err: kerr.RequestTimedOut}}
	}
	ack := c.append(data)
	c.committed = len(c.log)
	if c.fails() || fault == 3 { // the response is lost
		ack = kafkaclient.Ack{Err: errBroken}
	}
	return []kafkaclient.Ack{ack}
}
