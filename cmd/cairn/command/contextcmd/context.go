package contextcmd

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/contexts"
	"cairn/configs"

	"github.com/spf13/cobra"
)

// Command returns `cairn context`.
func Command() *cobra.Command {
	c := &cobra.Command{
		Use: "context", Short: "Save the addresses and credentials of clusters under names",
		Long: "A context holds the addresses and credentials of one cluster. A command uses the context in\n" +
			"--context, or else in CAIRN_CONTEXT, or else the current context. Unless --context is given, a\n" +
			"command that has an address in a flag or an environment variable uses no context.",
	}
	cli.Group(c)
	c.AddCommand(contextSet(), contextUse(), contextList(), contextShow(), contextDelete())
	return c
}

func contextSet() *cobra.Command {
	c := &cobra.Command{
		Use: "set NAME", Short: "Create a context, or change its settings", Args: cobra.ExactArgs(1), Aliases: []string{"create", "add"},
		Long: "Create a context, or change the given settings of an existing one. An empty value removes a\n" +
			"setting. The context stores the paths of files, not their content.",
		Example: "  cairn context set plant --host node-1.lan,node-2.lan --user anna --ca ca.pem --save-password --use\n" +
			"  cairn context set cloud --bootstrap kafka.example.com:9093",
	}
	f := c.Flags()
	f.String("host", "", "host names of nodes, separated by commas; if a node does not use the default ports, give the URL of its web console")
	cli.AliasFlag(c, "address", "host")
	f.StringP("bootstrap", "b", "", "Kafka bootstrap servers, as a comma-separated list of host:port")
	f.String("http", "", "HTTP API of the nodes, as a comma-separated list of host:port")
	f.String("servers", "", "ZooKeeper connect string")
	f.String("user", "", "name of the user to log in as")
	f.String("password-file", "", "file that contains the password for --user; without a password, commands prompt for it")
	f.String("cert", "", "key store with the private key and client certificate")
	f.String("cert-password-file", "", "file that contains the password of the key store in --cert")
	f.String("ca", "", "trust store with the cluster's CA certificate; enables TLS")
	f.String("ca-password-file", "", "file that contains the password of the trust store in --ca")
	save := f.Bool("save-password", false, "prompt for the password of --user, or read it from standard input, and save it unencrypted in a file that only you can read")
	use := f.Bool("use", false, "also make this the current context")
	c.RunE = func(c *cobra.Command, args []string) error {
		name := args[0]
		if err := contexts.CheckName(name); err != nil {
			return cli.Usage("%w", err)
		}
		if err := cli.Exclusive(c, []string{"save-password", "password-file"}); err != nil {
			return err
		}
		changes, err := contextChanges(c)
		if err != nil {
			return err
		}
		password := ""
		if *save {
			if password, err = promptPasswordToSave(c); err != nil {
				return err
			}
		}
		current, err := saveContext(name, changes, password, *use)
		if err != nil {
			return err
		}
		text := fmt.Sprintf("Saved context %s. Select it with `cairn context use %[1]s` or --context %[1]s.", name)
		if current {
			text = fmt.Sprintf("Saved context %s, which is the current context.", name)
		}
		return cli.NewPrinter(c).Result(text, map[string]any{"context": name, "current": current})
	}
	return c
}

// contextChanges returns the settings on the command line, validated and with absolute paths.
func contextChanges(c *cobra.Command) (contexts.Context, error) {
	changes := contexts.Context{}
	if hosts, _ := c.Flags().GetString("host"); c.Flags().Changed("host") {
		const noPort = ":1"
		if list, chroot, err := configs.Addresses(hosts, noPort[1:]); err == nil && chroot == "" &&
			!slices.ContainsFunc(list, func(a string) bool { return !strings.HasSuffix(a, noPort) }) {
			hosts = strings.ReplaceAll(strings.Join(list, ",")+",", noPort+",", ",") // without spaces and schemes
		}
		nodes, https, err := cli.ContextOf(hosts)
		if err != nil {
			return nil, err
		}
		if ca, _ := c.Flags().GetString("ca"); https && ca == "" {
			return nil, cli.Usage("--address %s requires TLS: also use --ca with the cluster's CA certificate", hosts)
		}
		changes = nodes
	}
	for _, flag := range contexts.Flags {
		if !c.Flags().Changed(flag) {
			continue
		}
		value, _ := c.Flags().GetString(flag)
		var err error
		if changes[flag], err = contextValue(flag, value); err != nil {
			return nil, cli.Usage("--%s: %w", flag, err)
		}
	}
	return changes, nil
}

func contextValue(flag, value string) (string, error) {
	switch port, isAddress := cli.DefaultPorts[flag]; {
	case value == "" || flag == "user":
		return value, nil
	case isAddress:
		s := &cli.Servers{Port: port, Chroot: flag == "servers"}
		err := s.Set(value)
		return s.Text, err
	}
	if info, err := os.Stat(value); err != nil {
		return "", err
	} else if !info.Mode().IsRegular() {
		return "", fmt.Errorf("%s is not a regular file, so later commands cannot read it", value)
	}
	return filepath.Abs(value)
}

func promptPasswordToSave(c *cobra.Command) (string, error) {
	password, err := cli.ReadPassword(c, "Password: ")
	if err == nil && password == "" {
		return "", cli.Usage("--save-password: the password is empty")
	}
	return password, err
}

