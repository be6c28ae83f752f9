package fleet

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/cmd/cairn/command/fleet/fleetdir"
	"cairn/cmd/cairn/command/fleet/stages"
	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
	"cairn/engine/kafka/fleetread"
)

const (
	requestTimeout = time.Minute
	// serialJumpMax is how far the centre can advance a site's serial. That lets an old copy of the
	// directory catch up, but does not let the centre use up the serials.
	serialJumpMax = 10_000
)

// owner is one command that signs orders.
type owner struct {
	c      *cobra.Command
	at     centre
	dir    fleetdir.Dir
	signer *order.Signer // add and remove may have none
	reader fleetread.Reader
	outage fleet.Outage
	noted  map[string]bool
	// centreID is the centre's cluster ID at the last sync.
	centreID string
	// unshared means that the centre does not store the sites' files.
	unshared bool
	retired  bool // see fleetdir.Exchange.Retired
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
		return connect(c, *dir, signer, func(o *owner) error { return run(c.Context(), o, args) })
	}
	return c
}

func connect(c *cobra.Command, dir fleetdir.Dir, signer *order.Signer, run func(*owner) error) error {
	// Sites decompress nothing, and ignore a record that arrives twice.
	client, err := cli.Kafka(c, kgo.MetadataMinAge(kafkaops.RetryPause), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0),
		kgo.DisableIdempotentWrite(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RecordDeliveryTimeout(requestTimeout),
		kgo.UnknownTopicRetries(-1), kgo.ProducerBatchMaxBytes(order.BytesMax+1<<10), kgo.FetchMaxPartitionBytes(order.ChunkBytes))
	if err != nil {
		return err
	}
	defer client.Close()
	return run(&owner{c: c, at: centre{kadm.NewClient(client), client}, dir: dir, signer: signer, noted: map[string]bool{}})
}

// withOptionalKeys connects a command that also serves sites without orders.
func withOptionalKeys(c *cobra.Command, dir fleetdir.Dir, run func(*owner) error) error {
	signer, _ := dir.Signer() // without it, the next command that signs stores the change at the centre
	if dir.HasKeys() {
		cli.CreatePrivately()
	}
	return connect(c, dir, signer, func(o *owner) error {
		if signer != nil {
			if _, err := o.sync(c.Context(), nil); err != nil {
				return err
			}
		}
		return run(o)
	})
}

// send gives an order the site's next serial. It records that first, so no serial is used twice.
func (o *owner) send(ctx context.Context, t *target, kind, label string, body *order.Body) (*stages.Sent, error) {
	sent := stages.Baseline(&t.health, t.Sent[kind])
	sent.ID, sent.Label, sent.Parts = o.signer.ID(t.ClusterID, *body), label, stages.PartsOf(kind, body)
	err := o.change(ctx, t.Name, func(s *fleetdir.Site) {
		if !s.Enrolled() || (s.Changes[kind] != t.Changes[kind] && !body.Cancels(kind)) {
			return
		}
		if s.ClusterID != "" && s.ClusterID != t.ClusterID {
			s.Keys = nil
		}
		s.Changes[kind]++
		s.Serial = max(s.Serial, min(t.claimedSerial(), s.Serial+serialJumpMax)) + 1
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
	header := order.Header{Site: t.Name, ClusterID: t.ClusterID, CentreID: o.centreID, Kind: kind, Serial: sent.Serial, ID: sent.ID}
	return o.signer.Seal(header, body, strings.Join(t.Recipients(), ","))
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
