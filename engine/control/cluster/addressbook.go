package cluster

import (
	"maps"
	"net"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"

	"cairn/engine/control/bootstrap/formation"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/quorum"
)

// addressesMax is the maximum number of addresses that are kept per node. It applies separately to
// the addresses that a node has published and to those discovered on the LAN.
const addressesMax = 16

// addressBook collects the possible addresses of all nodes and passes them to the link (the
// transport between nodes). It has three sources: the ensemble's configuration, the addresses that
// each node publishes in a znode, and mDNS discovery on the LAN.
type addressBook struct {
	initial  *formation.Ensemble // the membership that the node started with
	link     Link
	isolated bool // this node runs on a copy of another node's disk and must not connect to other nodes

	mu           sync.Mutex // protects the fields below; not held while calling the link
	servers      quorum.Config
	reconfigured bool
	published    map[uint64][]netip.Prefix
	discovered   map[uint64][]string // found on the LAN while there was no leader
}

func newAddressBook(initial *formation.Ensemble, l Link, isolated bool) *addressBook {
	return &addressBook{initial: initial, link: l, isolated: isolated, servers: initial.Servers}
}

// apply updates the published addresses when the znodes under addressesPath change.
func (b *addressBook) apply(batch ensemble.Batch) {
	b.mu.Lock()
	if batch.Initial {
		b.published = map[uint64][]netip.Prefix{}
	}
	for _, c := range batch.Changes {
		node, err := strconv.ParseUint(path.Base(c.Path), 10, 32)
		if err != nil {
			continue // not a node ID, so this is the parent znode
		}
		delete(b.published, node)
		if c.Kind != jute.EventNodeDeleted {
			b.published[node] = parsePrefixes(string(c.Data))
		}
	}
	b.mu.Unlock()
	b.updateLink()
}

// setServers records the ensemble's current configuration.
func (b *addressBook) setServers(c quorum.Config, reconfigured bool) {
	b.mu.Lock()
	b.servers, b.reconfigured = c, reconfigured
	b.mu.Unlock()
	b.updateLink()
}

// addDiscovered records an address that mDNS discovery found for a node. A node ID of 0 means that
// the address may belong to any node, so it is recorded for all of them.
func (b *addressBook) addDiscovered(node uint64, address string) {
	added := false
	b.mu.Lock()
	discovered := maps.Clone(b.discovered)
	if discovered == nil {
		discovered = map[uint64][]string{}
	}
	for _, s := range b.servers.Servers {
		peer := uint64(s.ID)
		if known := discovered[peer]; (node == 0 || node == peer) && !slices.Contains(known, address) {
			discovered[peer] = append([]string{address}, known[:min(len(known), addressesMax-1)]...)
			added = true
		}
	}
	b.discovered = discovered
	b.mu.Unlock()
	if added {
		b.updateLink()
	}
}

func (b *addressBook) updateLink() {
	if b.isolated {
		b.link.SetPeers(nil)
		return
	}
	b.link.SetPeers(b.peers())
}

// server returns a node's server.N entry in the ensemble's current configuration.
func (b *addressBook) server(node int32) quorum.Server {
	b.mu.Lock()
	defer b.mu.Unlock()
	s, _ := b.servers.Server(int64(node))
	return s
}

// peers returns the possible addresses of each other node, with the configured address first.
func (b *addressBook) peers() map[uint64][]string {
	b.mu.Lock()
	defer b.mu.Unlock()
	peers := b.initial.Addresses(b.servers, b.reconfigured)
	for node, addresses := range peers {
		_, port, err := net.SplitHostPort(addresses[0])
		if err != nil {
			continue
		}
		more := slices.Clone(b.discovered[node])
		for _, p := range b.published[node] {
			if !b.shared(node, p.Addr()) {
				more = append(more, net.JoinHostPort(p.Addr().String(), port))
			}
		}
		for _, address := range more {
			if !slices.Contains(addresses, address) {
				addresses = append(slices.Clip(addresses), address)
			}
		}
		if quorum.IsDisplaced(addresses[0]) && len(addresses) > 1 {
			addresses = addresses[1:]
		}
		peers[node] = addresses
	}
	return peers
}

// hostFor returns the host at which a client should reach the given node. localHost is the address
// at which that client connected to this node, and an address on the same network is preferred.
func (b *addressBook) hostFor(node uint64, localHost string) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if a, err := netip.ParseAddr(localHost); err == nil {
		for _, p := range b.published[node] {
			if p.Contains(a.Unmap()) && !b.shared(node, p.Addr()) {
				return p.Addr().String()
			}
		}
	}
	s, _ := b.servers.Server(int64(node))
	if s.Displaced() {
		for _, p := range b.published[node] {
			if !b.shared(node, p.Addr()) {
				return p.Addr().String()
			}
		}
	}
	return s.Host
}

// best picks the address of this node that the other nodes are most likely to reach. It prefers an
// address that no other node has, on a network that another node is also on. The list of this
// node's addresses (own) must not be empty.
func (b *addressBook) best(self uint64, own []netip.Prefix) netip.Addr {
	b.mu.Lock()
	defer b.mu.Unlock()
	hasPeer := func(p netip.Prefix) bool {
		for node, addresses := range b.initial.Addresses(b.servers, b.reconfigured) {
			for _, address := range slices.Concat(addresses, b.discovered[node]) {
				if a, err := netip.ParseAddrPort(address); err == nil && p.Contains(a.Addr()) {
					return true
				}
			}
			if slices.ContainsFunc(b.published[node], func(o netip.Prefix) bool { return p.Contains(o.Addr()) }) {
				return true
			}
		}
		return false
	}
	candidates := slices.DeleteFunc(slices.Clone(own), func(p netip.Prefix) bool { return b.shared(self, p.Addr()) })
	if len(candidates) == 0 {
		candidates = own
	}
	if i := slices.IndexFunc(candidates, hasPeer); i >= 0 {
		return candidates[i].Addr()
	}
	return candidates[0].Addr()
}

// shared reports whether some other node has published the same address as the given node. Such an
// address, for example that of a container bridge, is not reachable from other machines. The caller
// holds mu.
func (b *addressBook) shared(node uint64, a netip.Addr) bool {
	for other, list := range b.published {
		if other != node && hasAddress(list, a) {
			return true
		}
	}
	return false
}

func hasAddress(list []netip.Prefix, a netip.Addr) bool {
	return slices.ContainsFunc(list, func(p netip.Prefix) bool { return p.Addr() == a })
}

// parsePrefixes parses the output of formatPrefixes, and skips invalid entries.
func parsePrefixes(text string) (list []netip.Prefix) {
	for _, field := range strings.Fields(text) {
		if p, err := netip.ParsePrefix(field); err == nil && len(list) < addressesMax {
			list = append(list, p)
		}
	}
	return list
}

func formatPrefixes(list []netip.Prefix) string {
	var texts []string
	for _, p := range list[:min(len(list), addressesMax)] {
		texts = append(texts, p.String())
	}
	return strings.Join(texts, "\n")
}
