package cli

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli/contexts"
	"cairn/engine/api"
	"cairn/engine/api/client"
)

// --address lists nodes, whichever protocol a command uses. It becomes the value of that
// protocol's flag, so the rules in target.go apply to it:
//
//   - HOST stands for the protocol's default port.
//   - HOST:PORT stands for itself, unless PORT is the default of another protocol.
//   - A URL, or HOST:9600, is the HTTP API. A Kafka or ZooKeeper command asks it for the port of its
//     own protocol. Behind NAT or a tunnel, that port may lead to another cluster, so the command
//     uses it only on the same host, and only if it reports the same cluster ID.

const addressHelp = "host names of nodes, separated by commas; the first available node is used; if a node does not use the default ports, give the URL of its web console"

// nodeAddress is a parsed --address.
type nodeAddress struct {
	text       string
	host, port string // the port may be ""
	protocol   string // the address flag that the port is for, or "" for the command's own
	https      bool
}

func parseAddress(text string) (nodeAddress, error) {
	a := nodeAddress{text: text}
	rest, isURL := strings.TrimSpace(text), strings.Contains(text, "://")
	if ip, err := netip.ParseAddr(rest); err == nil {
		a.host = ip.String()
		return a, nil
	}
	if !isURL {
		rest = "http://" + rest
	}
	u, err := url.Parse(rest)
	if err == nil {
		a.host, a.port, a.https = u.Hostname(), u.Port(), u.Scheme == "https"
	}
	_, notIP := netip.ParseAddr(a.host)
	number, badPort := strconv.ParseUint(cmp.Or(a.port, "1"), 10, 16)
	if err != nil || a.host == "" || notIP != nil && strings.ContainsAny(a.host, ",;:[]%") || badPort != nil || number == 0 ||
		u.Scheme != "http" && !a.https || !isURL && strings.ContainsAny(strings.TrimSuffix(text, "/"), "/?#") {
		return a, Usage("--address %q, want HOST, HOST:PORT, or a URL such as http://node-1.lan:9600, with commas between several nodes", text)
	}
	if a.port != "" {
		a.port = strconv.FormatUint(number, 10)
	}
	for flag, port := range DefaultPorts {
		if port == a.port {
			a.protocol = flag
		}
	}
	if isURL && a.port != "" {
		a.protocol = "http"
	}
	return a, nil
}

// parseAddresses parses a comma-separated list, which is never empty.
func parseAddresses(text string) (nodes []nodeAddress, _ error) {
	if strings.Contains(text, "@") { // do not repeat a password
		return nil, Usage("--address must not contain credentials: use --user")
	}
	items := strings.Split(strings.Trim(text, ", "), ",")
	for _, item := range items {
		a, err := parseAddress(item)
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, a)
	}
	return nodes, nil
}

// withPort returns host:port, by default with the port of a flag's protocol.
func (a nodeAddress) withPort(flag string) string {
	return net.JoinHostPort(a.host, cmp.Or(a.port, DefaultPorts[flag]))
}

// ContextOf returns the addresses that a context stores for a value of --address, and whether they
// require TLS. With a URL, it stores only the HTTP addresses, from which commands learn the others.
func ContextOf(text string) (settings contexts.Context, https bool, _ error) {
	nodes, err := parseAddresses(text)
	if err != nil {
		return nil, false, err
	}
	settings = contexts.Context{}
	for _, a := range nodes {
		if a.port != "" && a.protocol != "http" {
			return nil, false, Usage("--address or --host %q, want hosts without ports, or the URLs of web consoles; give other ports with --bootstrap, --http and --servers", text)
		}
		https = https || a.https
		for flag := range DefaultPorts {
			settings[flag] = strings.TrimPrefix(settings[flag]+","+a.withPort(flag), ",")
		}
	}
	if slices.ContainsFunc(nodes, func(a nodeAddress) bool { return a.port != "" }) {
		settings["bootstrap"], settings["servers"] = "", ""
	} else {
		settings["http"] = nodes[0].withPort("http") // see HTTPNodes
	}
	return settings, https, nil
}

// WithoutAddress makes a command refuse --address, because it is about this machine's node.
func WithoutAddress(c *cobra.Command) { ConnectionFlag(c, "address").Hidden = true }

// hasAddress reports whether the command line has --address. `cluster invite` has a local flag of
// that name, which does not count.
func hasAddress(c *cobra.Command) bool {
	f := ConnectionFlag(c, "address")
	return f != nil && f.Changed
}

// OwnAddressFlag returns the name of the address flag for the command's main protocol, or "" if the
// command is no client.
func OwnAddressFlag(c *cobra.Command) string {
	for ; c != nil; c = c.Parent() {
		for _, flag := range []string{"http", "bootstrap", "servers"} {
			if f := c.PersistentFlags().Lookup(flag); f != nil && !f.Hidden {
				return flag
			}
		}
	}
	return ""
}

// applyAddress sets the address flag of the command's protocol from --address.
func applyAddress(c *cobra.Command) error {
	if !hasAddress(c) {
		return nil
	}
	f, flag := ConnectionFlag(c, "address"), OwnAddressFlag(c)
	if f.Hidden {
		return Usage("%s acts on this machine's node, and does not accept --address; usage: %s", c.CommandPath(), c.UseLine())
	}
	if data, _ := c.Flags().GetString("data"); data != "" {
		return Usage("%s acts on the data directory %s of this machine, and does not accept --address", c.CommandPath(), data)
	}
	if other := cmp.Or(FirstSet(c, contexts.AddressFlags...), FirstSet(c, "node")); other != "" {
		return Usage("--address cannot be combined with --%s", other)
	}
	nodes, err := parseAddresses(f.Value.String())
	if err != nil {
		return err
	}
	if c.Flags().Changed("secret-file") && c.Flags().Lookup("node") != nil { // the join secret identifies the cluster
		a := nodes[0]
		if a.protocol != "" || a.port == "" {
			return c.Flags().Set("node", a.host)
		}
		return c.Flags().Set("node", net.JoinHostPort(a.host, a.port))
	}
	if nodes[0].protocol == "bootstrap" && c.Parent().Name() == "acl" { // only MQTT's ACLs need HTTP
		flag = "bootstrap"
	}
	return useNodes(c, flag, nodes)
}

