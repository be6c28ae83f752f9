package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/command/fleet/fleetdir"
	"cairn/cmd/cairn/command/fleet/stages"
	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
	"cairn/engine/base/backoff"
)

const (
	pollInterval = time.Second
	rolloutHelp  = "The sites get the order in stages. The rollout stops at the first refusal, revert, new problem or\n" +
		"newly silent site. Offline sites get the order last, and run it when they return. After an\n" +
		"interruption, run the same command to continue."
)

// rollout sends one kind of order to many sites, in stages.
type rollout struct {
	selection
	stages  string
	soak    time.Duration
	again   bool
	ignored []string

	kind, version string // see stages.Tracker
	file          string // the name of a pushed file
	// body returns a site's order. The other functions are optional. beforeSend runs just before the site
	// gets its order, and afterKept when it has kept it. Both may run more than once.
	body                  func(*target) (*order.Body, error)
	beforeSend, afterKept func(*target) error
	// adviseRefused returns what to append to the advice for a site that has refused its order.
	adviseRefused func(*target) string

	*owner
	targets  []*target
	sites    []*participant
	reported string
	// heldAt is the time of the last checkHeld.
	heldAt time.Time
}

// participant is a site in a rollout.
type participant struct {
	*target
	tracker  stages.Tracker
	body     *order.Body
	reported string
}

func (r *rollout) addFlags(c *cobra.Command) {
	r.add(c)
	addYes(c)
	c.Flags().StringVar(&r.stages, "stages", "1,10%,100%", "total number or percentage of sites that have received the order after each stage")
	c.Flags().DurationVar(&r.soak, "soak", 10*time.Minute, "how long the sites of a stage must stay healthy before the next stage starts")
	c.Flags().StringSliceVar(&r.ignored, "ignore", nil, "codes of new problems that do not stop the rollout, such as dead-letters")
	c.Flags().BoolVar(&r.again, "again", false, "send the order again to the sites where it failed; if it failed nowhere, send it to all sites")
}

// start selects the sites.
func (r *rollout) start(ctx context.Context, o *owner, named []string) (err error) {
	if _, err := stages.Sizes(r.stages, 1); err != nil {
		return cli.Usage("--stages: %w", err)
	}
	r.owner = o
	r.targets, err = o.targets(ctx, &r.selection, named)
	return err
}

// run sends nothing unless it can make every site's order. It fails at the end if it has skipped a site.
func (r *rollout) run(ctx context.Context) (skipped error) {
	for _, t := range r.targets {
		if err := t.check(); err != nil {
			skipped = errors.Join(skipped, fmt.Errorf("skipped %w", err))
		} else if err := r.enrol(t); err != nil {
			return failed("site "+t.Name, err)
		}
	}
	if r.sites == nil {
		return skipped
	}
	if skipped != nil {
		cli.Note(r.c, "%v", skipped)
	}
	if err := r.confirmReplacements(); err != nil {
		return err
	}
	if err := r.resume(ctx); err != nil {
		return err
	}
	return errors.Join(r.follow(ctx), skipped)
}

func (r *rollout) enrol(t *target) error {
	body, err := r.body(t)
	if err != nil {
		return err
	}
	kind := r.kind
	if parts := stages.PartsOf(kind, body); parts != nil && !slices.Contains(parts, stages.WholeFile) && t.knowsAllOrders() {
		kind = order.Link
	}
	p := &participant{target: t, tracker: stages.Tracker{Kind: kind, Version: r.version, Ignored: r.ignored}, body: body}
	id := r.signer.ID(t.ClusterID, *body)
	if _, err := r.seal(t, kind, body, &stages.Sent{Serial: t.Serial + serialJumpMax, ID: id}); err != nil {
		return cli.Usage("%w", err)
	}
	if sent := t.Sent[kind]; sent != nil && sent.ID == id && sent == t.orders().Last(kind) && !t.orders().Undone(kind) {
		p.tracker.Sent = sent
	}
	r.sites = append(r.sites, p)
	return nil
}

