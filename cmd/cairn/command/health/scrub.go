package health

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/engine/base/backoff"
	"cairn/engine/control/doctor"
	"cairn/engine/storage/damage"
)

// ScrubCommand returns `cairn scrub`.
func ScrubCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "scrub [TOPIC]", Short: "Verify the stored data of all nodes now, and repair what is corrupt", Args: cobra.MaximumNArgs(1),
		Long: "Verify every file of every running node, or the replicas of one topic, and repair corruption\n" +
			"from intact copies. Nodes also scrub automatically, once a week by default. The scrub continues\n" +
			"if this command is interrupted. The exit code is 1 if corruption remains, records were lost, or\n" +
			"some data could not be verified.",
		Example: "  cairn scrub\n  cairn scrub sensors\n  cairn scrub --status",
	}
	cli.AddHTTP(c)
	status := c.Flags().Bool("status", false, "show each node's scrub progress and the corruption it has found, without starting a scrub")
	accept := c.Flags().Bool("accept-loss", false, "discard the corrupt records of TOPIC for which no reachable replica has an intact copy, and clear the reports of records that the topic has lost")
	znodes := c.Flags().Bool("znodes", false, "with --accept-loss and without TOPIC, clear the reports of lost znode writes and rolled-back raft logs")
	c.RunE = func(c *cobra.Command, args []string) error {
		request := api.ScrubRequest{AcceptLoss: *accept, Znodes: *znodes}
		if len(args) > 0 {
			request.Topic = args[0]
		}
		switch {
		case *status && (*accept || len(args) > 0):
			return cli.Usage("--status cannot be combined with a topic or --accept-loss")
		case *znodes && (!*accept || len(args) > 0):
			return cli.Usage("--znodes requires --accept-loss, and cannot be combined with a topic")
		case *znodes:
			return acceptZnodeLoss(c, request)
		case (*accept || len(args) > 0) && request.Topic == "":
			return cli.Usage("specify a topic: cairn scrub [--accept-loss] TOPIC")
		case *status:
			return scrubStatus(c)
		}
		return scrubNow(c, request)
	}
	return c
}

func fetchScrub(c *cobra.Command) ([]damage.ScrubStatus, error) {
	var got struct {
		Nodes []damage.ScrubStatus `json:"nodes"`
	}
	err := cli.HTTPCall(c, http.MethodGet, "/scrub", nil, &got)
	return got.Nodes, err
}

// startScrub returns the state of the nodes before the scrub, in the form of fetchScrub.
func startScrub(c *cobra.Command, request api.ScrubRequest) ([]damage.ScrubStatus, error) {
	var started api.ScrubStatus
	if err := cli.CallAPI(c, http.MethodPost, "/scrub", request, &started); err != nil {
		return nil, err
	}
	var nodes []damage.ScrubStatus
	for _, n := range started.Nodes {
		s := damage.ScrubStatus{
			Node: n.Node, Error: n.Error, Running: n.Running, Requested: n.Requested, Passes: int(n.Passes),
			Bytes: int64(n.Bytes), BytesTotal: int64(n.BytesTotal), Skipped: int(n.Skipped),
			Damage: reportsOf(n.Damage), Omitted: int(n.Omitted), Accepted: reportsOf(n.Accepted),
			Orphans: int(n.Orphans), OrphanPath: n.OrphanPath,
		}
		if n.CompletedMs != 0 {
			s.Completed = time.UnixMilli(int64(n.CompletedMs))
		}
		nodes = append(nodes, s)
	}
	return nodes, nil
}

func reportsOf(files []api.DamagedFile) (reports []damage.Report) {
	for _, f := range files {
		reports = append(reports, damage.Report{
			Kind: damage.Kind(f.Kind), Partition: f.Partition, Path: f.Path, Position: int64(f.Position),
			Cause: f.Cause, State: damage.State(f.State), Detail: f.Detail,
		})
	}
	return reports
}

// indexOfReport ignores the kind, which release 6 omits when it starts a scrub.
func indexOfReport(reports []damage.Report, wanted damage.Report) int {
	return slices.IndexFunc(reports, func(r damage.Report) bool {
		wanted.Kind = r.Kind
		return r == wanted
	})
}

func scrubStatus(c *cobra.Command) error {
	nodes, err := fetchScrub(c)
	if err != nil {
		return err
	}
	return printScrub(cli.NewPrinter(c), nodes, false)
}

// acceptZnodeLoss clears the reports of lost raft entries. The response is final.
func acceptZnodeLoss(c *cobra.Command, request api.ScrubRequest) error {
	nodes, err := startScrub(c, request)
	if err != nil {
		return err
	}
	out := cli.NewPrinter(c)
	for _, s := range nodes {
		if out.JSON {
			return out.Object(s)
		}
		for _, r := range s.Accepted {
			out.Line(fmt.Sprintf("loss accepted in %s: %s", r.Path, r.Detail))
		}
		if len(s.Accepted) == 0 {
			out.Line("no lost znode writes are reported")
		}
	}
	return nil
}

const (
	scrubPollInterval = 200 * time.Millisecond
	// scrubProgressInterval is how often a line of progress is printed.
	scrubProgressInterval = 2 * time.Second
	// scrubGracePeriod is how long the command keeps waiting for a node that does not respond, or
	// that has verified its files but is still repairing them.
	scrubGracePeriod = 30 * time.Second
)

