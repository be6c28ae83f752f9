package security

import (
	"net/http"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
)

func userInitialPassword() *cobra.Command {
	return &cobra.Command{
		Use: "initial-password", Short: "Print the generated password of the user admin, until it is changed", Args: cobra.NoArgs,
		Long: "When a cluster without an admin first listens on the network, it generates the user admin. This\n" +
			"command prints that user's password. Run it on a node's machine, as root, as the node's user or\n" +
			"as a member of the group cairn. `cairn user passwd admin` replaces the password.",
		Example: "  sudo cairn user initial-password",
		RunE: func(c *cobra.Command, _ []string) error {
			var got api.InitialPassword
			if err := cli.CallAPI(c, http.MethodGet, "/initial-password", nil, &got); err != nil {
				return err
			}
			out := cli.NewPrinter(c)
			out.Line(got.Password)
			return cli.PrintJSON(out, got)
		},
	}
}
