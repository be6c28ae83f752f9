package fleet

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/engine/api"
	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
	"cairn/engine/kafka/fleetread"
)

func statusCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "status [SITE]", Short: "Show the state of all sites, or the findings of one", Args: cobra.MaximumNArgs(1), PreRunE: checkNames,
		Aliases: []string{"list", "ls"},
		Long: "Show the state of all sites, with the most urgent first, or the findings of one site. The\n" +
			"command reads the last reports at the centre, so this machine's clock must agree with the\n" +
			"centre's. The column CONFIG says whether a site matches its orders: current, waiting or drifted.\n\n" +
			"The exit code is 0 if every site is ok, has never reported, or is within its tolerated silence.\n" +
			"Otherwise it is 1.",
		Example: "  cairn fleet status\n  cairn fleet status shop7 --json",
	}
	cli.AddBootstrap(c)
	dir := addDir(c)
	c.RunE = kafkaops.Run(func(c *cobra.Command, client *kgo.Client, args []string) error {
		now := time.Now() // before the reading, which may be slow
		histories, err := new(fleetread.Reader).Read(c.Context(), clientOf(client), args)
		switch {
		case err != nil:
			return err
		case len(histories) == 0 && len(args) > 0:
			return fmt.Errorf("site %s: %w", args[0], errUnknownSite)
		case len(histories) == 0:
			cli.Note(c, "the centre has no site that this user may see; `cairn fleet add` adds one")
		}
		sites, order := fleet.Evaluate(histories, now, fleet.Outage{}), fleet.States()
		sort.SliceStable(sites, func(i, j int) bool { return slices.Index(order, sites[i].State) < slices.Index(order, sites[j].State) })
		out := cli.NewPrinter(c)
		compared := compare(c, centre{kafka: client}, *dir, sites)
		if err := printSites(out, compared); err != nil {
			return err
		}
		if len(args) > 0 && sites[0].Report != nil {
			printFindings(out, args[0], sites[0].Report)
			compared[0].print(out)
		}
		if urgent := slices.DeleteFunc(sites, func(s api.FleetSite) bool { return s.State == fleet.OK || s.State == fleet.NeverSeen || s.Tolerated }); len(urgent) > 0 {
			return errors.New("problems found at " + cli.Count(len(urgent), "site"))
		}
		return nil
	})
	return c
}

func printSites(out cli.Printer, sites []siteStatus) error {
	if out.JSON {
		for _, site := range sites {
			if err := out.Response(site); err != nil {
				return err
			}
		}
		return nil
	}
	var rows [][]any
	withOrders := slices.ContainsFunc(sites, func(s siteStatus) bool { return s.Report != nil && s.Report.OrderSerial != nil })
	for _, site := range sites {
		version, nodes, disk, backlog, backup := "", "-", "-", "-", "-"
		if r := site.Report; r != nil {
			version, disk, backlog = strings.Join(r.Versions, ","), fmt.Sprintf("%d%%", r.DiskUsedPercent), fmt.Sprint(r.BacklogRecords)
			if r.Nodes > 0 {
				nodes = fmt.Sprintf("%d/%d", r.NodesOnline, r.Nodes)
			}
			if r.BackupAgeSeconds != nil && site.AgeSeconds != nil {
				backup = ago(new(*r.BackupAgeSeconds + *site.AgeSeconds))
			}
		}
		row := []any{site.Name, site.State, ago(site.AgeSeconds), cmp.Or(version, "-"), nodes, disk, backlog, backup}
		state, cause := mainOrder(site.Report)
		if withOrders {
			row = append(row, cmp.Or(site.Config, "-"), state)
		}
		rows = append(rows, append(row, cmp.Or(site.Reason, site.drift(), cause, site.ConfigReason, "-")))
	}
	headings := []string{"SITE", "STATE", "REPORTED", "VERSION", "NODES", "DISK", "BACKLOG", "BACKUP"}
	if withOrders {
		headings = append(headings, "CONFIG", "ORDER")
	}
	return out.Table(append(headings, "REASON"), rows)
}

// mainOrder describes the first order that has failed, or else the one with the highest serial.
func mainOrder(r *api.FleetReport) (state, cause string) {
	if r == nil || len(r.Orders) == 0 {
		return "-", ""
	}
	o := slices.MaxFunc(r.Orders, func(a, b api.FleetOrder) int { return cmp.Compare(a.Serial, b.Serial) })
	if i := slices.IndexFunc(r.Orders, func(o api.FleetOrder) bool { return order.Failed(o.State) && !order.Outdated(o) }); i >= 0 {
		o = r.Orders[i]
	}
	return o.Kind + " " + o.State, o.Cause
}

func printFindings(out cli.Printer, site string, r *api.FleetReport) {
	if r.ProblemCount > 0 || r.Notes != nil || r.Orders != nil {
		out.Line("")
	}
	for _, o := range r.Orders {
		out.Line(strings.TrimSuffix(fmt.Sprintf("order %d, %s: %s: %s", o.Serial, o.Kind, o.State, o.Cause), ": "))
	}
	for _, p := range r.Problems {
		out.Line(fmt.Sprintf("bad   %s: %s", p.Subject, forOwner(site, p.Text)))
	}
	if omitted := int(r.ProblemCount) - len(r.Problems); omitted > 0 {
		out.Line("bad   " + cli.Count(omitted, "more problem") + " did not fit into the report")
	}
	for _, code := range r.Notes {
		out.Line("note  " + code)
	}
}

func ago(seconds *api.Int64) string {
	const minute, hour, day = 60, 60 * 60, 24 * 60 * 60
	switch {
	case seconds == nil:
		return "-"
	case *seconds >= 2*day:
		return fmt.Sprintf("%dd ago", *seconds/day)
	case *seconds >= 2*hour:
		return fmt.Sprintf("%dh ago", *seconds/hour)
	case *seconds >= 2*minute:
		return fmt.Sprintf("%dm ago", *seconds/minute)
	}
	return fmt.Sprintf("%ds ago", *seconds)
}

// forOwner turns a finding's advice into the command that works through the centre.
func forOwner(site, text string) string {
	return strings.Replace(text, "`cairn acknowledge ", "`cairn fleet acknowledge "+site+" ", 1)
}
