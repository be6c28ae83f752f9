package security

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/joining"
	"cairn/engine/api"
	"cairn/engine/auth"
	"cairn/engine/control/accounts"
	"cairn/engine/control/cluster"
	"cairn/platform/discovery"
)

// UserCommand returns `cairn user`.
func UserCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "user", Short: "Manage users and their passwords, roles and certificates",
		Long: "Manage users. On a node's machine, root and members of the group cairn can do this without a\n" +
			"login. From another machine, log in as a user with the admin role and use --ca.\n\n" +
			"A client on another machine needs a user, and an ACL unless that user is an admin. Once you have\n" +
			"created a user, the HTTP port requires a login on loopback too.",
	}
	cli.AddHTTP(c)
	cli.Group(c)
	c.AddCommand(userWithPassword("create", "Create a user"), userWithPassword("passwd", "Change a user's password"), userInitialPassword(), userRole(), userCertificate(), userList(), userDelete())
	return c
}

func userWithPassword(verb, short string) *cobra.Command {
	c := &cobra.Command{
		Use: verb + " NAME", Short: short, Args: cobra.ExactArgs(1),
		Long: short + ".\n\n" +
			"The command prompts for the password, or reads it from the first line of standard input or\n" +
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
			if err := confirmReplacingAdmin(c, args[0], *role); err != nil {
				return err
			}
			if err := cli.ConfirmFirstUser(c); err != nil {
				return err
			}
		}
		q := accounts.UserChange{Name: args[0], Password: password, Role: *role, ZooKeeper: *zookeeper}
		q.NoZooKeeper = verb == "passwd" && c.Flags().Changed("zookeeper") && !*zookeeper
		if *secret != "" {
			err = userBySecret(c, verb, *secret, *at, *saved, q)
		} else if err = userByLogin(c, verb, q); err != nil {
			err = fmt.Errorf("user %s: %w", q.Name, err)
		}
		if *ifNotExists && err != nil && strings.HasSuffix(err.Error(), auth.ErrExists.Error()) { // a request with the join secret gets no error code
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

// userBySecret creates a user or changes a password, with a request that is authenticated by the
// join secret.
func userBySecret(c *cobra.Command, verb, file, at, saved string, q accounts.UserChange) error {
	ctx := c.Context()
	s, address, err := joining.BySecret(ctx, file, at)
	if err != nil {
		return err
	}
	cli.ConnectsTo(c, address)
	send := cluster.CreateUser
	if verb == "passwd" {
		send = cluster.SetPassword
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

// userByLogin creates a user or changes a password through the HTTP API.
func userByLogin(c *cobra.Command, verb string, q accounts.UserChange) error {
	if err := auth.CheckPassword(q.Password); err != nil { // JSON would replace invalid bytes
		return err
	}
	if verb == "create" {
		creation := api.UserCreation{Name: q.Name, Password: q.Password, Role: q.Role, ZooKeeper: q.ZooKeeper}
		return cli.CallAPI(c, http.MethodPost, "/users", creation, nil)
	}
	update := api.UserUpdate{Password: q.Password}
	if q.ZooKeeper || q.NoZooKeeper {
		update.ZooKeeper = &q.ZooKeeper
	}
	return cli.CallAPI(c, http.MethodPatch, userPath(q.Name), update, nil)
}

func userPath(name string) string { return "/users/" + cli.PathSegment(name) }

// userCall changes or deletes a user. The body may be nil.
func userCall(c *cobra.Command, method, name string, body any) error {
	if err := cli.CallAPI(c, method, userPath(name), body, nil); err != nil {
		return fmt.Errorf("user %s: %w", name, err)
	}
	return nil
}

func userRole() *cobra.Command {
	return &cobra.Command{
		Use: "role NAME [ROLE]", Short: "Set a user's role to admin or viewer, or remove the role", Args: cobra.RangeArgs(1, 2),
		Long: "Set a user's role to admin or viewer, or omit ROLE to remove the role. An admin has full access.\n" +
			"A viewer can read metrics and the cluster status. A user without a role can do only what the\n" +
			"ACLs allow.",
		Example: "  cairn user role anna admin\n  cairn user role anna",
		RunE: func(c *cobra.Command, args []string) error {
			role, err := auth.ParseRole(strings.Join(args[1:], ""))
			if err != nil {
				return cli.Usage("%w", err)
			}
			if err := userCall(c, http.MethodPatch, args[0], api.UserUpdate{Role: cmp.Or(string(role), api.NoRole)}); err != nil {
				return err
			}
			return cli.NewPrinter(c).Result("User "+args[0]+" has the role "+cmp.Or(string(role), "none")+".", map[string]any{"user": args[0], "role": string(role)})
		},
	}
}

// keyFile returns the default name of the file with a user's key and certificate.
func keyFile(user string) string { return strings.ReplaceAll(user, "/", "_") + ".pem" }

// issueCertificate writes a user's new key and certificate in PEM format.
func issueCertificate(c *cobra.Command, name string, revokeOthers bool, to io.Writer) error {
	var got api.UserCertificate
	path := userPath(name) + "/certificates?revoke_others=" + strconv.FormatBool(revokeOthers)
	err := cli.CallAPI(c, http.MethodPost, path, nil, &got)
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
	renew := c.Flags().Bool("renew", false, "revoke the user's earlier certificates, and close the connections that use them")
	c.RunE = func(c *cobra.Command, args []string) error {
		if cli.IsStdout(*to) {
			return issueCertificate(c, args[0], *renew, c.OutOrStdout())
		}
		file, err := os.OpenFile(cmp.Or(*to, keyFile(args[0])), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
		if errors.Is(err, os.ErrExist) {
			return fmt.Errorf("%w: it may be in use; choose another file with --to", err)
		}
		if err != nil {
			return err
		}
		err = issueCertificate(c, args[0], *renew, file)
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
			list, err := listUsers(c)
			if err != nil {
				return err
			}
			var rows [][]any
			for _, u := range list {
				mechanisms := strings.Join(append(mechanismsOf(u), auth.Plain), ",")
				if u.MQTTOnly {
					mechanisms = "MQTT-ONLY"
				}
				if u.Role == api.NoRole {
					u.Role = "-"
				}
				rows = append(rows, []any{u.Name, u.Role, mechanisms})
			}
			return cli.NewPrinter(c).Table([]string{"USER", "ROLE", "MECHANISMS"}, rows)
		},
	}
}

func listUsers(c *cobra.Command) (users []api.User, _ error) {
	at, err := cli.HTTPClientOf(c)
	if err != nil {
		return nil, err
	}
	query := url.Values{"limit": {"1000"}}
	for {
		var page api.Page[api.User]
		if err := at.CallWithin(c.Context(), 30*time.Second, http.MethodGet, api.Prefix+"/users?"+query.Encode(), nil, &page); err != nil {
			return nil, err
		}
		users = append(users, page.Items...)
		if page.Next == "" {
			return users, nil
		}
		query.Set("after", page.Next)
	}
}

// mechanismsOf returns the SASL mechanisms for which a user has a credential.
func mechanismsOf(u api.User) []string {
	if u.ZooKeeper {
		return append(slices.Clip(u.Mechanisms), auth.DigestMD5)
	}
	return u.Mechanisms
}

func userDelete() *cobra.Command {
	return &cobra.Command{
		Use: "delete NAME", Short: "Delete a user with the user's ACLs, and close the user's connections", Args: cobra.ExactArgs(1),
		Example: "  cairn user delete sensor-7",
		RunE: func(c *cobra.Command, args []string) error {
			if err := userCall(c, http.MethodDelete, args[0], nil); err != nil {
				return err
			}
			return cli.NewPrinter(c).Result("Deleted user "+args[0]+".", map[string]any{"user": args[0], "deleted": true})
		},
	}
}
