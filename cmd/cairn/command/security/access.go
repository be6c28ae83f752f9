package security

import (
	"errors"
	"net/http"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/engine/auth"
)

func securityAccess() *cobra.Command {
	c := &cobra.Command{
		Use: "access", Short: "Confirm or end the anonymous access that an upgraded cluster has inherited",
		Long: "A client on another machine needs TLS, a login and an ACL. An upgraded cluster that has served\n" +
			"such clients anonymously keeps doing so, so that no client is locked out. `cairn security\n" +
			"status` shows this inherited access.",
	}
	cli.Group(c)
	c.AddCommand(accessConfirm(), accessEnd())
	return c
}

func accessConfirm() *cobra.Command {
	return &cobra.Command{
		Use: "confirm", Short: "Keep the inherited access, and clear the finding access-inherited", Args: cobra.NoArgs,
		Long: "Keep the inherited access, and clear the finding access-inherited. You can still end the access\n" +
			"later.",
		Example: "  cairn security access confirm",
		RunE: func(c *cobra.Command, _ []string) error {
			if err := cli.CallAPI(c, http.MethodPost, "/security/access/confirm", nil, nil); err != nil {
				return err
			}
			return cli.NewPrinter(c).Result("Clients keep the access that they had before the upgrade.", map[string]any{"confirmed": true})
		},
	}
}

func accessEnd() *cobra.Command {
	c := &cobra.Command{
		Use: "end", Short: "Require TLS, a login and an ACL of clients on other machines", Args: cobra.NoArgs,
		Long: "End the inherited access, so that clients on other machines need TLS, a login and an ACL. The\n" +
			"command first lists the Kafka, ZooKeeper and MQTT clients that would be refused. If there are\n" +
			"any, it asks for confirmation. To keep a protocol open, first set `anonymous` on all nodes.",
		Example: "  cairn security access end --dry-run\n  cairn security access end",
	}
	var q api.AccessEnding
	c.Flags().BoolVar(&q.DryRun, "dry-run", false, "only list the clients that would be refused")
	c.Flags().BoolVar(&q.Force, "yes", false, "end the access without asking, even if that refuses clients")
	c.RunE = func(c *cobra.Command, _ []string) error { return endAccess(c, q) }
	return c
}

func endAccess(c *cobra.Command, q api.AccessEnding) error {
	out := cli.NewPrinter(c)
	var got policyChange
	send := func() (err error) {
		got, err = requestChange(c, http.MethodPost, "/security/access/end", q)
		return err
	}
	if err := send(); err != nil {
		return err
	}
	if err := printRefused(out, got, api.SecurityEnabling{}); err != nil {
		return err
	}
	if q.DryRun {
		out.Line("Nothing was changed, because of --dry-run.")
		return cli.PrintJSON(out, got)
	}
	if !got.Applied {
		if out.JSON || !cli.Confirm(c, "End the access and refuse these clients?") {
			return errors.Join(cli.PrintJSON(out, got), errors.New("nothing was changed, because clients would be refused: "+
				"give them users, ACLs and the settings of `cairn client-config --user NAME --for CLIENT`, or use --yes to refuse them"))
		}
		q.Force = true
		if err := send(); err != nil {
			return err
		}
	}
	out.Line("Clients on other machines now need TLS, a login and an ACL. `cairn security status` shows any exceptions.")
	var admin api.User
	if cli.CallAPI(c, http.MethodGet, userPath(auth.GeneratedAdmin), nil, &admin) == nil && admin.Generated {
		out.Line("The cluster had no admin, so it has generated the user admin. `cairn user initial-password` prints its password.")
	}
	return errors.Join(cli.PrintJSON(out, got), unconfirmed(got))
}
