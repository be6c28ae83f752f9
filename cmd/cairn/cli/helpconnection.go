package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"cairn/cmd/cairn/cli/layout"
)

// Nearly all commands have the same connection flags, which would bury a command's own flags. So a
// command's help only names them, and `cairn help connection` describes them. That topic is not a
// cobra command, which would appear among the suggestions for a misspelt `cairn connect`.

const (
	connectionTopic   = "connection"
	connectionHeading = "Connection flags (see `cairn help " + connectionTopic + "`)"
)

// ConnectionHelp introduces the connection flags.
const ConnectionHelp = "These flags select the cluster that a command connects to, and how it logs in. Without them, a\n" +
	"command uses the current context, or else the node on this machine. --address works for every\n" +
	"protocol. --bootstrap, --http and --servers each give the addresses of one protocol."

// connectionOrder names the connection flags, in the order shown.
var connectionOrder = []string{
	"address", "context", "bootstrap", "http", "servers", "data",
	"user", "password-file", "ca", "ca-password-file", "cert", "cert-password-file", "auth", "secret-file",
}

// ConnectionFlags returns the connection flags of all commands, each once.
func ConnectionFlags(root *cobra.Command) (all []*pflag.Flag) {
	Walk(root, func(c *cobra.Command) {
		_, connection := FlagsOf(c)
		for _, f := range connection {
			if !slices.ContainsFunc(all, func(other *pflag.Flag) bool { return other.Name == f.Name }) {
				all = append(all, f)
			}
		}
	})
	sortFlags(all, connectionOrder)
	return all
}

// connectionNames lists the flags. It omits the passwords of --ca and --cert, which few users need,
// so that the list fits in one line.
func connectionNames(flags []*pflag.Flag) string {
	var names []string
	for _, f := range flags {
		if !strings.HasSuffix(f.Name, "-password-file") {
			names = append(names, "--"+f.Name)
		}
	}
	return strings.Join(names, ", ")
}

// asksForConnectionHelp reports whether c's help was requested by `cairn help connection`.
func asksForConnectionHelp(c *cobra.Command) bool {
	return !c.HasParent() && slices.Equal(helpArguments(c), []string{connectionTopic})
}

// connectionPage returns the text of `cairn help connection`.
func connectionPage(root *cobra.Command, columns int) string {
	return layout.Prose(ConnectionHelp, columns) + "\nConnection flags:\n" + flagList(ConnectionFlags(root), columns)
}
