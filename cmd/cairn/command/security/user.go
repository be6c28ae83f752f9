package security

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/joining"
	"cairn/engine/auth"
	"cairn/engine/node"
	"cairn/platform/discovery"
)

// UserCommand returns `cairn user`.
func UserCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "user", Short: "Manage users and their passwords, roles and certificates",
		Long: "Manage users. On a node's machine, root and members of the group cairn can do this without a\n" +
			"login. From another machine, log in as a user with the admin role and use --ca.\n\n" +
			"Kafka clients authenticate on listeners that require it, such as SASL_SSL://:9093 in\n" +
			"`listeners`. Once a user exists, the HTTP port also requires a login.",
	}
	cli.AddHTTP(c)
	cli.Group(c)
	c.AddCommand(userWithPassword("create", "Create a user"), userWithPassword("passwd", "Change a user's password"), userRole(), userCertificate(), userList(), userDelete())
	return c
}

func userWithPassword(verb, short string) *cobra.Command {
	c := &cobra.Command{
		Use: verb + " NAME", Short: short, Args: cobra.ExactArgs(1),
		Long: "The command prompts for the password, or reads it from the first line of standard input or\n" +
			"--password-file.",
		Example: "  cairn user " + verb + " sensor-7\n  cairn user " + verb + " sensor-7 --password-file password.txt",
	}
	file, role := c.Flags().String("password-file", "", "file that contains the password to set"), new(string)
	zookeeperHelp := "also let the user log in to ZooKeeper with the password; the cluster then stores a password hash that must be kept as secret as the password itself"
	if verb == "passwd" {
		zookeeperHelp += "; --zookeeper=false removes that hash; without the flag, the user keeps the earlier choice"
	}
	zookeeper := c.Flags().Bool("zookeeper", false, zookeeperHelp)
	secret := c.Flags().String("secret-file", "", "file that contains the cluster's join secret (see cairn cluster invite); the secret lets you run this command from another machine without logging in")
	at := c.Flags().String("node", "", "address of the node to contact when --secret-file is used: the host:port on which that node listens for other nodes (default: discover a node on the LAN)")
	saved := c.Flags().String("save-ca", "", "save the cluster's CA certificate to this file (only with --secret-file)")
	ifNotExists := new(bool)
	if verb == "create" {
		ifNotExists = cli.AddIfNotExists(c, "user")
		role = c.Flags().String("role", "", "role of the new user: admin (full access) or viewer (read access to metrics and cluster status)")
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := auth.CheckName(args[0]); err != nil {
			return cli.Usage("%w", err)
		}
		if _, err := auth.ParseRole(*role); err != nil {
			return cli.Usage("--role: %w", err)
		}
		if err := cli.Exclusive(c, []string{"if-not-exists", "save-ca"}); err != nil {
			return err
		}
		if _, given := cli.AddressGiven(c, "http"); *at != "" && *secret == "" && !given {
			return joining.ErrNodeWithoutSecret
		}
		password, err := cli.PromptPassword(c, *file)
		if err != nil {
			return err
		}
		if verb == "create" && *secret == "" {
			if err := cli.ConfirmFirstUser(c); err != nil {
				return err
			}
		}
		q := node.UserChange{Name: args[0], Password: password, Role: *role, ZooKeeper: *zookeeper}
		q.NoZooKeeper = verb == "passwd" && c.Flags().Changed("zookeeper") && !*zookeeper
		if *secret != "" {
			err = userBySecret(c, verb, *secret, *at, *saved, q)
		} else if err = userCall(c, verb, q); err == nil && verb == "passwd" && q.ZooKeeper {
			err = confirmZooKeeper(c, q.Name)
		}
		if *ifNotExists && err != nil && strings.HasSuffix(err.Error(), auth.ErrExists.Error()) { // these routes have no error codes
			return cli.AlreadyExists(c, "user", "user", q.Name)
		}
		if err != nil {
			return err
		}
		if verb == "create" {
			return cli.NewPrinter(c).Result("Created user "+q.Name+".", map[string]any{"user": q.Name, "created": true})
		}
		return cli.NewPrinter(c).Result("User "+q.Name+" has a new password.", map[string]any{"user": q.Name, "password_changed": true})
	}
	return c
}

// confirmZooKeeper returns an error unless the user can log in to ZooKeeper. An older node ignores
// --zookeeper in a password change.
func confirmZooKeeper(c *cobra.Command, name string) error {
	var list []node.UserShown
	if err := cli.HTTPCall(c, http.MethodPost, "/users", struct{}{}, &list); err != nil {
		// An admin who has changed their own password can no longer log in with the old one.
		if refused := (*cli.StatusError)(nil); errors.As(err, &refused) && refused.Status == http.StatusUnauthorized {
			return nil
		}
		return fmt.Errorf("user %s has the new password, but the result of --zookeeper could not be checked: %w", name, err)
	}
	if !slices.ContainsFunc(list, func(u node.UserShown) bool { return u.Name == name && slices.Contains(u.Mechanisms, auth.DigestMD5) }) {
		return fmt.Errorf("user %s has the new password, but the node runs a version that ignores --zookeeper here: upgrade the node and repeat the command", name)
	}
	return nil
}

