package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"time"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/engine/base/backoff"
	"cairn/engine/control/rollout"
	"cairn/engine/ensemble"
	"cairn/platform/appliance/status"
)

// This file drives an update from the command, through each machine's own API. That is for clusters
// with an older release, and for those without the disk space to store the files.

// electionMax is how long the cluster may be without a leader before the command fails.
const electionMax = time.Minute

var errNoLeader = errors.New("the cluster currently has no leader")

// updater is the state of one run of `cairn cluster update`. Package rollout decides which node is
// updated next.
type updater struct {
	out      cli.Printer
	reported string
	version  string
	files    map[string]string // update file by board type

	contact  *cli.HTTPClient           // client for the node that the user specified with --http
	consoles map[int32]*cli.HTTPClient // clients for all nodes found so far, by node number
	boards   map[int32]string
	given    map[int32]bool // nodes to which this run has sent the update
}

func (u *updater) run(ctx context.Context) error {
	r := rollout.Rollout{Version: u.version}
	var reportedAt time.Time
	led := time.Now() // when the cluster last had a leader
	for {
		r.Since = time.Since(reportedAt)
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
			u.report(fmt.Sprintf("the cluster runs version %s on %s", u.version, cli.Count(len(nodes), "node")))
			return nil
		case rollout.Stop:
			return errors.New(step.Why)
		case rollout.Update:
			u.report(fmt.Sprintf("updating node %d to version %s", step.Node, u.version))
			if err := u.give(ctx, step.Node); err != nil {
				return fmt.Errorf("update node %d: %w", step.Node, err)
			}
			r.Updating, r.Node, reportedAt = true, step.Node, time.Now()
		case rollout.Wait:
			u.report(step.Why)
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
	_, err = u.consoles[number].Send(ctx, http.MethodPost, api.Prefix+"/appliance/update", status.UpdateType, f)
	return err
}

// look fetches the status of each machine in the cluster.
func (u *updater) look(ctx context.Context, got ensemble.Cluster, conditions []api.NodeCondition) ([]rollout.Node, error) {
	u.boards = map[int32]string{}
	var nodes []rollout.Node
	for _, m := range got.Members {
		n := rollout.NodeOf(m, got.Leader)
		if i := slices.IndexFunc(conditions, func(c api.NodeCondition) bool { return c.Server == m.Server }); i >= 0 {
			n.Needed = conditions[i].Needed
			if m.Server != got.Server && conditions[i].HTTP != "" {
				u.consoles[n.Number] = u.contact.Elsewhere(cli.ReachedAt(conditions[i].HTTP, m.Peer))
			}
		}
		at := u.consoles[n.Number]
		n.Alive = n.Alive && at != nil
		if n.Alive {
			var s api.ApplianceStatus
			err := at.Show(ctx, api.Prefix+"/appliance", &s)
			if no := (*cli.StatusError)(nil); errors.As(err, &no) {
				if no.Status == http.StatusNotFound {
					return nil, rollout.NoImage(n.Number)
				}
				return nil, fmt.Errorf("node %d: %w", n.Number, err)
			}
			n.Alive, n.Version, n.Kept = err == nil, s.Version, s.Kept
			u.given[n.Number] = u.given[n.Number] || s.Version == u.version // the cluster may have begun
			if s.Failure != nil && s.Failure.Version == u.version && s.Version != u.version && u.given[n.Number] {
				n.Failure = s.Failure.Why
			}
			if u.boards[n.Number] = s.Board; n.Alive && u.files[s.Board] == "" {
				return nil, rollout.NoFile(n.Number, s.Board, slices.Sorted(maps.Keys(u.files)))
			}
		}
		nodes = append(nodes, n)
	}
	return nodes, nil
}

// cluster fetches the cluster's membership and each node's status summary. It first tries the node
// that the user specified, and then the other known nodes until one responds.
func (u *updater) cluster(ctx context.Context) (got ensemble.Cluster, conditions []api.NodeCondition, err error) {
	for _, at := range append([]*cli.HTTPClient{u.contact}, slices.Collect(maps.Values(u.consoles))...) {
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
