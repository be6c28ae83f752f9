package clustertime

import (
	"fmt"
	"io"
	"time"

	"cairn/engine/control/clustertime/agreement"
	"cairn/engine/control/doctor"
	"cairn/platform/clock"
)

// reportedSkew is the difference from which a clock or a step is reported.
const reportedSkew = time.Minute

// Status describes the cluster's time as this node sees it.
func (k *Keeper) Status() doctor.ClusterTime {
	v := k.view.Load()
	s := doctor.ClusterTime{
		Time: k.Now().Wall, Source: string(v.Source), Confirmed: v.Source != "" && v.Source != agreement.RunningTime,
		Unconfirmed: clock.Millis(v.Unconfirmed),
	}
	h := v.Own.History
	if v.Basis.Known && h.Trust == agreement.Guessed {
		s.GuessedSince = time.UnixMilli(h.Since)
	}
	s.Undated = !k.deps.Plausible(s.Time)
	for _, g := range h.Guesses {
		s.Guesses = append(s.Guesses, doctor.GuessedPeriod{From: time.UnixMilli(g.From), Until: time.UnixMilli(g.Until), Correction: clock.Millis(g.By)})
	}
	for _, r := range v.readings {
		s.Clocks = append(s.Clocks, doctor.NodeClock{
			Node: r.Node, Ahead: clock.Millis(r.Clock - v.Origin), Synchronised: r.Synchronised, Plausible: r.Plausible,
			Stopped: r.Stopped && !r.Synchronised, Overruled: h.IsOverruled(r.Node),
		})
	}
	return s
}

// Facts implements health.FactSource.
func (k *Keeper) Facts() func(*doctor.Facts) {
	s := k.Status()
	return func(f *doctor.Facts) { f.ClusterTime = s }
}

// WriteMetrics writes the metrics in the Prometheus text format.
func (k *Keeper) WriteMetrics(w io.Writer) {
	v, known, guessed := k.view.Load(), 0, 0
	if v.Basis.Known {
		known = 1
	}
	if v.Own.History.Trust == agreement.Guessed {
		guessed = 1
	}
	_, _ = fmt.Fprintf(w, "%s %d\n", "cairn_cluster_time_guessed", guessed)
	_, _ = fmt.Fprintf(w, "%s %d\n", "cairn_cluster_time_known", known)
	_, _ = fmt.Fprintf(w, "%s %d\n", "cairn_cluster_time_unconfirmed_seconds", v.Unconfirmed/1000)
	_, _ = fmt.Fprintf(w, "%s %d\n", "cairn_clock_ahead_seconds", v.Basis.SystemAhead/time.Second)
}

func (k *Keeper) logChanges(old, v *view, now clock.Now) {
	if v.Basis.Provisional {
		return
	}
	at := v.origin.Add(now.Mono).UTC().Format(time.RFC3339)
	if step := clock.Millis(v.Origin - old.Origin); step.Abs() > reportedSkew {
		k.deps.Log.Info("the cluster's time has stepped", "by", step.Round(time.Second), "cluster_time", at, "source", v.Source)
	}
	if ahead := v.Basis.SystemAhead; ahead.Abs() > reportedSkew && (old.Basis.Provisional || old.Basis.SystemAhead.Abs() <= reportedSkew) {
		k.deps.Log.Warn("this machine's clock differs from the cluster's time, and is ignored", "ahead", ahead.Round(time.Second), "cluster_time", at)
	}
}
