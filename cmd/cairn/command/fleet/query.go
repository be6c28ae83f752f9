package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/siteops"
	"cairn/cmd/cairn/command/fleet/stages"
	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
)

// replyTime is how long a site needs to collect and send the largest reply, with a margin.
const replyTime = 6 * time.Minute

func diagnoseCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "diagnose SITE", Short: "Fetch a site's support bundle through the centre", Args: cobra.ExactArgs(1),
		Long: "Fetch a site's support bundle through the centre. The site replies after its next report, even\n" +
			"if it has no quorum or no disk space. Without a quorum, each node sends its own bundle, and the\n" +
			"additional files have the node's ID in their names.",
		Example: "  cairn fleet diagnose shop7 --to shop7.tar.gz",
	}
	to := c.Flags().String("to", "", "file to write, or - for standard output (default: SITE.tar.gz)")
	q := newQuery(c, order.Diagnose)
	return asOwner(c, func(ctx context.Context, o *owner, args []string) error {
		name, saved := cmp.Or(*to, args[0]+".tar.gz"), false
		return q.send(ctx, o, args[0], &order.Body{}, func(r *order.Reply) (last bool, _ error) {
			file := name
			if saved {
				file = fmt.Sprintf("%s.node%d.tar.gz", strings.TrimSuffix(name, ".tar.gz"), r.Node)
			}
			saved = true
			return r.Quorum || cli.IsStdout(name), siteops.SaveBundle(c, file, r.Archive)
		})
	})
}

func diffCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "diff FILE SITE", Short: "Compare a site with a site file, through the centre", Args: cobra.ExactArgs(2),
		Long: "Show what `cairn fleet push` would change. The site replies after its next report. The exit codes\n" +
			"are those of `cairn diff`.",
		Example: "  cairn fleet diff site.toml shop7",
	}
	q, source := newQuery(c, order.Diff), &siteSource{}
	source.addFlags(c)
	return asOwner(c, func(ctx context.Context, o *owner, args []string) error {
		if err := checkNames(c, args[1:]); err != nil {
			return err
		}
		f, body, err := source.bodyFor(ctx, o, args[0], args[1])
		changes := 0
		if err == nil {
			err = q.send(ctx, o, args[1], body, func(r *order.Reply) (last bool, _ error) {
				if r.Plan == nil {
					return true, errors.New("the reply has no plan")
				}
				if err := f.Explain(r.Plan.Faults); err != nil {
					return true, err
				}
				r.Plan.Unmanaged = slices.DeleteFunc(r.Plan.Unmanaged, func(id string) bool { return id == "fleet" })
				changes, r.Plan.Unrecorded = len(r.Plan.Changes), false // a push always records the file
				return true, siteops.PrintPlan(c, r.Plan, len(f.Kept))
			})
		}
		return siteops.DiffResult(changes, err)
	})
}

func acknowledgeCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "acknowledge SITE [CODE] [SUBJECT]", Aliases: []string{"ack"}, Short: "Clear a site's findings through the centre", Args: cobra.RangeArgs(1, 3),
		Long: "Run `cairn acknowledge` at a site, which replies after its next report. Without a code or a\n" +
			"subject, the command lists the findings that can be acknowledged.",
		Example: "  cairn fleet acknowledge shop7\n  cairn fleet acknowledge shop7 connector/cloud",
	}
	q := newQuery(c, order.Acknowledge)
	return asOwner(c, func(ctx context.Context, o *owner, args []string) error {
		return q.send(ctx, o, args[0], &order.Body{Findings: args[1:]}, func(r *order.Reply) (last bool, _ error) {
			if len(args) > 1 {
				cli.Note(c, "site %s has acknowledged %s", args[0], cli.Count(len(r.Findings), "finding"))
			}
			return true, siteops.PrintAcknowledgeable(c, r.Findings)
		})
	})
}

// query is an order that asks for a reply.
type query struct {
	kind    string
	timeout *time.Duration
}

