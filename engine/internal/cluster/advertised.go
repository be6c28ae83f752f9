package cluster

import "net"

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
