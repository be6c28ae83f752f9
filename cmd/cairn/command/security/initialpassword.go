package security

import (
	"net/http"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/engine/auth"
	"cairn/platform/terminal"
)

func userInitialPassword() *cobra.Command {
	return &cobra.Command{
		Use: "initial-password", Short: "Print the generated password of the user admin, until it is changed", Args: cobra.NoArgs,
		Long: "Print the generated password of the user admin, until `cairn user passwd admin` replaces it. A\n" +
			"cluster without an admin generates that user when it first listens on the network.\n\n" +
			"Run the command on a node's machine, as root, as the node's user or as a member of the group\n" +
			"cairn.",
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

// confirmReplacingAdmin warns before a user who is no admin takes the name of the generated admin. On
// a terminal, it asks for confirmation.
func confirmReplacingAdmin(c *cobra.Command, name, role string) error {
	if parsed, _ := auth.ParseRole(role); name != auth.GeneratedAdmin || parsed == auth.Admin {
		return nil
	}
	var current api.User
	_ = cli.CallAPI(c, http.MethodGet, userPath(name), nil, &current) // the command's own request reports any failure
	if !current.Generated {
		return nil
	}
	cli.Note(c, "this replaces the generated admin with a user who is no admin; to keep the role, add --role admin or use `cairn user passwd admin`")
	if terminal.Is(c.InOrStdin()) && !cli.Confirm(c, "Replace the admin?") {
		return cli.ErrDeclined
	}
	return nil
}
