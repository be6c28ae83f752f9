package cli

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"slices"

	"cairn/engine/api"
	"cairn/engine/api/client"
	"cairn/platform/discovery"
)

// localCluster is the cluster of this machine's node, as GET /api/v1/cluster describes it.
type localCluster struct {
	api.ClusterStatus
	listeners api.Listeners
}

var clusterArea = APIArea{Feature: "the cluster's status", Timeout: 2 * DialTime}

// cluster returns the node's description of its cluster, or nil.
func (n LocalSocket) cluster(ctx context.Context) *localCluster {
	status, err := fetchFrom(ctx, n.Console(), clusterArea, (*client.Client).Cluster)
	c := localCluster{ClusterStatus: status}
	if err == nil && n.Console().CallWithin(ctx, 2*DialTime, http.MethodGet, "/listeners", nil, &c.listeners) == nil {
		return &c
	}
	return nil
}

// serves reports whether one of the given addresses leads from this machine to the cluster.
func (c *localCluster) serves(ctx context.Context, m machineNetwork, given givenAddress) bool {
	listeners := c.addresses(ctx, m, given.flag)
	return slices.ContainsFunc(given.list(), func(address string) bool {
		return slices.ContainsFunc(listeners, func(listener string) bool { return m.reaches(ctx, address, listener) })
	})
}

// addresses returns the cluster's listeners for a flag's protocol. A wildcard or loopback address in
// the result refers to this machine.
func (c *localCluster) addresses(ctx context.Context, m machineNetwork, flag string) (all []string) {
	for _, n := range c.Nodes {
		if n.Summary == nil {
			continue
		}
		bound := map[string]string{"bootstrap": n.Summary.Kafka, "servers": n.Summary.ZooKeeper, "http": n.Summary.HTTP}[flag]
		host, port, err := net.SplitHostPort(bound)
		peer, _, _ := net.SplitHostPort(n.Address)
		switch {
		case err != nil:
		case n.ID == c.Node || IsLoopback(peer) || m.has(ctx, peer):
			all = append(all, bound)
		case net.ParseIP(host).IsUnspecified():
			all = append(all, net.JoinHostPort(peer, port))
		case !IsLoopback(host):
			all = append(all, bound)
		}
	}
	// A summary has one listener for each protocol. Add this node's advertised ones, which come first.
	for _, l := range c.listeners.Kafka {
		if flag == "bootstrap" && len(l.Brokers) > 0 {
			all = append(all, l.Brokers[0])
		}
	}
	if l := c.listeners.ZooKeeper; flag == "servers" && l != nil && len(l.Servers) > 0 {
		all = append(all, l.Servers[0])
	}
	return all
}

// machineNetwork is a machine's own addresses and its resolver.
type machineNetwork struct {
	own    []netip.Addr
	lookup func(ctx context.Context, host string) ([]netip.Addr, error)
}

func thisMachine() machineNetwork { return machineNetwork{discovery.OwnAddresses(), Site.Lookup} }

// resolve returns a host's addresses, or nothing if they are unknown.
func (m machineNetwork) resolve(ctx context.Context, host string) (all []netip.Addr) {
	if a, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{a.Unmap()}
	}
	ctx, cancel := context.WithTimeout(ctx, localTimeout)
	defer cancel()
	found, _ := m.lookup(ctx, host)
	for _, a := range found {
		all = append(all, a.Unmap())
	}
	return all
}

// has reports whether a host is an address of one of the machine's interfaces.
func (m machineNetwork) has(ctx context.Context, host string) bool {
	return slices.ContainsFunc(m.resolve(ctx, host), func(a netip.Addr) bool { return slices.Contains(m.own, a) })
}

// reaches reports whether a connection to an address arrives at a listener.
func (m machineNetwork) reaches(ctx context.Context, address, listener string) bool {
	host, port, _ := net.SplitHostPort(address)
	boundHost, boundPort, _ := net.SplitHostPort(listener)
	if port != boundPort {
		return false
	}
	bound := m.resolve(ctx, boundHost)
	wildcard := slices.ContainsFunc(bound, netip.Addr.IsUnspecified)
	return slices.ContainsFunc(m.resolve(ctx, host), func(a netip.Addr) bool {
		return slices.Contains(bound, a) || wildcard && (a.IsLoopback() || slices.Contains(m.own, a))
	})
}
