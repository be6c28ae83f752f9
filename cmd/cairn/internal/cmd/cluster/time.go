package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/internal/cli"
	"cairn/engine/api"
	"cairn/engine/api/client"
	"cairn/platform/clock"
)

var timeArea = cli.APIArea{Feature: "the cluster's time", Timeout: 20 * time.Second, ResponseBytesMax: 1 << 20}

func clusterTime() *cobra.Command {
	return &cobra.Command{
		Use: "time", Short: "Show the time that timestamps and expiry use, and each node's clock", Args: cobra.NoArgs, Example: "  cairn cluster time",
		RunE: func(c *cobra.Command, _ []string) error {
			got, err := cli.FetchAPI(c, timeArea, (*client.Client).ClusterTime)
			if err != nil {
				return err
			}
			return printTime(cli.NewPrinter(c), got)
		},
	}
}

func clusterConfirmTime() *cobra.Command {
	c := &cobra.Command{
		Use: "confirm-time [TIME]", Short: "Confirm a step of the clock, so that it counts towards expiry", Args: cobra.MaximumNArgs(1),
		Long: "State that it is now TIME (RFC 3339), or the time of this computer. This is needed only if\n" +
			"neither NTP nor most nodes confirm a step, as on a single node that was switched off. Data that\n" +
			"has expired by that time is then deleted. The clock of a reachable node must show the time,\n" +
			"within five minutes, and the clocks of most nodes must not agree on another. No clock is set.",
		Example: "  cairn cluster confirm-time\n  cairn cluster confirm-time 2027-03-01T14:30:00+01:00",
	}
	yes := c.Flags().Bool("yes", false, "use this computer's time without asking")
	c.RunE = func(c *cobra.Command, args []string) error {
		now, err := statedTime(c, args, *yes)
		if err != nil {
			return err
		}
		got, err := cli.FetchAPI(c, timeArea, func(node *client.Client, ctx context.Context) (api.ClusterTime, error) {
			return node.ConfirmTime(ctx, now)
		})
		if err != nil {
			return err
		}
		cli.Changed(c, "confirmed the time")
		return printTime(cli.NewPrinter(c), got)
	}
	return c
}

// statedTime returns the time that the admin confirms. This computer may be the one with the wrong
// clock, so its time is shown first.
func statedTime(c *cobra.Command, args []string, yes bool) (time.Time, error) {
	if len(args) > 0 {
		at, err := time.Parse(time.RFC3339, args[0])
		if err != nil {
			return at, cli.Usage("invalid time %q: want a date, a time and a zone, such as 2027-03-01T14:30:00Z", args[0])
		}
		return at, nil
	}
	shown := time.Now().Format(time.RFC3339)
	if !yes && !cli.Confirm(c, "Is it now "+shown+"? Data that has expired by then will be deleted.") {
		return time.Time{}, cli.Usage("this computer's clock shows %s: if that is right, add --yes; otherwise give the time", shown)
	}
	return time.Now(), nil
}

func printTime(out cli.Printer, t api.ClusterTime) error {
	if out.JSON {
		return out.Response(t)
	}
	span := func(ms api.Int64) time.Duration { return clock.Millis(int64(ms)).Round(time.Second) }
	out.Line(fmt.Sprintf("%s, source: %s", time.UnixMilli(int64(t.TimeMs)).UTC().Format(time.RFC3339), t.Source))
	if unconfirmed := span(t.UnconfirmedMs); unconfirmed > 0 {
		out.Line(fmt.Sprintf("steps of %v are unconfirmed, and do not count towards expiry", unconfirmed))
	}
	var rows [][]any
	for _, n := range t.Clocks {
		synchronised := "no"
		if n.Synchronised {
			synchronised = "yes"
		}
		rows = append(rows, []any{n.Node, span(n.AheadMs).String(), synchronised})
	}
	return out.Table([]string{"NODE", "AHEAD", "SYNCHRONISED"}, rows)
}
