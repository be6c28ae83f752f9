package doctor

import (
	"fmt"
	"net"
	"slices"
	"strings"
)

// KafkaLogin is the name, in the listener map Facts.Listeners, of the Kafka listener that requires
// authentication. If there are several such listeners, all their names begin with KafkaLogin.
const KafkaLogin = "kafka-login"

// ConnectorPort is the listener of a connector. The security policy does not apply to it.
type ConnectorPort struct {
	// Address is HOST:PORT, as in the connector's settings.
	Connector, Address string
	Authenticated      bool
}

func (p ConnectorPort) onNetwork() bool {
	host, _, _ := net.SplitHostPort(p.Address) // the connector has validated it
	return host != "localhost" && !net.ParseIP(host).IsLoopback()
}

// exposure reports the listeners that are open to the network without authentication.
func (d *diagnosis) exposure(listeners map[string]net.Addr, ports []ConnectorPort) {
	var open []string
	login := false
	for name, a := range listeners {
		t, ok := a.(*net.TCPAddr)
		switch {
		case !ok || t.IP.IsLoopback():
		case strings.HasPrefix(name, KafkaLogin):
			login = true
		default:
			open = append(open, fmt.Sprintf("%s (%s)", name, a))
		}
	}
	// The schema registry admits an anonymous client only if a Kafka listener would.
	if len(open) == 1 && strings.HasPrefix(open[0], "schema-registry ") {
		open, login = nil, true
	}
	slices.Sort(open)
	openPort := false
	for _, p := range ports {
		switch {
		case !p.onNetwork():
		case p.Authenticated:
			login = true
		default:
			openPort = true
			d.addf(Note, codeConnectorPortUnauthenticated, "connector/"+p.Connector,
				"connector %s listens on %s without authentication, so any machine that reaches it can write to its topic; "+
					"to prevent that, accept only TLS, and set ssl.client.auth=required", p.Connector, p.Address)
		}
	}
	switch {
	case len(open) > 0:
		d.addf(Note, codeListenersUnauthenticated, about(d.node),
			"these listeners are open to the network without authentication, so any client can read and write: %s", strings.Join(open, ", "))
	case openPort:
	case login:
		d.addf(Fine, codeListenersAuthenticated, about(d.node), "all listeners that are open to the network require authentication")
	default:
		d.addf(Fine, codeListenersLocal, about(d.node), "this node accepts clients only from this machine")
	}
}
