package orders

import (
	"errors"
	"fmt"

	"cairn/engine/api"
	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
	"cairn/engine/control/doctor"
	"cairn/engine/servicekit/offer"
	"cairn/engine/servicekit/service"
)

const (
	// This site has refused or reverted the latest order of some kind, such as a site file or an
	// update. `cairn fleet cancel` or a new order ends the finding. Grade: bad.
	codeFailed doctor.Code = "fleet-order-failed"
	// This site cannot read its orders, or has ignored a record that is not a new, correctly signed
	// order for it. An outdated order, as after a restore, is only a note. Grade: note or bad.
	codeRejected doctor.Code = "fleet-order-rejected"
)

var errNoClusterID = errors.New("orders need a cluster that serves Kafka")

// Changed reports whether an order's state has changed since the last call of Describe.
func (r *Runner) Changed() bool { return r.changed.Load() }

// Describe returns the orders and their highest serial for a report.
func (r *Runner) Describe() ([]api.FleetOrder, int64) {
	r.changed.Store(false)
	list, highest := r.list()
	last, _ := r.latest(order.Apply)
	for i, o := range list {
		if o.Kind != order.Apply || int64(o.Serial) != last.Serial || o.State != order.Kept || last.Applied == "" {
			continue
		}
		if now := r.appliedDigest(); now != "" && now != last.Applied {
			list[i].Cause = order.Overwritten
		}
	}
	return list, highest
}

// appliedDigest identifies the site's file without its link, which other orders change. It returns ""
// without a quorum.
func (r *Runner) appliedDigest() string {
	digest, err := offer.Find[service.SiteDigest](r.env.Offers)(linkID)
	if err != nil {
		return ""
	}
	return digest
}

// list omits the queries that have succeeded, which would add to an idle site's traffic.
func (r *Runner) list() (list []api.FleetOrder, highest int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, kind := range order.Kinds() {
		rec := r.stored[kind]
		if a := r.arrived[kind]; a != nil {
			rec = a.record
			if !order.IsQuery(kind) { // not even a cancellation has taken effect
				rec.Phase = ""
			}
		}
		highest = max(highest, rec.Serial)
		o := api.FleetOrder{Kind: kind, Serial: api.Int64(rec.Serial), ID: rec.ID, State: rec.state(), Cause: rec.Cause}
		if wait := r.waits[kind]; wait != "" && o.State == order.Received {
			o.State, o.Cause = order.Waiting, wait
		}
		if rec.Serial != 0 && (!order.IsQuery(kind) || o.State == order.Refused) {
			list = append(list, o)
		}
	}
	for _, kind := range append(order.Kinds(), order.Unknown) {
		if o := r.rejected[kind]; o.State != "" {
			list = append(list, o)
		}
	}
	if r.pollFailures >= fleet.MissedMax {
		list = append(list, api.FleetOrder{Kind: order.Unknown, State: order.Rejected, Cause: order.Unreadable + ", for which it needs the right Read: " + r.pollError})
	}
	return list, highest
}

// Findings describes the orders that have failed. Only the node that reports knows the rejected ones.
func (r *Runner) Findings() (found []doctor.Finding) {
	if accepts, _ := r.acceptsOrders(); !accepts { // a lost quorum has findings of its own
		return nil
	}
	list, _ := r.list()
	for _, o := range list {
		f := doctor.Finding{Grade: doctor.Bad, Code: codeFailed, Subject: "order/" + o.Kind, Text: fmt.Sprintf("order %d (%s) was %s: %s", o.Serial, o.Kind, o.State, o.Cause)}
		if o.State == order.Rejected {
			f.Code, f.Subject = codeRejected, fmt.Sprintf("node/%d/order/%s", r.node, o.Kind)
		}
		if order.Outdated(o) {
			f.Grade = doctor.Note
		}
		if order.Failed(o.State) {
			found = append(found, f)
		}
	}
	return found
}
