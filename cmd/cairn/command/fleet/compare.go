package fleet

import (
	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/command/fleet/fleetdir"
	"cairn/cmd/cairn/command/fleet/stages"
	"cairn/engine/api"
	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
)

// siteStatus is a site's health, and how it compares with its orders.
type siteStatus struct {
	api.FleetSite
	// Config and ConfigReason are the results of stages.Orders.State.
	Config       string `json:"config,omitempty"`
	ConfigReason string `json:"config_reason,omitempty"`
	// File is the name of the last site file that was pushed.
	File string `json:"file,omitempty"`
}

// compare writes nothing. It needs the directory only for the names of files, and to notice orders that
// the centre has lost.
func compare(c *cobra.Command, at centre, dir fleetdir.Dir, sites []api.FleetSite) (all []siteStatus) {
	var names []string
	for _, s := range sites {
		if s.Report != nil && s.Report.OrderSerial != nil {
			names = append(names, s.Name)
		}
	}
	var found contents
	if names != nil {
		var err error
		if found, err = at.contents(c.Context(), names); err != nil {
			cli.Note(c, "%v", err)
		}
	}
	var shared map[string]fleetdir.Site
	if signer, err := dir.Signer(); err == nil && found.records != nil {
		shared = found.records.Sites(signer)
	}
	unshared := 0
	for _, s := range sites {
		local, _ := dir.Site(s.Name) // the directory is optional
		if local.Enrolled() && shared != nil && !shared[s.Name].Enrolled() {
			unshared++
		}
		status := siteStatus{FleetSite: s}
		orders := stages.Orders{Sent: local.Merge(shared[s.Name]).Sent, Held: found.held[s.Name], Report: s.Report, Silent: s.State == fleet.Silent}
		status.Config, status.ConfigReason = orders.State()
		if last := orders.Last(order.Apply); last != nil && last.Label != cancellation {
			status.File = last.Label
		}
		all = append(all, status)
	}
	if unshared > 0 {
		cli.Note(c, "only the directory %s has the enrolment of %s; run `cairn fleet sync`, so that the spare key can replace this directory", dir, cli.Count(unshared, "site"))
	}
	return all
}

func (s *siteStatus) drift() string {
	if s.Config != stages.Drifted {
		return ""
	}
	return s.ConfigReason
}

func (s *siteStatus) print(out cli.Printer) {
	if s.File != "" {
		out.Line("last pushed file: " + s.File)
	}
	if s.ConfigReason != "" {
		out.Line(s.Config + ": " + s.ConfigReason)
	}
}
