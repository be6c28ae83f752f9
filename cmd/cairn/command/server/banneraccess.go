package server

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"cairn/configs"
	"cairn/engine/auth"
	"cairn/engine/auth/policy"
	"cairn/engine/base/plural"
	"cairn/engine/control/security"
	"cairn/engine/node"
	"cairn/platform/unixsocket"
)

// accessNotice is the part of the banner that says who can connect, and how. The banner may end up in
// a log, so it never has a password.
type accessNotice struct {
	security.Summary
	// addresses has the host:port at which other machines reach each protocol.
	addresses map[string]string
	// command and flags select this node in a command that runs on its machine.
	command, flags string
	onImage        bool
}

func newAccessNotice(cfg *configs.Config, n *node.Node, data string, own []netip.Addr) accessNotice {
	a := accessNotice{Summary: n.Security(), addresses: map[string]string{}, command: "cairn", onImage: machine != nil}
	if filepath.Dir(unixsocket.Path(data)) == data {
		a.flags = " --data " + shellWord(data)
	} else { // the installed service
		a.command = "sudo cairn"
	}
	advertised, _, _ := net.SplitHostPort(cfg.KafkaAdvertise)
	bound := n.Addresses()
	bound[policy.Kafka] = cmp.Or(bound[node.KafkaLogin], bound[policy.Kafka])
	for _, protocol := range policy.Protocols {
		if at, ok := bound[protocol].(*net.TCPAddr); ok && !at.IP.IsLoopback() {
			host, port, _ := net.SplitHostPort(reachableAddress(at, own))
			a.addresses[protocol] = net.JoinHostPort(cmp.Or(advertised, host), port)
		}
	}
	if advertised != "" && a.addresses[policy.Kafka] != "" {
		a.addresses[policy.Kafka] = cfg.KafkaAdvertise
	}
	return a
}

// shellWord quotes a text for a POSIX shell, if that is necessary.
func shellWord(text string) string {
	if strings.Trim(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-") == "" {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// local returns the program and the flag of a command on this machine. If the protocol requires a
// login anywhere, they select the Unix socket, which also reaches the other nodes.
func (a accessNotice) local(protocol, addressFlag string) (command, flag string) {
	if slices.ContainsFunc(a.Listeners, func(l policy.Listener) bool { return l.Protocol == protocol && l.Authentication == policy.Required }) {
		return a.command, a.flags
	}
	return "cairn", addressFlag
}

func (a accessNotice) print(b *strings.Builder) {
	open, closed := a.protocols(false), a.protocols(true)
	if len(open)+len(closed) == 0 {
		b.WriteString("Only this machine can connect. To serve others, start with --lan, or set lan = true in cairn.toml.\n")
		return
	}
	if len(open) > 0 {
		fmt.Fprintf(b, "Note: any machine on the network can use %s without a login.\n", plural.List(open))
	}
	if len(closed) > 0 {
		fmt.Fprintf(b, "Clients on other machines must log in to %s.\n", plural.List(closed))
	}
	switch {
	case !a.NoUsers || len(closed) == 0:
	case a.onImage:
		b.WriteString("Without an [admin] in cairn.toml, only the join secret can create the first user.\n")
	default:
		fmt.Fprintf(b, "To create the first user, run on this machine:\n  %s user create NAME --role admin%s\n", a.command, a.flags)
	}
	if a.GeneratedAdmin {
		fmt.Fprintf(b, "To print the password of the user %s, run on this machine:\n  %s user initial-password%s\n", auth.GeneratedAdmin, a.command, a.flags)
	}
	if a.CAFingerprint != "" {
		fmt.Fprintf(b, "The SHA-256 fingerprint of the cluster's CA is\n  %s\n", a.CAFingerprint)
	}
	if len(closed) > 0 && a.CAFingerprint != "" && !a.onImage {
		a.printSteps(b)
	}
}

var protocolNames = map[string]string{
	policy.Kafka: "Kafka", policy.ZooKeeper: "ZooKeeper", policy.MQTT: "MQTT", policy.HTTP: "HTTP", policy.SchemaRegistry: "the schema registry",
}

// protocols returns the protocols that have a listener on the network with, or without, a login.
func (a accessNotice) protocols(login bool) (names []string) {
	ports := map[string][]string{}
	for _, l := range a.Listeners {
		if !l.OnNetwork() || l.Restricted() != login {
			continue
		}
		name := protocolNames[l.Protocol]
		if ports[name] == nil {
			names = append(names, name)
		}
		if _, port, _ := net.SplitHostPort(l.Address); !slices.Contains(ports[name], port) {
			ports[name] = append(ports[name], port)
		}
	}
	if login {
		return names
	}
	for i, name := range names {
		names[i] += plural.Choose(len(ports[name]), " on port ", " on ports ") + strings.Join(ports[name], " and ")
	}
	return names
}

// printSteps prints the commands with which a client on another machine connects.
func (a accessNotice) printSteps(b *strings.Builder) {
	user := "USER"
	if a.GeneratedAdmin {
		user = auth.GeneratedAdmin
	}
	if at := a.addresses[policy.HTTP]; at != "" {
		fmt.Fprintf(b, "On the other machine, fetch the CA's certificate, and compare its fingerprint:\n  curl -o ca.pem http://%s/ca.pem\n", at)
		b.WriteString("  openssl x509 -in ca.pem -noout -fingerprint -sha256\n")
	} else {
		fmt.Fprintf(b, "Copy the CA's certificate to the other machine:\n  %s cluster ca%s > ca.pem\n", a.command, a.flags)
	}
	var lines []string
	if a.usesDefaults(policy.Kafka) {
		lines = append(lines, fmt.Sprintf("kcat -L -b %s -X security.protocol=SASL_SSL -X ssl.ca.location=ca.pem -X sasl.mechanisms=SCRAM-SHA-512 -X sasl.username=%s -X sasl.password=\"$PASSWORD\"",
			a.addresses[policy.Kafka], user))
	}
	if host, port, err := net.SplitHostPort(a.addresses[policy.MQTT]); err == nil && a.usesDefaults(policy.MQTT) {
		lines = append(lines, fmt.Sprintf("mosquitto_sub -h %s -p %s --cafile ca.pem -u %s -P \"$PASSWORD\" -t '#'", host, port, user))
	}
	if len(lines) > 0 {
		b.WriteString("Then set PASSWORD, and connect:\n  " + strings.Join(lines, "\n  ") + "\n")
	}
	var clients []string
	for _, c := range [][2]string{{policy.Kafka, "java"}, {policy.MQTT, "paho-mqtt"}, {policy.ZooKeeper, "kazoo"}} {
		if a.addresses[c[0]] != "" {
			clients = append(clients, c[1])
		}
	}
	if len(clients) > 0 {
		fmt.Fprintf(b, "To print the settings for a client (%s and others), run on this machine:\n  %s client-config --user %s --for %s%s\n",
			strings.Join(clients, ", "), a.command, user, clients[0], a.flags)
	}
}

// usesDefaults reports whether a protocol requires TLS and a password on the network, with the CA and
// the mechanisms of the cluster.
func (a accessNotice) usesDefaults(protocol string) bool {
	return slices.ContainsFunc(a.Listeners, func(l policy.Listener) bool {
		return l.Protocol == protocol && l.OnNetwork() && l.Declared == "" && l.Authentication == policy.Required
	})
}
