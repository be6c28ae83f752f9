package stages

import (
	"fmt"
	"slices"
	"strings"

	"cairn/engine/api"
	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
)

// The results of Orders.State.
const (
	Current = "current" // the site has run all orders, and still matches its file
	Waiting = "waiting" // an order is on its way or under way
	Drifted = "drifted" // the site differs from its orders until the owner acts
)

// WholeFile is the part that stands for all tables except [fleet].
const WholeFile = "the site file"

// lockoutAdvice is for a silent site's unfinished rotation, which a restore may have lost, or which may
// repeat a lost one. Only the site keeps the password of a finished rotation.
const lockoutAdvice = "; if the site stays silent after a restore of the centre, the backup may lack its password: " +
	"restore a later backup, or run `cairn fleet add --renew` and link the site again"

// Orders has what is known about one site's orders, by kind.
type Orders struct {
	// Sent is the owner's record.
	Sent map[string]*Sent
	// Held is what the centre claims to hold for the site. It is nil if that is unknown.
	Held map[string]order.Header
	// Report may be nil.
	Report *api.FleetReport
	// Silent means that the site has stopped reporting. It changes only the advice of State.
	Silent bool
}

// Last returns the newest order of a kind, or nil. That of an earlier release's command may be only at
// the centre.
func (o Orders) Last(kind string) *Sent {
	sent := o.Sent[kind]
	h, held := o.Held[kind]
	if !held || (sent != nil && (sent.Serial > h.Serial || (sent.Serial == h.Serial && sent.ID == h.ID))) {
		return sent
	}
	return &Sent{Serial: h.Serial, ID: h.ID}
}

// Unfinished returns the newest order of a kind if the site has not seen it or still works on it.
func (o Orders) Unfinished(kind string) *Sent {
	last := o.Last(kind)
	if last == nil {
		return nil
	}
	state := last.StateIn(o.Report, kind).State
	replied := order.IsQuery(kind) && o.Report != nil && o.Report.OrderSerial != nil && last.Serial <= int64(*o.Report.OrderSerial)
	if (state == "" && !replied) || order.Active(state) {
		return last
	}
	return nil
}

// Lost reports whether the site has not seen an order, and the centre no longer holds it.
func (o Orders) Lost(kind string, s *Sent) bool {
	return o.Held != nil && o.Held[kind].Serial < s.Serial && s.StateIn(o.Report, kind).State == ""
}

// State compares a site with its orders, and explains any result but Current. The result is "" if
// the site accepts no orders, or if nothing is known against it and Held is nil.
func (o Orders) State() (status, reason string) {
	if o.Report == nil || o.Report.OrderSerial == nil {
		return "", ""
	}
	var lost, waiting []string
	for _, kind := range order.Kinds() {
		switch last := o.Unfinished(kind); {
		case last == nil || order.IsQuery(kind):
		case o.Lost(kind, last):
			lost = append(lost, last.Describe(kind))
		default:
			waiting = append(waiting, last.Describe(kind))
		}
	}
	var advice string
	if o.Silent && o.Unfinished(order.Rotate) != nil {
		advice = lockoutAdvice
	}
	if lost != nil {
		return Drifted, "the centre has lost " + strings.Join(lost, " and ") + "; repeat the command of each order" + advice
	}
	if waiting != nil {
		return Waiting, "it has yet to finish " + strings.Join(waiting, " and ") + advice
	}
	for _, state := range o.Report.Orders {
		restored := state.Kind == order.Apply && state.Cause == order.ErrOtherCluster.Error()
		switch {
		case restored:
			return Drifted, "it was restored or replaced after its last site file; push the file again"
		case order.Failed(state.State) && !order.Outdated(state) && !order.IsQuery(state.Kind):
			return Drifted, fmt.Sprintf("order %d (%s) was %s: %s", state.Serial, state.Kind, state.State, state.Cause)
		case state.State == order.Cancelled && strings.Contains(state.Cause, "changes remain"):
			return Drifted, fmt.Sprintf("order %d (%s) was cancelled, and %s", state.Serial, state.Kind, state.Cause)
		}
	}
	switch {
	case o.changedAtSite():
		return Drifted, "it was changed at the site; `cairn fleet diff` shows how, and `cairn fleet push` repairs it"
	case o.Held == nil:
		return "", ""
	}
	return Current, ""
}

func (o Orders) changedAtSite() bool {
	r := o.Report
	return slices.Contains(r.Notes, fleet.DriftCode) || slices.Contains(fleet.CodesOf(r), fleet.DriftCode) ||
		slices.ContainsFunc(r.Orders, func(state api.FleetOrder) bool { return state.Cause == order.Overwritten })
}

// Undone reports whether the last file of a kind must be sent again to take effect: a later order
// changes the same settings, or the site has kept the file and was changed since.
func (o Orders) Undone(kind string) bool {
	last := o.Last(kind)
	if last == nil || !order.HasTrial(kind) {
		return false
	}
	for _, other := range o.Sent {
		if other.Serial > last.Serial && slices.ContainsFunc(other.Parts, func(part string) bool { return slices.Contains(last.Parts, part) }) {
			return true
		}
	}
	return kind == order.Apply && last.StateIn(o.Report, kind).State == order.Kept && o.changedAtSite()
}

// PartsOf names what an order with a file changes: WholeFile, and each setting of [fleet].
func PartsOf(kind string, body *order.Body) (parts []string) {
	if !order.HasTrial(kind) || body.Site == nil {
		return nil
	}
	for _, t := range body.Site.Tables {
		if t.Kind != "fleet" {
			parts = append(parts, WholeFile)
			continue
		}
		for key := range t.Values {
			parts = append(parts, "[fleet] "+key)
		}
	}
	slices.Sort(parts)
	return slices.Compact(parts)
}

// Discarded returns the changes of an unfinished order that are lost if one with these parts replaces
// it. An earlier release has not recorded its parts.
func (s *Sent) Discarded(kind string, parts []string) []string {
	own := slices.Clone(s.Parts)
	if own == nil && kind == order.Apply {
		own = []string{WholeFile}
	}
	return slices.DeleteFunc(own, func(part string) bool { return slices.Contains(parts, part) })
}

// Describe names the order in a message.
func (s *Sent) Describe(kind string) string {
	return fmt.Sprintf("order %d (%s)", s.Serial, strings.TrimSpace(kind+" "+s.Label))
}
