package centre

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"cairn/engine/api"
	"cairn/engine/api/fleet"
	"cairn/engine/base/plural"
	"cairn/engine/control/doctor"
)

// A site reports a problem. The finding's subject ends with that problem's code. It is a note until
// a second report has the same code, and it remains while the site is silent or has no quorum.
// Grade: note or bad.
const codeBad doctor.Code = "fleet-site-bad"

// problemFindingsMax limits the findings for a single site and code. A report has at most 20 codes, so
// one site cannot use them up. Beyond it, the sites with a code share a finding, again up to this limit.
const problemFindingsMax = 200

// problems has each site's codes, and whether each has lasted for two reports. It is immutable.
type problems map[string]map[string]bool

// next ends a problem only if a report with a quorum lacks it.
func (old problems) next(histories []fleet.History, now time.Time) problems {
	all := problems{}
	for _, h := range histories {
		site, _ := h.Unresolved(now)
		codes, r := map[string]bool{}, site.Report
		if r == nil || !r.Quorum {
			maps.Copy(codes, old[h.Site])
		}
		if r != nil {
			lasting := h.Lasting(r)
			for _, code := range fleet.CodesOf(r) {
				codes[code] = old[h.Site][code] || slices.Contains(lasting, code)
			}
		}
		if neverSeen := h.Err == nil && h.Next == 0 && len(h.Entries) == 0; len(codes) > 0 && !neverSeen {
			all[h.Site] = codes
		}
	}
	return all
}

// diagnose serves the rarest codes first, so that a problem of the whole fleet hides no other.
func (p problems) diagnose() (found []doctor.Finding) {
	var fresh []api.FleetSite
	byCode := map[string][]api.FleetSite{}
	for _, name := range slices.Sorted(maps.Keys(p)) {
		var added []string
		for _, code := range slices.Sorted(maps.Keys(p[name])) {
			if p[name][code] {
				byCode[code] = append(byCode[code], api.FleetSite{Name: name, Reason: "it reports " + code})
			} else {
				added = append(added, code)
			}
		}
		if added != nil {
			fresh = append(fresh, api.FleetSite{Name: name, Reason: "it reports " + plural.List(added)})
		}
	}
	k := kind{grade: doctor.Bad, code: codeBad, advice: "; see `cairn fleet status SITE`"}
	for _, code := range slices.SortedFunc(maps.Keys(byCode), func(a, b string) int { return cmp.Or(len(byCode[a])-len(byCode[b]), cmp.Compare(a, b)) }) {
		sites := byCode[code]
		single := max(min(len(sites), singleFindingsMax, problemFindingsMax-len(found)), 0)
		for i, site := range sites[:single] {
			found = append(found, k.finding("site/"+site.Name+"/"+code, sites[i:i+1]))
		}
		if single < len(sites) && len(found) < 2*problemFindingsMax {
			k.several = "report " + code
			found = append(found, k.finding("fleet/"+code, sites[single:]))
		}
	}
	k.grade, k.several = doctor.Note, "report new problems"
	if len(fresh) > namesMax {
		return append(found, k.finding("fleet/note", fresh))
	}
	for i, site := range fresh {
		found = append(found, k.finding("site/"+site.Name, fresh[i:i+1]))
	}
	return found
}
