package security

import (
	"crypto/tls"
	"net"
	"strconv"
	"strings"

	"cairn/engine/auth/policy"
	"cairn/engine/broker"
	"cairn/engine/control/zkservice"
	"cairn/engine/ensemble/zkserver"
	"cairn/engine/kafka/catalog"
)

// Settings are the parts of a node's configuration that decide what it requires of clients.
type Settings struct {
	Kafka     *broker.OperatorSettings // nil if Kafka is disabled
	ZooKeeper *zkservice.Config        // nil if ZooKeeper is disabled
	// HTTP is the address of the HTTP listener, or empty. HTTPLogin means that the listener requires
	// a login even before the first user exists.
	HTTP      string
	HTTPLogin bool
	// Anonymous is the setting anonymous.
	Anonymous []string
	// Strict is datadir.Identity.Strict.
	Strict bool
}

// HTTPPort returns the kind of the node's HTTP listener at an address.
func (s Settings) HTTPPort(address string) policy.Port {
	port := policy.Port{Protocol: policy.HTTP}
	if s.ZooKeeper == nil || s.ZooKeeper.File == nil {
		return port
	}
	if f := s.ZooKeeper.File; address == f.MetricsAddress || (f.Admin.Enabled && address == f.Admin.Address) {
		port.Declared = policy.Plaintext
	}
	return port
}

// Describe returns what a node's own settings require of clients. It leaves out a service whose
// settings are invalid, because the node then fails to start.
func Describe(s Settings) policy.Node {
	n := policy.Node{Listeners: []policy.Listener{}, ACLs: policy.Off, Anonymous: s.Anonymous}
	add := func(port policy.Port, name, address string, login, encrypted bool) {
		if address != "" {
			n.Listeners = append(n.Listeners, policy.Listener{
				Service: port.Protocol, Port: port, Name: name, Address: address, Authentication: policy.RequiredIf(login), TLS: policy.RequiredIf(encrypted),
			})
		}
	}
	if s.Kafka != nil {
		resolved, _ := s.Kafka.Resolve(0, s.Strict)
		for _, l := range resolved.Listeners {
			configured, _ := l.TLSOf(resolved.Settings) // validated by Resolve
			add(l.Port(), l.Name, l.Listen, l.Login() || l.TLS() && configured.Clients == tls.RequireAnyClientCert, l.TLS())
		}
		if a := resolved.Authorizer; a != nil {
			n.ACLs, n.AllowEveryone = policy.Required, a.AllowIfNone
		}
	}
	if zk := s.ZooKeeper; zk != nil {
		login, certificate := zk.Requires()
		add(zk.Port(), "", zk.Listen, login, false)
		add(zkserver.SecurePort, "", zk.SecureAddress(), login || certificate, true)
		if zk.File != nil {
			n.SkipsZnodeACLs = zk.File.SkipACL
			if zk.File.MetricsAddress != s.HTTP {
				add(s.HTTPPort(zk.File.MetricsAddress), "", zk.File.MetricsAddress, s.HTTPLogin, s.HTTPLogin)
			}
		}
	}
	add(s.HTTPPort(s.HTTP), "", s.HTTP, s.HTTPLogin, s.HTTPLogin)
	return n
}

// describeRegistered returns what a broker's registration reveals about a node that does not report
// its settings. It does not reveal the ACL settings, or whether an SSL listener requires
// certificates.
func describeRegistered(b *catalog.Broker) policy.Node {
	n := policy.Node{Listeners: []policy.Listener{}}
	for _, e := range b.Endpoints {
		sasl, encrypted := strings.HasPrefix(e.Security, "SASL_"), strings.HasSuffix(e.Security, "SSL")
		l := policy.Listener{
			Service: policy.Kafka, Name: e.Listener, Address: net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))),
			Authentication: policy.RequiredIf(sasl), TLS: policy.RequiredIf(encrypted),
		}
		if encrypted && !sasl {
			l.Authentication = ""
		}
		n.Listeners = append(n.Listeners, l)
	}
	return n
}