func (p *participant) state() string {
	if p.tracker.Sent == nil {
		return ""
	}
	return p.tracker.Sent.StateIn(p.health.Report, p.tracker.Kind).State
}

// resume delivers each order again that its site has not seen. The last run may have ended too early,
// or the centre may have lost it.
func (r *rollout) resume(ctx context.Context) error {
	anyFailed := slices.ContainsFunc(r.sites, func(p *participant) bool { return order.Failed(p.state()) })
	if !r.again && !slices.ContainsFunc(r.sites, func(p *participant) bool { return p.state() != order.Kept }) {
		cli.Note(r.c, "the sites have already kept this order; --again sends it once more")
	}
	for _, p := range r.sites {
		switch state := p.state(); {
		case state == order.Cancelled, r.again && (order.Failed(state) || !anyFailed):
			p.tracker.Sent = nil
		case p.tracker.Sent != nil && state == "" && (r.again || !anyFailed):
			if err := r.prepare(p); err != nil {
				return err
			}
			if err := r.deliver(ctx, p.target, p.tracker.Kind, p.body, p.tracker.Sent); err != nil {
				return err
			}
		}
	}
	return nil
}

// prepare precedes every delivery, because a centre that has lost an order has also lost what it needs.
func (r *rollout) prepare(p *participant) error {
	if r.beforeSend == nil {
		return nil
	}
	return failed("site "+p.Name, r.beforeSend(p.target))
}

func (r *rollout) follow(ctx context.Context) error {
	sizes, _ := stages.Sizes(r.stages, len(r.sites)) // start has checked them
	r.heldAt = time.Now()
	for wellSince := time.Now(); ; {
		progress, err := r.observe()
		if err != nil {
			return err
		}
		action, indexes := stages.Next(sizes, progress)
		soaking := action == stages.Soak && time.Since(wellSince) < r.soak
		switch {
		case action == stages.Done:
			return errors.Join(r.checkStillWaiting(ctx, progress), r.conclude(progress))
		case action == stages.Stop:
			return errors.Join(r.stopped(r.sites[indexes[0]], progress), r.recordProblems(ctx))
		case soaking:
			r.report(fmt.Sprintf("Watching %s for %v before the next stage.", cli.Count(count(progress, stages.Kept), "site"), r.soak))
		case action != stages.Wait:
			err = r.sendTo(ctx, indexes)
		case progress[indexes[0]] == stages.Offline:
			r.report("All sites are offline. Waiting for one that can try the order first.")
		}
		if !soaking {
			wellSince = time.Now()
		}
		if err == nil {
			err = r.awaitReports(ctx)
		}
		if err == nil {
			err = r.checkHeld(ctx)
		}
		if err != nil {
			return err
		}
	}
}

// awaitReports outlasts an outage of the centre, or of this machine's network.
func (r *rollout) awaitReports(ctx context.Context) error {
	for backoff.Sleep(ctx, pollInterval+time.Duration(len(r.sites))*10*time.Millisecond) {
		err := r.refresh(ctx, r.targets)
		if err == nil {
			return nil
		}
		if ctx.Err() == nil {
			r.report(fmt.Sprintf("Retrying, because the reports cannot be read: %v", err))
		}
	}
	return fmt.Errorf("the rollout was interrupted, and the same command continues it: %w", context.Cause(ctx))
}

// observe prints what has changed at each site.
func (r *rollout) observe() (all []stages.Progress, err error) {
	for _, p := range r.sites {
		progress, text := p.tracker.Observe(&p.health)
		all = append(all, progress)
		if text == p.reported || (p.state() == order.Trial && withoutDigits(text) == withoutDigits(p.reported)) {
			continue
		}
		p.reported = text
		fields := map[string]any{"site": p.Name, "serial": p.tracker.Sent.Serial, "state": p.state(), "text": text}
		err = errors.Join(err, cli.NewPrinter(r.c).Result(p.Name+": "+text, fields))
		if r.afterKept != nil && p.state() == order.Kept {
			err = errors.Join(err, failed("site "+p.Name, r.afterKept(p.target)))
		}
	}
	return all, err
}

