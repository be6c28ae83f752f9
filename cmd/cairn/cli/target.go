package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	"cairn/cmd/cairn/cli/contexts"
	"cairn/configs"

	"github.com/spf13/cobra"
)

// An address for the command's own protocol always decides where it connects. Without one, the
// command uses this machine's node. If an address for another protocol or CAIRN_DATA names a
// cluster, that node must belong to it. The command never follows addresses that a server reports,
// because behind NAT or a tunnel they lead to another cluster. address.go has the one exception.

// ProtocolNames has the protocol of each address flag.
var ProtocolNames = map[string]string{"bootstrap": "Kafka", "http": "HTTP", "servers": "ZooKeeper"}

// ErrOtherCluster means that a default address may belong to another cluster than the named one.
var ErrOtherCluster = errors.New("its default on this machine is not known to belong to that cluster")

// givenAddress is the value of an address flag, or of its variable.
type givenAddress struct {
	flag, text string
	source     string // the flag or the variable, for messages
}

// AddressGiven returns the address that the user has given for a flag's protocol, even if the
// command has no such flag.
func AddressGiven(c *cobra.Command, flag string) (givenAddress, bool) {
	if f := ConnectionFlag(c, flag); f != nil && f.Changed {
		return givenAddress{flag, f.Value.String(), "--" + flag}, true
	}
	text := os.Getenv(VariableOf(flag))
	return givenAddress{flag, text, VariableOf(flag)}, text != "" && targetOf(c.Context()).data == ""
}

// list returns each host:port, or nothing if the address is invalid.
func (a givenAddress) list() []string {
	list, _, _ := configs.Addresses(a.text, DefaultPorts[a.flag])
	return list
}

// isDefault reports whether the address is this machine's, with the protocol's default port.
func (a givenAddress) isDefault(ctx context.Context) bool {
	return slices.ContainsFunc(a.list(), func(address string) bool {
		host, port, _ := net.SplitHostPort(address)
		return port == DefaultPorts[a.flag] && thisMachine().has(ctx, host)
	})
}

// selectSocket returns the Unix socket that the command uses for a flag's protocol, or "" if it uses
// the flag's address. It fails if that could reach a cluster other than the one the user has named.
func selectSocket(c *cobra.Command, flag string) (LocalSocket, error) {
	socket := findLocalSocket(c, flag)
	err := CheckTarget(c, flag, socket)
	if _, inVariable := AddressGiven(c, flag); hasAddress(c) && !c.Flags().Changed(flag) && (err != nil || inVariable) {
		nodes, _ := parseAddresses(ConnectionFlag(c, "address").Value.String()) // applyAddress has checked it
		socket, err = "", useNodes(c, flag, nodes)                              // the command's second protocol
	}
	address := ""
	if socket == "" {
		address, _ = c.Flags().GetString(flag)
	}
	ConnectsTo(c, address) // after the check, which connects to other addresses
	return socket, err
}

// checkedTarget is the context key for a flag whose target has passed CheckTarget. Some commands
// connect repeatedly while their node restarts.
type checkedTarget string

// CheckTarget checks the node at the socket, or at the flag's default address if the socket is "".
func CheckTarget(c *cobra.Command, flag string, socket LocalSocket) error {
	if _, given := AddressGiven(c, flag); given {
		return nil
	}
	others := otherAddresses(c)
	bypassesData := socket == "" && hasCredentials(c) && selectedSocket(c.Context()) != ""
	if len(others) == 0 && !bypassesData || c.Context().Value(checkedTarget(flag)) != nil {
		return nil
	}
	t := describeTarget(c, flag, socket)
	if bypassesData && t.cluster == nil {
		return t.refusal("--data or CAIRN_DATA", SelectedData(c.Context()))
	}
	for _, other := range others {
		if !t.belongsTo(c, other) {
			return t.refusal(other.source, other.text)
		}
	}
	c.SetContext(context.WithValue(c.Context(), checkedTarget(flag), true))
	return nil
}

// otherAddresses returns the given addresses, unless the command is about this machine by definition.
func otherAddresses(c *cobra.Command) (all []givenAddress) {
	for _, flag := range contexts.AddressFlags {
		if a, given := AddressGiven(c, flag); given && c.Name() != "join" && c.Name() != "pre-stop" {
			all = append(all, a)
		}
	}
	return all
}

// defaultTarget is the node that a command uses without an address.
type defaultTarget struct {
	address givenAddress
	socket  LocalSocket   // used instead of the address, unless it is ""
	cluster *localCluster // nil unless the node has described its cluster on its socket
}

func describeTarget(c *cobra.Command, flag string, socket LocalSocket) defaultTarget {
	text, _ := c.Flags().GetString(flag)
	t := defaultTarget{address: givenAddress{flag: flag, text: text}, socket: socket}
	if socket == "" {
		socket, _ = LocalNode(c.Context())
	}
	if socket != "" {
		if cluster := socket.cluster(c.Context()); cluster != nil && (t.socket != "" || cluster.serves(c.Context(), thisMachine(), t.address)) {
			t.cluster = cluster
		}
	}
	return t
}

// belongsTo reports whether the target is in the cluster of another address. The first of these
// decides:
//
//  1. The target lists the address as one of its cluster's. This needs no login.
//  2. Both report a cluster ID. Only the named address gets the user's credentials.
//  3. The target cannot describe itself, and both are default addresses of this machine.
func (t defaultTarget) belongsTo(c *cobra.Command, other givenAddress) bool {
	ctx, id := c.Context(), ""
	switch {
	case t.cluster != nil && t.cluster.serves(ctx, thisMachine(), other):
		return true
	case t.cluster != nil:
		id = t.cluster.ID
	case t.socket == "" && listens(t.address.text):
		id = clusterIDAt(c, t.address, contexts.TrustFlags)
	}
	if id != "" {
		if named := clusterIDAt(c, other, slices.Concat(contexts.TrustFlags, contexts.IdentityFlags)); named != "" {
			return named == id
		}
	}
	return t.cluster == nil && t.socket == "" && other.isDefault(ctx)
}

func (t defaultTarget) refusal(source, value string) error {
	flag, code := t.address.flag, ExitUsage
	wrongFlag := slices.Contains(contexts.AddressFlags, strings.TrimPrefix(source, "--"))
	if !wrongFlag && t.cluster == nil && (t.socket != "" || !listens(t.address.text)) {
		code = ExitUnready
	}
	return &ExitError{code, fmt.Errorf("%s is %s, but this command uses %s, and %w: "+
		"give the cluster's %[3]s address with --%[5]s or %s, or its hosts with --address", source, value, ProtocolNames[flag], ErrOtherCluster, flag, VariableOf(flag))}
}
