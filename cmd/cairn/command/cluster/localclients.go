package cluster

import (
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/auth/policy"
	"cairn/engine/control/security"
)

// noteLocalClients warns that an anonymous Kafka client on loopback cannot reach the other nodes.
func noteLocalClients(c *cobra.Command) {
	var status security.Status
	if cli.HTTPCall(c, http.MethodGet, "/security", nil, &status) == nil && servesOnlyLoopbackAnonymously(status) {
		cli.Note(c, "with several machines in the cluster, Kafka clients need TLS, a login and an ACL even at 127.0.0.1, because they connect to every node: "+
			"give them the settings of `cairn client-config --user NAME --for CLIENT`, or start all nodes with --anonymous=kafka, which opens Kafka to the network")
	}
}

// servesOnlyLoopbackAnonymously reports whether the network rule closes a Kafka listener, while the
// policy requires no login on loopback.
func servesOnlyLoopbackAnonymously(status security.Status) bool {
	if status.Policy != nil && status.Policy.Authentication == policy.Required {
		return false
	}
	closed := func(l policy.Listener) bool {
		return l.Protocol == policy.Kafka && l.Declared == "" && l.OnNetwork() && l.Authentication == policy.Required
	}
	return slices.ContainsFunc(status.Nodes, func(n security.Node) bool { return slices.ContainsFunc(n.Listeners, closed) })
}
