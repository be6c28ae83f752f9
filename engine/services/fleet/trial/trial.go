// Package trial applies the site file of an order so that a mistake cannot cut the site off. A site
// file cannot be undone as a whole, so a trial tests first, and reverts only settings:
//
//  1. Checking: it plans, tests changed links on new connections, and saves the old settings.
//  2. Applying: it makes every change that is neither a loss nor a deletion, and removes ACLs.
//  3. Watching: it waits until the site has been healthy for the trial's period.
//  4. Committing: it makes the deletions, and the changes whose losses the owner has named.
//
// If something that worked still fails after three periods, it restores the saved settings instead.
// Old passwords and rights are no such settings. A thief's client is refused just like a forgotten one,
// and the centre can make the link fail. So they return only for a user who is locked out, and only if
// the order allows that.
//
// The caller stores the State after each step. A step whose result is lost can be repeated.
//
// The package reads no clock and starts no goroutine. It changes the cluster only through Site.
package trial

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"cairn/engine/api"
	"cairn/engine/api/fleet/order"
	"cairn/engine/servicekit/resource"
)

const (
	// periodsMax is how many periods a site may take to become healthy.
	periodsMax      = 3
	checksPerPeriod = 10
	// warmUpMin is the least time that connectors get after a restart or an election.
	warmUpMin = 10 * time.Second
	// retryTime is how long a phase is retried after temporary errors.
	retryTime = 15 * time.Minute
)

// Phase is the step that a trial takes next. The values are stored.
type Phase string

// The phases. The last three are final.
const (
	Checking   Phase = ""
	Applying   Phase = "applying"
	Watching   Phase = "watching"
	Committing Phase = "committing"
	Reverting  Phase = "reverting"
	Kept       Phase = order.Kept
	Refused    Phase = order.Refused
	Reverted   Phase = order.Reverted
)

// Refusal is an error that retrying will not resolve.
type Refusal struct{ Cause string }

func (r Refusal) Error() string { return r.Cause }

// Refuse returns a Refusal.
func Refuse(format string, args ...any) error { return Refusal{fmt.Sprintf(format, args...)} }

// IsRefusal reports whether an error wraps a Refusal.
func IsRefusal(err error) bool { return errors.As(err, new(Refusal)) }

// Site is a cluster with one site file. An error other than a Refusal is temporary.
type Site interface {
	// Prepare plans and tests the file, and changes nothing.
	Prepare(context.Context) (Baseline, error)
	// Apply makes the cluster match the file. It can be repeated.
	Apply(ctx context.Context, withLosses bool) error
	// Problems has an entry for the link, for Clients, and for each connector that is meant to run.
	Problems(context.Context) (map[string][]resource.Problem, error)
	// Restore puts one table of Baseline.Saved, if its resource exists.
	Restore(context.Context, api.SiteTable) error
	// RestoreAccess undoes one user's changes. It can be repeated.
	RestoreAccess(ctx context.Context, user string, a Access) error
}

// Clients is the key in Site.Problems for the users who are locked out. Their names are the codes.
const Clients = "a client"

// Everyone is the key in Baseline.Access for the ACLs that apply to all users.
const Everyone = "*"

// Access is what a file changes for one user.
type Access struct {
	// ACLs has the tables that undo the changes.
	ACLs []api.SiteTable `json:"acls,omitempty"`
	// Hashes has the old password's, and Role the old role, if the file changes them.
	Hashes map[string]string `json:"hashes,omitempty"`
	Role   string            `json:"role,omitempty"`
}

// Baseline describes the site before the first change.
type Baseline struct {
	// Saved has the settings that a revert puts, with their secrets.
	Saved []api.SiteTable `json:"saved,omitempty"`
	// Watched has the resources that must work, each with the codes of its past problems.
	Watched map[string][]string `json:"watched,omitempty"`
	// Access is by user. It is empty unless the order allows its return.
	Access map[string]Access `json:"access,omitempty"`
	// Remains names the changes that a revert leaves.
	Remains string `json:"remains,omitempty"`
	// Unchanged means that the cluster already matches the file.
	Unchanged bool `json:"unchanged,omitempty"`
}

// State is the progress of a trial.
type State struct {
	Phase Phase `json:"phase,omitempty"`
	// Elapsed is the time in this phase during which the site had a leader. Wall clocks may be wrong, and
	// a night without power must not use up a trial.
	Elapsed time.Duration `json:"elapsed,omitempty"`
	Cause   string        `json:"cause,omitempty"`
	// LockedOut has the users whose lockout has caused the revert, one on each line.
	LockedOut string `json:"locked_out,omitempty"`
}

// Trial is one leader's work on an order. Set the exported fields from what is stored.
type Trial struct {
	Site   Site
	Period time.Duration
	State
	Baseline Baseline

	// watched is how long this leader has watched, and healthy how long it has seen no problem.
	watched, healthy time.Duration
	wasHealthy       bool
}

// Interval returns the time to wait after a step that has not changed the phase.
func (t *Trial) Interval() time.Duration {
	return min(max(t.Period/checksPerPeriod, time.Second), time.Minute)
}