// userBySecret creates a user or changes a password, with a request that is authenticated by the
// join secret.
func userBySecret(c *cobra.Command, verb, file, at, saved string, q node.UserChange) error {
	ctx := c.Context()
	s, address, err := joining.BySecret(ctx, file, at)
	if err != nil {
		return err
	}
	cli.ConnectsTo(c, address)
	send := node.CreateUser
	if verb == "passwd" {
		send = node.SetPassword
	}
	authority, err := send(ctx, new(discovery.Network).DialContext, address, s, q)
	if err != nil {
		return fmt.Errorf("user %s: %w", q.Name, err)
	}
	if saved != "" {
		return os.WriteFile(saved, []byte(authority), 0o644)
	}
	return nil
}

func userCall(c *cobra.Command, verb string, q node.UserChange) error {
	err := cli.HTTPCall(c, http.MethodPost, "/users/"+verb, q, nil)
	if err != nil {
		return fmt.Errorf("user %s: %w", q.Name, err)
	}
	return nil
}

func userRole() *cobra.Command {
	return &cobra.Command{
		Use: "role NAME [ROLE]", Short: "Set a user's role to admin or viewer, or remove the role", Args: cobra.RangeArgs(1, 2),
		Long: "An admin has full access. A viewer can read metrics and the cluster status. A user without a\n" +
			"role can do only what the ACLs allow. Omit ROLE to remove the user's role.",
		Example: "  cairn user role anna admin\n  cairn user role anna",
		RunE: func(c *cobra.Command, args []string) error {
			role, err := auth.ParseRole(strings.Join(args[1:], ""))
			if err != nil {
				return cli.Usage("%w", err)
			}
			if err := userCall(c, "role", node.UserChange{Name: args[0], Role: string(role)}); err != nil {
				return err
			}
			return cli.NewPrinter(c).Result("User "+args[0]+" has the role "+cmp.Or(string(role), "none")+".", map[string]any{"user": args[0], "role": string(role)})
		},
	}
}

// keyFile returns the default name of the file with a user's key and certificate.
func keyFile(user string) string { return strings.ReplaceAll(user, "/", "_") + ".pem" }

// issueCertificate writes a user's new key and certificate in PEM format.
func issueCertificate(c *cobra.Command, q node.UserChange, to io.Writer) error {
	var got node.Certificate
	err := cli.HTTPCall(c, http.MethodPost, "/users/certificate", q, &got)
	if err == nil {
		_, err = io.WriteString(to, got.Key)
	}
	return err
}

func userCertificate() *cobra.Command {
	c := &cobra.Command{
		Use: "certificate NAME", Short: "Issue a private key and a client certificate for mTLS authentication", Args: cobra.ExactArgs(1),
		Long: "Write a key and a client certificate to a PEM file. Keep the file secret: it is enough to log in\n" +
			"as the user. Kafka clients present it on listeners that request client certificates.",
		Example: "  cairn user certificate sensor-7\n  cairn user certificate sensor-7 --renew --to new.pem",
	}
	to := c.Flags().String("to", "", "new file to write the key and certificate to, or - for standard output; the file must not exist yet (default: NAME.pem)")
	renew := c.Flags().Bool("renew", false, "revoke the user's earlier certificates; only MQTT connections are closed")
	c.RunE = func(c *cobra.Command, args []string) error {
		q := node.UserChange{Name: args[0], Others: *renew}
		if cli.IsStdout(*to) {
			return issueCertificate(c, q, c.OutOrStdout())
		}
		file, err := os.OpenFile(cmp.Or(*to, keyFile(args[0])), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
		if errors.Is(err, os.ErrExist) {
			return fmt.Errorf("%w: it may be in use; choose another file with --to", err)
		}
		if err != nil {
			return err
		}
		err = issueCertificate(c, q, file)
		if err = errors.Join(err, file.Close()); err != nil {
			return errors.Join(fmt.Errorf("user %s: %w", args[0], err), os.Remove(file.Name()))
		}
		return cli.NewPrinter(c).Result("Wrote the key and the certificate of "+args[0]+" to "+file.Name()+".", map[string]any{"user": args[0], "file": file.Name()})
	}
	return c
}

func userList() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the users with their roles and SASL mechanisms", Args: cobra.NoArgs,
		Example: "  cairn user list",
		RunE: func(c *cobra.Command, _ []string) error {
			var list []node.UserShown
			if err := cli.HTTPCall(c, http.MethodPost, "/users", struct{}{}, &list); err != nil {
				return err
			}
			var rows [][]any
			for _, u := range list {
				mechanisms := strings.Join(append(u.Mechanisms, auth.Plain), ",")
				if u.MQTTOnly {
					mechanisms = "MQTT-ONLY"
				}
				rows = append(rows, []any{u.Name, cmp.Or(u.Role, "-"), mechanisms})
			}
			return cli.NewPrinter(c).Table([]string{"USER", "ROLE", "MECHANISMS"}, rows)
		},
	}
}

func userDelete() *cobra.Command {
	return &cobra.Command{
		Use: "delete NAME", Short: "Delete a user and close the user's connections", Args: cobra.ExactArgs(1),
		Example: "  cairn user delete sensor-7",
		RunE: func(c *cobra.Command, args []string) error {
			if err := userCall(c, "delete", node.UserChange{Name: args[0]}); err != nil {
				return err
			}
			return cli.NewPrinter(c).Result("Deleted user "+args[0]+".", map[string]any{"user": args[0], "deleted": true})
		},
	}
}
