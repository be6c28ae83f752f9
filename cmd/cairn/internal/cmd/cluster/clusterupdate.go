package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/internal/cli"
	"cairn/engine/api/backoff"
	"cairn/engine/ensemble"
	"cairn/engine/node"
	"cairn/engine/rollout"
	"cairn/platform/appliance/bundle"
	"cairn/platform/appliance/status"
)

func clusterUpdate() *cobra.Command {
	return &cobra.Command{
		Use: "update UPDATE…", Short: "Perform a rolling upgrade of machines that boot from the cairn OS image", Args: cobra.MinimumNArgs(1),
		Long: "Perform a rolling upgrade of a cluster whose machines run the cairn image. Specify one update\n" +
			"file for each board type in the cluster.\n\n" +
			"Each machine is updated when the cluster can keep working without it, and must then stay healthy\n" +
			"for two minutes. The command stops if a machine rolls back to its previous version. It is safe\n" +
			"to run the command again at any time.",
		Example: "  cairn cluster update cairn-amd64.update cairn-pi.update --address press-3.lan --user anna --ca ca.pem",
		RunE: func(c *cobra.Command, args []string) error {
			at, err := cli.ConsoleOf(c)
			if err != nil {
				return err
			}
			u := updater{out: cli.NewPrinter(c), files: map[string]string{}, asked: at, consoles: map[int32]*cli.ConsoleClient{}, given: map[int32]bool{}}
			if err := u.read(args); err != nil {
				return err
			}
			return u.run(c.Context())
		},
	}
}

// updatePause is the interval at which the cluster is polled during an update.
var updatePause = 3 * time.Second // tests shorten it

// electionMax is how long the cluster may be without a leader before the command fails.
const electionMax = time.Minute

var errNoLeader = errors.New("the cluster currently has no leader")

// updater is the state of one run of `cairn cluster update`. Package rollout decides which node is
// updated next.
type updater struct {
	out     cli.Printer
	version string
	files   map[string]string // update file by board type

	asked    *cli.ConsoleClient           // client for the node that the user specified with --http
	consoles map[int32]*cli.ConsoleClient // clients for all nodes found so far, by node number
	boards   map[int32]string
	given    map[int32]bool // nodes to which this run has sent the update
}

// read determines the board type of each update file, and checks that all files have the same
// version.
func (u *updater) read(files []string) error {
	for _, name := range files {
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		m, err := bundle.Describe(f)
		_ = f.Close() // read-only
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w", name, err)
		case u.version != "" && m.Version != u.version:
			return cli.Usage("%s has version %s, but %s has version %s: all update files must have the same version", name, m.Version, files[0], u.version)
		case u.files[m.Board] != "":
			return cli.Usage("%s and %s are both for %s", u.files[m.Board], name, m.Board)
		}
		u.version, u.files[m.Board] = m.Version, name
	}
	return nil
}

func (u *updater) run(ctx context.Context) error {
	r, said := rollout.Rollout{Version: u.version}, ""
	say := func(what string) {
		if what != said {
			u.out.Line(what)
			said = what
		}
	}
	var told time.Time
	led := time.Now() // when the cluster last had a leader
	for {
		r.Since = time.Since(told)
		got, conditions, err := u.cluster(ctx)
		if err == nil {
			led = time.Now()
		}
		var nodes []rollout.Node
		var step rollout.Step
		switch {
		case err == nil:
			if nodes, err = u.look(ctx, got, conditions); err != nil {
				return err
			}
			step = r.Next(nodes)
		// Tolerate the error while a node restarts for its update: it may be the cluster's only
		// node.
		case r.Updating && r.Since < rollout.BackMax:
			step = rollout.Step{Action: rollout.Wait, Why: "no node is responding"}
		case errors.Is(err, errNoLeader) && time.Since(led) < electionMax:
			step = rollout.Step{Action: rollout.Wait, Why: err.Error()}
		default:
			return err
		}
		switch step.Action {
		case rollout.Done:
			say(fmt.Sprintf("the cluster runs version %s on %s", u.version, cli.Count(len(nodes), "node")))
			return nil
		case rollout.Stop:
			return errors.New(step.Why)
		case rollout.Update:
			say(fmt.Sprintf("updating node %d to version %s", step.Node, u.version))
			if err := u.give(ctx, step.Node); err != nil {
				return fmt.Errorf("update node %d: %w", step.Node, err)
			}
			r.Updating, r.Node, told = true, step.Node, time.Now()
		case rollout.Wait:
			say(step.Why)
		}
		if !backoff.Sleep(ctx, updatePause) {
			return context.Cause(ctx)
		}
	}
}

func (u *updater) give(ctx context.Context, number int32) error {
	f, err := os.Open(u.files[u.boards[number]])
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // read-only
	u.given[number] = true
	_, err = u.consoles[number].Send(ctx, http.MethodPost, status.Update, status.UpdateType, f)
	return err
}

// look fetches the status of each machine in the cluster.
func (u *updater) look(ctx context.Context, got ensemble.Cluster, conditions []node.Condition) ([]rollout.Node, error) {
	u.boards = map[int32]string{}
	var nodes []rollout.Node
	for _, m := range got.Members {
		n := rollout.Node{Number: int32(m.Server), Votes: m.State == "leader" || m.State == "follower", Leads: m.Server == got.Leader}
		if i := slices.IndexFunc(conditions, func(c node.Condition) bool { return c.Server == m.Server }); i >= 0 {
			n.Needed = conditions[i].Needed
			if m.Server != got.Server && conditions[i].HTTP != "" {
				u.consoles[n.Number] = u.asked.Elsewhere(cli.ReachedAt(conditions[i].HTTP, m.Peer))
			}
		}
		if at := u.consoles[n.Number]; m.Alive && m.Behind <= behindMax && at != nil {
			var s status.Status
			err := at.Show(ctx, status.Machine, &s)
			if no := (*cli.StatusError)(nil); errors.As(err, &no) {
				if no.Status == http.StatusNotFound {
					return nil, fmt.Errorf("node %d does not run the cairn image: upgrade its package on its own machine first", n.Number)
				}
				return nil, fmt.Errorf("node %d: %w", n.Number, err)
			}
			n.Alive, n.Version, n.Kept = err == nil, s.Version, s.Kept
			if s.Failure != nil && s.Failure.Version == u.version && s.Version != u.version && u.given[n.Number] {
				n.Failure = s.Failure.Why
			}
			if u.boards[n.Number] = s.Board; n.Alive && u.files[s.Board] == "" {
				return nil, fmt.Errorf("node %d has board type %s, but the update files are for %s: add an update file for its board",
					n.Number, s.Board, strings.Join(slices.Sorted(maps.Keys(u.files)), ", "))
			}
		}
		nodes = append(nodes, n)
	}
	return nodes, nil
}

// behindMax is how many raft log entries a node may lag behind and still count as online.
const behindMax = 1000

// cluster fetches the cluster's membership and each node's status summary. It first tries the node
// that the user specified, and then the other known nodes until one responds.
func (u *updater) cluster(ctx context.Context) (got ensemble.Cluster, conditions []node.Condition, err error) {
	for _, at := range append([]*cli.ConsoleClient{u.asked}, slices.Collect(maps.Values(u.consoles))...) {
		if err = at.Show(ctx, "/cluster", &got); err == nil && got.Leader == 0 {
			err = errNoLeader
		}
		if err == nil {
			err = at.Show(ctx, "/cluster/nodes", &conditions)
		}
		if err == nil {
			u.consoles[int32(got.Server)] = at
			return got, conditions, nil
		}
	}
	return got, nil, err
}
