package cluster

import (
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
)

func clusterAcknowledgeTrims() *cobra.Command {
	area := cli.APIArea{Feature: "reports of early deletions", Timeout: time.Minute, ResponseBytesMax: cli.ResponseBytesMax}
	return &cobra.Command{
		Use: "acknowledge-trims", Hidden: true, Short: "Clear the findings about records that nodes have deleted early",
		Args: cobra.NoArgs, Example: "  cairn cluster acknowledge-trims",
		RunE: func(c *cobra.Command, _ []string) error {
			if err := area.Send(c, http.MethodPost, "/trims/acknowledge", nil, nil); err != nil {
				return err
			}
			return cli.NewPrinter(c).Result("the early deletions of all nodes are acknowledged", map[string]any{"ok": true})
		},
	}
}
