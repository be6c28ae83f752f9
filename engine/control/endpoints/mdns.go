package endpoints

import (
	"maps"
	"net"
	"net/netip"
	"strconv"
	"strings"

	v1 "cairn/engine/api"
	"cairn/engine/auth/policy"
	"cairn/engine/control/doctor"
	"cairn/engine/control/listener"
	"cairn/engine/kafka/settings"
	"cairn/platform/discovery"
	"cairn/platform/identity"
)

// membersBytesMax keeps the list of members within the 255 bytes of a TXT string.
const membersBytesMax = 240

// BootstrapAnnouncements returns the mDNS announcements of a node that has no cluster yet. The port
// argument is the port on which that node listens for other nodes.
func BootstrapAnnouncements(name string, port int, s identity.Secret) []discovery.Service {
	return []discovery.Service{{Kind: v1.ServiceNode, Instance: name, Port: port, Text: map[string]string{v1.TextJoin: s.Mark()}}}
}

// Announcements returns the node's name and the services that it announces. Listeners that are bound
// to loopback are left out.
func (d *Directory) Announcements() (name string, services []discovery.Service) {
	name = d.cfg.Name
	if d.cfg.Silent {
		return name, nil
	}
	text := map[string]string{v1.TextNode: strconv.Itoa(int(d.cfg.NodeID))}
	if id := d.deps.Cluster.EnsembleID(); len(id) > v1.ClusterDigits {
		text[v1.TextCluster] = id[:v1.ClusterDigits]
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
		kafkaText[v1.TextLogin] = protocol
	}
	add(v1.ServiceKafka, kafka, kafkaText)
	add(v1.ServiceZooKeeper, listeners["zookeeper"], text)
	if kind, at := mqttOnLAN(d.deps.Services.Status()); at != nil {
		add(kind, at, text)
	}
	if d.deps.Link != nil {
		nodeText := maps.Clone(text)
		if s, ok := d.deps.Cluster.LastSecret(); ok {
			nodeText[v1.TextJoin] = s.Mark()
		}
		if members := memberText(d.deps.Cluster.MemberAddresses()); members != "" {
			nodeText[v1.TextMembers] = members
		}
		add(v1.ServiceNode, d.deps.Link.Address(), nodeText)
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
				return protocolUnder(l, d.ruleOf(l.Port, at))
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
			return v1.ServiceSecureMQTT, a
		default:
			return v1.ServiceMQTT, a
		}
	}
	return "", nil
}
