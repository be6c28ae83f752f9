package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/command/fleet/fleetdir"
	"cairn/engine/api"
	"cairn/engine/api/fleet/order"
)

// cancellation is the label of an empty order.
const cancellation = "cancellation"

func cancelCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "cancel [SITE...]", Short: "Withdraw the sites' unfinished orders, and dismiss their failed ones",
		Long: "Cancel the sites' unfinished orders, and clear their failed ones. After its next report, a site\n" +
			"reverts a site file that is still on trial, and updates no further machine. Changes that have\n" +
			"passed their trial remain.",
		Example: "  cairn fleet cancel shop7\n  cairn fleet cancel --all --kind update",
	}
	var sites selection
	sites.add(c)
	only := c.Flags().String("kind", "", "cancel only orders of this kind: apply, link, update, rotate, diff, diagnose or acknowledge")
	return asOwner(c, func(ctx context.Context, o *owner, args []string) error {
		if *only != "" && !slices.Contains(order.Kinds(), *only) {
			return cli.Usage("--kind is %q; want apply, link, update, rotate, diff, diagnose or acknowledge", *only)
		}
		kinds := order.Kinds()
		if *only == order.Apply {
			kinds = []string{order.Apply, order.Link} // all that push sends
		} else if *only != "" {
			kinds = []string{*only}
		}
		targets, err := o.targets(ctx, &sites, args)
		out, cancelled := cli.NewPrinter(c), 0
		for _, t := range targets {
			if t.held == nil && o.unshared {
				err = errors.Join(err, fmt.Errorf("site %s may have further orders from another directory: let this user read the topic %s%[1]s", t.Name, order.TopicPrefix))
			}
			err = errors.Join(err, o.change(ctx, t.Name, func(s *fleetdir.Site) { // stops a rollout that has yet to reach the site
				for _, kind := range kinds {
					s.Changes[kind]++
				}
			}))
			for _, kind := range kinds {
				if !t.hasOpen(kind) {
					continue
				}
				sent, failure := o.send(ctx, t, kind, cancellation, &order.Body{})
				if failure == nil {
					failure = out.Result(fmt.Sprintf("%s: sent the cancellation of its %s order", t.Name, kind), map[string]any{"site": t.Name, "kind": kind, "serial": sent.Serial})
				}
				err, cancelled = errors.Join(err, failure), cancelled+1
			}
		}
		if err == nil && cancelled == 0 {
			out.Line("No site has an unfinished or failed order. A running rollout stops before it reaches these sites.")
		}
		return err
	})
}

// hasOpen reports whether the site has an order of a kind that is unseen, unfinished or failed. Any
// order dismisses a record of an unknown kind, and an empty diagnose order has no other effect.
func (t *target) hasOpen(kind string) bool {
	r := t.health.Report
	if unfinished := t.orders().Unfinished(kind) != nil; unfinished || r == nil {
		return unfinished
	}
	return slices.ContainsFunc(r.Orders, func(o api.FleetOrder) bool {
		concerned := o.Kind == kind || (o.Kind == order.Unknown && kind == order.Diagnose)
		return concerned && (order.Active(o.State) || order.Failed(o.State))
	})
}
