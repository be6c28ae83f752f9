package centre

import (
	"fmt"
	"slices"
	"strings"

	"cairn/engine/api"
	"cairn/engine/api/fleet"
	"cairn/engine/base/plural"
	"cairn/engine/control/doctor"
)

const (
	// A site has missed three reports, and has exceeded its `tolerated.silence`. Sites that fall silent
	// together share one finding. Grade: bad.
	codeSilent doctor.Code = "fleet-site-silent"
	// Two clusters report as the same site, as after a disk was cloned. Grade: bad.
	codeDuplicate doctor.Code = "fleet-site-duplicate"
	// The last record in a site's topic is not a valid report. Grade: bad.
	codeInvalid doctor.Code = "fleet-site-invalid"
	// The centre cannot read a site's topic, or waits for reports after its own outage. It is bad
	// after a day. Grade: note or bad.
	codeUnknown doctor.Code = "fleet-site-unknown"
	// A site was added, and has not reported yet. It is bad after a day. Grade: note or bad.
	codeNeverSeen doctor.Code = "fleet-site-never-seen"
	// Passed: this number of sites reports no problem. Grade: ok.
	codeHealthy doctor.Code = "fleet-sites-healthy"
)

const (
	// namesMax is how many sites a shared finding names.
	namesMax = 5
	// singleFindingsMax limits the findings of one kind. Further sites share one.
	singleFindingsMax = 50
)

// kind describes the findings of the sites in one state.
type kind struct {
	state string
	grade doctor.Grade
	code  doctor.Code
	// several completes "7 sites …", and advice follows the reason of a single site.
	several, advice string
}

var kinds = []kind{
	{fleet.Silent, doctor.Bad, codeSilent, "are silent", "; check its power and its network, or retire it with `cairn fleet remove SITE`"},
	{fleet.Duplicate, doctor.Bad, codeDuplicate, "have two clusters each", "; give the copy a name of its own with `cairn fleet add`"},
	{fleet.Invalid, doctor.Bad, codeInvalid, "send invalid reports", ""},
	{fleet.Unknown, doctor.Note, codeUnknown, "are in an unknown state", ""},
	{fleet.NeverSeen, doctor.Note, codeNeverSeen, "have not reported yet", "; `cairn doctor` at the site shows whether it tries"},
}

// Findings implements service.Service.Findings. It does not wait for Kafka.
func (m *Monitor) Findings() []doctor.Finding {
	r := m.latest.Load()
	found := slices.Concat(diagnose(r.sites, r.groups), r.problems.diagnose(), diagnoseOrders(r.sites))
	if m.deps.CA != nil {
		found = append(found, diagnoseTrust(r.sites, m.deps.CA())...)
	}
	if r.err != nil {
		return append(found, doctor.Finding{Grade: doctor.Note, Code: codeUnknown, BadAfter: doctor.Deliberate, Text: fmt.Sprintf("this node cannot read the sites' reports: %v", r.err)})
	}
	if n := count(r.sites, fleet.OK); n > 0 {
		found = append(found, doctor.Finding{
			Grade: doctor.Fine, Code: codeHealthy, Subject: "fleet", Text: plural.Count(n, "site") + plural.Choose(n, " reports", " report") + " no problem",
		})
	}
	return found
}

func diagnose(sites []api.FleetSite, groups silenceGroups) (found []doctor.Finding) {
	for _, k := range kinds {
		var single []api.FleetSite
		var subjects []string
		shared := map[string][]api.FleetSite{}
		for _, site := range sites {
			switch subject := groups[site.Name]; {
			case site.State != k.state || site.Tolerated:
			case subject == "" || k.state != fleet.Silent:
				single = append(single, site)
			default:
				if shared[subject] = append(shared[subject], site); len(shared[subject]) == 1 {
					subjects = append(subjects, subject)
				}
			}
		}
		for _, subject := range subjects {
			found = append(found, k.finding(subject, shared[subject]))
		}
		for i, site := range single {
			if i == singleFindingsMax || k.grade == doctor.Note && len(single) > namesMax {
				found = append(found, k.finding("fleet/"+string(k.grade), single[i:]))
				break
			}
			found = append(found, k.finding("site/"+site.Name, single[i:i+1]))
		}
	}
	return found
}

func (k *kind) finding(subject string, sites []api.FleetSite) doctor.Finding {
	f := doctor.Finding{Grade: k.grade, Code: k.code, Subject: subject}
	if k.code == codeUnknown || k.code == codeNeverSeen {
		f.BadAfter = doctor.Deliberate
	}
	if site := sites[0]; len(sites) == 1 {
		f.Text = "site " + site.Name + ": " + site.Reason + strings.ReplaceAll(k.advice, "SITE", site.Name)
		return f
	}
	var names []string
	for _, site := range sites[:min(len(sites), namesMax)] {
		names = append(names, site.Name)
	}
	f.Text = fmt.Sprintf("%d sites %s: %s", len(sites), k.several, strings.Join(names, ", "))
	if len(sites) > namesMax {
		f.Text += " and more; `cairn fleet status` lists them"
	}
	return f
}

func count(sites []api.FleetSite, state string) (n int) {
	for _, site := range sites {
		if site.State == state {
			n++
		}
	}
	return n
}
