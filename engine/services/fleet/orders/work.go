package orders

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"cairn/engine/api"
	"cairn/engine/api/fleet/order"
	"cairn/engine/base/backoff"
	"cairn/engine/control/metastore"
	"cairn/engine/servicekit/offer"
	"cairn/engine/servicekit/service"
	"cairn/engine/services/fleet/trial"
)

const (
	pollInterval   = time.Second
	updateInterval = 10 * time.Second // an update takes minutes or days
	// retryMax is long, because each attempt may cost a login over a metered link.
	retryMax = 2 * time.Minute
)

// errBlocked means that an order waits for its turn.
var errBlocked = errors.New("the order waits for its turn")

// work serves one kind until it has no active order.
func (r *Runner) work(ctx context.Context, kind string) {
	pace := pacing{retry: pollInterval}
	for ctx.Err() == nil && r.continues(kind) {
		var err error
		if order.IsQuery(kind) {
			r.reply(ctx, kind)
		} else {
			r.env.WhileLeader(ctx, func(ctx context.Context) { err = r.advance(ctx, kind) })
		}
		failed := err != nil && !errors.Is(err, errBlocked)
		r.mu.Lock()
		r.stalled[kind] = failed
		r.mu.Unlock()
		if failed {
			r.setWait(kind, err.Error())
		}
		stored, _ := r.latest(kind)
		r.pause(ctx, kind, pace.delayAfter(stored.Serial, err))
	}
}

// pacing is the backoff of one order.
type pacing struct {
	serial int64
	retry  time.Duration
}

// delayAfter returns the delay after an attempt at an order. A blocked order keeps its backoff,
// because two failing orders that take turns would otherwise retry without a pause.
func (p *pacing) delayAfter(serial int64, err error) time.Duration {
	if err == nil || serial != p.serial {
		*p = pacing{serial, pollInterval}
	}
	if err == nil || errors.Is(err, errBlocked) {
		return pollInterval
	}
	p.retry = min(2*p.retry, retryMax)
	return p.retry
}

// pause waits for the duration, or until another order of the kind arrives.
func (r *Runner) pause(ctx context.Context, kind string, d time.Duration) {
	_, before := r.latest(kind)
	for ; d > 0 && backoff.Sleep(ctx, pollInterval); d -= pollInterval {
		if _, now := r.latest(kind); now != before {
			return
		}
	}
}

// advance stores a new order, and works on the stored one.
func (r *Runner) advance(ctx context.Context, kind string) error {
	select {
	case <-r.env.Ready:
	case <-ctx.Done():
	}
	if err := cmp.Or(ctx.Err(), metastore.New(r.env.Ensemble).Sync(ctx)); err != nil {
		return err
	}
	if err := r.accept(ctx, kind); err != nil {
		return err
	}
	last, _ := r.latest(kind)
	if !last.active() {
		return nil
	}
	next, err := r.run(ctx, kind, last)
	if trial.IsRefusal(err) {
		next.end(order.Refused, err.Error())
	} else if err != nil || next == last {
		return err
	}
	return r.save(ctx, kind, last, next, nil)
}

// accept stores a new order, unless the last one must first end its trial.
func (r *Runner) accept(ctx context.Context, kind string) error {
	last, a := r.latest(kind)
	if a == nil || a.Serial <= last.Serial || last.state() == order.Trial {
		return nil
	}
	if kind == order.Update && a.body == nil {
		if err := r.updates().CancelOrder(ctx); err != nil {
			return err
		}
	}
	next := a.record
	if rest, ok := strings.CutPrefix(last.Cause, replacedBy(a)+"; "); ok && next.Phase == order.Cancelled {
		next.Cause = rest // what the revert has left
	}
	return r.save(ctx, kind, last, next, map[string]any{bodySuffix: a.body})
}

func replacedBy(a *arrival) string { return fmt.Sprintf("order %d has replaced it", a.Serial) }

func (r *Runner) save(ctx context.Context, kind string, last, next record, attached map[string]any) error {
	if err := ctx.Err(); err != nil { // the step may have failed only because of that
		return err
	}
	if err := r.store.replace(ctx, kind, last, next, attached); err != nil {
		return fmt.Errorf("store the order: %w", err)
	}
	r.setWait(kind, "")
	if next.Serial != last.Serial || next.state() != last.state() {
		r.env.Observer.Log.Info("a fleet order has a new state", "kind", kind, "serial", next.Serial, "state", next.state(), "cause", next.Cause)
	}
	return nil
}

