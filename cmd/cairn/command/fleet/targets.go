package fleet

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/command/fleet/fleetdir"
	"cairn/cmd/cairn/command/fleet/stages"
	"cairn/engine/api"
	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
	"cairn/engine/kafka/fleetread"
)

var errOlderSite = errors.New("this order needs a later release on all of its nodes")

// selection has the flags that choose sites.
type selection struct {
	all    bool
	except []string
}

func (s *selection) add(c *cobra.Command) {
	c.Flags().BoolVar(&s.all, "all", false, "select all sites in --dir; sites that you name come first")
	c.Flags().StringSliceVar(&s.except, "except", nil, "leave out these sites")
}

func (s *selection) names(dir fleetdir.Dir, named []string) (names []string, _ error) {
	known, err := dir.Sites()
	if err = cmp.Or(err, checkNames(nil, slices.Concat(named, s.except))); err != nil {
		return nil, err
	}
	for _, name := range slices.Concat(named, s.except) {
		if _, err := dir.Site(name); err != nil {
			return nil, cli.Usage("%w", err)
		}
	}
	if s.all {
		named = slices.Concat(named, known)
	}
	for _, name := range named {
		if !slices.Contains(names, name) && !slices.Contains(s.except, name) {
			names = append(names, name)
		}
	}
	if names == nil {
		return nil, cli.Usage("no site is selected: name the sites, or use --all")
	}
	return names, nil
}

// target is a site, as the directory and the centre know it.
type target struct {
	fleetdir.Site
	health api.FleetSite
	held   map[string]order.Header // see contents.held
}

func (t *target) orders() stages.Orders {
	return stages.Orders{Sent: t.Sent, Held: t.held, Report: t.health.Report}
}

// knowsAllOrders reports whether the site accepts the orders of order.Version.
func (t *target) knowsAllOrders() bool {
	return t.health.Report != nil && t.health.Report.OrderVersion >= order.Version
}

// checkModels refuses models that the site cannot decrypt. The command does not fall back to
// unencrypted models, because the centre can forge the site's report.
func (t *target) checkModels(body *order.Body) error {
	encrypted := slices.ContainsFunc(body.Blobs, func(b order.Blob) bool { return b.Key != "" })
	if r := t.health.Report; encrypted && r != nil && r.OrderVersion < order.VersionEncryptedModels {
		return errors.New("encrypted models need a later release on all of its nodes: update the site, or add --unencrypted-models, with which the centre and all sites can read them")
	}
	return nil
}

// claimedSerial returns the highest serial in the site's report and among its orders at the centre.
func (t *target) claimedSerial() (serial int64) {
	if r := t.health.Report; r != nil && r.OrderSerial != nil {
		serial = int64(*r.OrderSerial)
	}
	for _, h := range t.held {
		serial = max(serial, h.Serial)
	}
	return serial
}

func namesOf(targets []*target) (names []string) {
	for _, t := range targets {
		names = append(names, t.Name)
	}
	return names
}

// targets reads the sites' files, orders and reports.
func (o *owner) targets(ctx context.Context, s *selection, named []string) (all []*target, _ error) {
	if _, err := o.sync(ctx, nil); err != nil {
		return nil, err
	}
	names, err := s.names(o.dir, named)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		site, err := o.dir.Site(name)
		if err != nil {
			return nil, err
		}
		all = append(all, &target{Site: site})
	}
	if _, err := o.sync(ctx, all); err != nil {
		return nil, err
	}
	if err := o.refresh(ctx, all); err != nil {
		return nil, err
	}
	for _, t := range all {
		if r := t.health.Report; r != nil && r.ClusterID != "" && t.health.State != fleet.Duplicate {
			if t.ClusterID != "" && t.ClusterID != r.ClusterID {
				cli.Note(o.c, "site %s has another cluster ID than at its last order; after a restore, it trusts the keys of its backup until `cairn fleet rotate %[1]s`", t.Name)
				t.Keys = nil
			}
			t.ClusterID = r.ClusterID
		}
	}
	return all, nil
}

// refresh reads the latest reports. After a failure, sites have time to reconnect before they count
// as silent.
func (o *owner) refresh(ctx context.Context, targets []*target) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	now := time.Now()
	histories, err := o.reader.Read(ctx, clientOf(o.at.kafka), namesOf(targets))
	if err != nil {
		o.outage = fleet.Outage{Ended: time.Now()}
		return err
	}
	sites := map[string]api.FleetSite{}
	for _, site := range fleet.Evaluate(histories, now, o.outage) {
		sites[site.Name] = site
	}
	for _, t := range targets {
		t.health = cmp.Or(sites[t.Name], api.FleetSite{State: fleet.NeverSeen, Reason: errUnknownSite.Error()})
	}
	return nil
}

func clientOf(client *kgo.Client) fleetread.Client {
	return fleetread.Client{Any: client, Broker: func(id int32) kmsg.Requestor { return client.Broker(int(id)) }}
}

// check returns why the site must not get an order.
func (t *target) check() (err error) {
	switch h := &t.health; {
	case h.State == fleet.Duplicate, h.State == fleet.NeverSeen, t.ClusterID == "":
		err = errors.New(cmp.Or(h.Reason, "it does not serve Kafka"))
	case h.Report != nil && h.Report.OrderSerial == nil:
		err = errors.New("it accepts no orders; upgrade it, and link it with the output of `cairn fleet add --renew`")
	}
	return failed("site "+t.Name, err)
}
