package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/command/fleet/stages"
	"cairn/engine/api/fleet/order"
)

// confirmReplacements looks at the unfinished orders that a rollout replaces. It refuses to discard a
// change that the new order does not make in its own way.
func (r *rollout) confirmReplacements() error {
	replaces := false
	for _, p := range r.sites {
		kind := p.tracker.Kind
		old := p.orders().Unfinished(kind)
		if r.retired && (old != nil || stages.IsOffline(&p.health)) { // otherwise the site's rejection shows at once
			return fmt.Errorf("site %s would reject this order, because the key in %s was retired", p.Name, r.dir)
		}
		if old == nil || old.Label == cancellation || old.ID == r.signer.ID(p.ClusterID, *p.body) || old.ID == r.signer.ID(p.ClusterID, order.Body{}) {
			continue
		}
		if lost := old.Discarded(kind, stages.PartsOf(kind, p.body)); len(lost) > 0 {
			return fmt.Errorf("site %s: this file would replace the waiting %s, and discard its change of %s; push one file with both changes, or first run `cairn fleet cancel %[1]s --kind %[4]s`",
				p.Name, old.Describe(kind), strings.Join(lost, ", "), kind)
		}
		replaces = true
		r.note("warning: site %s has not finished %s, which this order replaces", p.Name, old.Describe(kind))
	}
	if replaces {
		return confirm(r.c)
	}
	return nil
}

// dismissCovered cancels a failed order of the other kind, if the new file makes all its changes too.
func (r *rollout) dismissCovered(ctx context.Context, p *participant) (err error) {
	other := map[string]string{order.Apply: order.Link, order.Link: order.Apply}[p.tracker.Kind]
	if old := p.orders().Last(other); old != nil && order.Failed(old.StateIn(p.health.Report, other).State) && len(old.Discarded(other, p.tracker.Sent.Parts)) == 0 {
		_, err = r.send(ctx, p.target, other, cancellation, &order.Body{})
	}
	return err
}

// checkStillWaiting fails if another command has replaced an offline site's order during the rollout.
func (r *rollout) checkStillWaiting(ctx context.Context, progress []stages.Progress) error {
	if count(progress, stages.Deferred) == 0 {
		return nil
	}
	_, err := r.sync(ctx, r.targets)
	if err != nil {
		return err
	}
	for i, p := range r.sites {
		if h, held := p.held[p.tracker.Kind]; progress[i] == stages.Deferred && held && h.ID != p.tracker.Sent.ID {
			err = errors.Join(err, fmt.Errorf("site %s: another command has replaced this order with order %d", p.Name, h.Serial))
		}
	}
	return err
}

// checkHeld fails if the centre has lost an order for which the rollout waits, as by a restore. It does
// not send the order again, because the centre may have lost its cancellation too.
func (r *rollout) checkHeld(ctx context.Context) (err error) {
	if time.Since(r.heldAt) < time.Minute {
		return nil
	}
	r.heldAt = time.Now()
	unseen := slices.DeleteFunc(slices.Clone(r.sites), func(p *participant) bool { return p.tracker.Sent == nil || p.state() != "" })
	var targets []*target
	for _, p := range unseen {
		targets = append(targets, p.target)
	}
	if targets == nil {
		return nil
	}
	if _, outage := r.sync(ctx, targets); outage != nil {
		return nil //nolint:nilerr // a rollout outlasts an outage, which awaitReports reports
	}
	for _, p := range unseen {
		if p.orders().Lost(p.tracker.Kind, p.tracker.Sent) {
			err = errors.Join(err, fmt.Errorf("site %s: the centre has lost %s; the same command sends it again", p.Name, p.tracker.Sent.Describe(p.tracker.Kind)))
		}
	}
	return err
}

func addYes(c *cobra.Command) {
	c.Flags().Bool("yes", false, "do not ask for confirmation after a warning")
}

// confirm asks a person whether to continue after a warning. A script continues.
func confirm(c *cobra.Command) error {
	if cli.IsInteractive(c) && !cli.Confirm(c, "Continue?") {
		return cli.ErrDeclined
	}
	return nil
}
