package kafkaserver

import (
	"context"
	"sync"
	"testing"
	"time"

	"cairn/engine/broker/replica"
	"cairn/engine/broker/txn"
	"cairn/engine/kafka/batch"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ledger is a coordinator by the rules of package txn, whose log is durable at once.
type ledger struct {
	r *rig

	mu      sync.Mutex // protects what follows
	rules   *txn.Transactions
	waiting map[txn.Ticket]func(txn.Response)
	last    txn.Ticket
}

func newLedger(r *rig) *ledger {
	settings := txn.Settings{TimeoutMax: 15 * time.Minute, Expiration: time.Hour, Version: txn.BumpsEpoch, IDsMax: 100, PartitionsMax: 100}
	return &ledger{r: r, waiting: map[txn.Ticket]func(txn.Response){}, rules: txn.New(settings, func() (int64, bool) { return r.ids.Add(1) + 4000, true })}
}

func (l *ledger) now() txn.Time {
	now := l.r.deps.Clock.Now()
	return txn.Time{Mono: now.Mono, Wall: now.UnixMilli()}
}

func (l *ledger) Submit(_ context.Context, q txn.Request, done func(txn.Response)) {
	l.mu.Lock()
	l.last++
	l.waiting[l.last] = done
	txn.SetTicket(q, l.last)
	l.rules.Step(l.now(), q)
	l.mu.Unlock()
	l.settle()
}

func (l *ledger) Join(ctx context.Context, q *txn.Add, done func(txn.Response)) {
	l.Submit(ctx, q, done)
}

func (l *ledger) settle() {
	l.mu.Lock()
	for {
		_, number, ok := l.rules.Seal()
		if !ok {
			break
		}
		l.rules.Committed(l.now(), number)
	}
	var responses []func()
	for _, r := range l.rules.TakeReplies() {
		done := l.waiting[r.To]
		delete(l.waiting, r.To)
		responses = append(responses, func() { done(r.Response) })
	}
	markers := l.rules.TakeMarkers()
	l.mu.Unlock()
	for _, f := range responses {
		f()
	}
	for _, m := range markers {
		l.Mark(&m, 1, func([]error) {
			l.mu.Lock()
			l.rules.Marked(l.now(), &m, m.Partitions)
			l.mu.Unlock()
			l.settle()
		})
	}
}

func (l *ledger) List(_ context.Context, done func([]*txn.Described, *kerr.Error)) {
	var all []*txn.Described
	l.mu.Lock()
	l.rules.All(func(d *txn.Described) { all = append(all, d) })
	l.mu.Unlock()
	done(all, nil)
}

func (l *ledger) Mark(m *txn.Markers, epoch int32, done func([]error)) {
	errs := make([]error, len(m.Partitions))
	opts := batch.NewOptions()
	opts.ProducerID, opts.ProducerEpoch = m.Producer, m.Epoch
	end := batch.Marker{Type: batch.Abort, CoordinatorEpoch: epoch}
	if m.Commit {
		end.Type = batch.Commit
	}
	g := &gather{left: 1, done: func() { done(errs) }}
	for i, p := range m.Partitions {
		rep, err := l.r.Lookup(p.Topic, p.Partition)
		if err != nil {
			errs[i] = err
			continue
		}
		raw, _ := batch.BuildMarker(nil, opts, 1, end) // what it says is in range
		g.more()
		rep.Append(context.Background(), &replica.AppendRequest{
			Batch: raw, Acks: -1, ExpectedEpoch: replica.Any, Internal: true, Bumps: m.Version >= txn.BumpsEpoch,
			Done: func(a *replica.AppendRequest) { errs[i] = a.Err; g.one() },
		})
	}
	g.one()
}

// producer is a transactional one that speaks a version of Produce.
type producer struct {
	c       *client
	version int16
	id      int64
	epoch   int16
	next    int32
}

func (r *rig) transactional(version int16, id string) *producer {
	p := &producer{c: r.dial(), version: version}
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &id, 60_000
	resp := query(p.c, 5, req, kmsg.NewPtrInitProducerIDResponse())
	if resp.ErrorCode != 0 {
		r.t.Fatalf("%+v", resp)
	}
	p.id, p.epoch = resp.ProducerID, resp.ProducerEpoch
	return p
}

func (p *producer) produce(topicName, id string, value string) int16 {
	req := produceRequest(topicName, 0, -1, batchOf(func(o *batch.Options) {
		o.ProducerID, o.ProducerEpoch, o.BaseSequence, o.Transactional = p.id, p.epoch, p.next, true
	}, value))
	if req.TransactionID = &id; id == "" {
		req.TransactionID = nil
	}
	code := p.c.tryProduce(p.version, req).ErrorCode
	if code == 0 {
		p.next++
	}
	return code
}

func (p *producer) add(topicName, id string) int16 {
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch = id, p.id, p.epoch
	req.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topicName, Partitions: []int32{0}}}
	return query(p.c, 3, req, kmsg.NewPtrAddPartitionsToTxnResponse()).Topics[0].Partitions[0].ErrorCode
}

func (p *producer) end(version int16, id string, commit bool) int16 {
	req := kmsg.NewPtrEndTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = id, p.id, p.epoch, commit
	resp := query(p.c, version, req, kmsg.NewPtrEndTxnResponse())
	if version >= 5 && resp.ErrorCode == 0 {
		p.id, p.epoch, p.next = resp.ProducerID, resp.ProducerEpoch, 0
	}
	return resp.ErrorCode
}

