package health

import (
	"bytes"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/siteops"
)

// SupportBundleCommand returns `cairn support-bundle`.
func SupportBundleCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "support-bundle", Short: "Save the diagnostics of all nodes in one archive", Args: cobra.NoArgs,
		Long: "Collect every node's findings, version, metrics, recent log and masked settings. The archive has\n" +
			"no records and no secrets. It needs no quorum, and names the nodes that do not respond.",
		Example: "  cairn support-bundle\n  cairn support-bundle --to shop7.tar.gz",
	}
	cli.AddHTTP(c)
	to := c.Flags().String("to", "cairn-support.tar.gz", "file to write, or - for standard output")
	c.RunE = func(c *cobra.Command, _ []string) error {
		var archive bytes.Buffer
		area := cli.APIArea{Feature: "support bundles", Timeout: 5 * time.Minute, ResponseBytesMax: cli.ResponseBytesMax}
		if err := area.Send(c, http.MethodGet, "/support-bundle", nil, &archive); err != nil {
			return err
		}
		return siteops.SaveBundle(c, *to, archive.Bytes())
	}
	return c
}
