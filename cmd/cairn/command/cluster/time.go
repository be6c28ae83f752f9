package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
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

func clusterSetTime() *cobra.Command {
	return statingTime((*client.Client).SetTime, &cobra.Command{
		Use: "set-time [TIME]", Short: "Set and confirm the cluster's time", Args: cobra.MaximumNArgs(1),
		Long: "Set the cluster's time to TIME (RFC 3339), or to the time of this computer.\n\n" +
			"Machines that run the cairn image set their clocks. On other machines, first correct the clock\n" +
			"of at least one node; the cluster then ignores the clocks that still differ.\n\n" +
			"Once the time is confirmed, the time for which the cluster was off counts towards retention and\n" +
			"expiry. Records that got their timestamps while the time was wrong are kept for their full\n" +
			"retention.",
		Example: "  cairn cluster set-time\n  cairn cluster set-time 2027-03-01T14:30:00+01:00",
	})
}

func clusterConfirmTime() *cobra.Command {
	return statingTime((*client.Client).ConfirmTime, &cobra.Command{
		Use: "confirm-time [TIME]", Short: "Confirm the time that a node's clock shows", Args: cobra.MaximumNArgs(1),
		Long: "Confirm that it is now TIME (RFC 3339), or the time of this computer. Unlike `cairn cluster\n" +
			"set-time`, this requires that the clock of a reachable node already shows that time, within five\n" +
			"minutes.",
		Example: "  cairn cluster confirm-time\n  cairn cluster confirm-time 2027-03-01T14:30:00+01:00",
	})
}

// statingTime completes a command that sends the present time to a node.
func statingTime(send func(*client.Client, context.Context, time.Time) (api.ClusterTime, error), c *cobra.Command) *cobra.Command {
	yes := c.Flags().Bool("yes", false, "use this computer's time without asking")
	c.RunE = func(c *cobra.Command, args []string) error {
		now, err := statedTime(c, args, *yes)
		if err != nil {
			return err
		}
		stated := time.Now() // a login may prompt for a password
		got, err := cli.FetchAPI(c, timeArea, func(node *client.Client, ctx context.Context) (api.ClusterTime, error) {
			return send(node, ctx, now.Add(time.Since(stated)))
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
	date := func(ms api.Int64) string { return time.UnixMilli(int64(ms)).UTC().Format(time.RFC3339) }
	out.Line(fmt.Sprintf("%s, source: %s", date(t.TimeMs), t.Source))
	for _, p := range t.GuessedPeriods {
		if p.CorrectionMs == 0 {
			out.Line(fmt.Sprintf("the time is a guess, and so are the timestamps from %s on", date(p.FromMs)))
		} else {
			out.Line(fmt.Sprintf("timestamps from %s to %s may be guesses; the time then stepped by %v", date(p.FromMs), date(p.UntilMs), span(p.CorrectionMs)))
		}
	}
	if unconfirmed := span(t.UnconfirmedMs); unconfirmed > 0 {
		out.Line(fmt.Sprintf("steps of %v are unconfirmed, and do not count towards expiry", unconfirmed))
	}
	var rows [][]any
	for _, n := range t.Clocks {
		synchronised := "no"
		if n.Synchronised {
			synchronised = "yes"
		}
		if n.NoVote != "" {
			out.Line(fmt.Sprintf("the clock of node %d has no vote: %s", n.Node, n.NoVote))
		}
		rows = append(rows, []any{n.Node, span(n.AheadMs).String(), synchronised})
	}
	return out.Table([]string{"NODE", "AHEAD", "SYNCHRONISED"}, rows)
}