// run returns the record to store. A trial stores its own.
func (r *Runner) run(ctx context.Context, kind string, rec record) (record, error) {
	var body order.Body
	if err := r.store.load(kind+bodySuffix, &body); err != nil {
		return rec, err
	}
	accepts, err := r.acceptsOrders()
	defer r.endTurn(kind)
	switch blocker := r.takeTurn(kind, r.updates().Running()); {
	case err != nil:
	case !accepts || body.Cancels(kind):
		rec.end(order.Cancelled, "an admin at the site has turned orders off")
		err = r.updates().CancelOrder(ctx)
	case blocker != "":
		r.setWait(kind, blocker)
		err = errBlocked
	case order.HasTrial(kind):
		err = r.runTrial(ctx, kind, rec, &body)
	case kind == order.Update:
		return r.runUpdate(ctx, rec, &body)
	default:
		err = r.rotate(ctx, body.Link)
		rec.end(order.Kept, "")
	}
	return rec, err
}

func (r *Runner) acceptsOrders() (bool, error) {
	all, err := r.settings.All()
	return all[""][order.KeysSetting] != "", err
}

func (r *Runner) updates() service.Updates { return offer.Find[service.Updates](r.env.Offers) }

// takeTurn returns what an order must wait for. If that is "", the order has its turn until endTurn.
func (r *Runner) takeTurn(kind string, updating bool) (blocker string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	blocker = r.blocker(kind, updating)
	r.hasTurn[kind] = blocker == ""
	return blocker
}

func (r *Runner) endTurn(kind string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.hasTurn, kind)
}

// blocker requires r.mu. A reboot would disturb a trial, and a revert would undo a rotation, so a
// site file takes turns with the other kinds.
func (r *Runner) blocker(kind string, updating bool) string {
	own := r.stored[kind]
	switch {
	case own.state() == order.Trial, kind == order.Update && updating:
		return ""
	case order.HasTrial(kind) && updating:
		return "an update is in progress"
	}
	for _, other := range order.Kinds() {
		rec, a := r.stored[other], r.arrived[other]
		excludes := other != kind && (order.HasTrial(kind) || order.HasTrial(other)) && !order.IsQuery(other)
		begun := excludes && (rec.state() == order.Trial || r.hasTurn[other])
		switch {
		case kind == order.Link && r.stalled[other] && !begun: // it may need the new link
		case a != nil && !order.IsQuery(other) && a.Serial < own.Serial: // a rotation may retire its key
			return fmt.Sprintf("order %d (%s) comes first", a.Serial, other)
		case excludes && rec.active() && (rec.Serial < own.Serial || begun):
			return fmt.Sprintf("order %d (%s) comes first", rec.Serial, other)
		}
	}
	return ""
}

func (r *Runner) runUpdate(ctx context.Context, rec record, body *order.Body) (record, error) {
	u, err := r.updates().Order(ctx, rec.Serial, body)
	switch {
	case err != nil:
	case u.State == api.UpdateRunning:
		r.setWait(order.Update, cmp.Or(u.Text, "the update is starting"))
		r.pause(ctx, order.Update, updateInterval)
	case u.State == api.UpdateDone:
		rec.end(order.Kept, "")
	case u.State == api.UpdateRolledBack:
		rec.end(order.Reverted, u.Text)
	default:
		rec.end(order.Refused, u.Text)
	}
	return rec, err
}

// runTrial takes steps until the trial ends, or until it cannot begin.
func (r *Runner) runTrial(ctx context.Context, kind string, last record, body *order.Body) error {
	t := trial.Trial{Site: &site{Runner: r, body: body}, Period: time.Duration(body.TrialSeconds) * time.Second, State: last.State}
	if err := r.store.load(kind+baselineSuffix, &t.Baseline); err != nil {
		return err
	}
	for began := r.env.Clock.Now().Mono; last.active(); {
		if accepts, err := r.acceptsOrders(); !accepts {
			return err
		}
		if _, newer := r.latest(kind); newer != nil {
			t.Abandon(replacedBy(newer))
		}
		now := r.env.Clock.Now().Mono
		if t.Phase == last.Phase { // a revert is stored before it begins
			t.Step(ctx, now-began)
		}
		if t.Phase == trial.Checking {
			return fmt.Errorf("cannot check the file yet: %s", t.Cause)
		}
		next, attached := last, map[string]any{}
		next.State, began = t.State, now
		if last.Phase == trial.Checking {
			attached[baselineSuffix] = t.Baseline
		}
		if next.Phase == trial.Kept && kind == order.Apply {
			next.Applied = r.appliedDigest()
		}
		if err := r.save(ctx, kind, last, next, attached); err != nil {
			return err
		}
		if next.Phase == last.Phase {
			r.pause(ctx, kind, t.Interval())
		} else {
			began = r.env.Clock.Now().Mono
		}
		last = next
	}
	return nil
}
