package stages

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"cairn/engine/api"
	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
	"cairn/engine/control/rollout"
)

// Sent is an order that a site was given, with the site's health at that time.
type Sent struct {
	Serial  int64  `json:"serial"`
	ID      string `json:"id"`
	Offline bool   `json:"offline,omitempty"`
	// Label names the order's file or version, and Parts has the result of PartsOf.
	Label string   `json:"label,omitempty"`
	Parts []string `json:"parts,omitempty"`
	// Problems has the results of ProblemsOf.
	Problems []string `json:"problems,omitempty"`
	// Omitted counts the problems that did not fit into the report.
	Omitted int `json:"omitted,omitempty"`
	// Caused has the problems with which this order, or one before it, has stopped a rollout.
	Caused   []string `json:"caused,omitempty"`
	Versions []string `json:"versions,omitempty"`
}

// Baseline returns a site's health for its next order. last may be nil. A problem that an order has
// caused stays new for as long as it lasts, or a repeat of that order would pass.
func Baseline(site *api.FleetSite, last *Sent) *Sent {
	s := &Sent{Offline: IsOffline(site)}
	for _, name := range ProblemsOf(site.Report) {
		if last != nil && slices.Contains(last.Caused, name) {
			s.Caused = append(s.Caused, name)
		} else {
			s.Problems = append(s.Problems, name)
		}
	}
	if r := site.Report; r != nil {
		s.Omitted, s.Versions = int(r.ProblemCount)-len(r.Problems), r.Versions
	}
	return s
}

// NewProblems returns those of a report that the baseline lacks.
func (s *Sent) NewProblems(r *api.FleetReport) []string {
	return slices.DeleteFunc(ProblemsOf(r), func(name string) bool { return slices.Contains(s.Problems, name) })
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
			return api.FleetOrder{State: order.Cancelled, Cause: fmt.Sprintf("another command has sent order %d", o.Serial)}
		case o.Kind == order.Unknown:
			unseen.Cause = o.Cause
		}
	}
	return unseen
}

// Tracker follows one site's reports during a rollout.
type Tracker struct {
	Kind string
	// Version, if not empty, is what the site must run once it has kept the order.
	Version string
	// Ignored has the codes of the problems that do not stop the rollout.
	Ignored []string
	// Sent is nil until the site has the order.
	Sent *Sent

	unwellSince api.Int64 // when the first of consecutive reports with a new problem arrived, or 0
}

// Observe returns where the site stands, and a description unless it has no order.
func (t *Tracker) Observe(site *api.FleetSite) (Progress, string) {
	switch {
	case t.Sent == nil && IsOffline(site):
		return Offline, ""
	case t.Sent == nil:
		return Online, ""
	}
	o := t.Sent.StateIn(site.Report, t.Kind)
	if o.State == "" {
		o.State = "sent"
	}
	text := strings.TrimSuffix(o.State+": "+o.Cause, ": ")
	// A site with one machine is silent while that reboots, or until it rolls back.
	rebooting := t.Kind == order.Update && o.State != order.Kept && site.AgeSeconds != nil && time.Duration(*site.AgeSeconds)*time.Second < rollout.BackMax
	switch {
	case order.Failed(o.State) || o.State == order.Cancelled:
		return Failed, text
	case t.Sent.Offline && IsOffline(site) && (o.State == "sent" || o.State == order.Received):
		return Deferred, "offline; it gets the order when it returns"
	case site.State == fleet.Unknown, site.State == fleet.Silent && rebooting:
		return Working, site.State + ": " + site.Reason
	case site.State != fleet.OK && site.State != fleet.Bad:
		return Failed, site.State + ": " + site.Reason
	case strings.HasPrefix(o.Cause, order.Unreadable): // sending the order may have created the topic
		return t.unwell(site, 2), text
	case o.State != order.Kept:
		t.unwellSince = 0
		return Working, text
	}
	if fault := t.fault(site.Report); fault != "" {
		return t.unwell(site, 1), "kept, but " + fault
	}
	t.unwellSince = 0
	if o.Cause == order.Unchanged || slices.Equal(t.Sent.Versions, []string{t.Version}) {
		return Unchanged, text
	}
	return Kept, text
}

func (t *Tracker) fault(r *api.FleetReport) string {
	for i, name := range ProblemsOf(r) {
		if p := r.Problems[i]; !slices.Contains(t.Sent.Problems, name) && !slices.Contains(t.Ignored, p.Code) {
			return fmt.Sprintf("has a new problem (%s): %s", p.Code, p.Text)
		}
	}
	switch count := int(r.ProblemCount); {
	case count > len(r.Problems) && count > len(t.Sent.Problems)+t.Sent.Omitted:
		return "has new problems that do not fit into its report"
	case !r.Quorum:
		return "has no quorum"
	case t.Version != "" && !slices.Equal(r.Versions, []string{t.Version}):
		return "runs version " + strings.Join(r.Versions, " and ")
	}
	return ""
}

// unwell lets a fault pass unless so many further regular reports have one too.
func (t *Tracker) unwell(site *api.FleetSite, reports int) Progress {
	if t.unwellSince == 0 {
		t.unwellSince = *site.ReceivedMs
	}
	if time.Duration(*site.ReceivedMs-t.unwellSince)*time.Millisecond >= max(time.Duration(reports)*fleet.IntervalOf(site.Report)*3/4, problemTimeMin) {
		return Failed
	}
	return Working
}

// problemTimeMin lets a site with a short interval finish an election.
const problemTimeMin = 10 * time.Second
