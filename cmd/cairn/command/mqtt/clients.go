package mqtt

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/engine/api/client"
	"cairn/engine/kafka/loss"

	"github.com/spf13/cobra"
)

func clientsCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "clients [ID]", Short: "List the clients, with their addresses and why they last disconnected", Args: cobra.MaximumNArgs(1),
		Long: "List the connected clients, and the offline clients that have a session. A client with a clean\n" +
			"session is not listed after it disconnects, unless you use --all or give its ID.",
		Example: "  cairn mqtt clients\n  cairn mqtt clients --all\n  cairn mqtt clients pump-1",
	}
	all := c.Flags().Bool("all", false, "also list the recent clients whose sessions have ended")
	c.RunE = func(c *cobra.Command, args []string) error {
		path := "/mqtt/clients?limit=1000"
		if *all || len(args) > 0 {
			path += "&gone=true"
		}
		if len(args) > 0 {
			path += "&id=" + url.QueryEscape(args[0])
		}
		var rows [][]any
		out, found := cli.NewPrinter(c), false
		err := use(c, time.Minute, func(ctx context.Context, node *client.Client) error {
			return client.List(ctx, node, path, func(one *api.MQTTClient) error {
				found = true
				if out.JSON {
					return out.Response(one)
				}
				rows = append(rows, clientRow(one))
				return nil
			})
		})
		switch {
		case err != nil:
			return err
		case len(args) > 0 && !found:
			return fmt.Errorf("MQTT client %q has no session, and no recent connection; `cairn doctor` reports refused clients", args[0])
		}
		return out.Table([]string{"ID", "USER", "STATE", "ADDRESS", "QUEUED", "DROPPED", "CONNECTED", "DISCONNECTED", "REASON", "SUBSCRIPTIONS"}, rows)
	}
	return c
}

func clientRow(c *api.MQTTClient) []any {
	state := "offline"
	if c.Connected {
		state = "connected"
	} else if c.Gone {
		state = "gone"
	}
	var filters []string
	for _, s := range c.Subscriptions {
		filters = append(filters, s.Filter)
	}
	at := func(ms api.Int64) string { return cli.TimeOrDash(cmp.Or(int64(ms), -1)) }
	return []any{
		c.ID, cmp.Or(c.User, "-"), state, cmp.Or(c.Address, "-"), c.Queued, c.Dropped,
		at(c.ConnectedMs), at(c.DisconnectedMs), cmp.Or(c.DisconnectReason, "-"), cmp.Or(cli.SomeNames(filters), "-"),
	}
}

// sessionLoss counts the messages that are queued for a client.
func sessionLoss(c *cobra.Command, id string) loss.Loss {
	l := loss.Loss{Kind: "MQTT client", Name: id, Reasons: []string{"deletes its queued messages"}}
	var page struct {
		Items []api.MQTTClient `json:"items"`
	}
	if area.Send(c, http.MethodGet, "/mqtt/clients?id="+url.QueryEscape(id), nil, &page) != nil {
		l.Records = loss.Unknown
	} else if len(page.Items) > 0 {
		l.Records = int64(page.Items[0].Queued)
	}
	return l
}
