package nodeconfig

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/pod"
	"cairn/configs"
	"cairn/engine/control/bootstrap/formation"
	"cairn/engine/node"
	"cairn/engine/storage/datadir"
	"cairn/platform/discovery"
	"cairn/platform/vfs"
)

// ListsMembers reports whether --join is a static list of the members of this node's cluster. With a
// join secret, the list serves only to find or form the cluster (see Founder). But a node that was
// already a member by that list stays one when the operator adds secret-file.
func ListsMembers(cfg *configs.Config, data string) bool {
	return len(cfg.Join) > 0 && (cfg.SecretFile == "" || node.IsListedMember(vfs.OS(), data))
}

// Join configures the node as a member of the static cluster whose nodes are listed in
// --join. If the node's number must be derived from its address, Join waits for the network.
func Join(ctx context.Context, nc *node.Config, cfg *configs.Config, site *discovery.Network, log *slog.Logger) error {
	p := newJoinMatcher(cfg, site)
	if p.given == 0 {
		id, err := datadir.Read(vfs.OS(), nc.Data)
		if err != nil {
			return err
		}
		p.stored = int(id.Number)
	}
	number := p.given
	if number == 0 {
		err := site.Await(ctx, "join", func(look context.Context) (missing string, err error) {
			number, missing, err = p.position(look)
			return missing, err
		})
		if err != nil {
			return err
		}
	}
	listen := cfg.LinkListen
	if !cfg.Given("link-listen") { // listen where the other nodes will connect
		listen = p.linkListen(ctx, cfg.Join[number-1], cfg.Lan, log)
	}
	var err error
	if nc.Ensemble, err = formation.Joined(cfg.Join, number, listen); err != nil {
		return fmt.Errorf("join: %w", err)
	}
	host, _, _ := net.SplitHostPort(cfg.Join[number-1])
	if nc.Kafka != nil && OnLoopback(nc.Kafka.Listen) && nc.Kafka.Settings["listeners"] == "" && !cli.IsLoopback(host) {
		log.Warn("Kafka listens only on loopback, so clients on other machines cannot reach this node's partitions: start it with --lan or --kafka-listen",
			"kafka-listen", nc.Kafka.Listen)
	}
	return nil
}

// linkListen returns the address on which to listen for other nodes. This is normally the node's
// own entry in --join. If that entry is a host name that resolves only to loopback, as in Debian's
// /etc/hosts, the node listens on all interfaces when lan is set, and otherwise logs a warning.
// With lan, a Kubernetes pod also listens on all interfaces, because DNS caches keep returning its
// previous address for up to 30 seconds.
func (p *joinMatcher) linkListen(ctx context.Context, own string, lan bool, log *slog.Logger) string {
	host, port, err := net.SplitHostPort(own)
	if err != nil || cli.IsLoopback(host) {
		return own
	}
	if lan && p.isPod(host) {
		return ":" + port
	}
	ctx, cancel := context.WithTimeout(ctx, cli.DialTime)
	defer cancel()
	found, err := p.lookup(ctx, host)
	if err != nil || slices.ContainsFunc(found, func(a netip.Addr) bool { return !a.IsLoopback() }) {
		return own // if the name does not resolve yet, the listener waits for it
	}
	if lan {
		return ":" + port
	}
	log.Warn("this machine's host name resolves to loopback (as in Debian's /etc/hosts), so other nodes cannot reach it: start it with --lan or --link-listen",
		"name", host, "address", found)
	return own
}

// OnLoopback reports whether a host:port is on the loopback interface.
func OnLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	return err == nil && cli.IsLoopback(host)
}

// joinMatcher determines which entry of the --join list refers to this node.
type joinMatcher struct {
	addresses []string
	listen    string // value of --link-listen; this node's entry must have the same port
	given     int    // value of --node; 0 if not set
	stored    int    // node number in the data directory; 0 if there is none yet
	lookup    func(ctx context.Context, host string) ([]netip.Addr, error)
	own       func() []netip.Addr
	pod       string // name of the Kubernetes pod; empty outside Kubernetes
}

