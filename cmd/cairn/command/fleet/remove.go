package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/command/fleet/fleetdir"
	"cairn/engine/api"
	"cairn/engine/api/fleet"
)

var errUnknownSite = errors.New("the centre has no such site; `cairn fleet status` lists the sites")

func removeCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "remove SITE", Short: "Delete a site's login and reports at the centre", Args: cobra.ExactArgs(1), PreRunE: checkNames,
		Long: "Delete the user, ACLs, quota and topics that `cairn fleet add` has created. The topics of the\n" +
			"site's uplink remain, and so does a separate login that you have given to the uplink.",
		Example: "  cairn fleet remove shop7",
	}
	cli.AddBootstrap(c)
	dir := addDir(c)
	topicOnly := c.Flags().Bool("topic-only", false, "delete no user, ACL or quota, for a centre that manages them in another way")
	addYes(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := withOptionalKeys(c, *dir, func(o *owner) error { return o.remove(c.Context(), args[0], *topicOnly) }); err != nil {
			return fmt.Errorf("site %s: %w", args[0], err)
		}
		return cli.NewPrinter(c).Result("Removed site "+args[0]+".", map[string]any{"site": args[0], "deleted": true})
	}
	return c
}

// remove also ends the enrolment of a site that only the directory still has.
func (o *owner) remove(ctx context.Context, site string, topicOnly bool) error {
	if err := o.confirmLockout(ctx, []string{site}); err != nil {
		return err
	}
	err := remove(ctx, o.at, site, topicOnly)
	s, unknown := o.dir.Site(site)
	switch yes, _ := o.c.Flags().GetBool("yes"); {
	case unknown != nil, err != nil && !errors.Is(err, errUnknownSite):
		return err
	case err != nil && !yes:
		return fmt.Errorf("%w. If no other centre has it either, --yes removes it from %s", err, o.dir)
	case s.OtherCentres > 0:
		o.note("site %s still accepts orders through another centre, until you remove it there too", site)
	}
	return o.change(ctx, site, (*fleetdir.Site).Remove)
}

// confirmLockout warns before sites that report lose their logins.
func (o *owner) confirmLockout(ctx context.Context, sites []string) error {
	histories, _ := o.reader.Read(ctx, clientOf(o.at.kafka), sites) // a stolen site must be removable in any case
	alive := slices.DeleteFunc(fleet.Evaluate(histories, time.Now(), fleet.Outage{}), func(s api.FleetSite) bool { return s.State != fleet.OK && s.State != fleet.Bad && !s.Tolerated })
	if len(alive) == 0 {
		return nil
	}
	for _, s := range alive {
		o.note("warning: site %s is in use, and cannot reconnect until `cairn fleet link` runs at the site; `cairn fleet rotate --login` changes a password remotely", s.Name)
	}
	return confirm(o.c)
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