// saveContext merges changes into a context, and reports whether that context is the current one.
func saveContext(name string, changes contexts.Context, password string, use bool) (current bool, _ error) {
	store, err := cli.ContextStore()
	if err != nil {
		return false, err
	}
	err = store.Update(func(f *contexts.File) (err error) {
		settings := contexts.Context{}
		maps.Copy(settings, f.Contexts[name])
		if user, changed := changes["user"]; changed && user != settings["user"] {
			delete(settings, "password-file") // it has the previous user's password
		}
		maps.Copy(settings, changes)
		maps.DeleteFunc(settings, func(_, value string) bool { return value == "" })
		switch {
		case settings["bootstrap"]+settings["http"]+settings["servers"] == "":
			return cli.Usage("a context needs an address: use --host, --bootstrap, --http or --servers")
		case settings["user"] == "" && password+settings["password-file"] != "":
			return cli.Usage("a password requires --user")
		case settings["cert"] != "" && settings["ca"] == "":
			return cli.Usage("--cert requires TLS: also use --ca with the cluster's CA certificate")
		case password != "":
			settings["password-file"], err = store.SavePassword(name, password)
		}
		if f.Contexts[name] = settings; use {
			f.Current = name
		}
		current = f.Current == name
		return err
	})
	return current, err
}

func contextUse() *cobra.Command {
	return &cobra.Command{
		Use: "use NAME", Short: "Select the current context; the name none selects this machine's node again", Args: cobra.ExactArgs(1),
		Aliases: []string{"select"},
		Example: "  cairn context use plant\n  cairn context use none",
		RunE: func(c *cobra.Command, args []string) error {
			name, text := args[0], "The current context is "+args[0]+"."
			if name == contexts.None {
				name, text = "", "No context is current. Commands connect to the node on this machine."
			}
			err := updateContexts(func(f *contexts.File) error {
				if _, ok := f.Contexts[name]; !ok && args[0] != contexts.None {
					return cli.UnknownContext(name)
				}
				f.Current = name
				return nil
			})
			if err != nil {
				return err
			}
			noteOverride(c)
			return cli.NewPrinter(c).Result(text, map[string]any{"context": args[0], "current": true})
		},
	}
}

// noteOverride tells the user if an environment variable takes precedence over the current context.
func noteOverride(c *cobra.Command) {
	if variable := cli.FirstVariable(slices.Concat([]string{"context", "data"}, contexts.AddressFlags)...); variable != "" {
		cli.Note(c, "%s is set, so commands do not use the current context", variable)
	}
}

func updateContexts(change func(*contexts.File) error) error {
	store, err := cli.ContextStore()
	if err != nil {
		return err
	}
	return store.Update(change)
}

func readContexts() (contexts.File, error) {
	store, err := cli.ContextStore()
	if err != nil {
		return contexts.File{}, err
	}
	return store.Load()
}

func contextList() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the contexts", Args: cobra.NoArgs,
		Example: "  cairn context list",
		RunE: func(c *cobra.Command, _ []string) error {
			f, err := readContexts()
			if err != nil {
				return err
			}
			var rows [][]any
			for _, name := range slices.Sorted(maps.Keys(f.Contexts)) {
				s := f.Contexts[name]
				rows = append(rows, []any{name, name == f.Current, cmp.Or(s["bootstrap"], s["http"], s["servers"]), s["user"], s["ca"] != ""})
			}
			if f.Current != "" {
				noteOverride(c)
			}
			return cli.NewPrinter(c).Table([]string{"CONTEXT", "CURRENT", "ADDRESS", "USER", "TLS"}, rows)
		},
	}
}

func contextShow() *cobra.Command {
	return &cobra.Command{
		Use: "show [NAME]", Short: "Show the settings of a context, by default of the one that commands use", Args: cobra.MaximumNArgs(1),
		Aliases: []string{"describe"},
		Example: "  cairn context show\n  cairn context show plant",
		RunE: func(c *cobra.Command, args []string) (err error) {
			var name string
			if len(args) == 1 {
				name = args[0]
			} else if name, err = cli.ImplicitContext(c); err != nil {
				return err
			} else if name == "" {
				noteOverride(c)
				return cli.NewPrinter(c).Result("No context is in use.", map[string]any{"context": contexts.None})
			}
			_, settings, err := cli.LoadContext(name)
			if err != nil {
				return err
			}
			if !cli.NewPrinter(c).JSON && settings["http"] != "" {
				settings["http"] = strings.Join(cli.HTTPNodes(settings), ",")
			}
			fields, rows := map[string]any{"context": name}, [][]any{{"context", name}}
			for _, flag := range contexts.Flags {
				if value := settings[flag]; value != "" {
					fields[strings.ReplaceAll(flag, "-", "_")], rows = value, append(rows, []any{flag, value})
				}
			}
			if out := cli.NewPrinter(c); out.JSON {
				return out.Object(fields)
			}
			return cli.NewPrinter(c).Table([]string{"SETTING", "VALUE"}, rows)
		},
	}
}

func contextDelete() *cobra.Command {
	return &cobra.Command{
		Use: "delete NAME", Short: "Delete a context and its saved password", Args: cobra.ExactArgs(1),
		Example: "  cairn context delete plant",
		RunE: func(c *cobra.Command, args []string) error {
			name, text := args[0], "Deleted context "+args[0]+"."
			err := updateContexts(func(f *contexts.File) error {
				if _, ok := f.Contexts[name]; !ok {
					return cli.UnknownContext(name)
				}
				if delete(f.Contexts, name); f.Current == name {
					f.Current, text = "", text+" Commands now connect to the node on this machine."
				}
				return nil
			})
			if err != nil {
				return err
			}
			return cli.NewPrinter(c).Result(text, map[string]any{"context": name, "deleted": true})
		},
	}
}