func newJoinMatcher(cfg *configs.Config, site *discovery.Network) *joinMatcher {
	return &joinMatcher{addresses: cfg.Join, listen: cfg.LinkListen, given: cfg.NodeID, lookup: site.Lookup, own: discovery.OwnAddresses, pod: pod.Name()}
}

// isPod reports whether host is a DNS name of this Kubernetes pod.
func (p *joinMatcher) isPod(host string) bool {
	label, _, _ := strings.Cut(host, ".")
	return p.pod != "" && strings.EqualFold(label, p.pod)
}

// position returns the node's number, which is its position in the --join list. If the number
// cannot be determined yet, the result named missing describes what the node is waiting for.
//
// A node that has run before keeps the number stored in its data directory, even if its address has
// changed or host names do not resolve yet. place fails if such a node's address now matches
// another node's entry.
func (p *joinMatcher) position(ctx context.Context) (number int, missing string, err error) {
	if p.stored > len(p.addresses) {
		return 0, "", fmt.Errorf("the data directory belongs to node %d, but join lists only %s: list all nodes, in the same order on every node",
			p.stored, cli.Count(len(p.addresses), "node"))
	}
	positions, unknown, err := p.candidates(ctx)
	switch {
	case err != nil:
		return 0, "", err
	case p.stored != 0 && (len(positions) == 0 || slices.Contains(positions, p.stored)):
		return p.stored, "", nil
	case p.stored != 0:
		return 0, "", fmt.Errorf("the data directory belongs to node %d, but this machine's address is entry %d of join: give each node its own data directory, and list the addresses in the same order on all nodes",
			p.stored, positions[0])
	case len(positions) == 1:
		return positions[0], "", nil
	case len(positions) > 1:
		return 0, "", fmt.Errorf("%d addresses in join match this machine and the link-listen port %s: select one with --node, from 1 to %d",
			len(positions), portOf(p.listen), len(p.addresses))
	case len(unknown) > 0:
		return 0, "DNS to resolve " + strings.Join(unknown, ", ") + ", to determine this node's number; you can also set it with --node", nil
	}
	return 0, fmt.Sprintf("a network interface to get one of the join addresses (%s) with the link-listen port %s; this machine has %v. Behind NAT, set this node's number with --node, from 1 to %d",
		strings.Join(p.addresses, ", "), portOf(p.listen), p.own(), len(p.addresses)), nil
}

// candidates returns the positions of the --join entries that have this machine's address and the
// port of --link-listen. It also returns the entries with that port whose host names do not
// resolve.
func (p *joinMatcher) candidates(ctx context.Context) (positions []int, unknown []string, err error) {
	listenPort := portOf(p.listen)
	if listenPort == "" {
		return nil, nil, errors.New("link-listen has no port: want host:port")
	}
	for i, address := range p.addresses {
		if host, port, err := net.SplitHostPort(address); err == nil && port == listenPort && p.isPod(host) {
			positions = append(positions, i+1)
		}
	}
	if len(positions) == 1 {
		return positions, nil, nil // DNS may be outdated, and may even give this pod's address for another pod
	}
	positions = nil
	own := p.own()
	found := make([]bool, len(p.addresses))
	missing := make([]bool, len(p.addresses))
	var looking sync.WaitGroup
	for i, address := range p.addresses {
		host, port, err := net.SplitHostPort(address)
		if err != nil || port != listenPort {
			continue
		}
		looking.Go(func() {
			addresses, err := p.lookup(ctx, host)
			missing[i] = err != nil
			_, literal := netip.ParseAddr(host)
			found[i] = slices.ContainsFunc(addresses, func(a netip.Addr) bool {
				// A host name that resolves to loopback counts as this machine, because Debian's
				// /etc/hosts maps the machine's own name to loopback.
				return slices.Contains(own, a) || literal != nil && a.IsLoopback()
			})
		})
	}
	looking.Wait()
	for i, address := range p.addresses {
		if found[i] {
			positions = append(positions, i+1)
		}
		if missing[i] {
			unknown = append(unknown, address)
		}
	}
	return positions, unknown, nil
}

func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return port
}