// Abandon ends the trial without its losses, unless those have begun.
func (t *Trial) Abandon(cause string) {
	switch t.Phase {
	case Checking:
		t.State = State{Phase: Refused, Cause: cause}
	case Applying, Watching:
		t.State = State{Phase: Reverting, Cause: cause}
	}
}

// Step takes one step. passed is the time since the last one began in this phase. If the context
// ends, the caller must discard the trial, because its failures then say nothing about the file.
func (t *Trial) Step(ctx context.Context, passed time.Duration) {
	switch t.Phase {
	case Checking:
		t.check(ctx)
	case Applying:
		t.conclude(t.Site.Apply(ctx, false), passed, Watching, State{Phase: Reverting})
	case Watching:
		t.watch(ctx, passed)
	case Committing:
		t.conclude(t.Site.Apply(ctx, true), passed, Kept, State{Phase: Refused, Cause: "the file has passed its trial and stays, but its last changes have failed: "})
	case Reverting:
		t.revert(ctx, passed)
	}
}

// check waits without a limit, since it has changed nothing.
func (t *Trial) check(ctx context.Context) {
	baseline, err := t.Site.Prepare(ctx)
	switch {
	case IsRefusal(err):
		t.State = State{Phase: Refused, Cause: err.Error()}
	case err != nil:
		t.Cause = err.Error()
	case baseline.Unchanged:
		t.State, t.Baseline = State{Phase: Committing}, baseline
	default:
		t.State, t.Baseline = State{Phase: Applying}, baseline
	}
}

func (t *Trial) conclude(err error, passed time.Duration, next Phase, failed State) {
	t.Elapsed += passed
	switch {
	case err == nil && t.Baseline.Unchanged:
		t.State = State{Phase: next, Cause: order.Unchanged}
	case err == nil:
		t.State = State{Phase: next}
	case IsRefusal(err) || t.Elapsed >= retryTime:
		t.State = State{Phase: failed.Phase, Cause: failed.Cause + err.Error()}
	default:
		t.Cause = err.Error()
	}
}

func (t *Trial) watch(ctx context.Context, passed time.Duration) {
	all, err := t.Site.Problems(ctx)
	t.Cause = t.regression(all, err)
	t.Elapsed, t.watched, t.healthy = t.Elapsed+passed, t.watched+passed, t.healthy+passed
	if t.Cause != "" || !t.wasHealthy {
		t.healthy = 0
	}
	t.wasHealthy = t.Cause == ""
	switch {
	case t.wasHealthy && t.healthy >= t.Period:
		t.State = State{Phase: Committing}
	case !t.wasHealthy && t.Elapsed >= periodsMax*t.Period && t.watched >= max(warmUpMin, t.Interval()):
		t.State = State{Phase: Reverting, Cause: t.Cause, LockedOut: t.lockedOut(all[Clients])}
	}
}

// regression describes the first problem that the site did not have before, or returns "".
func (t *Trial) regression(all map[string][]resource.Problem, err error) string {
	if err != nil {
		return err.Error()
	}
	for _, id := range slices.Sorted(maps.Keys(t.Baseline.Watched)) {
		for _, p := range all[id] {
			if !slices.Contains(t.Baseline.Watched[id], p.Code) {
				return fmt.Sprintf("%s fails: %.300s", id, p.Text)
			}
		}
	}
	return ""
}

// lockedOut returns State.LockedOut.
func (t *Trial) lockedOut(problems []resource.Problem) string {
	users := map[string]bool{}
	for _, p := range problems {
		for _, user := range []string{p.Code, Everyone} {
			if _, saved := t.Baseline.Access[user]; saved && !slices.Contains(t.Baseline.Watched[Clients], p.Code) {
				users[user] = true
			}
		}
	}
	return strings.Join(slices.Sorted(maps.Keys(users)), "\n")
}

// revert restores each resource by itself, so that one failure does not keep the others broken.
func (t *Trial) revert(ctx context.Context, passed time.Duration) {
	t.Elapsed += passed
	parts, retry := []string{t.Cause}, false
	for _, table := range t.Baseline.Saved {
		if err := t.Site.Restore(ctx, table); err != nil {
			parts, retry = append(parts, fmt.Sprintf("cannot restore %s: %v", path.Join(table.Kind, table.Name), err)), retry || !IsRefusal(err)
		}
	}
	if t.Baseline.Remains != "" {
		parts = append(parts, "changes remain in "+t.Baseline.Remains)
	}
	for user := range strings.FieldsFuncSeq(t.LockedOut, func(r rune) bool { return r == '\n' }) {
		if err := t.Site.RestoreAccess(ctx, user, t.Baseline.Access[user]); err != nil {
			parts, retry = append(parts, fmt.Sprintf("cannot restore the access of user %s: %v", user, err)), retry || !IsRefusal(err)
		} else {
			parts = append(parts, "but the old access of user "+user+" is restored")
		}
	}
	if !retry || t.Elapsed >= retryTime {
		t.State = State{Phase: Reverted, Cause: strings.Join(parts, "; ")}
	}
}
