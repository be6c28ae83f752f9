package catalog

import "net/netip"

// EndpointUnderPolicy returns the broker's endpoint for a client of a cluster that has a security
// policy. The client is connected to another broker's listener with the given name, and uses the
// given security protocol. The local argument says whether it connected over loopback.
//
// Under a policy, a PLAINTEXT listener accepts every security protocol, so the nodes' listeners
// need not have the same names. The choice prefers, in this order: an address that the client can
// reach, a listener that accepts the client's protocol, the same name, and the same protocol.
func (b *Broker) EndpointUnderPolicy(listener, protocol string, local bool) (best Endpoint, ok bool) {
	most := 0
	for _, e := range b.Endpoints {
		sameName, accepts := e.Listener == listener, accepts(e.Security, protocol)
		ip, _ := netip.ParseAddr(e.Host)
		reachable := local || e.Host != "localhost" && !ip.IsLoopback()
		score := 0
		for _, holds := range []bool{reachable, accepts, sameName, e.Security == protocol} {
			if score *= 2; holds {
				score++
			}
		}
		if (accepts || sameName) && score > most {
			best, most = e, score
		}
	}
	return best, most > 0
}

// accepts reports whether a listener with the configured security protocol may accept a client's
// protocol under a security policy.
func accepts(configured, client string) bool {
	switch {
	case configured == client, configured == "PLAINTEXT":
		return true
	case client == "SASL_SSL":
		return configured == "SASL_PLAINTEXT"
	}
	return client == "SSL" && configured == "SASL_SSL" // a certificate can replace SASL
}
