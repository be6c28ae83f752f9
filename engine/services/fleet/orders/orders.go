// Package orders runs the orders of a fleet's owner at a site.
//
//  1. After each report, the reporter calls Poll, which verifies new records and keeps them in memory.
//  2. For a query, that node replies (replies.go). A diagnosis needs neither a quorum nor a disk.
//  3. For the other kinds, the ensemble's leader stores the order (store.go), and then works on it in
//     steps that any later leader can continue (work.go). A stored serial is never run again.
//  4. Each report has the orders' states (status.go).
//
// A Runner has goroutines only while it has an order to work on.
package orders

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"

	"cairn/engine/api"
	"cairn/engine/api/fleet/order"
	"cairn/engine/base/limits"
	"cairn/engine/ensemble"
	"cairn/engine/kafka/catalog"
	"cairn/engine/servicekit/service"
	"cairn/engine/servicekit/settings"
	"cairn/engine/servicekit/table"
	"cairn/engine/services/fleet/centreclient"
)

// Link is the site's connection to its centre.
type Link interface {
	service.Centre
	// Test logs in, reports and fetches on a new connection with other settings.
	Test(ctx context.Context, values map[string]string) error
	Reply(context.Context, []order.Part) error
}

// Runner is one node's part in running orders. It is safe for concurrent use.
type Runner struct {
	node          int32
	modelBytesMax int64
	env           *service.Env
	link          Link
	settings      *table.Settings // of the link
	store         store
	clusterID     atomic.Pointer[string]
	unsubscribe   func()
	running       sync.WaitGroup
	changed       atomic.Bool // the last report is out of date

	// mu protects the fields below, which are by kind. Nothing blocks while it is held, because follow
	// takes it under the ensemble's lock.
	mu           sync.Mutex
	stored       map[string]record
	arrived      map[string]*arrival // verified, and newer than what is stored
	rejected     map[string]api.FleetOrder
	waits        map[string]string // why the order makes no progress
	working      map[string]bool   // a goroutine serves this kind
	stalled      map[string]bool   // the last attempt has failed
	hasTurn      map[string]bool   // an attempt is running, and no other order has blocked it
	pollFailures int
	pollError    string
}

// arrival is a genuine order that is not stored yet.
type arrival struct {
	record
	body *order.Body // nil if the record's state is final
}

// Open follows the stored orders.
func Open(cfg service.Config, env *service.Env, settings *table.Settings, link Link) (_ *Runner, err error) {
	r := &Runner{
		node: cfg.NodeID, modelBytesMax: max(limits.ModelBytesMax, int64(cfg.Limits.Memory/8)), env: env, link: link, settings: settings, store: newStore(env),
		arrived: map[string]*arrival{}, rejected: map[string]api.FleetOrder{}, waits: map[string]string{},
		working: map[string]bool{}, stalled: map[string]bool{}, hasTurn: map[string]bool{},
	}
	if _, err := env.Ensemble.Subscribe(catalog.ClusterIDPath, r.followClusterID); err != nil {
		return nil, err
	}
	r.unsubscribe, err = r.store.Follow(r.follow)
	return r, err
}

// Close waits for the goroutines, which end with the host. Poll must not be called afterwards.
func (r *Runner) Close() {
	r.unsubscribe()
	r.running.Wait()
}

// followClusterID reads the tree, because a broker that starts without a quorum has no metadata.
func (r *Runner) followClusterID(b ensemble.Batch) {
	data, _, _ := b.Tree.Peek(catalog.ClusterIDPath)
	stored, _ := table.DecodeJSON[struct {
		ID string `json:"id"`
	}]("", data) // a new cluster has none yet
	r.clusterID.Store(&stored.ID)
}

// ClusterID returns the ID that orders must name, or "".
func (r *Runner) ClusterID() string { return *r.clusterID.Load() }

func (r *Runner) follow(rows table.Rows) {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := recordsIn(rows)
	if !maps.EqualFunc(r.stored, next, func(a, b record) bool { return a.Serial == b.Serial && a.state() == b.state() }) {
		r.changed.Store(true)
	}
	r.stored = next
	maps.DeleteFunc(r.arrived, func(kind string, a *arrival) bool { return a.Serial <= next[kind].Serial })
	r.startWork()
}

