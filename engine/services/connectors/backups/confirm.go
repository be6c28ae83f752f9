package backups

import (
	"context"
	"errors"
	"fmt"
	"time"

	"cairn/engine/base/backoff"
	"cairn/engine/services/connect/task"
	"cairn/engine/storage/backup/series"
)

const (
	// confirmAgeMax is the longest time between confirmations, while runs complete.
	confirmAgeMax = 7 * 24 * time.Hour
	// A listing may lag behind a write, so a run is looked up listAttempts times, listDelay apart.
	listAttempts = 3
	listDelay    = 3 * time.Second
	// repairInterval limits the full copies to a target that damages each of them.
	repairInterval = 24 * time.Hour
	// deniedShown is how long a key's missing permissions are a finding.
	deniedShown = 24 * time.Hour
)

// confirmation says when series.Confirm is next called. With the zero value, that is after the next
// run, so a new series and a restarted task are confirmed at once.
type confirmation struct {
	next int64     // the number of a run
	time time.Time // of the run that was confirmed
}

func (c confirmation) due(run series.Run) bool {
	return run.Number >= c.next || run.Time.Sub(c.time).Abs() >= confirmAgeMax
}

// runsBetween spreads the cost of a confirmation. With hourly runs, it is repeated daily for a
// month's runs, and twice a week for a year's.
func runsBetween(c series.Confirmation) int64 {
	const usual = 24
	if c.ReadDenied && c.ListDenied {
		return usual
	}
	return int64(max(min(c.Cost/8, usual), c.Cost/200, 1))
}

// doubts are what the last confirmation has left open.
type doubts struct {
	// Denied is what the key may not do, which was first noticed at DeniedSince.
	Denied      string    `json:"denied,omitempty"`
	DeniedSince time.Time `json:"denied_since,omitzero"`
	// Failure is the confirmation's error. It is Serious unless it may be a short outage.
	Failure string `json:"failure,omitempty"`
	Serious bool   `json:"serious,omitempty"`
	// Damage is what the newest run lacks.
	Damage string `json:"damage,omitempty"`
}

// after returns the doubts after a confirmation.
func (d doubts) after(c series.Confirmation, err error, now time.Time) doubts {
	if err != nil {
		d.Failure, d.Serious = err.Error(), d.Failure != "" || errors.Is(err, series.ErrNotListed)
		return d
	}
	next := doubts{DeniedSince: now}
	switch {
	case c.ReadDenied && c.ListDenied:
		next.Denied = "read or list"
	case c.ReadDenied:
		next.Denied = "read"
	case c.ListDenied:
		next.Denied = "list"
	}
	if next.Denied == d.Denied {
		next.DeniedSince = d.DeniedSince
	}
	if len(c.Damage) > 0 {
		next.Damage = c.Damage[0]
	}
	return next
}

// deniedText says what cannot be confirmed.
func (d doubts) deniedText(target string) string {
	what := "that " + target + " has stored the runs and still has them"
	if d.Denied == "list" {
		what = "that a restore finds the runs at " + target
	}
	return fmt.Sprintf("the key may not %s, so the node cannot confirm %s; "+
		"grant s3:GetObject and s3:ListBucket, or run `cairn backup verify` regularly with another key", d.Denied, what)
}

func (d doubts) findings(target string, now time.Time) (all []task.Finding) {
	if d.Failure != "" {
		all = append(all, task.Finding{Code: codeUnconfirmed, Bad: d.Serious, Text: fmt.Sprintf(
			"cannot confirm the newest run at %s: %s; check the target with `cairn backup verify`", target, d.Failure)})
	} else if d.Denied != "" && now.Sub(d.DeniedSince).Abs() < deniedShown {
		all = append(all, task.Finding{Code: codeUnconfirmed, Text: d.deniedText(target)})
	}
	if d.Damage != "" {
		all = append(all, task.Finding{Code: codeDamaged, Bad: true, Text: fmt.Sprintf(
			"the newest run at %s cannot be restored: %s; its series has just replaced a damaged one, so the next full copy waits for up to a day; %s",
			target, d.Damage, lifecycleAdvice)})
	}
	return all
}

const lifecycleAdvice = "make sure that nothing deletes or archives the target's objects"

// confirm checks the last run by the steps of a restore. If the run is damaged, it begins a new
// series, because later runs would inherit the damage.
func (s *scheduler) confirm(ctx context.Context) {
	h := s.status.history
	c, err := series.Confirm(ctx, s.store, h.Last.Run)
	for try := 1; try < listAttempts && errors.Is(err, series.ErrNotListed) && backoff.Sleep(ctx, listDelay); try++ {
		c, err = series.Confirm(ctx, s.store, h.Last.Run)
	}
	if ctx.Err() != nil || errors.Is(err, errMonthLimit) {
		return
	}
	before := h.Doubts
	h.Doubts = before.after(c, s.env.Remote().ExplainTLS(err), s.now())
	if h.Doubts.Denied != "" && h.Doubts.Denied != before.Denied {
		s.env.Log.Warn("cannot confirm the backups", "reason", h.Doubts.deniedText(s.target.name))
	}
	switch {
	case err != nil:
	case h.Doubts.Damage == "":
		s.confirmed = confirmation{h.Last.Number + runsBetween(c), h.Last.Time}
	case !h.Repair || s.now().Sub(h.Began).Abs() >= repairInterval:
		s.repair(ctx, h.Doubts.Damage)
		return
	}
	if h.Doubts == before {
		return
	}
	if state, err := series.DecodeState(s.env.State.Get(seriesKey)); err == nil { // attempt reports the error
		_ = s.save(ctx, state, h) // a failure ends the task
	}
}

func (s *scheduler) repair(ctx context.Context, damage string) {
	s.env.Log.Warn("beginning a new series of backups", "reason", damage)
	s.env.Incident(task.Incident{Code: codeDiverged, Effect: task.Gap, Location: missingFrom,
		Text: "earlier backups cannot be restored: " + damage + newSeriesAdvice + ", and " + lifecycleAdvice})
	_, _ = s.beginSeries(ctx, history{Repair: true}) // a failure ends the task
}
