package endpoints

import (
	"maps"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"cairn/engine/auth/policy"
	"cairn/engine/control/doctor"
	"cairn/engine/control/listener"
	"cairn/engine/kafka/settings"
	"cairn/platform/discovery"
	"cairn/platform/identity"
)

// The DNS-SD service types that a node announces, and the keys in their TXT records.
const (
	ServiceNode       = "_cairn._tcp"
	ServiceKafka      = "_kafka._tcp"
	ServiceMQTT       = "_mqtt._tcp"
	ServiceSecureMQTT = "_secure-mqtt._tcp"
	ServiceZooKeeper  = "_zookeeper._tcp"

	TextJoin    = "join"    // the fingerprint of the join secret (identity.Secret.Mark)
	TextNode    = "node"    // the node ID
	TextLogin   = "login"   // Kafka's security protocol, unless it is PLAINTEXT
	TextCluster = "cluster" // the first ClusterDigits digits of the ensemble ID
	TextMembers = "members" // the IP addresses of the members, with commas between; see package claim

	// membersBytesMax keeps TextMembers within the 255 bytes of a TXT string.
	membersBytesMax = 240

	// ClusterDigits is how many digits of the ensemble ID are announced: enough to distinguish the
	// clusters on one network.
	ClusterDigits = 8
)

// BootstrapAnnouncements returns the mDNS announcements of a node that has no cluster yet. The port
// argument is the port on which that node listens for other nodes.
func BootstrapAnnouncements(name string, port int, s identity.Secret) []discovery.Service {
	return []discovery.Service{{Kind: ServiceNode, Instance: name, Port: port, Text: map[string]string{TextJoin: s.Mark()}}}
}

// Announcements returns the node's name and the services that it announces. Listeners that are bound
// to loopback are left out.
func (d *Directory) Announcements() (name string, services []discovery.Service) {
	name = d.cfg.Name
	if d.cfg.Silent {
		return name, nil
	}
	text := map[string]string{TextNode: strconv.Itoa(int(d.cfg.NodeID))}
	if id := d.deps.Cluster.EnsembleID(); len(id) > ClusterDigits {
		text[TextCluster] = id[:ClusterDigits]
	}
	add := func(kind string, at net.Addr, text map[string]string) {
		if a, ok := at.(*net.TCPAddr); ok && !a.IP.IsLoopback() {
			services = append(services, discovery.Service{Kind: kind, Instance: name, Port: a.Port, Text: text})
		}
	}
	listeners := d.deps.Addresses()
	kafka, _ := kafkaOnLAN(listeners)
	kafkaText := maps.Clone(text)
	if protocol := d.protocolAt(kafka); protocol != settings.Plaintext {
		kafkaText[TextLogin] = protocol
	}
	add(ServiceKafka, kafka, kafkaText)
	add(ServiceZooKeeper, listeners["zookeeper"], text)
	if kind, at := mqttOnLAN(d.deps.Services.Status()); at != nil {
		add(kind, at, text)
	}
	if d.deps.Link != nil {
		nodeText := maps.Clone(text)
		if s, ok := d.deps.Cluster.LastSecret(); ok {
			nodeText[TextJoin] = s.Mark()
		}
		if members := memberText(d.deps.Cluster.MemberAddresses()); members != "" {
			nodeText[TextMembers] = members
		}
		add(ServiceNode, d.deps.Link.Address(), nodeText)
	}
	return name, services
}

func memberText(addresses []netip.Addr) (text string) {
	for _, a := range addresses {
		if longer := text + "," + a.String(); len(longer) <= membersBytesMax {
			text = longer
		}
	}
	return strings.TrimPrefix(text, ",")
}

// protocolAt returns the security protocol of the Kafka listener at an address.
func (d *Directory) protocolAt(at net.Addr) string {
	if d.deps.Broker != nil {
		for _, l := range d.deps.Broker.Listeners() {
			if at != nil && l.Address == at {
				return protocolUnder(l, d.deps.Policy.Get())
			}
		}
	}
	return settings.Plaintext
}

// kafkaOnLAN picks a Kafka listener that other machines can reach. It prefers one without
// authentication, because most clients are configured with nothing but an address.
func kafkaOnLAN(listeners map[string]net.Addr) (at net.Addr, login bool) {
	for _, name := range []string{"kafka", doctor.KafkaLogin} {
		if a, ok := listeners[name].(*net.TCPAddr); ok && !a.IP.IsLoopback() {
			return a, name == doctor.KafkaLogin
		}
	}
	return nil, false
}

// mqttOnLAN returns the service type and the address of the first MQTT listener that other machines
// can reach. The address is nil if there is none.
func mqttOnLAN(listeners []listener.Status) (kind string, at net.Addr) {
	for _, l := range listeners {
		switch a, ok := l.Bound.(*net.TCPAddr); {
		case !ok || a.IP.IsLoopback() || l.Service != listener.MQTT:
		case l.TLS == policy.Required:
			return ServiceSecureMQTT, a
		default:
			return ServiceMQTT, a
		}
	}
	return "", nil
}
