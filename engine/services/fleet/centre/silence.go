package centre

import (
	"sort"
	"time"

	"cairn/engine/api"
	"cairn/engine/api/fleet"
)

// groupSizeMin is the number of sites from which a common cause is likely, such as the centre's own
// connection to the internet.
const groupSizeMin = 5

// silenceGroups maps each site that has stopped reporting together with others to the subject of
// their shared finding. One subject for all silent sites would hide the next one that fails.
type silenceGroups map[string]string

// regroup returns the groups after a reading. The last reports before a failure spread over an
// interval, so a site counts as soon as it is overdue: the group is then complete when its first site
// becomes silent. A site stays in its group until it reports, so that a recovery opens no finding.
func (old silenceGroups) regroup(sites []api.FleetSite) silenceGroups {
	groups := silenceGroups{}
	var overdue []api.FleetSite
	for _, site := range sites {
		switch {
		case site.AgeSeconds == nil || time.Duration(*site.AgeSeconds)*time.Second < fleet.IntervalOf(site.Report)*3/2:
		case *site.AgeSeconds+api.Int64(fleet.IntervalOf(site.Report)*3/2/time.Second) < silenceOf(site.Report):
		case old[site.Name] != "":
			groups[site.Name] = old[site.Name]
		default:
			overdue = append(overdue, site)
		}
	}
	sort.Slice(overdue, func(i, j int) bool { return *overdue[i].ReceivedMs < *overdue[j].ReceivedMs })
	for len(overdue) > 0 {
		first, size := overdue[0], 1
		spread := api.Int64(fleet.IntervalOf(first.Report).Milliseconds() * 5 / 4)
		for size < len(overdue) && *overdue[size].ReceivedMs-*first.ReceivedMs <= spread {
			size++
		}
		if size < groupSizeMin || first.State != fleet.Silent || first.Tolerated {
			overdue = overdue[1:]
			continue
		}
		subject := "fleet/" + time.UnixMilli(int64(*first.ReceivedMs)).UTC().Format(time.RFC3339)
		for _, site := range overdue[:size] {
			groups[site.Name] = subject
		}
		overdue = overdue[size:]
	}
	return groups
}

func silenceOf(r *api.FleetReport) api.Int64 {
	if r == nil {
		return 0
	}
	return api.Int64(r.SilenceSeconds)
}
