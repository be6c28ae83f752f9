package server

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"cairn/cmd/cairn/cli"
	"cairn/configs"
	"cairn/engine/auth/policy"
	"cairn/engine/node"
	"cairn/platform/discovery"
)

// printBanner prints the node's listen addresses and example commands for trying it.
func printBanner(out io.Writer, cfg *configs.Config, n *node.Node, data string) {
	at := n.Addresses()
	own := discovery.OwnAddresses()
	notice := newAccessNotice(cfg, n, data, own)
	var b strings.Builder
	fmt.Fprintf(&b, "cairn %s is ready.\n", cli.Version)
	if cfg.Witness {
		b.WriteString("This node is a witness: it votes, but does not serve Kafka or store partitions.\n")
	}
	keys := slices.Sorted(maps.Keys(at)) // "kafka" sorts before "kafka NAME"
	for _, listener := range []struct{ key, name, remark string }{
		{"kafka", "Kafka", ""}, {node.KafkaLogin, "Kafka", ", with a login"}, {"zookeeper", "ZooKeeper", ""}, {"mqtt", "MQTT", ""},
		{"schema-registry", "Schemas", ""}, {"http", "HTTP", ""},
	} {
		for _, key := range keys {
			if first, _, _ := strings.Cut(key, " "); first == listener.key {
				fmt.Fprintf(&b, "  %-10s %s%s\n", listener.name, reachableAddress(at[key], own), listener.remark)
			}
		}
	}
	onImage := machine != nil // such a machine has no shell and no browser
	if a := at["http"]; a != nil && onImage {
		b.WriteString(remoteConsoleLine(a, own))
	} else if a != nil {
		fmt.Fprintf(&b, "  %-10s http://%s/ui/\n", "Console", localAddress(a))
		if remote := notice.addresses[policy.HTTP]; remote != "" && (policy.Listener{Address: remote}).OnNetwork() {
			fmt.Fprintf(&b, "  %-10s https://%s/ui/ from another computer\n", "", remote)
		}
	}
	var try []string
	if a := cmp.Or(at["kafka"], at[node.KafkaLogin]); a != nil {
		command, flag := notice.local(policy.Kafka, clientFlag("bootstrap", a, "9092"))
		try = append(try, command+" produce hello 'first record'"+flag, command+" consume hello --from start --max 1"+flag)
	}
	if a := at["zookeeper"]; a != nil {
		command, flag := notice.local(policy.ZooKeeper, clientFlag("servers", a, "2181"))
		try = append(try, command+" zk ls /"+flag)
	}
	if len(try) > 0 && !onImage {
		b.WriteString("Try:\n  " + strings.Join(try, "\n  ") + "\n")
	}
	notice.print(&b)
	_, _ = io.WriteString(out, b.String())
}

// reachableAddress replaces a listener's wildcard with the first of the machine's own addresses that
// it serves.
func reachableAddress(listener net.Addr, own []netip.Addr) string {
	t, ok := listener.(*net.TCPAddr)
	if !ok || !t.IP.IsUnspecified() {
		return listener.String()
	}
	for _, a := range own {
		if !a.IsLoopback() && a.Zone() == "" && (a.Is4() || t.IP.To4() == nil) {
			return net.JoinHostPort(a.String(), strconv.Itoa(t.Port))
		}
	}
	return localAddress(listener)
}

// remoteConsoleLine returns the banner's line that tells users of other machines where the web
// console is, or "" if they cannot reach it.
func remoteConsoleLine(listener net.Addr, own []netip.Addr) string {
	a, ok := listener.(*net.TCPAddr)
	if !ok || a.IP.IsLoopback() {
		return ""
	}
	urls := "https://" + net.JoinHostPort(discovery.LocalName(), strconv.Itoa(a.Port)) + "/ui/"
	if address := reachableAddress(a, own); !a.IP.IsUnspecified() || address != localAddress(a) {
		urls += " or https://" + address + "/ui/"
	}
	return fmt.Sprintf("  %-10s %s from another computer\n", "Console", urls)
}

// clientFlag returns the flag that a command on this machine needs to reach a listener, or "" if
// the listener has the default address.
func clientFlag(name string, listener net.Addr, usual string) string {
	address := localAddress(listener)
	if address == "" || address == "127.0.0.1:"+usual {
		return ""
	}
	return " --" + name + " " + address
}

// localAddress returns the host:port at which this machine reaches a listener, or "" if it has none.
func localAddress(listener net.Addr) string {
	host, port, err := net.SplitHostPort(listener.String())
	if err != nil {
		return ""
	}
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port)
}