// scrubNow starts a scrub (a check of stored data for corruption) and reports its progress until it
// ends.
func scrubNow(c *cobra.Command, request api.ScrubRequest) error {
	started, err := startScrub(c, request)
	if err != nil {
		return err
	}
	nodes := slices.Clone(started)
	for printed, active := time.Now(), time.Now(); ; {
		if !backoff.Sleep(c.Context(), scrubPollInterval) {
			return c.Context().Err()
		}
		now, err := fetchScrub(c)
		if err != nil && time.Since(active) > scrubGracePeriod {
			return err
		}
		running, unsettled := followScrub(started, now, nodes)
		if running {
			active = time.Now()
		}
		if !running && (!unsettled || time.Since(active) > scrubGracePeriod) {
			return printScrub(cli.NewPrinter(c), ofTopic(nodes, request.Topic), true)
		}
		if time.Since(printed) >= scrubProgressInterval {
			printed = time.Now()
			_, _ = fmt.Fprintln(c.ErrOrStderr(), scrubProgress(nodes))
		}
	}
}

// followScrub copies the latest polled statuses into nodes, omitting repairs that were made before
// the scrub started. The running result is true if some node is still scrubbing for this request.
// The unsettled result is true if some node did not respond or is still repairing.
func followScrub(started, polled, nodes []damage.ScrubStatus) (running, unsettled bool) {
	for i, before := range started {
		j := slices.IndexFunc(polled, func(s damage.ScrubStatus) bool { return s.Node == before.Node })
		switch {
		case before.Error != "":
			continue
		case j < 0:
			nodes[i].Error, unsettled = "the node stopped responding", true
			continue
		}
		s := polled[j]
		for _, old := range before.Damage {
			if k := indexOfReport(s.Damage, old); k >= 0 && old.Repaired() {
				s.Damage = slices.Delete(s.Damage, k, k+1)
			}
		}
		running = running || s.Running && s.Requested
		unsettled = unsettled || s.Error != "" || slices.ContainsFunc(s.Damage, damage.Report.Repairing)
		if s.Error == "" && !s.Requested && s.Passes <= before.Passes {
			s.Error = "the node was restarted during the scrub"
		}
		nodes[i] = s
	}
	return running, unsettled
}

// ofTopic removes all damage reports except those about topic. An empty topic keeps all reports.
func ofTopic(nodes []damage.ScrubStatus, topic string) []damage.ScrubStatus {
	for i := range nodes {
		nodes[i].Damage = slices.DeleteFunc(nodes[i].Damage, func(r damage.Report) bool { return topic != "" && r.Topic() != topic })
	}
	return nodes
}

func scrubProgress(nodes []damage.ScrubStatus) string {
	var parts []string
	for _, s := range nodes {
		if s.Error == "" {
			parts = append(parts, fmt.Sprintf("node %d: %s", s.Node, verifiedOf(s)))
		}
	}
	return strings.Join(parts, "; ")
}

func verifiedOf(s damage.ScrubStatus) string {
	if !s.Running {
		return cli.Mebibytes(s.Bytes)
	}
	return fmt.Sprintf("%s of %s (%d %%)", cli.Mebibytes(s.Bytes), cli.Mebibytes(s.BytesTotal), 100*s.Bytes/max(s.BytesTotal, 1))
}

// printScrub prints a table row for each node and a line for each finding. The ended argument is
// true if the scrub that the user requested has finished.
func printScrub(out cli.Printer, nodes []damage.ScrubStatus, ended bool) error {
	var rows [][]any
	var lines []string
	problems := 0
	for _, s := range nodes {
		findings, bad := scrubFindings(s, ended)
		lines, problems = append(lines, findings...), problems+bad
		state, completed := "idle", "never"
		switch {
		case s.Error != "":
			state, completed = "unknown", "-"
		case ended:
			state = "done"
		case s.Running:
			state = "running"
		}
		if !s.Completed.IsZero() {
			completed = s.Completed.Format(time.RFC3339)
		}
		rows = append(rows, []any{s.Node, state, verifiedOf(s), completed})
		if out.JSON {
			if err := out.Object(s); err != nil {
				return err
			}
		}
	}
	if !out.JSON {
		if err := out.Table([]string{"NODE", "STATE", "VERIFIED", "LAST SCRUB"}, rows); err != nil {
			return err
		}
	}
	if ended && len(lines) == 0 {
		lines = []string{"no corruption found"}
	}
	for _, line := range lines {
		out.Line(line)
	}
	switch problems {
	case 0:
		return nil
	case 1:
		return errors.New("1 problem remains")
	}
	return fmt.Errorf("%d problems remain", problems)
}

func scrubFindings(s damage.ScrubStatus, ended bool) (lines []string, problems int) {
	add := func(problem bool, format string, args ...any) {
		lines = append(lines, fmt.Sprintf("node %d: ", s.Node)+fmt.Sprintf(format, args...))
		if problem {
			problems++
		}
	}
	if s.Error != "" {
		add(true, "not verified: %s", s.Error)
	}
	for _, r := range s.Damage {
		add(!r.Repaired(), "%s", doctor.DescribeDamage(r))
	}
	for _, r := range s.Accepted {
		if r.Partition == "" {
			add(false, "loss accepted in %s: %s", r.Path, r.Detail)
			continue
		}
		add(false, "loss accepted in partition %s: %s", r.Partition, r.Detail)
	}
	if s.Omitted > 0 {
		add(false, "additional reports in the node's log: %d", s.Omitted)
	}
	if s.Skipped > 0 && ended {
		add(problems == 0, "partitions not fully verified because they are offline or still corrupt: %d", s.Skipped)
	}
	return lines, problems
}
