package accounts

import (
	"fmt"
	"slices"

	"cairn/engine/api"
	"cairn/engine/auth/authority"
	"cairn/engine/base/plural"
)

// Site is a cluster that reports to this one. It accepts no connection from here, so a site that a
// rotation cuts off needs a visit.
type Site struct {
	Name string
	// Trust is from the site's last report.
	Trust []api.FleetTrust
	// Incomplete means that the site may have connections that Trust omits.
	Incomplete bool
	// Unconfirmed, if not empty, says why Trust is missing or may be outdated.
	Unconfirmed string
}

// Distrusts reports whether the site verifies this cluster by one of its CAs, but not by the given
// one.
func (s Site) Distrusts(ca *authority.Authority) bool {
	return slices.ContainsFunc(s.Trust, func(t api.FleetTrust) bool {
		return slices.ContainsFunc(t.CAs, ca.Related) && !slices.Contains(t.CAs, ca.Name())
	})
}

// obstacle says why the site may be unable to connect if the CA is the only one, or returns "".
func (s Site) obstacle(ca *authority.Authority) string {
	switch {
	case s.Unconfirmed != "":
		return s.Unconfirmed
	case s.Distrusts(ca):
		return "does not trust that CA"
	case slices.ContainsFunc(s.Trust, func(t api.FleetTrust) bool { return ca.Related(t.ClientCA) && t.ClientCA != ca.Name() }):
		return "has a client certificate from another CA"
	case s.Incomplete:
		return "has not reported all of its trust stores"
	}
	return ""
}

// SitesAtRisk returns the sites that may be unable to connect if the CA is the only one: their
// names, and a list with the reasons for people.
func SitesAtRisk(sites []Site, ca *authority.Authority) (names []string, reasons string) {
	var described []string
	for _, s := range sites {
		if why := s.obstacle(ca); why != "" {
			names, described = append(names, s.Name), append(described, s.Name+" "+why)
		}
	}
	return names, plural.List(described)
}

// checkSites returns the sites that a step affects. It refuses a step that may cut one off.
func checkSites(q RotationRequest, f rotationFacts, after *authority.Authority) (names []string, _ error) {
	if next := after.Next(); next != nil {
		names, _ = SitesAtRisk(f.sites, next)
		return names, nil
	}
	if sameCAs(after, f.ca) {
		return nil, nil
	}
	sites, remaining, advice := f.sites, "the new CA", "add the output of `cairn cluster ca` to each site's ssl.truststore.certificates, and wait for its next report"
	switch q.Step {
	case StepReplace:
		advice = "use --overlap, which lets the sites trust the new CA first"
	case StepCancel: // a site that has said nothing since the overlap began still trusts the old CA
		sites = slices.DeleteFunc(slices.Clone(sites), func(s Site) bool { return s.Unconfirmed != "" })
		remaining, advice = "the old CA", "give those sites the old CA's certificates again"
	}
	names, reasons := SitesAtRisk(sites, after)
	if len(names) > 0 && !q.Force {
		return nil, fmt.Errorf("with only %s, %s of the fleet may be cut off (%s): %s, or use --force", remaining, plural.Count(len(names), "site"), reasons, advice)
	}
	return names, nil
}