// Poll checks for new orders, if the link's settings accept any.
func (r *Runner) Poll(ctx context.Context, link settings.Config, client *centreclient.Client) {
	receiver := order.Receiver{Site: link.String("site"), ClusterID: r.ClusterID(), Keys: link.List(order.KeysSetting), Identity: link.String(order.IdentitySetting)}
	if len(receiver.Keys) == 0 {
		return
	}
	deliveries, err := map[string]centreclient.Delivery(nil), errNoClusterID
	if receiver.ClusterID != "" {
		deliveries, err = client.Orders(ctx)
		receiver.CentreID = client.ClusterID()
	}
	for kind, d := range deliveries {
		r.receive(&receiver, kind, d)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		r.pollFailures = 0
	} else {
		r.pollFailures, r.pollError = r.pollFailures+1, err.Error()
	}
	r.startWork()
}

// Forget drops what Poll has found, when this node stops reporting or the link's keys may have changed.
// The next reporter reads the topic again.
func (r *Runner) Forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.arrived, func(kind string, _ *arrival) bool { return !order.IsQuery(kind) })
	clear(r.rejected)
	r.pollFailures = 0
}

func (r *Runner) receive(receiver *order.Receiver, kind string, d centreclient.Delivery) {
	last, newer := r.latest(kind)
	if newer != nil {
		last = newer.record
	}
	a, rejection := admit(receiver, kind, d, last)
	r.mu.Lock()
	defer r.mu.Unlock()
	if a != nil {
		r.arrived[kind] = a
		delete(r.waits, kind)
	}
	if rejection != r.rejected[kind] {
		r.rejected[kind] = rejection
		r.changed.Store(true)
	}
}

// admit returns a new order, or else a rejection. It returns neither for the current order, and for
// one from the centre's backup, which the owner sees as lost and can send again with the same serial.
func admit(receiver *order.Receiver, kind string, d centreclient.Delivery, last record) (*arrival, api.FleetOrder) {
	digest := order.Sum(d.Sealed)
	if d.Err == nil && (d.Sealed == nil || digest == last.Digest) { // its key may have been retired since
		return nil, api.FleetOrder{}
	}
	h, err := receiver.Verify(kind, d.Sealed)
	plausible := err == nil || err == order.ErrKey // a past order may have a retired key
	switch {
	case d.Err != nil:
		err = d.Err
	case h.Serial == last.Serial && h.ID == last.ID && plausible: // the owner has sent it twice
		return nil, api.FleetOrder{}
	case plausible && h.ClusterID != receiver.ClusterID:
		err = order.ErrOtherCluster
	case plausible && h.Serial <= last.Serial:
		err = order.ErrReplayed
	}
	if err != nil {
		return nil, api.FleetOrder{Kind: kind, Serial: api.Int64(h.Serial), ID: h.ID, State: order.Rejected, Cause: err.Error()}
	}
	a := &arrival{record: record{Serial: h.Serial, ID: h.ID, Digest: digest}}
	switch body, err := receiver.Open(d.Sealed); {
	case err == nil && body.Cancels(kind):
		a.end(order.Cancelled, "")
	case h.Restored(receiver.CentreID):
		return nil, api.FleetOrder{}
	case err != nil:
		a.end(order.Refused, err.Error())
	default:
		a.body = body
	}
	return a, api.FleetOrder{}
}

// latest returns the stored order of a kind, and a newer one or nil.
func (r *Runner) latest(kind string) (record, *arrival) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stored[kind], r.arrived[kind]
}

func (r *Runner) setWait(kind, cause string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if (cause == "") != (r.waits[kind] == "") {
		r.changed.Store(true)
	}
	r.waits[kind] = cause
}

// hasWork needs the mutex.
func (r *Runner) hasWork(kind string) bool {
	a := r.arrived[kind]
	if order.IsQuery(kind) {
		return a != nil && a.body != nil
	}
	return a != nil || r.stored[kind].active()
}

// startWork gives each kind with work a goroutine. It needs the mutex.
func (r *Runner) startWork() {
	for _, kind := range order.Kinds() {
		if r.hasWork(kind) && !r.working[kind] {
			r.working[kind] = true
			r.running.Go(func() { r.work(r.env.Host.Context(), kind) })
		}
	}
}

// continues reports whether a kind's goroutine has more work. If not, the goroutine must end.
func (r *Runner) continues(kind string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.working[kind] = r.hasWork(kind)
	return r.working[kind]
}
