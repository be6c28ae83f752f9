package fleet

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/cmd/cairn/internal/cli"
	"cairn/cmd/cairn/internal/fleetdir"
	"cairn/cmd/cairn/internal/kafkaops"
	"cairn/engine/api"
	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
)

type addFlags struct {
	centre           cli.Servers
	ca               string
	config           []string
	renew, topicOnly bool
	dir              *fleetdir.Dir
	keys             []string // nil unless the sites accept orders
}

func addCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "add SITE... --centre HOST:PORT", Short: "Add a site to the centre, and print the settings with which it reports", Args: cobra.MinimumNArgs(1),
		Long: "Create the topic _fleet.status.SITE, and the user fleet-SITE with a quota and the right to write\n" +
			"to that topic. Print the [fleet] table for the site file or, with --json, a line for\n" +
			"`cairn fleet link`. Both contain the password, which is not shown again. Several sites need --json.\n\n" +
			"If DIR has the keys of `cairn fleet init`, the site also accepts orders.",
		Example: "  cairn fleet add shop7 --centre hub.example.com:9092 --centre-ca ca.pem\n" +
			"  cairn fleet add shop7 --centre hub.example.com:9092 --renew --json > shop7.json",
	}
	cli.AddBootstrap(c)
	f := addFlags{centre: cli.Servers{Port: cli.DefaultPorts["bootstrap"]}, dir: addDir(c)}
	c.Flags().Var(&f.centre, "centre", "addresses at which the site reaches the centre, as a comma-separated list of host:port")
	c.Flags().StringVar(&f.ca, "centre-ca", "", "file with the CA certificate by which the site verifies the centre (default: the public root CAs)")
	c.Flags().StringArrayVar(&f.config, "config", nil, "further setting of the site as name=value, such as interval=1m (repeatable)")
	c.Flags().BoolVar(&f.renew, "renew", false, "give an existing site a new password")
	c.Flags().BoolVar(&f.topicOnly, "topic-only", false, "create no user, ACL or quota, for a centre that manages them in another way")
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
	c.RunE = kafkaops.Run(func(c *cobra.Command, client *kgo.Client, sites []string) (err error) {
		warnIfOpen(c, client)
		for _, site := range sites {
			settings := maps.Clone(common)
			if settings["site"] = site; !f.topicOnly {
				settings["sasl.username"], settings[passwordSetting] = fleet.UserPrefix+site, rand.Text()
			}
			if err := f.add(c, centre{kadm.NewClient(client), client}, site, settings); err != nil {
				return fmt.Errorf("site %s: %w", site, err)
			}
			if out := cli.NewPrinter(c); out.JSON {
				err = out.Object(api.FleetLinkSettings{Settings: settings})
			} else {
				err = printTable(c, settings)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	return c
}

// warnIfOpen names the setting under which a site has more rights than its ACL. It says nothing if the
// caller may not read the broker's settings.
func warnIfOpen(c *cobra.Command, client *kgo.Client) {
	const name = "allow.everyone.if.no.acl.found"
	broker, _ := kafkaops.OnlineBroker(c.Context(), client, nil)
	settings, _ := kafkaops.DescribeSettings(c.Context(), client, kmsg.ConfigResourceTypeBroker, broker)
	for _, s := range settings {
		if s.Name == name && s.Value != nil && strings.EqualFold(*s.Value, "true") {
			cli.Note(c, "the centre has %s=true, so a site can use every resource without an ACL, and may be able to change ACLs", name)
		}
	}
}

// add completes the settings.
func (f *addFlags) add(c *cobra.Command, at centre, site string, settings map[string]string) error {
	ctx := c.Context()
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
		if err := at.grant(ctx, accountsOf(site)[0], settings[passwordSetting], f.keys != nil); err != nil {
			return err
		}
	}
	if f.keys != nil {
		if err := f.enableOrders(ctx, at, site, settings); err != nil {
			return err
		}
	} else if had, _ := at.exists(ctx, order.TopicPrefix+site); had && f.renew { // only for the note
		cli.Note(c, "site %s will no longer accept orders, because %s has no keys; --dir names another directory", site, *f.dir)
	}
	switch {
	case !f.renew:
		return at.createTopic(ctx, site, false)
	case f.topicOnly:
		return nil
	}
	return at.revokeSecond(ctx, site)
}

// enableOrders keeps the site's serial, which the site remembers too.
func (f *addFlags) enableOrders(ctx context.Context, at centre, site string, settings map[string]string) error {
	identity, recipient, err := order.NewIdentity()
	if err == nil {
		err = at.ensureTopic(ctx, order.TopicPrefix+site, order.TopicSettings())
	}
	if err != nil {
		return err
	}
	settings[order.KeysSetting], settings[order.IdentitySetting] = strings.Join(f.keys, ","), identity
	return f.dir.Change(ctx, site, func(s *fleetdir.Site) {
		*s = fleetdir.Site{Name: site, Recipient: recipient, Keys: f.keys, Serial: s.Serial}
	})
}