func newQuery(c *cobra.Command, kind string) query {
	return query{kind, c.Flags().Duration("timeout", 0, "how long to wait for the reply (default: twice the site's report interval, plus 6m)")}
}

// send sends the order, and passes on each node's reply until one is the last.
func (q query) send(ctx context.Context, o *owner, site string, body *order.Body, use func(*order.Reply) (last bool, _ error)) error {
	targets, err := o.targets(ctx, &selection{}, []string{site})
	if err != nil {
		return err
	}
	t, topic := targets[0], order.ReplyPrefix+site
	if err := cmp.Or(t.check(), failed("site "+site, t.checkModels(body))); err != nil {
		return err
	}
	switch {
	case q.kind != order.Acknowledge:
	case stages.IsOffline(&t.health): // the order would clear findings that the owner has not seen
		return fmt.Errorf("site %s is offline: %s", site, t.health.Reason)
	case !t.knowsAllOrders():
		return failed("site "+site, errOlderSite)
	}
	var replies order.Assembler
	replies.Identity, body.ReplyTo, err = order.NewIdentity()
	if err = cmp.Or(err, o.at.ensureTopic(ctx, topic, order.ReplySettings())); err != nil {
		return err
	}
	_, end, _ := o.at.bounds(ctx, topic) // a new topic may have no leader yet
	defer o.at.consume(topic, max(end, 0))()
	sent, err := o.send(ctx, t, q.kind, "", body)
	if err != nil {
		return err
	}
	replies.Serial = sent.Serial
	cli.Note(o.c, "waiting for site %s, which is %s and checks for orders every %v", site, t.health.State, fleet.IntervalOf(t.health.Report))
	err = q.await(ctx, o, t, sent, &replies, use)
	if _, timedOut := errors.AsType[*cli.ExitError](err); q.kind == order.Acknowledge && (timedOut || ctx.Err() != nil) {
		_, failure := o.send(context.WithoutCancel(ctx), t, q.kind, cancellation, &order.Body{})
		err = errors.Join(err, failure)
	}
	return err
}

func (q query) await(ctx context.Context, o *owner, t *target, sent *stages.Sent, replies *order.Assembler, use func(*order.Reply) (bool, error)) error {
	interval, replied := fleet.IntervalOf(t.health.Report), map[int32]bool{}
	timeout := cmp.Or(*q.timeout, 2*interval+replyTime)
	var result error = &cli.ExitError{Code: cli.ExitUnready, Err: fmt.Errorf("site %s has not replied within %v; `cairn fleet status %[1]s` may say why", t.Name, timeout)}
	for deadline := time.Now().Add(timeout); time.Now().Before(deadline) && ctx.Err() == nil; {
		polling, cancel := context.WithTimeout(ctx, 2*pollInterval)
		fetches := o.at.kafka.PollFetches(polling)
		cancel()
		for _, record := range fetches.Records() {
			r := replies.Add(order.Part{Key: record.Key, Value: record.Value})
			if r == nil || replied[r.Node] {
				continue
			}
			last := r.Quorum
			if r.Error == "" {
				last, result = use(r)
			} else if result != nil {
				result = fmt.Errorf("site %s: %s", t.Name, cli.OneLine(r.Error))
			}
			if last {
				return result
			}
			if len(replied) == 0 {
				cli.Note(o.c, "node %d has no quorum; waiting for the replies of other nodes", r.Node)
				deadline = time.Now().Add(interval + min(10*interval, time.Minute))
			}
			replied[r.Node] = true
		}
		_ = o.refresh(ctx, []*target{t}) // a reply may still arrive
		if state := sent.StateIn(t.health.Report, q.kind); order.Failed(state.State) && len(replied) == 0 {
			return fmt.Errorf("site %s has %s the order: %s", t.Name, state.State, state.Cause)
		}
	}
	return cmp.Or(context.Cause(ctx), result)
}
