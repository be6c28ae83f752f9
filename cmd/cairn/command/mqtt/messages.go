package mqtt

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os/signal"
	"syscall"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/engine/api/client"
	"cairn/platform/plaintext"
)

// payloadBytesMax limits how much of a file is read. The node's own limit may be lower.
const payloadBytesMax = 1 << 20

// errEnough ends a stream after --count messages.
var errEnough = errors.New("enough messages")

func publishCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "publish MQTT-TOPIC [PAYLOAD]", Aliases: []string{"pub"}, Short: "Publish a message", Args: cobra.RangeArgs(1, 2),
		Long: "Publish a message. With --retain, an empty payload deletes the topic's retained message.",
		Example: "  cairn mqtt publish valves/7/set open\n  cairn mqtt publish pumps/1/config --file config.json --retain\n" +
			"  cairn mqtt publish pumps/1/config '' --retain",
	}
	m := api.MQTTPublish{QoS: c.Flags().Int32("qos", 1, "quality of service: 0, 1 or 2")}
	c.Flags().BoolVar(&m.Retain, "retain", false, "keep the message for later subscribers")
	c.Flags().StringVar(&m.ContentType, "content-type", "", "content type for MQTT 5 subscribers")
	file := c.Flags().String("file", "", "file whose exact bytes are the payload, or - for standard input")
	c.RunE = func(c *cobra.Command, args []string) error {
		switch m.Topic = args[0]; {
		case *m.QoS < 0 || *m.QoS > 2:
			return cli.Usage("--qos is %d, but must be 0, 1 or 2", *m.QoS)
		case !utf8.ValidString(m.Topic):
			return cli.Usage("the MQTT topic %q is not valid UTF-8", m.Topic)
		}
		payload, err := readPayload(c, args[1:], *file)
		if err != nil {
			return err
		}
		m.Payload.Base64 = new(base64.StdEncoding.EncodeToString(payload)) // escaped text can be six times as long
		if err := area.Send(c, http.MethodPost, "/mqtt/messages", m, nil); err != nil {
			return err
		}
		cli.Changed(c, "Published to MQTT topic %s", m.Topic)
		return nil
	}
	return c
}

func readPayload(c *cobra.Command, args []string, file string) ([]byte, error) {
	switch {
	case (len(args) == 0) == (file == ""):
		return nil, cli.Usage("give either a payload or --file")
	case file == "":
		return []byte(args[0]), nil
	}
	payload, err := cli.ReadInput(c, file, payloadBytesMax)
	if err == nil && len(payload) > payloadBytesMax {
		err = fmt.Errorf("the payload in %s exceeds the limit of %s", file, cli.Mebibytes(payloadBytesMax))
	}
	return payload, err
}

func subscribeCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "subscribe [FILTER]", Aliases: []string{"sub"}, Short: "Print messages as they arrive", Args: cobra.MaximumNArgs(1),
		Long: "Print the retained messages that match a topic filter, and then new ones. The default filter is #.\n" +
			"The command has no session, and skips messages if it falls behind.",
		Example: "  cairn mqtt subscribe 'plant/+/temperature'\n  cairn mqtt subscribe 'alerts/#' --new --count 1 --json",
	}
	count := c.Flags().Uint("count", 0, "exit after this many messages")
	onlyNew := c.Flags().Bool("new", false, "leave out the retained messages")
	c.RunE = func(c *cobra.Command, args []string) error {
		ctx, stop := signal.NotifyContext(c.Context(), syscall.SIGINT, syscall.SIGTERM)
		defer stop()
		c.SetContext(ctx)
		if err := printStream(c, fmt.Sprintf("/mqtt/tail?%s&retained=%t", filterOf(args), !*onlyNew), *count); ctx.Err() == nil {
			return err
		}
		return nil
	}
	return c
}

func retainedCommand() *cobra.Command {
	return &cobra.Command{
		Use: "retained [FILTER]", Short: "Print the retained messages", Args: cobra.MaximumNArgs(1), Example: "  cairn mqtt retained 'plant/#'",
		RunE: func(c *cobra.Command, args []string) error {
			return printStream(c, "/mqtt/retained?"+filterOf(args), 0)
		},
	}
}

func filterOf(args []string) string {
	if len(args) == 0 {
		args = []string{"#"}
	}
	return url.Values{"filter": args}.Encode()
}

// printStream prints count messages, or all if that is 0.
func printStream(c *cobra.Command, path string, count uint) error {
	var printed uint
	var skipped api.Int64
	out := cli.NewPrinter(c)
	err := use(c, 0, func(ctx context.Context, node *client.Client) error {
		return client.Stream(ctx, node, path, func(e *api.MQTTEvent) error {
			if e.Skipped > skipped {
				skipped = e.Skipped
				cli.Note(c, "messages arrive faster than they are printed; %d skipped so far", skipped)
			}
			for i := range e.Messages {
				if err := printMessage(out, &e.Messages[i]); err != nil {
					return err
				}
				if printed++; printed == count {
					return errEnough
				}
			}
			return nil
		})
	})
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

func printMessage(out cli.Printer, m *api.MQTTMessage) error {
	payload := cli.BytesOf(&m.Payload)
	if out.JSON {
		return out.Object(map[string]any{
			"topic": m.Topic, "payload": payload, "qos": m.QoS, "retain": m.Retain, "content_type": m.ContentType, "timestamp_ms": int64(m.TimestampMs),
		})
	}
	_, err := fmt.Fprintf(out.W, "%s %s\n", plaintext.EscapeName(m.Topic), out.Payload(payload))
	return err
}
