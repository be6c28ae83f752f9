package sitefile

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"

	v1 "cairn/engine/api"
	"cairn/engine/servicekit/host"
	"cairn/engine/servicekit/resource"
	"cairn/engine/servicekit/route"
)

// attempt is one request to compare or apply.
type attempt struct {
	site    *site
	request *v1.SiteRequest
	run     resource.Run
	adjust  func(*resource.Plan, resource.Record) // nil for a client's request
	// configured means that the file is that of the setting site-file. Any node may apply it.
	configured bool

	// prepare sets these.
	owned  resource.Record
	plan   *resource.Plan
	result v1.SitePlan
}

func (a *attempt) apply(ctx context.Context, files map[string][][]byte) (v1.SitePlan, error) {
	s, q := a.site, a.request
	// The caller has full access. A lease in its name would end when the file changes its password.
	access := host.Request{Protocol: host.Kafka, Unlimited: true}
	access.Principal.Owner = true
	lease, err := s.env.Host.Begin(ctx, access)
	if err != nil {
		return v1.SitePlan{}, err
	}
	defer lease.End()
	ctx = lease.Context()
	a.run = resource.Run{Files: files}
	if a.run.Kafka, err = lease.Kafka(); err != nil {
		return v1.SitePlan{}, err
	}
	proceed, err := a.prepareBetweenApplies(ctx)
	if q.Initial != "" && !a.configured && len(a.result.Faults) > 0 {
		s.drift.refusal.Store(&a.result.Faults[0].Message)
	} else if a.result.Skipped != "" {
		s.drift.refusal.Store(nil)
	}
	if !proceed {
		return a.result, err
	}
	defer s.lock.release()
	if err := s.lock.acquire(ctx); err != nil {
		return a.result, unavailable(err)
	}
	if proceed, err = a.prepare(ctx); proceed {
		a.result.Applied, err = true, a.execute(ctx)
	}
	return a.result, err
}

// prepareBetweenApplies is prepare without the lock. It repeats a plan during which another node has
// begun to apply a file, because the checks would blame this file for what has changed meanwhile.
func (a *attempt) prepareBetweenApplies(ctx context.Context) (proceed bool, err error) {
	if err := a.site.sync(ctx); err != nil {
		return false, err
	}
	for {
		before, failed := a.site.lock.awaitFree(ctx)
		if failed != nil {
			return false, unavailable(failed)
		}
		proceed, err = a.prepare(ctx)
		if proceed || !a.site.lock.takenSince(ctx, before) {
			return proceed, err
		}
	}
}

// prepare plans and checks, and reports whether to write.
func (a *attempt) prepare(ctx context.Context) (proceed bool, err error) {
	s, q := a.site, a.request
	a.result = v1.SitePlan{Changes: []v1.SiteChange{}}
	have, err := s.read(ctx)
	if err != nil {
		return false, err
	}
	if a.owned, err = readRecord(s.store); err != nil {
		return false, unavailable(err)
	}
	if q.Initial != "" {
		if a.result.Skipped, err = a.whyNotInitial(have); a.result.Skipped != "" || err != nil {
			return false, unavailable(err)
		}
	}
	a.plan = resource.NewPlan(s.kinds(), q.Tables, have, a.owned)
	if a.adjust != nil {
		a.adjust(a.plan, a.owned)
	}
	if len(q.Tables) == 0 && len(a.plan.Changes) > 0 {
		a.plan.Refuse(resource.NoTable, "site file", errors.New("it has no tables, and would remove everything that the last file owns"))
	}
	if err := a.check(ctx, have); err != nil {
		return false, fmt.Errorf("%w; nothing was changed", err)
	}
	if a.result.Faults = a.plan.Faults; a.result.Faults != nil {
		return false, nil
	}
	a.result.Version = a.plan.Version()
	if q.Version != "" && q.Version != a.result.Version {
		return false, route.Errorf(http.StatusConflict, route.CodeVersionConflict, "the cluster or the file has changed since the comparison, so nothing was changed: compare again")
	}
	blocked := a.plan.Block(q.AllowLoss)
	for _, c := range a.plan.Changes {
		a.result.Changes = append(a.result.Changes, c.SiteChange)
	}
	unrecorded := !maps.Equal(a.owned, a.owned.Finish(s.kinds(), a.plan, have))
	differs := len(a.plan.Changes) > 0 || q.Initial != ""
	writes := differs || unrecorded
	a.result.Unmanaged = a.plan.Unmanaged
	a.result.Unrecorded = q.DryRun && unrecorded && !differs
	return writes && !q.DryRun && a.result.NeededFiles == nil && (!blocked || q.Initial != ""), nil
}

// check adds the faults that only the kinds' checks can find. It needs an otherwise complete plan.
func (a *attempt) check(ctx context.Context, have resource.State) error {
	if a.plan.Faults != nil {
		return nil
	}
	for _, c := range a.plan.Changes {
		if sum := c.Want[resource.FileKey]; c.Kind.Download != nil && c.Changed(resource.FileKey) && a.run.Files[sum] == nil {
			a.result.NeededFiles = append(a.result.NeededFiles, sum)
		}
	}
	a.run = resource.Run{Kafka: a.run.Kafka, Files: a.run.Files, After: a.plan.After, Before: have.Clone(a.site.kinds())}
	if a.result.NeededFiles != nil {
		return nil
	}
	for _, changes := range a.plan.Batches(a.site.kinds()) {
		for i, err := range a.checkBatch(ctx, changes) {
			if c := changes[i]; isRefusal(err) {
				a.plan.Refuse(c.Table, c.Resource, err)
			} else if err != nil {
				return unavailable(fmt.Errorf("check %s: %w", c.Resource, err))
			}
		}
	}
	return nil
}

// isRefusal reports whether an error would recur at a retry, because the file or the caller causes it.
func isRefusal(err error) bool {
	if err == nil {
		return false
	}
	_, wrong := errors.AsType[*resource.Fault](err)
	status := route.ProblemOf(err).Status
	return wrong || status == http.StatusBadRequest || status == http.StatusForbidden
}

func (a *attempt) execute(ctx context.Context) error {
	s := a.site
	if err := s.markInitial(ctx, a.request.Initial != ""); err != nil {
		return unavailable(err)
	}
	if err := s.writeRecord(ctx, a.owned.Begin(a.plan)); err != nil {
		return unavailable(err)
	}
	if err := a.writeChanges(ctx); err != nil {
		return err
	}
	have, err := s.read(ctx)
	if err == nil {
		err = s.writeRecord(ctx, a.owned.Finish(s.kinds(), a.plan, have))
	}
	if err == nil {
		err = s.markInitial(ctx, false)
	}
	if err != nil {
		return unavailable(fmt.Errorf("all changes are made, but not recorded, so apply the file again: %w", err))
	}
	return nil
}
