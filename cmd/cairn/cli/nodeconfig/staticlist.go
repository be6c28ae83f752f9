package nodeconfig

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"cairn/configs"
	"cairn/engine/control/bootstrap/formation"
	"cairn/engine/control/cluster"
	"cairn/engine/node"
	"cairn/platform/discovery"
	"cairn/platform/vfs"
)

// lookupTimeout limits one attempt to find this machine in --join.
const lookupTimeout = 2 * time.Second

var (
	errNeedsSecret = errors.New("a new cluster on the network needs a join secret, because any machine could otherwise act as one of its nodes: " +
		"run `cairn cluster secret new > secret` once, copy that file to every node, and name it in the setting secret-file. " +
		"If this node belongs to an existing cluster, give it the secret that `cairn cluster invite` prints there; " +
		"to replace a node's disk without a secret, start the other nodes first")
	errLeavesLoopback = errors.New("this cluster was created on loopback, and needs a join secret on the network: " +
		"start its nodes on loopback again, run `cairn cluster invite`, and then change join or link-listen")
)

// CheckStaticList returns an error if a static list would put an unauthenticated port between nodes on
// the network. Members of an existing cluster are exempt. For an empty data directory, it asks the
// listed nodes whether this node is such a member. It writes nothing.
func CheckStaticList(ctx context.Context, cfg *configs.Config, data string, site *discovery.Network) error {
	listedOnNetwork := slices.ContainsFunc(cfg.Join, func(address string) bool { return !OnLoopback(address) })
	listensOnNetwork := cfg.Given("link-listen") && !OnLoopback(cfg.LinkListen)
	if !listedOnNetwork && !listensOnNetwork {
		return nil
	}
	switch node.OriginOf(vfs.OS(), data) {
	case cluster.OriginNetwork:
		return nil
	case cluster.OriginLoopback:
		return errLeavesLoopback
	}
	if !listedOnNetwork {
		return errNeedsSecret
	}
	return checkMembership(ctx, cfg, site)
}

// checkMembership returns an error unless a running cluster lists this node's ID.
func checkMembership(ctx context.Context, cfg *configs.Config, site *discovery.Network) error {
	number := cfg.NodeID
	if number == 0 {
		ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
		defer cancel()
		if number, _, _ = newJoinMatcher(cfg, site).position(ctx); number == 0 {
			return errNeedsSecret
		}
	}
	e, err := formation.Joined(cfg.Join, number, "")
	if err != nil {
		return fmt.Errorf("join: %w", err)
	}
	members, err := cluster.RunningMembers(e, site.DialContext)
	if err != nil {
		return err
	}
	if len(members.Servers) == 0 {
		return errNeedsSecret
	}
	if _, listed := members.Server(int64(number)); !listed {
		return fmt.Errorf("node %d is not a member of the cluster in join, and needs the join secret to become one: "+
			"run `cairn cluster invite` on a node of that cluster, save the secret in a file, and name that file in the setting secret-file", number)
	}
	return nil
}
