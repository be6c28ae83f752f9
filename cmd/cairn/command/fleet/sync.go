package fleet

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/command/fleet/fleetdir"
	"cairn/engine/api/fleet/order"
	"cairn/platform/lazy"
)

func syncCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "sync", Short: "Synchronise the sites' files in --dir with the centre", Args: cobra.NoArgs,
		Long: "Synchronise the sites' files in --dir with their signed and encrypted copies at the centre.\n" +
			"These copies let you send orders from a second computer, or with the spare key. Every command\n" +
			"that sends orders also synchronises first.",
		Example: "  cairn fleet sync",
	}
	trusted := c.Flags().StringArray("trust", nil, "one of your earlier public keys; also download the files of unknown sites that were signed with it (repeatable)")
	return asOwner(c, func(ctx context.Context, o *owner, _ []string) error {
		x, err := o.sync(ctx, nil, *trusted...)
		if err != nil {
			return err
		}
		if o.unshared {
			return errors.New("the centre has no current copy of the directory")
		}
		if !x.Endorsed {
			cli.Note(c, "to recover with the spare key alone, put spare.key into %s, run this command once more, and move the key away again", o.dir)
		}
		sites, err := o.dir.Sites()
		if err != nil {
			return err
		}
		fields := map[string]any{"sites": len(sites), "adopted": len(x.Adopted), "absent": append([]string{}, x.Absent...)}
		return cli.NewPrinter(c).Result(describeSync(len(sites), x.Absent), fields)
	})
}

// describeSync does not treat absent sites as an error, because one directory can serve several centres.
func describeSync(sites int, absent []string) string {
	text := "The directory has " + cli.Count(sites, "site")
	if len(absent) == 0 {
		return text + ", and agrees with the centre."
	}
	return fmt.Sprintf("%s, but this centre lacks %d: %s. If they belong here, restore a backup that has them, "+
		"or register them again with `cairn fleet add`.",
		text, len(absent), cli.SomeNames(absent))
}

// sync merges the directory with the centre's copy, and reads the targets' orders.
func (o *owner) sync(ctx context.Context, targets []*target, trusted ...string) (x fleetdir.Exchange, _ error) {
	found, err := o.at.contents(ctx, namesOf(targets))
	if err != nil {
		return x, err
	}
	o.centreID = found.clusterID
	for _, t := range targets {
		t.held = found.held[t.Name]
	}
	if found.records == nil {
		o.cannotShare(kerr.TopicAuthorizationFailed)
		return x, nil
	}
	x, err = o.dir.Sync(ctx, o.signer, fleetdir.Centre{Records: found.records, Has: func(site string) bool { return found.sites[site] }}, trusted)
	if err != nil {
		return x, err
	}
	o.explain(&x)
	return x, o.publish(ctx, x.Missing)
}

func (o *owner) explain(x *fleetdir.Exchange) {
	for _, a := range x.Adopted {
		switch s := a.After; {
		case !s.Enrolled() && a.Before.Enrolled():
			o.note("site %s was removed from another directory", s.Name)
		case len(s.Recipients()) > len(a.Before.Recipients()) || s.Recipient != a.Before.Recipient:
			o.note("adopted site %s from the centre, with the recipient %s and the serial %d", s.Name, s.Recipient, s.Serial)
		}
		for _, kind := range order.Kinds() {
			if before, sent := a.Before.Sent[kind], a.After.Sent[kind]; sent != nil && !order.IsQuery(kind) && (before == nil || before.Serial < sent.Serial) {
				o.note("site %s has got %s from another directory", a.After.Name, sent.Describe(kind))
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(x.Untrusted)) {
		if !plainKey().MatchString(key) {
			continue
		}
		o.note("an unconfirmed key has signed %s at the centre, such as %s. If it is your earlier key, as in keys.pub or a site's orders.keys, run `cairn fleet sync --trust %s`",
			cli.Count(len(x.Untrusted[key]), "site"), x.Untrusted[key][0], key)
	}
	for _, site := range x.Revived {
		o.note("warning: site %s was removed, but the centre has it again; repeat `cairn fleet remove %[1]s`", site)
	}
	if x.Retired {
		o.retired = true
		o.note("warning: the keys were renewed in another directory; copy its order.key and keys.pub into %s", o.dir)
	}
}

// plainKey matches the keys of `cairn fleet init`. Another key's name could be a shell command.
var plainKey = lazy.Regexp(`^cairn-orders\+[A-Za-z0-9+/=]+$`)

// note prints each text once.
func (o *owner) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !o.noted[text] {
		o.noted[text] = true
		cli.Note(o.c, "%s", text)
	}
}

// change modifies a site's file, here and then at the centre.
func (o *owner) change(ctx context.Context, site string, modify func(*fleetdir.Site)) error {
	s, err := o.dir.Change(ctx, site, modify)
	if err != nil || o.signer == nil {
		return err
	}
	record, err := o.dir.Record(o.signer, s)
	if err != nil {
		return err
	}
	return o.publish(ctx, record)
}

// publish only warns if the owner lacks the right to store the copies, which orders do not need.
func (o *owner) publish(ctx context.Context, records fleetdir.Records) (err error) {
	if len(records) == 0 || o.unshared {
		return nil
	}
	var all []*kgo.Record
	for _, key := range slices.Sorted(maps.Keys(records)) {
		all = append(all, &kgo.Record{Topic: order.SitesTopic, Key: []byte(key), Value: records[key]})
	}
	err = o.at.ensureTopic(ctx, order.SitesTopic, order.TopicSettings())
	if err == nil {
		err = o.at.kafka.ProduceSync(ctx, all...).FirstErr()
	}
	if errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.PolicyViolation) {
		o.cannotShare(err)
		return nil
	}
	return failed("store the sites' files at the centre", err)
}

func (o *owner) cannotShare(cause error) {
	o.unshared = true
	o.note("warning: only the directory %s has the sites' enrolments, so back it up, or let this user create, read and write the topic %s (%v)", o.dir, order.SitesTopic, cause)
}