// Clients of both protocols write in transactions, and get the codes that they know.
func TestProduceInTransactions(t *testing.T) {
	r := newRig(t)
	r.topic("t", 1)
	old := r.transactional(9, "old")
	for _, step := range []struct {
		what string
		got  int16
		want *kerr.Error
	}{
		{"a partition that was not added", old.produce("t", "old", "a"), kerr.InvalidTxnState},
		{"without the transactional id", old.produce("t", "", "a"), kerr.TransactionalIDAuthorizationFailed},
		{"an unknown topic is added", old.add("nowhere", "old"), kerr.UnknownTopicOrPartition},
		{"an internal topic is added", old.add("__consumer_offsets", "old"), kerr.TopicAuthorizationFailed},
		{"another's id", old.add("t", "other"), kerr.InvalidProducerIDMapping},
		{"the partition is added", old.add("t", "old"), nil},
		{"records", old.produce("t", "old", "a"), nil},
		{"more of them", old.produce("t", "old", "b"), nil},
		{"commit", old.end(4, "old", true), nil},
		{"commit again", old.end(4, "old", true), nil},
		{"abort of a commit", old.end(4, "old", false), kerr.InvalidTxnState},
	} {
		if step.got != groupCode(step.want) {
			t.Errorf("%s: %v, want %v", step.what, kerr.ErrorForCode(step.got), step.want)
		}
	}
	p := r.transactional(12, "new")
	for range 3 {
		for _, code := range []int16{p.produce("t", "new", "a"), p.produce("t", "new", "b"), p.end(5, "new", true), p.end(5, "new", false), p.produce("t", "new", "c"), p.end(5, "new", false)} {
			if code != 0 {
				t.Fatalf("%v", kerr.ErrorForCode(code))
			}
		}
	}
	fenced := *p
	r.transactional(12, "new")
	if code := fenced.produce("t", "new", "late"); code != kerr.InvalidProducerEpoch.Code {
		t.Errorf("a fenced producer: %v", kerr.ErrorForCode(code))
	}
	late := r.transactional(11, "late")
	if code := late.produce("t", "late", "a"); code != kerr.TransactionAbortable.Code {
		t.Errorf("version 11, a partition that was not added: %v", kerr.ErrorForCode(code))
	}
}

// Tools find transactions by their state and name, and end one that nobody else ends.
func TestToolsForTransactions(t *testing.T) {
	r := newRig(t)
	r.topic("t", 1)
	p := r.transactional(12, "a-1")
	r.transactional(12, "b-2")
	if code := p.produce("t", "a-1", "x"); code != 0 {
		t.Fatal(kerr.ErrorForCode(code))
	}
	list := func(edit func(*kmsg.ListTransactionsRequest)) (ids string, resp *kmsg.ListTransactionsResponse) {
		req := kmsg.NewPtrListTransactionsRequest()
		edit(req)
		resp = query(p.c, 2, req, kmsg.NewPtrListTransactionsResponse())
		for _, s := range resp.TransactionStates {
			ids += s.TransactionalID + " " + s.TransactionState + ";"
		}
		return ids, resp
	}
	text := func(s string) *string { return &s }
	for want, edit := range map[string]func(*kmsg.ListTransactionsRequest){
		"a-1 Ongoing;b-2 Empty;": func(*kmsg.ListTransactionsRequest) {},
		"a-1 Ongoing;":           func(q *kmsg.ListTransactionsRequest) { q.StateFilters = []string{"Ongoing", "Sideways"} },
		"b-2 Empty;":             func(q *kmsg.ListTransactionsRequest) { q.TransactionalIDPattern = text("b.*|c") },
		"":                       func(q *kmsg.ListTransactionsRequest) { q.TransactionalIDPattern = text("b") },
	} {
		if got, _ := list(edit); got != want {
			t.Errorf("listed %q, want %q", got, want)
		}
	}
	if _, resp := list(func(q *kmsg.ListTransactionsRequest) { q.StateFilters = []string{"Sideways"} }); len(resp.UnknownStateFilters) != 1 {
		t.Errorf("%+v", resp)
	}
	if _, resp := list(func(q *kmsg.ListTransactionsRequest) { q.TransactionalIDPattern = text("(") }); resp.ErrorCode != kerr.InvalidRegularExpression.Code {
		t.Errorf("%+v", resp)
	}
	describe := kmsg.NewPtrDescribeTransactionsRequest()
	describe.TransactionalIDs = []string{"a-1", "nobody"}
	states := query(p.c, 0, describe, kmsg.NewPtrDescribeTransactionsResponse()).TransactionStates
	if a := states[0]; a.State != "Ongoing" || a.ProducerID != p.id || a.TimeoutMillis != 60_000 || len(a.Topics) != 1 || a.Topics[0].Partitions[0] != 0 ||
		states[1].ErrorCode != kerr.TransactionalIDNotFound.Code || states[1].TransactionalID != "nobody" {
		t.Errorf("%+v", states)
	}

	stable := func() int64 { return r.replica("t", 0).View().LastStable }
	if stable() != 0 {
		t.Fatalf("the transaction is open, and the last stable offset is %d", stable())
	}
	abort := kmsg.NewPtrWriteTxnMarkersRequest()
	abort.Markers = []kmsg.WriteTxnMarkersRequestMarker{{ProducerID: p.id, ProducerEpoch: p.epoch, Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{
		{Topic: "t", Partitions: []int32{0, 7}}, {Topic: "nowhere", Partitions: []int32{0}},
	}}}
	m := query(p.c, 2, abort, kmsg.NewPtrWriteTxnMarkersResponse()).Markers[0]
	if got := m.Topics; m.ProducerID != p.id || got[0].Partitions[0].ErrorCode != 0 || got[0].Partitions[1].ErrorCode != 3 || got[1].Partitions[0].ErrorCode != 3 {
		t.Errorf("%+v", m)
	}
	r.wait("the end of the transaction", func() bool { return stable() == 2 })
}
