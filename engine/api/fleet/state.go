package fleet

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"cairn/engine/api"
)

// The values of api.FleetSite.State.
const (
	Silent    = "silent"     // MissedMax reports are missing
	Duplicate = "duplicate"  // two clusters report under the site's name
	Invalid   = "invalid"    // the last record is not a report
	Bad       = "bad"        // the site reports problems
	Unknown   = "unknown"    // the centre cannot tell
	NeverSeen = "never-seen" // the site has not reported since it was added
	OK        = "ok"
)

// States returns all states, the most urgent first.
func States() []string { return []string{Silent, Duplicate, Invalid, Bad, Unknown, NeverSeen, OK} }

// noticeDelayMax is how long a centre may accept reports before it notices that an outage has ended.
const noticeDelayMax = 2 * time.Minute

// Outage is the last time during which the centre accepted no reports. Began is zero if it is unknown,
// as after a restart. The zero value means no outage.
type Outage struct{ Began, Ended time.Time }

// Evaluate returns the state of each site. After an outage of the centre, a site has MissedMax
// intervals to report again, unless it was silent before.
func Evaluate(histories []History, now time.Time, outage Outage) []api.FleetSite {
	for _, h := range histories { // each report proves that the centre still worked
		for _, e := range h.Entries {
			if e.Received.After(outage.Began) && e.Received.Before(outage.Ended.Add(-noticeDelayMax)) {
				outage.Began = e.Received
			}
		}
	}
	sites := make([]api.FleetSite, len(histories))
	for i := range histories {
		sites[i] = histories[i].evaluate(now, outage)
	}
	return sites
}

// Unresolved returns the site as its last valid report has shown it, if that report had problems.
// They stay open while a state such as Silent hides them, until a report shows that they have
// ended.
func (h *History) Unresolved(now time.Time) (_ api.FleetSite, ok bool) {
	for i := h.shown(now); i >= 0; i-- {
		if r := h.Entries[i].Report; r != nil {
			site := api.FleetSite{Name: h.Site, State: Bad, Reason: "as of its last valid report, " + describeProblems(r), Repeated: h.wasBad(i), Report: r}
			return site, r.ProblemCount > 0 || !r.Quorum
		}
	}
	return api.FleetSite{}, false
}

func (h *History) evaluate(now time.Time, outage Outage) api.FleetSite {
	site := api.FleetSite{Name: h.Site}
	last, shown := Entry{}, h.shown(now)
	if shown >= 0 {
		last, site.Report = h.Entries[len(h.Entries)-1], h.Entries[shown].Report
	}
	age, timeout := now.Sub(last.Received), MissedMax*IntervalOf(site.Report)
	if !last.Received.IsZero() {
		site.ReceivedMs, site.AgeSeconds = new(api.Int64(last.Received.UnixMilli())), new(api.Int64(max(age, 0)/time.Second))
	}
	switch {
	case h.Err != nil:
		site.State, site.Reason = Unknown, "its topic cannot be read: "+h.Err.Error()
	case shown < 0 && h.Next == 0:
		site.State, site.Reason = NeverSeen, "it has not reported yet"
	case shown < 0:
		site.State, site.Reason = Silent, "its reports were deleted, and none has arrived since"
	case last.Err != nil:
		site.State, site.Reason = Invalid, "its last report is invalid: "+last.Err.Error()
	case age < -max(timeout, time.Minute):
		site.State, site.Reason = Unknown, "its last report is dated in the future; check the clocks of the centre and of this machine"
	case age > timeout && now.Sub(outage.Ended) <= timeout && outage.Began.Sub(last.Received) <= timeout:
		site.State, site.Reason = Unknown, "the centre was unavailable, and waits for the site to reconnect"
	case age > timeout && age <= time.Duration(site.Report.SilenceSeconds)*time.Second:
		site.State, site.Tolerated = Silent, true
		site.Reason = "its silence is tolerated until " + last.Received.Add(time.Duration(site.Report.SilenceSeconds)*time.Second).UTC().Format(time.RFC3339)
	case age > timeout:
		site.State, site.Reason = Silent, "it has not reported since "+last.Received.UTC().Format(time.RFC3339)
	case h.alternates(now.Add(-timeout)):
		site.State, site.Reason = Duplicate, "two clusters report under its name"
	case site.Report.ProblemCount > 0 || !site.Report.Quorum:
		site.State, site.Reason, site.Repeated = Bad, describeProblems(site.Report), h.wasBad(shown)
	default:
		site.State = OK
	}
	return site
}

