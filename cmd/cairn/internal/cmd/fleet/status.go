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
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/cmd/cairn/internal/cli"
	"cairn/cmd/cairn/internal/kafkaops"
	"cairn/engine/api"
	"cairn/engine/api/fleet"
)

func statusCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "status [SITE]", Short: "Show the state of all sites, or the findings of one", Args: cobra.MaximumNArgs(1), PreRunE: checkNames,
		Aliases: []string{"list", "ls"},
		Long: "Read the last reports at the centre, and list the most urgent sites first. The exit status is 1\n" +
			"unless every site is ok or has never reported. This machine's clock must agree with the centre's.",
		Example: "  cairn fleet status\n  cairn fleet status shop7 --json",
	}
	cli.AddBootstrap(c)
	c.RunE = kafkaops.Run(func(c *cobra.Command, client *kgo.Client, args []string) error {
		now := time.Now() // before the reading, which may be slow
		at := fleet.Client{Any: client, Broker: func(id int32) kmsg.Requestor { return client.Broker(int(id)) }}
		histories, err := new(fleet.Reader).Read(c.Context(), at, args)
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
		if err := printSites(out, sites); err != nil {
			return err
		}
		if len(args) > 0 && sites[0].Report != nil {
			printFindings(out, sites[0].Report)
		}
		if urgent := slices.DeleteFunc(sites, func(s api.FleetSite) bool { return s.State == fleet.OK || s.State == fleet.NeverSeen }); len(urgent) > 0 {
			return errors.New("problems found at " + cli.Count(len(urgent), "site"))
		}
		return nil
	})
	return c
}

func printSites(out cli.Printer, sites []api.FleetSite) error {
	if out.JSON {
		for _, site := range sites {
			if err := out.Response(site); err != nil {
				return err
			}
		}
		return nil
	}
	var rows [][]any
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
		rows = append(rows, []any{site.Name, site.State, ago(site.AgeSeconds), cmp.Or(version, "-"), nodes, disk, backlog, backup, cmp.Or(site.Reason, "-")})
	}
	return out.Table([]string{"SITE", "STATE", "REPORTED", "VERSION", "NODES", "DISK", "BACKLOG", "BACKUP", "REASON"}, rows)
}

func printFindings(out cli.Printer, r *api.FleetReport) {
	if r.ProblemCount > 0 || r.Notes != nil {
		out.Line("")
	}
	for _, p := range r.Problems {
		out.Line(fmt.Sprintf("bad   %s: %s", p.Subject, p.Text))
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
