package cluster

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/engine/broker/controller"
)

func clusterRebalance() *cobra.Command {
	c := &cobra.Command{Use: "rebalance", Short: "Show, pause and resume the automatic rebalancing of replicas and leaders"}
	cli.Group(c)
	c.AddCommand(rebalanceStatus(),
		rebalanceControl("pause", "Pause the automatic rebalancing of partitions; reassignments in progress still finish", "automatic rebalancing is paused"),
		rebalanceControl("resume", "Resume the automatic rebalancing of partitions", "automatic rebalancing is on"))
	return c
}

func rebalanceControl(name, short, done string) *cobra.Command {
	return &cobra.Command{
		Use: name, Short: short, Args: cobra.NoArgs, Example: "  cairn cluster rebalance " + name,
		RunE: cli.Change(http.MethodPut, "/rebalance", api.RebalanceControl{Paused: name == "pause"}, done),
	}
}

func rebalanceStatus() *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show running and pending partition reassignments, and why the pending ones are waiting", Args: cobra.NoArgs,
		Example: "  cairn cluster rebalance status",
		RunE:    cli.Print("/rebalance", printRebalance),
	}
}

func movesLine(got controller.RebalanceStatus) string {
	state := "automatic rebalancing is on"
	if got.Paused {
		state = "automatic rebalancing is paused"
	}
	return fmt.Sprintf("%s; %s moving, at most %d at a time; %d more pending", state, cli.Count(got.Moving, "partition"), got.MovesMax, got.Waiting)
}

func printRebalance(out cli.Printer, got controller.RebalanceStatus) error {
	out.Line(movesLine(got))
	if len(got.Absent) > 0 {
		var rows [][]any
		for _, a := range got.Absent {
			what := fmt.Sprintf("node %d", a.Broker)
			if a.Directory != "" {
				what = fmt.Sprintf("disk %s of node %d", a.Directory, a.Broker)
			}
			replaced := "in " + (time.Duration(a.LeftSeconds) * time.Second).String()
			if a.LeftSeconds == 0 {
				replaced = "now"
			}
			rows = append(rows, []any{what, (time.Duration(a.AwaySeconds) * time.Second).String(), replaced})
		}
		if err := out.Table([]string{"AWAY", "FOR", "REPLACED"}, rows); err != nil {
			return err
		}
	}
	if len(got.Moves) > 0 {
		var rows [][]any
		for _, m := range got.Moves {
			rows = append(rows, []any{partitionName(m.Topic, m.Partition), numbers(m.Replicas), numbers(m.Adding), numbers(m.Removing), numbers(m.InSync)})
		}
		if err := out.Table([]string{"MOVES", "REPLICAS", "ADDING", "REMOVING", "IN SYNC"}, rows); err != nil {
			return err
		}
	}
	if len(got.Wanted) > 0 {
		var rows [][]any
		for _, m := range got.Wanted {
			rows = append(rows, []any{partitionName(m.Topic, m.Partition), numbers(m.Replicas), m.Want, numbers(m.Lost), m.Why})
		}
		if err := out.Table([]string{"SHOULD MOVE", "REPLICAS", "WANTED", "LOST ON", "WHY NOT NOW"}, rows); err != nil {
			return err
		}
	}
	for _, cut := range []struct{ shown, all int }{{len(got.Moves), got.Moving}, {len(got.Wanted), got.Waiting}} {
		if cut.all > cut.shown {
			out.Line(fmt.Sprintf("%d more not shown", cut.all-cut.shown))
		}
	}
	return nil
}

func partitionName(topic string, partition int32) string {
	return fmt.Sprintf("%s-%d", topic, partition)
}

// numbers formats node numbers as a comma-separated list, or as a dash if there are none.
func numbers(list []int32) string {
	if len(list) == 0 {
		return "-"
	}
	return strings.Trim(strings.ReplaceAll(fmt.Sprint(list), " ", ","), "[]")
}
