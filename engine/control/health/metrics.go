package health

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"

	"cairn/engine/httpserver"
	"cairn/platform/observe"
	"cairn/platform/vfs"
)

// MetricsSection returns the route /metrics.
func (r *Reporter) MetricsSection() httpserver.Section {
	s := httpserver.Section{Path: "/metrics", For: httpserver.Viewers, Title: "metrics in the Prometheus text format", Handler: http.HandlerFunc(r.serveMetrics)}
	if r.cfg.PublicMetrics {
		s.For = httpserver.Public
	}
	return s
}

func (r *Reporter) serveMetrics(w http.ResponseWriter, request *http.Request) {
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	r.WriteMetrics(request.Context(), w)
}

// WriteMetrics writes the content of /metrics.
func (r *Reporter) WriteMetrics(ctx context.Context, w io.Writer) {
	disks := r.deps.Disks
	disks.WriteMetrics(w)
	if disks.Stalled() == nil {
		r.writeMetrics(ctx, w)
		return
	}
	var all strings.Builder
	text := "cairn_ready 0\n"
	if disks.Collect(func() { r.writeMetrics(ctx, &all) }) {
		text = all.String()
	}
	_, _ = io.WriteString(w, text) // fails only if the client has disconnected
}

func (r *Reporter) writeMetrics(ctx context.Context, w io.Writer) {
	d := &r.deps
	d.Observer.Metrics.Write(w)
	if d.Broker != nil && d.Disks.CheckReady() == nil { // otherwise its metadata may be stale
		d.Broker.WriteMetrics(ctx, w)
	}
	if d.ZooKeeper != nil {
		d.ZooKeeper.Server().WriteMetrics(w)
	}
	_, _ = io.WriteString(w, r.nodeMetrics()) // fails only if the client has disconnected
	observe.WriteProcess(w)
}

// nodeMetrics returns the metrics of the node as a whole. It collects them in a buffer because some
// components hold a lock while they write their metrics, and a slow HTTP client must not block
// those components.
func (r *Reporter) nodeMetrics() string {
	d, w := &r.deps, &strings.Builder{}
	flag := func(name string, set bool) {
		value := 0
		if set {
			value = 1
		}
		fmt.Fprintf(w, "%s %d\n", name, value)
	}
	flag("cairn_ready", r.CheckReady() == nil)
	flag("cairn_ensemble_serving", d.Ensemble.Status().Serving)
	fmt.Fprintf(w, "%s %d\n", "cairn_ensemble_timeout_factor", d.Ensemble.TimeoutFactor())
	flag("cairn_clock_synchronised", d.ClockSynchronised())
	for _, u := range r.cfg.Ignored {
		flag(observe.Series("cairn_setting_without_effect", "setting", u.Name), true)
	}
	_, shortages := vfs.Shortages(d.FS)
	fmt.Fprintf(w, "%s %d\n", "cairn_resource_shortages_total", shortages)
	d.Host.WriteMetrics(w)
	for _, write := range d.Metrics {
		write(w)
	}
	for _, l := range r.limits() {
		fmt.Fprintf(w, "%s %d\n%s %d\n", observe.Series("cairn_limit_used", "limit", l.Name), l.Used, observe.Series("cairn_limit_max", "limit", l.Name), l.Max)
	}
	return w.String()
}