func (r *rollout) sendTo(ctx context.Context, indexes []int) (err error) {
	if _, err := r.sync(ctx, nil); err != nil { // another laptop may have cancelled the rollout
		return err
	}
	for _, i := range indexes {
		p := r.sites[i]
		err = p.check()
		if err == nil {
			err = r.prepare(p)
		}
		if err == nil {
			p.tracker.Sent, err = r.send(ctx, p.target, p.tracker.Kind, cmp.Or(r.version, r.file), p.body)
		}
		if err == nil {
			err = r.dismissCovered(ctx, p)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *rollout) report(text string) {
	if text != r.reported {
		r.reported = text
		cli.NewPrinter(r.c).Line(text)
	}
}

func count(progress []stages.Progress, which ...stages.Progress) int {
	return len(slices.DeleteFunc(slices.Clone(progress), func(p stages.Progress) bool { return !slices.Contains(which, p) }))
}

func (r *rollout) conclude(progress []stages.Progress) error {
	kept, deferred, unsent := count(progress, stages.Kept, stages.Unchanged), count(progress, stages.Deferred), count(progress, stages.Online, stages.Offline)
	text := fmt.Sprintf("The order was kept at %d of %s.", kept, cli.Count(len(progress), "site"))
	if deferred > 0 {
		text += fmt.Sprintf(" It waits for %s; run this command again later to see the result.", cli.Count(deferred, "offline site"))
	}
	if unsent > 0 {
		text += fmt.Sprintf(" The stages leave out %s.", cli.Count(unsent, "site"))
	}
	return cli.NewPrinter(r.c).Result(text, map[string]any{"kept": kept, "offline": deferred, "unsent": unsent})
}

func (r *rollout) stopped(p *participant, progress []stages.Progress) error {
	advice := fmt.Sprintf("The order went to %d of %s. Correct it, retry it with --again, or continue with --except %s",
		len(progress)-count(progress, stages.Online, stages.Offline), cli.Count(len(progress), "site"), p.Name)
	if len(progress) == 1 {
		advice = "Correct the order, or retry it with --again"
	}
	switch p.state() {
	case order.Cancelled:
		advice = "The same command starts it again"
	case order.Refused:
		if r.adviseRefused != nil {
			advice += r.adviseRefused(p.target)
		}
	case order.Kept:
		advice = "The site keeps the order, so send a corrected one. If the order is not the cause, continue with --ignore CODE or --except " + p.Name
	}
	if p.health.State == fleet.Silent && slices.Contains(p.tracker.Sent.Parts, "[fleet] bootstrap.servers") {
		advice = "If the order moves the site to another centre, `cairn fleet status` there shows the result"
	} else if p.health.Tolerated {
		advice = "The same command continues when the site is back"
	}
	if pending := count(progress, stages.Working, stages.Deferred); pending > 0 {
		advice += fmt.Sprintf(". It is still pending at %s, unless you run `cairn fleet cancel`", cli.Count(pending, "site"))
	}
	return fmt.Errorf("the rollout has stopped at site %s: %s\n%s", p.Name, forOwner(p.Name, p.reported), advice)
}

// recordProblems keeps a stopped rollout's new problems out of the next order's baseline.
func (r *rollout) recordProblems(ctx context.Context) (err error) {
	for _, p := range r.sites {
		if p.state() != order.Kept && p.state() != order.Reverted {
			continue
		}
		err = errors.Join(err, r.change(ctx, p.Name, func(s *fleetdir.Site) {
			if sent := s.Sent[p.tracker.Kind]; sent != nil {
				sent.Caused = p.tracker.Sent.NewProblems(p.health.Report)
			}
		}))
	}
	return err
}

// withoutDigits drops the ports and durations by which the errors of retries differ.
func withoutDigits(text string) string {
	return strings.Join(strings.FieldsFunc(text, unicode.IsDigit), "")
}
