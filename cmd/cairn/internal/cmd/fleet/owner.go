package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/cmd/cairn/internal/cli"
	"cairn/cmd/cairn/internal/fleetdir"
	"cairn/cmd/cairn/internal/kafkaops"
	"cairn/cmd/cairn/internal/stages"
	"cairn/engine/api"
	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
)

const (
	requestTimeout = time.Minute
	// serialJumpMax is how far a report can advance a site's serial. That lets an old copy of the
	// directory catch up, but does not let the centre use up the serials.
	serialJumpMax = 10_000
)

// owner is one command that signs orders.
type owner struct {
	c      *cobra.Command
	at     centre
	dir    fleetdir.Dir
	signer *order.Signer
	reader fleet.Reader
	outage fleet.Outage
}

func addDir(c *cobra.Command) *fleetdir.Dir {
	return (*fleetdir.Dir)(c.Flags().String("dir", "fleet", "directory with the order keys and the sites' files"))
}

// asOwner completes a command that sends orders.
func asOwner(c *cobra.Command, run func(ctx context.Context, o *owner, args []string) error) *cobra.Command {
	cli.AddBootstrap(c)
	dir := addDir(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		cli.CreatePrivately()
		signer, err := dir.Signer()
		if err != nil {
			return cli.Usage("%w", err)
		}
		// Sites decompress nothing, and ignore a record that arrives twice.
		client, err := cli.Kafka(c, kgo.MetadataMinAge(kafkaops.RetryPause), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0),
			kgo.DisableIdempotentWrite(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RecordDeliveryTimeout(requestTimeout),
			kgo.UnknownTopicRetries(-1), kgo.FetchMaxPartitionBytes(order.ChunkBytes))
		if err != nil {
			return err
		}
		defer client.Close()
		return run(c.Context(), &owner{c: c, at: centre{kadm.NewClient(client), client}, dir: *dir, signer: signer}, args)
	}
	return c
}

// selection has the flags that choose sites.
type selection struct {
	all    bool
	except []string
}

func (s *selection) add(c *cobra.Command) {
	c.Flags().BoolVar(&s.all, "all", false, "add all other sites of the directory, after the named ones")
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
}

// targets reads the sites' files and reports.
func (o *owner) targets(ctx context.Context, s *selection, named []string) (all []*target, _ error) {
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
	var names []string
	for _, t := range targets {
		names = append(names, t.Name)
	}
	now := time.Now()
	histories, err := o.reader.Read(ctx, clientOf(o.at.kafka), names)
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

func clientOf(client *kgo.Client) fleet.Client {
	return fleet.Client{Any: client, Broker: func(id int32) kmsg.Requestor { return client.Broker(int(id)) }}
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

// send gives an order the site's next serial. It records that first, so no serial is used twice.
func (o *owner) send(ctx context.Context, t *target, kind string, body *order.Body) (*stages.Sent, error) {
	sent := stages.Baseline(&t.health, t.Sent[kind])
	sent.ID = o.signer.ID(t.ClusterID, *body)
	err := o.dir.Change(ctx, t.Name, func(s *fleetdir.Site) {
		if s.Changes[kind] != t.Changes[kind] && !body.Cancels(kind) {
			return
		}
		if s.ClusterID != "" && s.ClusterID != t.ClusterID {
			s.Keys = nil
		}
		s.Changes[kind]++
		if r := t.health.Report; r != nil && r.OrderSerial != nil {
			s.Serial = max(s.Serial, min(int64(*r.OrderSerial), s.Serial+serialJumpMax))
		}
		s.Serial++
		sent.Serial, s.Sent[kind], s.ClusterID = s.Serial, sent, t.ClusterID
	})
	if err != nil {
		return nil, err
	}
	if sent.Serial == 0 {
		return nil, fmt.Errorf("another command has sent or cancelled an order for site %s meanwhile, so this one stops", t.Name)
	}
	return sent, o.deliver(ctx, t, kind, body, sent)
}

func (o *owner) seal(t *target, kind string, body *order.Body, sent *stages.Sent) ([]byte, error) {
	return o.signer.Seal(order.Header{Site: t.Name, ClusterID: t.ClusterID, Kind: kind, Serial: sent.Serial, ID: sent.ID}, body, t.Recipient)
}

func (o *owner) deliver(ctx context.Context, t *target, kind string, body *order.Body, sent *stages.Sent) error {
	sealed, err := o.seal(t, kind, body, sent)
	if err == nil {
		err = o.at.ensureTopic(ctx, order.TopicPrefix+t.Name, order.TopicSettings())
	}
	if err == nil {
		err = o.at.kafka.ProduceSync(ctx, &kgo.Record{Topic: order.TopicPrefix + t.Name, Key: []byte(kind), Value: sealed}).FirstErr()
	}
	return failed(fmt.Sprintf("send order %d to site %s", sent.Serial, t.Name), err)
}
