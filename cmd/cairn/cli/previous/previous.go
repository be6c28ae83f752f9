// Package previous sends the requests for which a node of release 6 has no route in /api/v1. A
// command meets such nodes during a rolling upgrade, and falls back to this package if LacksRoute
// says so.
//
// The package has no state and starts no goroutine. No other package of the command line may call
// an undocumented route of a node.
package previous

import (
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
)

// LicencesPath stands for GET /api/v1/appliance/licences.
const LicencesPath = "/machine/licences"

// LacksRoute reports whether a request has failed because the node's /api/v1 has no such route.
func LacksRoute(err error) bool { return cli.HasCode(err, "unknown_route") }

// LacksParameter reports whether a request has failed because its route has no such query
// parameter.
func LacksParameter(err error, name string) bool {
	return cli.HasCode(err, "invalid_request") && strings.Contains(err.Error(), "query."+name+": unknown parameter")
}

// Reconfigure stands for POST /api/v1/cluster/reconfiguration.
func Reconfigure(c *cobra.Command, q api.ClusterReconfiguration) error {
	body := map[string]any{"joining": q.Joining, "leaving": q.Leaving}
	if q.Version != nil {
		body["version"] = int64(*q.Version)
	}
	return cli.HTTPCall(c, http.MethodPost, "/cluster/reconfig", body, nil)
}

// JoinSecret stands for GET /api/v1/cluster/secret.
func JoinSecret(c *cobra.Command) (api.JoinSecret, error) {
	var secret api.JoinSecret
	err := cli.HTTPCall(c, http.MethodPost, "/cluster/secret", struct{}{}, &secret)
	return secret, err
}
