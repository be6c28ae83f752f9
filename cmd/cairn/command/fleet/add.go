package fleet

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/command/fleet/fleetdir"
	"cairn/engine/api"
	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
)

type addFlags struct {
	centre              cli.Servers
	ca, uplink, silence string
	config              []string
	renew, topicOnly    bool
	dir                 *fleetdir.Dir
	keys                []string // nil unless the sites accept orders
}

func addCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "add SITE... --centre HOST:PORT", Short: "Add a site to the centre, and print the settings with which it reports", Args: cobra.MinimumNArgs(1),
		Long: "Create the topic _fleet.status.SITE, and the user fleet-SITE with a quota and the right to write\n" +
			"to that topic. Print the [fleet] table for the site file or, with --json, a line for\n" +
			"`cairn fleet link`. Both contain the password, which is not shown again. Several sites need --json.\n\n" +
			"If DIR has the keys of `cairn fleet init`, the site also accepts orders.",
		Example: "  cairn fleet add shop7 --centre hub.example.com:9092 --centre-ca ca.pem --uplink sales\n" +
			"  cairn fleet add shop7 --centre hub.example.com:9092 --renew --json > shop7.json",
	}
	cli.AddBootstrap(c)
	f := addFlags{centre: cli.Servers{Port: cli.DefaultPorts["bootstrap"]}, dir: addDir(c)}
	c.Flags().Var(&f.centre, "centre", "addresses at which the site reaches the centre, as a comma-separated list of host:port")
	c.Flags().StringVar(&f.ca, "centre-ca", "", "file with the CA certificate by which the site verifies the centre (default: the public root CAs)")
	c.Flags().StringArrayVar(&f.config, "config", nil, "further setting of the site as name=value, such as interval=1m (repeatable)")
	c.Flags().BoolVar(&f.renew, "renew", false, "give an existing site a new password")
	c.Flags().BoolVar(&f.topicOnly, "topic-only", false, "create no user, ACL or quota, for a centre that manages them in another way")
	c.Flags().StringVar(&f.uplink, "uplink", "", "topics that the site forwards to SITE.TOPIC at the centre, as a comma-separated list of names or patterns")
	c.Flags().StringVar(&f.silence, "tolerated-silence", "", "how long the site may be silent without a finding, such as 16h")
	addYes(c)
	var common map[string]string
	c.PreRunE = func(c *cobra.Command, sites []string) (err error) {
		if len(sites) > 1 && !cli.NewPrinter(c).JSON {
			return cli.Usage("a site file has one [fleet] table: add one site, or use --json")
		}
		if f.dir.HasKeys() || c.Flags().Changed("dir") {
			cli.CreatePrivately()
			f.keys, err = f.dir.Keys()
		} else {
			err = cli.Exclusive(c, []string{"renew", "topic-only"})
		}
		if err != nil {
			return err
		}
		if common, err = f.settings(); err != nil {
			return err
		}
		return checkNames(c, sites)
	}
	c.RunE = func(c *cobra.Command, sites []string) error {
		return withOptionalKeys(c, *f.dir, func(o *owner) error { return f.addAll(c.Context(), o, sites, common) })
	}
	return c
}

func (f *addFlags) addAll(ctx context.Context, o *owner, sites []string, common map[string]string) error {
	warnIfOpen(o.c, o.at.kafka)
	found, err := o.at.contents(ctx, nil)
	if err != nil {
		return err
	}
	if f.keys == nil && len(found.records) > 0 {
		o.note("warning: unlike other sites of this centre, this one will accept no orders, because %s has no keys; --dir names another directory", *f.dir)
		if err := confirm(o.c); err != nil {
			return err
		}
	}
	if f.renew && !f.topicOnly {
		if err := o.confirmLockout(ctx, sites); err != nil {
			return err
		}
	}
	for _, site := range sites {
		e := api.FleetEnrolment{FleetLinkSettings: api.FleetLinkSettings{Settings: maps.Clone(common)}, Uplink: f.uplink}
		e.Settings["site"] = site
		err := f.checkPrefix(ctx, o.at, site, found.sites)
		if err == nil {
			err = f.add(ctx, o, site, e.Settings)
		}
		if err != nil {
			return fmt.Errorf("site %s: %w", site, err)
		}
		found.sites[site] = true
		if err := printEnrolment(o.c, e); err != nil {
			return err
		}
	}
	return nil
}

// checkPrefix refuses a name such as a.b beside a site a, if that may use all topics that begin with "a.".
func (f *addFlags) checkPrefix(ctx context.Context, at centre, site string, others map[string]bool) (err error) {
	for other := range others {
		overlaps := f.uplink != "" && strings.HasPrefix(other, site+".")
		if strings.HasPrefix(site, other+".") && !f.topicOnly {
			if overlaps, err = at.hasUplink(ctx, other); err != nil {
				return err
			}
		}
		if overlaps {
			return fmt.Errorf("its uplinked topics and those of site %s would have the same prefix: choose another name", other)
		}
	}
	return nil
}

// add completes the settings.
func (f *addFlags) add(ctx context.Context, o *owner, site string, settings map[string]string) error {
	c, at := o.c, o.at
	wasVisible := !errors.Is(at.describe(ctx, fleet.TopicPrefix+site), kerr.TopicAuthorizationFailed)
	err := at.createTopic(ctx, site, true)
	switch exists := errors.Is(err, kerr.TopicAlreadyExists); {
	case exists && !f.renew:
		return errors.New("it already exists; --renew gives it a new password")
	case !exists && err != nil:
		return err
	case !exists && f.renew:
		return errUnknownSite
	}
	if !f.topicOnly {
		settings["sasl.username"], settings[passwordSetting] = fleet.UserPrefix+site, rand.Text()
		if err := o.grant(ctx, accountsOf(site)[0], settings[passwordSetting], rights{f.keys != nil, f.uplink != ""}); err != nil {
			return err
		}
	}
	if f.keys != nil {
		if err := f.enableOrders(ctx, o, site, settings); err != nil {
			return err
		}
	} else if had, _ := at.exists(ctx, order.TopicPrefix+site); had && f.renew { // only for the note
		cli.Note(c, "site %s will no longer accept orders, because %s has no keys; --dir names another directory", site, *f.dir)
	}
	switch {
	case !f.renew:
		if err := at.createTopic(ctx, site, false); err != nil || f.topicOnly || !wasVisible {
			return err
		}
		return o.keepVisible(ctx, site, f.uplink != "")
	case f.topicOnly:
		return nil
	}
	return at.revokeSecond(ctx, site)
}

// enableOrders keeps the site's serial, which the site remembers too.
func (f *addFlags) enableOrders(ctx context.Context, o *owner, site string, settings map[string]string) error {
	known := o.at.describe(ctx, order.TopicPrefix+site) == nil
	identity, recipient, err := order.NewIdentity()
	if err == nil {
		err = o.at.ensureTopic(ctx, order.TopicPrefix+site, order.TopicSettings())
	}
	if err != nil {
		return err
	}
	settings[order.KeysSetting], settings[order.IdentitySetting] = strings.Join(f.keys, ","), identity
	return o.change(ctx, site, func(s *fleetdir.Site) {
		if s.Enrolled() && !known && !f.renew {
			s.OtherCentres++
		}
		s.Enrol(recipient, f.keys)
	})
}
