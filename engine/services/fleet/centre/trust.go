package centre

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"cairn/engine/api"
	"cairn/engine/api/fleet"
	"cairn/engine/auth/authority"
	"cairn/engine/base/plural"
	"cairn/engine/control/accounts"
	"cairn/engine/control/doctor"
)

const (
	// Sites trust only a CA that the centre no longer uses. They cannot reconnect once their
	// current connections close. Grade: bad.
	codeCAUntrusted doctor.Code = "fleet-ca-untrusted"
	// During an overlap of two CAs, sites have not reported that they trust the new one.
	// Grade: note.
	codeCAUnconfirmed doctor.Code = "fleet-ca-unconfirmed"
)

// Trust tells a CA rotation about the sites with the given names. A site that it cannot read is
// unconfirmed.
func (m *Monitor) Trust(ctx context.Context, names []string) (sites []accounts.Site) {
	if len(names) == 0 {
		return nil
	}
	states, err := m.Sites(ctx)
	for _, name := range names {
		site := api.FleetSite{Name: name, State: fleet.Unknown}
		i, found := slices.BinarySearchFunc(states, name, func(s api.FleetSite, name string) int { return strings.Compare(s.Name, name) })
		if found && err == nil {
			site = states[i]
		}
		sites = append(sites, trustOf(site))
	}
	return sites
}

func trustOf(site api.FleetSite) accounts.Site {
	s := accounts.Site{Name: site.Name}
	if site.Report != nil {
		s.Trust = site.Report.Trust
		s.Incomplete = site.Report.TrustPartial || site.Report.OrderVersion < fleet.VersionTrustPartial
	}
	switch {
	case site.State == fleet.NeverSeen:
		s.Unconfirmed = "has never reported"
	case site.State == fleet.Unknown:
		s.Unconfirmed = "has no report that this node can use"
	case site.State != fleet.OK && site.State != fleet.Bad:
		s.Unconfirmed = "is " + site.State
	case s.Trust == nil:
		s.Unconfirmed = "runs an older release"
	case !site.Report.Quorum: // its report lacks the connectors
		s.Unconfirmed = "has no quorum"
	}
	return s
}

// diagnoseTrust quotes no report. The CA is nil if the cluster has none.
func diagnoseTrust(states []api.FleetSite, ca *authority.Authority) (found []doctor.Finding) {
	if ca == nil {
		return nil
	}
	const advice = "add the output of `cairn cluster ca` to ssl.truststore.certificates in the site's [fleet] table and links"
	var sites []accounts.Site
	var distrusting []string
	for _, state := range states {
		site := trustOf(state)
		sites = append(sites, site)
		if site.Distrusts(ca) {
			distrusting = append(distrusting, site.Name)
		}
	}
	if len(distrusting) > 0 {
		found = append(found, doctor.Finding{Grade: doctor.Bad, Code: codeCAUntrusted, Subject: "fleet", Text: fmt.Sprintf(
			"%s cannot verify this cluster's CA on a new connection: %s; %s", plural.Count(len(distrusting), "site"), plural.List(distrusting), advice)})
	}
	if ca.Next() == nil {
		return found
	}
	if names, reasons := accounts.SitesAtRisk(sites, ca.Next()); len(names) > 0 {
		found = append(found, doctor.Finding{Grade: doctor.Note, Code: codeCAUnconfirmed, Subject: "fleet", Text: fmt.Sprintf(
			"with only the new CA, %s may be cut off: %s; %s", plural.Count(len(names), "site"), reasons, advice)})
	}
	return found
}
