package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/engine/api"
	"cairn/engine/api/fleet"
	"cairn/platform/plaintext"
)

const (
	linkPath     = "/fleet/link"
	fileBytesMax = 256 << 10
	// firstReportTimeout exceeds the node's timeouts for connecting and for a stalled request.
	firstReportTimeout = time.Minute
)

var linkArea = cli.APIArea{Feature: "fleet reports", Timeout: 20 * time.Second, ResponseBytesMax: 1 << 20}

func linkCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "link [FILE]", Short: "Make this cluster report to a centre, or show whether its reports arrive", Args: cobra.MaximumNArgs(1),
		Long: "Make this cluster report to a centre. FILE has the output of `cairn fleet add --json`, and -\n" +
			"means standard input. The command stores those settings in the cluster, and waits for the first\n" +
			"report. If that report fails, the exit code is 1, and the cluster keeps trying.\n\n" +
			"Without FILE, the command shows the result of the last report.",
		Example: "  cairn fleet link shop7.json\n  cairn fleet link",
	}
	cli.AddHTTP(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) > 0 {
			settings, err := readSettings(c, args[0])
			if err == nil {
				err = linkArea.CallWithSecrets(c, http.MethodPut, linkPath, settings.FleetLinkSettings, nil)
			}
			if err == nil && settings.Uplink != "" {
				err = failed("the site is linked, but its uplink was not created", createUplink(c, settings.Uplink))
			}
			if err != nil {
				return err
			}
		}
		at, err := cli.HTTPClientOf(c)
		if err != nil {
			return err
		}
		link, err := awaitAttempt(c.Context(), at)
		if err != nil {
			return err
		}
		return printLink(cli.NewPrinter(c), link)
	}
	return c
}

// createUplink leaves an existing connector alone, which may have unsent records.
func createUplink(c *cobra.Command, topics string) error {
	config := map[string]string{"bootstrap.servers": fleet.Servers, "topics": topics}
	err := linkArea.Send(c, http.MethodPost, "/connectors", api.ConnectorCreation{Name: uplinkName, ConnectorSettings: api.ConnectorSettings{Type: "uplink", Config: config}}, nil)
	if err == nil {
		cli.NewPrinter(c).Line(fmt.Sprintf("Connector %s forwards %s to the centre.", uplinkName, topics))
	} else if linkArea.Send(c, http.MethodGet, "/connectors/"+uplinkName, nil, new(json.RawMessage)) == nil {
		cli.Note(c, "connector %s already exists, and keeps its settings; check that it has bootstrap.servers=fleet and topics=%s", uplinkName, topics)
		return nil
	}
	return err
}

func readSettings(c *cobra.Command, file string) (settings api.FleetEnrolment, _ error) {
	data, err := cli.ReadInput(c, file, fileBytesMax)
	if err != nil {
		return settings, err
	}
	text := plaintext.Decode(data)
	if len(data) > fileBytesMax || json.Unmarshal(text, &settings) != nil || len(settings.Settings) == 0 {
		return settings, cli.Usage("%s is not the output of `cairn fleet add --json` for one site; a [fleet] table belongs in the site file", file)
	}
	return settings, nil
}

// awaitAttempt returns the link once a node has tried to report, or after the timeout.
func awaitAttempt(ctx context.Context, at *cli.HTTPClient) (api.FleetLink, error) {
	for deadline := time.Now().Add(firstReportTimeout); ; time.Sleep(kafkaops.RetryPause) {
		var link api.FleetLink
		err := linkArea.Call(ctx, at, http.MethodGet, linkPath, nil, &link)
		if err != nil || len(link.Settings) == 0 || link.Status != nil || link.Paused || time.Now().After(deadline) {
			return link, err
		}
	}
}

func printLink(out cli.Printer, link api.FleetLink) error {
	if out.JSON {
		if err := out.Response(link); err != nil {
			return err
		}
	}
	site, centre := link.Settings["site"], link.Settings["bootstrap.servers"]
	switch status := link.Status; {
	case len(link.Settings) == 0:
		return errors.New("this cluster reports to no centre; `cairn fleet add` at the centre prints the settings")
	case link.Paused:
		return fmt.Errorf("site %s was restored from a backup, and does not report to %s until `cairn fleet resume`", site, centre)
	case status == nil:
		return fmt.Errorf("site %s has not reached %s within %v, and keeps trying", site, centre, firstReportTimeout)
	case status.Error != "" || status.SentMs == nil:
		return fmt.Errorf("site %s cannot report to %s, and keeps trying: %s", site, centre, cli.OneLine(status.Error))
	default:
		out.Line(fmt.Sprintf("Site %s reports to %s. The last report was sent at %s.", site, centre, cli.TimeOrDash(int64(*status.SentMs))))
		return nil
	}
}

func resumeCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "resume", Short: "Let a restored cluster report to its centre", Args: cobra.NoArgs,
		Long: "Let a restored cluster report to its centre. After a restore, a cluster sends no reports and\n" +
			"gets no orders. Run this command once the original site has stopped for good.",
		Example: "  cairn fleet resume",
		RunE: func(c *cobra.Command, _ []string) error {
			if err := linkArea.Send(c, http.MethodPost, linkPath+"/resume", nil, nil); err != nil {
				return err
			}
			return cli.NewPrinter(c).Result("Resumed the reports. `cairn fleet link` shows their status.", map[string]any{"resumed": true})
		},
	}
	cli.AddHTTP(c)
	return c
}

func unlinkCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "unlink", Short: "Stop this cluster's reports, and delete its copy of the login", Args: cobra.NoArgs,
		Long: "Stop this cluster's reports, and delete its copy of the login. The centre shows the site as\n" +
			"silent until you run `cairn fleet remove` there.",
		Example: "  cairn fleet unlink",
		RunE: func(c *cobra.Command, _ []string) error {
			if err := linkArea.Send(c, http.MethodDelete, linkPath, nil, nil); err != nil {
				return err
			}
			return cli.NewPrinter(c).Result("This cluster no longer reports to a centre.", map[string]any{"linked": false})
		},
	}
	cli.AddHTTP(c)
	return c
}
