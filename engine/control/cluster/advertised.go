package cluster

import (
	"context"
	"fmt"
	"net"
	"strings"

	"cairn/engine/control/bootstrap/formation"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/quorum"
)

// AdvertisedHosts returns the hosts in this node's server.N entry, to which the other nodes send
// their clients. Behind NAT, or with a DNS alias, the machine does not know itself by these hosts.
func (m *Manager) AdvertisedHosts() []string {
	if m.cfg.Ensemble == nil {
		return nil
	}
	own := m.ownServer()
	clientHost, _, _ := net.SplitHostPort(own.ClientAddress) // empty if there is no client address
	hosts := []string{own.Host, clientHost}
	if m.addresses != nil {
		hosts = append(hosts, m.addresses.server(m.cfg.NodeID).Host)
	}
	return hosts
}

// StableHost returns the host of the setting link-advertise, or "" if it is not set.
func (m *Manager) StableHost() string {
	host, _, _ := net.SplitHostPort(m.cfg.Advertise)
	return host
}

// serverAt returns the server.N entry of a node with the given host:port. The address may come from
// another node, so it must survive the syntax of a configuration unchanged.
func serverAt(node int64, address string) (quorum.Server, error) {
	p, err := formation.First(address)
	if err != nil {
		return quorum.Server{}, err
	}
	c, err := quorum.ParseConfig(p.Servers)
	if err != nil || len(c.Servers) != 1 || c.Servers[0].PeerAddress() != address {
		return quorum.Server{}, fmt.Errorf("invalid node address %q: want host:port", address)
	}
	c.Servers[0].ID = node
	return c.Servers[0], nil
}

// applyAdvertised updates this node's server.N entry if it differs from link-advertise.
func (m *Manager) applyAdvertised(ctx context.Context) error {
	want, err := serverAt(int64(m.cfg.NodeID), m.cfg.Advertise)
	if err != nil {
		return err
	}
	c, err := m.store.Servers()
	line, ok := c.Server(want.ID)
	if err != nil || !ok || line.PeerAddress() == want.PeerAddress() {
		return err
	}
	if err := m.checkAddressFree(ctx, c, want); err != nil {
		m.log.Warn("cannot apply link-advertise", "error", err)
		return err
	}
	from := line.PeerAddress()
	line.Host, line.PeerPort, line.ElectionPort = want.Host, want.PeerPort, want.ElectionPort
	joining := append(displaced(c, line), serverLine(line))
	err = m.store.Reconfigure(jute.ReconfigRequest{Joining: strings.Join(joining, ","), CurConfigID: -1})
	if err == nil {
		m.log.Info("this node's address has changed", "from", from, "to", m.cfg.Advertise)
	}
	return err
}
