package cli

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"cairn/engine/api"
	"cairn/platform/terminal"

	"github.com/spf13/cobra"
)

// ConfirmFirstUser is WarnFirstUser for a command that is about to create a user. On a terminal, it
// asks whether to go on. Scripts only get the warning.
func ConfirmFirstUser(c *cobra.Command) error {
	if WarnFirstUser(c, nil) && terminal.Is(c.InOrStdin()) && !Confirm(c, "Create the first user?") {
		return ErrDeclined
	}
	return nil
}

// WarnFirstUser lists on standard error the MQTT clients that the cluster's first user may lock out,
// and reports whether there are any. It leaves out the clients that send one of the given names.
func WarnFirstUser(c *cobra.Command, except []string) bool {
	var ignored api.MQTTIgnoredLogins
	area := APIArea{Feature: "MQTT", Timeout: 5 * time.Second}
	// The node may be too old for the route. The command's own request reports any other failure.
	if area.Send(c, http.MethodGet, "/mqtt/ignored-logins", nil, &ignored) != nil {
		return false
	}
	clients := slices.DeleteFunc(ignored.Clients, func(l api.MQTTIgnoredLogin) bool { return slices.Contains(except, l.User) })
	if len(clients) == 0 {
		return false
	}
	var text strings.Builder
	text.WriteString("MQTT logins are ignored only while the cluster has no users. These clients will be refused at\n" +
		"their next connect, unless a user has their name and password (see also `cairn mqtt import`):")
	for _, l := range clients {
		state := "connected"
		if !l.Connected {
			state = "recently connected"
		}
		fmt.Fprintf(&text, "\n  %q at %s, with the user name %q, %s to node %d", l.ClientID, l.Address, l.User, state, l.Node)
	}
	if ignored.Omitted > 0 {
		fmt.Fprintf(&text, "\n  and %d more", ignored.Omitted)
	}
	for _, node := range ignored.Silent {
		fmt.Fprintf(&text, "\n  Node %d did not report its clients.", node)
	}
	Warn(c, "%s", text.String())
	return true
}
