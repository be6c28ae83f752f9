package nodeconfig

import (
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"cairn/cmd/cairn/cli"
	"cairn/configs"
	"cairn/platform/discovery"
)

// Founder is the part of a machine in the cluster that --join and a join secret describe.
type Founder struct {
	// Position is the machine's entry in --join, starting at 1. With 0, the list forms no cluster.
	Position int
	// Listen is the listen address for other nodes.
	Listen string
}

// MayFound reports whether --join may name the initial members of a cluster with a join secret.
func MayFound(cfg *configs.Config) bool {
	return cfg.SecretFile != "" && len(cfg.Join) > 0 && !cfg.Given("expect")
}

// FindFounder makes one attempt to find this machine in --join. A later attempt may succeed, once the
// machine has its address and the names resolve.
func FindFounder(ctx context.Context, cfg *configs.Config, site *discovery.Network) Founder {
	if !MayFound(cfg) {
		return Founder{Listen: cfg.LinkListen}
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	hostName, _ := os.Hostname() // without one, no entry matches by name
	return newJoinMatcher(cfg, site).founder(ctx, cfg, hostName)
}

func (p *joinMatcher) founder(ctx context.Context, cfg *configs.Config, hostName string) Founder {
	indexOf := func(address string) int {
		return slices.IndexFunc(p.addresses, func(entry string) bool { return strings.EqualFold(entry, address) })
	}
	f := Founder{Listen: p.listen}
	switch {
	case p.given != 0:
		f.Position = p.given
		if !cfg.Given("link-listen") && cfg.LinkAdvertise == "" {
			f.Listen = p.listenAt(ctx, p.addresses[p.given-1])
		}
	case cfg.LinkAdvertise != "":
		f.Position = indexOf(cfg.LinkAdvertise) + 1
	case indexOf(p.listen) >= 0:
		f.Position = indexOf(p.listen) + 1
	case len(p.addresses) == 1 && !p.namesOneMachine(p.addresses[0], hostName):
		// The name may stand for all nodes of a cluster, of which only this one is up.
	default:
		position, _, _ := p.position(ctx) // a machine without exactly one entry only joins
		if position != 0 && !p.namesOthers(ctx, p.addresses[position-1]) {
			f.Position = position
		}
	}
	return f
}

// namesOneMachine reports whether an entry is an IP address, or this machine's own name.
func (p *joinMatcher) namesOneMachine(address, hostName string) bool {
	host, _, _ := net.SplitHostPort(address)
	label, _, _ := strings.Cut(host, ".")
	own, _, _ := strings.Cut(hostName, ".")
	_, err := netip.ParseAddr(host)
	return err == nil || cli.IsLoopback(host) || p.isPod(host) || strings.EqualFold(label, own)
}

// namesOthers reports whether an entry also resolves to another machine.
func (p *joinMatcher) namesOthers(ctx context.Context, address string) bool {
	host, _, _ := net.SplitHostPort(address)
	if p.isPod(host) {
		return false // DNS may still have the pod's previous address
	}
	addresses, err := p.lookup(ctx, host)
	own := p.own()
	return err != nil || slices.ContainsFunc(addresses, func(a netip.Addr) bool { return a.IsGlobalUnicast() && !slices.Contains(own, a) })
}

// listenAt returns the listen address for the entry that --node selects. That is all interfaces, unless
// other entries have the same port on this machine.
func (p *joinMatcher) listenAt(ctx context.Context, entry string) string {
	sharing := *p
	sharing.listen = entry
	positions, _, _ := sharing.candidates(ctx) // fails only for an entry without a port
	if len(positions) > 1 || OnLoopback(entry) {
		return entry
	}
	return ":" + portOf(entry)
}
