package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"cairn/cmd/cairn/cli/contexts"
)

// A context supplies the connection flags that the command line and the environment leave open:
//
//  1. --context selects a context. Other flags override its settings; the environment is ignored.
//  2. Otherwise, an address in a flag or a variable means that no context applies. So a script keeps
//     its target, and a context's password never goes to another server.
//  3. Otherwise CAIRN_CONTEXT, or else the current context, applies. Flags and variables override
//     its identity and its CA.

const contextHelp = "name of the context that supplies the addresses and credentials, or none (see cairn context) [env: CAIRN_CONTEXT]"

// ContextStore returns the directory of this user's contexts.
func ContextStore() (contexts.Store, error) {
	dir, err := os.UserConfigDir()
	if err != nil {
		return "", fmt.Errorf("find the directory for contexts: %w", err)
	}
	return contexts.Store(filepath.Join(dir, "cairn")), nil
}

// ConnectionFlag returns one of the flags of AddBootstrap, AddHTTP and AddLogin, or nil. It ignores
// local flags, because `user create` has a --password-file of its own.
func ConnectionFlag(c *cobra.Command, name string) *pflag.Flag {
	for ; c != nil; c = c.Parent() {
		if f := c.PersistentFlags().Lookup(name); f != nil {
			return f
		}
	}
	return nil
}

// VariableOf returns the name of a connection flag's environment variable.
func VariableOf(flag string) string {
	return "CAIRN_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// FirstVariable returns the first of the flags' environment variables that is set, or "".
func FirstVariable(flags ...string) string {
	for _, flag := range flags {
		if os.Getenv(VariableOf(flag)) != "" {
			return VariableOf(flag)
		}
	}
	return ""
}

// applyContext sets the connection flags from the selected context, if there is one.
func applyContext(c *cobra.Command) error {
	flag := ConnectionFlag(c, "context")
	if flag == nil {
		return nil
	}
	if flag.Changed && flag.Value.String() == "" {
		return Usage("--context is empty, want the name of a context, or %s", contexts.None)
	}
	name, err := flag.Value.String(), error(nil)
	if !flag.Changed {
		name, err = ImplicitContext(c)
	}
	if err != nil || name == "" || name == contexts.None {
		return err
	}
	store, settings, err := LoadContext(name)
	if err != nil {
		return err
	}
	applyUnless(c, settings, contexts.TrustFlags, flag.Changed, "ca")
	applyUnless(c, settings, contexts.IdentityFlags, flag.Changed, "user", "cert")
	if loginFile(c) == store.PasswordPath(name) {
		if err := store.CheckPassword(name); err != nil {
			return err
		}
	}
	return applyAddresses(c, name, settings)
}

// ImplicitContext returns the name of the context for a command without --context, or "".
func ImplicitContext(c *cobra.Command) (string, error) {
	name, address := os.Getenv("CAIRN_CONTEXT"), FirstVariable(contexts.AddressFlags...)
	switch {
	case name == contexts.None, FirstSet(c, contexts.AddressFlags...) != "", hasAddress(c), targetsOwnNode(c):
		return "", nil
	case name != "" && address != "":
		return "", Usage("CAIRN_CONTEXT and %s are both set: unset one of them, or use --context", address)
	case name != "":
		return name, nil
	case address != "", os.Getenv("CAIRN_DATA") != "":
		return "", nil
	}
	store, err := ContextStore()
	if err != nil {
		return "", nil //nolint:nilerr // a user without a home directory has no contexts
	}
	f, err := store.Load()
	if _, statErr := os.Stat(store.Path()); errors.Is(statErr, fs.ErrPermission) {
		return "", nil // HOME is another user's, as after su
	}
	return f.Current, err
}

// targetsOwnNode reports whether a command finds its node in another way than by an address: on
// this machine, in a data directory, or with the join secret.
func targetsOwnNode(c *cobra.Command) bool {
	data, _ := c.Flags().GetString("data")
	return c.Name() == "join" || data != "" || c.Flags().Changed("secret-file")
}

// LoadContext returns this user's store of contexts, and the named context.
func LoadContext(name string) (contexts.Store, contexts.Context, error) {
	store, err := ContextStore()
	if err != nil {
		return "", nil, err
	}
	f, err := store.Load()
	if err != nil {
		return "", nil, err
	}
	settings, ok := f.Contexts[name]
	if !ok {
		return "", nil, UnknownContext(name)
	}
	return store, settings, nil
}

// UnknownContext returns the usage error for a context that does not exist.
func UnknownContext(name string) error {
	return Usage("context %q does not exist; `cairn context list` shows the existing contexts", name)
}

// applyAddresses sets the address flags. If the context lacks the address that the command needs,
// it returns an error, because the default address may belong to a different cluster.
func applyAddresses(c *cobra.Command, name string, settings contexts.Context) error {
	if hasAddress(c) { // it replaces all of the context's addresses
		return nil
	}
	if !c.Flags().Changed(OwnAddressFlag(c)) {
		targetOf(c.Context()).context = name
	}
	consoles := HTTPNodes(settings)
	if len(consoles) > 1 && IsAboutOneMachine(c) {
		consoles = consoles[:1]
	}
	for _, flag := range contexts.AddressFlags {
		f, address := ConnectionFlag(c, flag), settings[flag]
		if flag == "http" {
			address = strings.Join(consoles, ",")
		}
		optional := flag == "bootstrap" && (c.Name() == "doctor" || c.Flags().Changed("proof"))
		if f == nil || f.Hidden || f.Changed || (address == "" && optional) {
			continue
		}
		var err error
		switch {
		case address != "":
		case len(consoles) == 0:
			return Usage("context %s has no address for this command: add it with `cairn context set %[1]s --%s HOST`, or use --context %s", name, flag, contexts.None)
		default:
			if address, err = discoverAtAny(c, flag, consoles); err != nil {
				return fmt.Errorf("context %s: %w", name, err)
			}
		}
		if err := c.Flags().Set(flag, address); err != nil {
			return Usage("context %s: %w", name, err)
		}
	}
	return nil
}

// HTTPNodes returns a context's HTTP addresses. For a list of hosts, a context stores only the first
// one, because earlier releases accept no more. The others are those of its bootstrap servers.
func HTTPNodes(settings contexts.Context) []string {
	stored := givenAddress{flag: "http", text: settings["http"]}.list()
	beside, usual := besideBrokers(settings["bootstrap"])
	if len(stored) == 1 && usual && slices.Index(beside, stored[0]) == 0 {
		return beside
	}
	return stored
}

// applyUnless sets a group of flags from a context, unless one of the overriding flags or its
// variable is set. With explicit, which stands for --context, variables are ignored.
func applyUnless(c *cobra.Command, settings contexts.Context, group []string, explicit bool, overriding ...string) {
	if slices.ContainsFunc(overriding, func(flag string) bool {
		return ConnectionFlag(c, flag).Changed || !explicit && FirstVariable(flag) != ""
	}) {
		settings = nil
	}
	for _, flag := range group {
		f, value := ConnectionFlag(c, flag), settings[flag]
		if !explicit {
			value = cmp.Or(os.Getenv(VariableOf(flag)), value)
		}
		if !f.Changed {
			_ = f.Value.Set(value) // these flags accept any string
		}
	}
}
