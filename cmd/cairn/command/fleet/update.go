package fleet

import (
	"context"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/siteops"
	"cairn/engine/api"
	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
	"cairn/engine/base/quantity"
	machines "cairn/engine/control/rollout"
)

// rateMin lets a login finish within its timeout.
const rateMin = 4 << 10

func updateCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "update UPDATE... [SITE...]", Short: "Update the image at sites, one machine at a time and in stages", Args: cobra.MinimumNArgs(1),
		Long: "Update the image at remote sites, one machine at a time. Give one .update file for each board\n" +
			"type. Each site downloads the file once from the centre. A machine rolls back if the new version\n" +
			"fails or cannot reach the centre.\n\n" + rolloutHelp,
		Example: "  cairn fleet update cairn-pi.update shop7\n  cairn fleet update cairn-pi.update --all --stages 1,100% --window 02:00-04:00+01:00",
	}
	r := &rollout{kind: order.Update}
	r.addFlags(c)
	window := c.Flags().String("window", "", "time of day at which a machine may begin its update, with the offset from UTC, such as 02:00-04:00+01:00")
	rate := c.Flags().String("rate", "256KiB", "bytes per second at which each site downloads; 0 means no limit")
	return asOwner(c, func(ctx context.Context, o *owner, args []string) error {
		if _, err := machines.ParseWindow(*window); err != nil {
			return cli.Usage("--window: %w", err)
		}
		bytesPerSecond, err := quantity.Bytes(strings.TrimSuffix(*rate, "/s"))
		if err != nil || (bytesPerSecond != 0 && bytesPerSecond < rateMin) {
			return cli.Usage("--rate is %q; want 0, or a size of at least 4KiB", *rate)
		}
		names, sites := splitFiles(args)
		files, err := siteops.UpdateFiles(names)
		if err == nil {
			err = r.start(ctx, o, sites)
		}
		if err != nil {
			return err
		}
		body := &order.Body{Update: &api.ClusterUpdateRequest{Files: files, Window: *window}}
		for i, f := range files {
			body.Blobs = append(body.Blobs, order.Blob{SHA256: f.SHA256, Bytes: int64(f.Bytes), BytesPerSecond: bytesPerSecond})
			if err := o.uploadFile(ctx, &body.Blobs[i], names[i], r.again); err != nil {
				return err
			}
		}
		r.version, r.body = files[0].Version, func(*target) (*order.Body, error) { return body, nil }
		return r.run(ctx)
	})
}

// splitFiles takes the first argument for a file, and each further one that looks like one.
func splitFiles(args []string) (files, sites []string) {
	for i, arg := range args {
		if i == 0 || strings.HasSuffix(arg, ".update") || fleet.CheckName(arg) != nil {
			files = append(files, arg)
		} else {
			sites = append(sites, arg)
		}
	}
	return files, sites
}

func (o *owner) uploadFile(ctx context.Context, b *order.Blob, name string, again bool) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // read-only
	return o.upload(ctx, b, f, again)
}
