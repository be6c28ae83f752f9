package records

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/engine/base/backoff"
)

const (
	// A schema lookup's timeout grows with each failure, for large schemas on slow links.
	lookupTimeoutMin, lookupTimeoutMax = cli.DialTime, time.Minute
	// lookupDoublingsMax keeps the pause between lookups at about 3 s.
	lookupDoublingsMax = 5
)

// errStopped means that a signal has ended the wait for a schema.
var errStopped = errors.New("interrupted while the schemas were unavailable")

// outage lets a consumer wait for the schema registry as it waits for a broker.
type outage struct {
	ctx   context.Context // ends the wait
	nodes *cli.Failover
	kafka *kgo.Client
	// limit is the longest wait, or 0. Unless always is set, an address that has never worked fails.
	limit  time.Duration
	always bool
}

// outlastOutages makes a consumer's decoder, if it has one, retry its lookups at all nodes.
func (r *consumer) outlastOutages(ctx context.Context, worker bool) {
	d := r.printer.decoder
	if d == nil {
		return
	}
	d.outage = &outage{ctx: ctx, nodes: cli.NewFailover(d.c, schemasFromFlag, d.node), kafka: r.client, always: worker}
	if r.idle > 0 || r.toEnd {
		d.outage.limit = max(kafkaops.GiveUpAfter, r.idle)
	}
	d.connect(ctx, d.node.Within(lookupTimeoutMin))
}

// retry repeats a failed attempt with the next node, until the registry is available.
func (o *outage) retry(d *recordDecoder, err error, attempt func() error) error {
	var stall kafkaops.Stall
	for start, failures := time.Now(), 0; err != nil; failures++ {
		if o.ctx.Err() != nil {
			return errStopped
		}
		report, over := stall.Step(time.Since(start), true, o.limit)
		if over || !cli.Unavailable(err) || (!o.always && !o.nodes.MayRecover()) {
			return err
		}
		if report {
			cli.Note(d.c, "waiting for the schemas: %s", cli.OneLine(err.Error()))
		}
		backoff.Sleep(o.ctx, backoff.Delay(min(failures, lookupDoublingsMax)))
		timeout := min(lookupTimeoutMin+time.Duration(failures)*time.Second, lookupTimeoutMax)
		d.connect(o.ctx, o.nodes.Next(o.ctx, o.brokerHosts()).Within(timeout))
		err = attempt()
	}
	return nil
}

// brokerHosts returns nil if the cluster does not respond in time.
func (o *outage) brokerHosts() (hosts []string) {
	ctx, cancel := context.WithTimeout(o.ctx, cli.DialTime)
	defer cancel()
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	if resp, err := req.RequestWith(ctx, o.kafka); err == nil {
		for _, b := range resp.Brokers {
			hosts = append(hosts, b.Host)
		}
	}
	return hosts
}
