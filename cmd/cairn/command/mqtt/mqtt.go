// Package mqtt is the command group `cairn mqtt`. It uses the built-in MQTT server through /api/v1, so
// contexts, logins and the Unix socket work. It starts no goroutine.
package mqtt

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/engine/api/client"
)

var area = cli.APIArea{
	Feature: "MQTT", Timeout: time.Minute, UsageCodes: []string{"invalid_request"},
	Advice: map[string]string{"mqtt_client_not_found": "`cairn mqtt clients` lists the clients"},
}

// Command returns `cairn mqtt`.
func Command() *cobra.Command {
	c := &cobra.Command{
		Use: "mqtt", Short: "Publish and watch MQTT messages, and manage MQTT clients",
		Long: "These commands use the built-in MQTT server, which `cairn start --mqtt-listen :1883` turns on.\n" +
			"They connect to a node's HTTP port. `cairn consume mqtt` reads the recorded messages.",
	}
	cli.Group(c)
	cli.AddHTTP(c)
	c.AddCommand(statusCommand(), publishCommand(), subscribeCommand(), retainedCommand(), clientsCommand(), disconnectCommand())
	c.AddCommand(importCommand())
	return c
}

func statusCommand() *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show the numbers of clients and messages", Args: cobra.NoArgs, Example: "  cairn mqtt status",
		RunE: func(c *cobra.Command, _ []string) error {
			var s api.MQTTDetails
			out := cli.NewPrinter(c)
			switch err := area.Send(c, http.MethodGet, "/mqtt", nil, &s); {
			case err != nil:
				return err
			case out.JSON:
				return out.Response(s)
			case !s.Enabled:
				out.Line("MQTT is off. Start a node with --mqtt-listen :1883 to turn it on.")
				return nil
			}
			out.Line(fmt.Sprintf("Hub            node %d", s.Hub))
			out.Line(fmt.Sprintf("Sessions       %d, %d connected", s.Sessions, s.Connected))
			out.Line(fmt.Sprintf("Subscriptions  %d", s.Subscriptions))
			out.Line(fmt.Sprintf("Retained       %d", s.Retained))
			out.Line(fmt.Sprintf("Messages       %d received, %d sent, %d dropped", s.Received, s.Sent, s.Dropped))
			out.Line(fmt.Sprintf("Log            %s of %s", cli.Mebibytes(int64(s.LogBytes)), cli.Mebibytes(int64(s.LogBytesMax))))
			return printDisconnectsAndLosses(out, &s)
		},
	}
}

func printDisconnectsAndLosses(out cli.Printer, s *api.MQTTDetails) error {
	var counts []string
	for _, d := range s.Disconnects {
		counts = append(counts, fmt.Sprintf("%d %s", d.Count, d.Reason))
	}
	out.Line("Disconnects    " + cmp.Or(strings.Join(counts, ", "), "none"))
	if len(s.Losses) == 0 {
		return nil
	}
	out.Line("\nAcknowledged messages were lost. `cairn acknowledge mqtt` clears this list.")
	var rows [][]any
	for _, l := range s.Losses {
		rows = append(rows, []any{l.Messages, l.Reason, l.Name})
	}
	return out.Table([]string{"MESSAGES", "REASON", "CLIENT"}, rows)
}

func disconnectCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "disconnect ID", Short: "Close a client's connection, or delete its session", Args: cobra.ExactArgs(1),
		Long:    "Close a client's connection. Most devices reconnect at once; to lock one out, delete its user.",
		Example: "  cairn mqtt disconnect pump-1\n  cairn mqtt disconnect retired-sensor --delete-session",
	}
	cli.AddYes(c)
	deleteSession := c.Flags().Bool("delete-session", false, "also delete the client's subscriptions and queued messages")
	c.RunE = func(c *cobra.Command, args []string) error {
		if *deleteSession {
			if err := cli.ConfirmLoss(c, sessionLoss(c, args[0])); err != nil {
				return err
			}
		}
		path := fmt.Sprintf("/mqtt/clients?id=%s&session=%t", url.QueryEscape(args[0]), *deleteSession)
		switch err := area.Send(c, http.MethodDelete, path, nil, nil); {
		case err != nil:
			return err
		case *deleteSession:
			cli.Changed(c, "Deleted the session of MQTT client %s", args[0])
		default:
			cli.Changed(c, "Disconnected MQTT client %s", args[0])
		}
		return nil
	}
	return c
}

// use calls f with a client of the selected node. A timeout of 0 is for streams.
func use(c *cobra.Command, timeout time.Duration, f func(context.Context, *client.Client) error) error {
	limited := area
	limited.Timeout = timeout
	_, err := cli.FetchAPI(c, limited, func(node *client.Client, ctx context.Context) (any, error) { return nil, f(ctx, node) })
	return err
}
