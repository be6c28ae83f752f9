package cli

import (
	"fmt"
	"net"
	"slices"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli/contexts"
)

// ConsoleBesideKafka returns a client for the HTTP API of the cluster that a Kafka command uses.
// flag names the command's flag for that address, of which the first counts (see Failover). Without
// its value, the address is the first of:
//
//  1. The Unix socket, if Kafka uses it.
//  2. The URL in --address.
//  3. The context's address, CAIRN_HTTP, or the default port of a bootstrap server, if it reports
//     Kafka's cluster ID. A user without a role cannot read that ID. It then suffices that the
//     address comes from the same place as Kafka's, or that both have their default ports.
func ConsoleBesideKafka(c *cobra.Command, flag string) (*HTTPClient, error) {
	// The default of --http may belong to another cluster.
	if text, _ := c.Flags().GetString(flag); text != "" && (flag != "http" || c.Flags().Changed(flag)) {
		return consoleAt(c, splitAddresses(text)[0])
	}
	if socket, err := selectSocket(c, "bootstrap"); err != nil {
		return nil, err
	} else if socket != "" {
		return socket.Console(), nil
	}
	if nodes, _, err := ContextOf(ConnectionFlag(c, "address").Value.String()); err == nil && nodes["bootstrap"] == "" {
		return consoleAt(c, nodes["http"]) // applyAddress has compared the clusters
	}
	kafka, err := Kafka(c) // for its error
	if err != nil {
		return nil, err
	}
	kafka.Close()
	id := kafkaClusterID(c)
	candidates, presumed := httpCandidates(c)
	for _, address := range candidates {
		at, err := consoleAt(c, address)
		if err != nil {
			return nil, err
		}
		reported := clusterIDAt(c, givenAddress{flag: "http", text: address}, slices.Concat(contexts.TrustFlags, contexts.IdentityFlags))
		if reported != "" && reported == id || reported == "" && presumed && listens(at.At) {
			return at, nil
		}
	}
	return nil, &ExitError{ExitUnready, fmt.Errorf("the HTTP API of this cluster was not found at %s: give its address with --%s", SomeNames(candidates), flag)}
}

// httpCandidates also reports whether the addresses may be used without a cluster ID.
func httpCandidates(c *cobra.Command) (addresses []string, presumed bool) {
	if name := targetOf(c.Context()).context; name != "" {
		if _, settings, err := LoadContext(name); err == nil && settings["http"] != "" {
			return HTTPNodes(settings), true
		}
	} else if given, ok := AddressGiven(c, "http"); ok && (c.Flags().Changed("http") || !ConnectionFlag(c, "bootstrap").Changed) {
		return []string{given.text}, true
	}
	return besideBrokers(ConnectionFlag(c, "bootstrap").Value.String())
}

// besideBrokers returns the default HTTP addresses of the bootstrap servers' hosts, and whether all
// those servers have Kafka's default port.
func besideBrokers(bootstrap string) (addresses []string, usual bool) {
	usual = true
	for _, server := range (givenAddress{flag: "bootstrap", text: bootstrap}).list() {
		host, port, _ := net.SplitHostPort(server)
		addresses, usual = append(addresses, net.JoinHostPort(host, DefaultPorts["http"])), usual && port == DefaultPorts["bootstrap"]
	}
	return slices.Compact(addresses), usual
}

// consoleAt returns a client for an HTTP address, with the command's login.
func consoleAt(c *cobra.Command, address string) (*HTTPClient, error) {
	probe, err := probeCommand(c, givenAddress{flag: "http", text: address}, slices.Concat(contexts.TrustFlags, contexts.IdentityFlags))
	if err != nil {
		return nil, err
	}
	probe.SetContext(c.Context())
	return HTTPClientOf(probe)
}