// useNodes sets an address flag to the nodes' addresses for its protocol.
func useNodes(c *cobra.Command, flag string, nodes []nodeAddress) error {
	var direct, consoles []string
	for _, a := range nodes {
		if ca, _ := c.Flags().GetString("ca"); a.https && ca == "" {
			return Usage("--address %s requires TLS: also use --ca with the cluster's CA certificate", a.text)
		}
		address := a.withPort(flag)
		switch a.protocol {
		case "", flag:
			direct = append(direct, address)
		case "http":
			consoles = append(consoles, address)
		default:
			return Usage("--address %s has the port of %s, but this command uses %s: omit the port, or use --%s", a.text, ProtocolNames[a.protocol], ProtocolNames[flag], flag)
		}
		if a.protocol == "" && flag == "http" && a.port != "" {
			targetOf(c.Context()).advice = "This command took " + a.port + " for the HTTP port, which is that of the web console."
		} else if a.protocol == "" && a.port != "" {
			targetOf(c.Context()).advice = fmt.Sprintf("This command took %s for a %s port. If it is the HTTP port, use --address http://%s.", a.port, ProtocolNames[flag], address)
		}
	}
	if len(consoles) > 0 {
		if address, err := discoverAtAny(c, flag, consoles); err == nil {
			direct = slices.Insert(direct, 0, address)
		} else if len(direct) == 0 {
			return err
		}
	}
	return c.Flags().Set(flag, strings.Join(direct, ","))
}

// discoverAtAny calls discover for the first available one of several HTTP addresses.
func discoverAtAny(c *cobra.Command, flag string, consoles []string) (string, error) {
	at, err := consoleAt(c, strings.Join(consoles, ","))
	if err != nil {
		return "", err
	}
	host, port, _ := net.SplitHostPort(at.At)
	return nodeAddress{text: at.Base, host: host, port: port}.discover(c, flag)
}

// discover returns the address at which the node with this HTTP address serves a flag's protocol.
func (a nodeAddress) discover(c *cobra.Command, flag string) (string, error) {
	allFlags := slices.Concat(contexts.TrustFlags, contexts.IdentityFlags)
	id, listeners, err := describeNode(c, givenAddress{flag: "http", text: net.JoinHostPort(a.host, a.port)}, allFlags)
	if err != nil {
		return "", fmt.Errorf("--address %s: the node did not report its %s port (%w); for the default port give only the host, or else use --%s instead of --address",
			a.text, ProtocolNames[flag], err, flag)
	}
	// The user has not named these ports, so they get credentials only if TLS authenticates them.
	loginFlags := contexts.TrustFlags
	ca, _ := c.Flags().GetString("ca")
	if ca != "" {
		loginFlags = allFlags
	}
	user, _ := c.Flags().GetString("user")
	ports := portsOf(listeners, flag, ca != "", user != "")
	if len(ports) == 0 {
		return "", fmt.Errorf("the node at %s does not serve %s", a.text, ProtocolNames[flag])
	}
	for _, port := range ports {
		address := net.JoinHostPort(a.host, port)
		if id != "" && clusterIDAt(c, givenAddress{flag: flag, text: address}, loginFlags) == id {
			return address, nil
		}
	}
	return "", Usage("the node at %s serves %s on port %s, but %s is not known to belong to the same cluster: give the cluster's %[2]s address with --%[5]s",
		a.text, ProtocolNames[flag], ports[0], net.JoinHostPort(a.host, ports[0]), flag)
}

// describeNode returns the cluster ID and the listeners of the node at an HTTP address.
func describeNode(c *cobra.Command, at givenAddress, loginFlags []string) (id string, listeners api.Listeners, _ error) {
	probe, err := probeCommand(c, at, loginFlags)
	if err != nil {
		return "", listeners, err
	}
	ctx, cancel := context.WithTimeout(c.Context(), 2*DialTime)
	defer cancel()
	probe.SetContext(ctx)
	cluster, err := FetchAPI(probe, clusterArea, (*client.Client).Cluster)
	if err == nil {
		err = HTTPCall(probe, http.MethodGet, "/listeners", nil, &listeners)
	}
	return cluster.ID, listeners, err
}

// portsOf returns a node's ports for a flag's protocol. Listeners that match the client's use of TLS
// and SASL come first.
func portsOf(listeners api.Listeners, flag string, tls, sasl bool) []string {
	var matching, others []string
	add := func(addresses []string, matches bool) {
		if len(addresses) == 0 {
			return
		}
		if _, port, err := net.SplitHostPort(addresses[0]); err == nil && matches {
			matching = append(matching, port)
		} else if err == nil {
			others = append(others, port)
		}
	}
	if flag == "bootstrap" {
		for _, l := range listeners.Kafka {
			add(l.Brokers, strings.HasSuffix(l.Protocol, "SSL") == tls && strings.HasPrefix(l.Protocol, "SASL") == sasl)
		}
	} else if l := listeners.ZooKeeper; l != nil {
		add(l.Servers, true)
	}
	return append(matching, others...)
}