// shown returns the index of the entry that describes the site, or -1. A node that is cut off from
// the others reports too, but the majority knows more for as long as its reports arrive.
func (h *History) shown(now time.Time) int {
	for i, e := range slices.Backward(h.Entries) {
		if e.Report != nil && e.Report.Quorum && now.Sub(e.Received) <= IntervalOf(e.Report)*5/4 {
			return i
		}
	}
	return len(h.Entries) - 1
}

// The results of CodesOf that stand for no finding of the site.
const (
	NoQuorum = "no-quorum"
	Unlisted = "unlisted-problems"
)

// CodesOf returns the distinct codes of a report's problems. A node without a quorum knows only a part
// of them, and the nodes' reports then alternate, so the result is NoQuorum alone.
func CodesOf(r *api.FleetReport) (codes []string) {
	switch {
	case !r.Quorum:
		return []string{NoQuorum}
	case r.ProblemCount > 0 && len(r.Problems) == 0:
		return []string{Unlisted}
	}
	for _, p := range r.Problems {
		if !slices.Contains(codes, p.Code) {
			codes = append(codes, p.Code)
		}
	}
	return codes
}

// Lasting returns those codes of one of the history's reports that it also had an interval earlier.
func (h *History) Lasting(r *api.FleetReport) []string {
	index := slices.IndexFunc(h.Entries, func(e Entry) bool { return e.Report == r })
	if index < 0 || !h.wasBad(index) {
		return nil
	}
	earlier, _ := h.before(index)
	return slices.DeleteFunc(CodesOf(r), func(code string) bool { return earlier != nil && !slices.Contains(CodesOf(earlier), code) })
}

// wasBad reports whether the site also had problems an interval before an entry.
func (h *History) wasBad(index int) bool {
	if r, found := h.before(index); found {
		return r == nil || r.ProblemCount > 0 || !r.Quorum
	}
	return len(h.Entries) == EntriesMax // a site that restarts constantly
}

// before returns the report an interval before an entry. It skips the reports in between, which
// elections cause.
func (h *History) before(index int) (_ *api.FleetReport, found bool) {
	last := h.Entries[index]
	for _, e := range slices.Backward(h.Entries[:index]) {
		if last.Received.Sub(e.Received) >= IntervalOf(last.Report)*3/4 {
			return e.Report, true
		}
	}
	return nil, false
}

// alternates reports whether two senders that exclude each other have reported in the order A, B, A,
// B, and both after the given time. A, B, A alone may be a delayed request of a former leader.
func (h *History) alternates(after time.Time) bool {
	for i, a := range h.Entries {
		for _, b := range h.Entries[i+1:] {
			if a.Received.After(after) && exclusive(a.Report, b.Report) && h.alternations(a.Report, b.Report) >= 4 {
				return true
			}
		}
	}
	return false
}

// exclusive reports whether one cluster cannot have both senders at the same time.
func exclusive(a, b *api.FleetReport) bool {
	if a == nil || b == nil || a.Sender == b.Sender {
		return false
	}
	return a.Node == b.Node || a.Quorum && b.Quorum || a.ClusterID != b.ClusterID && a.ClusterID != "" && b.ClusterID != ""
}

// alternations counts the runs of reports by two senders in the same roles. A former leader that is
// cut off keeps its Sender, and rightly alternates with its successor.
func (h *History) alternations(a, b *api.FleetReport) int {
	var senders []string
	for _, e := range h.Entries {
		if r := e.Report; r != nil && (r.Sender == a.Sender && r.Quorum == a.Quorum || r.Sender == b.Sender && r.Quorum == b.Quorum) {
			senders = append(senders, r.Sender)
		}
	}
	return len(slices.Compact(senders))
}

// describeProblems names only codes, so that a site cannot put sentences into the centre's findings.
func describeProblems(r *api.FleetReport) string {
	const codesMax = 3
	codes := CodesOf(r)
	switch {
	case !r.Quorum:
		return fmt.Sprintf("its node %d has no quorum", r.Node)
	case len(r.Problems) == 0:
		return "it reports problems"
	case len(codes) > codesMax:
		return "it reports " + strings.Join(codes[:codesMax], ", ") + " and more"
	}
	return "it reports " + strings.Join(codes, ", ")
}
