package fleet

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/internal/cli"
	"cairn/cmd/cairn/internal/kafkaops"
	"cairn/engine/api/fleet"
)

var errUnknownSite = errors.New("the centre has no such site; `cairn fleet status` lists the sites")

func removeCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "remove SITE", Short: "Delete a site's login and reports at the centre", Args: cobra.ExactArgs(1), PreRunE: checkNames,
		Long: "Delete the user, ACLs, quota and topics that `cairn fleet add` has created. The login and the\n" +
			"topics of the site's uplink remain.",
		Example: "  cairn fleet remove shop7",
	}
	cli.AddBootstrap(c)
	dir := addDir(c)
	topicOnly := c.Flags().Bool("topic-only", false, "delete no user, ACL or quota, for a centre that manages them in another way")
	c.RunE = kafkaops.Run(func(c *cobra.Command, client *kgo.Client, args []string) error {
		err := remove(c.Context(), centre{kadm.NewClient(client), client}, args[0], *topicOnly)
		if err == nil {
			err = dir.Remove(args[0])
		}
		if err != nil {
			return fmt.Errorf("site %s: %w", args[0], err)
		}
		return cli.NewPrinter(c).Result("Removed site "+args[0]+".", map[string]any{"site": args[0], "deleted": true})
	})
	return c
}

// remove also deletes a login that has outlived the site's topic.
func remove(ctx context.Context, at centre, site string, topicOnly bool) error {
	known, err := at.exists(ctx, fleet.TopicPrefix+site)
	for _, a := range accountsOf(site) {
		if err == nil && !known && !topicOnly {
			known, err = at.granted(ctx, a)
		}
	}
	switch {
	case err != nil:
		return err
	case !known:
		return errUnknownSite
	case !topicOnly:
		if err := errors.Join(at.revokeSecond(ctx, site), at.revoke(ctx, accountsOf(site)[0])); err != nil {
			return err
		}
	}
	return at.deleteTopics(ctx, site)
}
