package stages

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"cairn/engine/api"
	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
	"cairn/engine/rollout"
)

// Sent is an order that a site was given, with the site's health at that time.
type Sent struct {
	Serial  int64  `json:"serial"`
	ID      string `json:"id"`
	Offline bool   `json:"offline,omitempty"`
	// Problems has the results of ProblemsOf.
	Problems []string `json:"problems,omitempty"`
}

// ProblemsOf names the problems of a report, which may be nil.
func ProblemsOf(r *api.FleetReport) (names []string) {
	if r == nil {
		return nil
	}
	for _, p := range r.Problems {
		names = append(names, p.Code+" "+p.Subject)
	}
	return names
}

// IsOffline reports whether a site cannot work on an order now.
func IsOffline(site *api.FleetSite) bool {
	return (site.State != fleet.OK && site.State != fleet.Bad) || !site.Report.Quorum
}

// StateIn returns what a report, which may be nil, says about the order. The state is "" if the site
// has not seen it.
func (s *Sent) StateIn(r *api.FleetReport, kind string) api.FleetOrder {
	if r == nil {
		return api.FleetOrder{}
	}
	var unseen api.FleetOrder
	for _, o := range r.Orders {
		switch {
		case o.Kind == kind && int64(o.Serial) == s.Serial && o.ID == s.ID:
			return o
		case o.Kind == kind && int64(o.Serial) >= s.Serial && o.State != order.Rejected:
			return api.FleetOrder{State: order.Cancelled, Cause: fmt.Sprintf("order %d has replaced it", o.Serial)}
		case o.Kind == order.Unknown:
			unseen.Cause = o.Cause
		}
	}
	return unseen
}

// Judge follows one site's reports during a rollout.
type Judge struct {
	Kind string
	// Version, if not empty, is what the site must run once it has kept the order.
	Version string
	// Sent is nil until the site has the order.
	Sent *Sent

	unwellSince api.Int64 // when the first of consecutive reports with a new problem arrived, or 0
}

// Observe returns where the site stands, and a description unless it has no order.
func (j *Judge) Observe(site *api.FleetSite) (Progress, string) {
	switch {
	case j.Sent == nil && IsOffline(site):
		return Offline, ""
	case j.Sent == nil:
		return Online, ""
	}
	o := j.Sent.StateIn(site.Report, j.Kind)
	if o.State == "" {
		o.State = "sent"
	}
	text := strings.TrimSuffix(o.State+": "+o.Cause, ": ")
	// A site with one machine is silent while that reboots, or until it rolls back.
	rebooting := j.Kind == order.Update && o.State != order.Kept && site.AgeSeconds != nil && time.Duration(*site.AgeSeconds)*time.Second < rollout.BackMax
	switch {
	case order.Failed(o.State) || o.State == order.Cancelled:
		return Failed, text
	case j.Sent.Offline && IsOffline(site):
		return Deferred, "offline; it gets the order when it returns"
	case site.State == fleet.Unknown, site.State == fleet.Silent && rebooting:
		return Working, site.State + ": " + site.Reason
	case site.State != fleet.OK && site.State != fleet.Bad:
		return Failed, site.State + ": " + site.Reason
	case o.State != order.Kept:
		return Working, text
	}
	return j.observeKept(site)
}

// observeKept lets a new problem pass unless the next regular report still has one.
func (j *Judge) observeKept(site *api.FleetSite) (Progress, string) {
	r, text := site.Report, ""
	switch i := slices.IndexFunc(ProblemsOf(r), func(name string) bool { return !slices.Contains(j.Sent.Problems, name) }); {
	case i >= 0:
		text = "kept, but has a new problem: " + r.Problems[i].Text
	case !r.Quorum:
		text = "kept, but has no quorum"
	case j.Version != "" && !slices.Equal(r.Versions, []string{j.Version}):
		text = "kept, but runs version " + strings.Join(r.Versions, " and ")
	default:
		j.unwellSince = 0
		return Kept, order.Kept
	}
	if j.unwellSince == 0 {
		j.unwellSince = *site.ReceivedMs
	}
	if time.Duration(*site.ReceivedMs-j.unwellSince)*time.Millisecond >= max(fleet.IntervalOf(r)*3/4, problemTimeMin) {
		return Failed, text
	}
	return Working, text
}

// problemTimeMin lets a site with a short interval finish an election.
const problemTimeMin = 10 * time.Second
