package dispatch

import (
	"context"
	"time"
)

// postponedRecord fails while no other record waits for its route. A route that is down looks the
// same, so the record is not blamed, and the other routes do not wait for it.
type postponedRecord struct {
	route      string
	routeWorks bool // it has accepted a record since
}

func (d *Dispatcher) postpone(t *trial, x Item, r Result) bool {
	if !d.setAside(x.Batch, x.Record, max(probeAfter, restAfter(t.took)), r.Err) {
		return false
	}
	delete(d.suspects, idOf(x))
	d.postponed[idOf(x)] = &postponedRecord{route: d.link.Route(x.Batch)}
	return true
}

// postponeAgain handles the failure of a postponed record. If there is new evidence, it returns
// false, and the trial continues.
func (d *Dispatcher) postponeAgain(ctx context.Context, t *trial, items []Item, r Result) bool {
	p := d.postponed[idOf(items[0])]
	if p == nil {
		return false
	}
	delete(d.postponed, idOf(items[0]))
	t.partAccepted, t.began = p.routeWorks, time.Now().Add(-probeAfter)
	same, _ := d.waiting(ctx, t, items, p.route)
	return len(same) == 0 && !p.routeWorks && d.postpone(t, items[0], r)
}
