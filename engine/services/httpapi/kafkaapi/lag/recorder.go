// Package lag keeps the lag of consumer groups over the last 24 hours in a bounded amount of memory.
//
// Every node samples the groups of the whole cluster as a Kafka client. So any node can serve a
// history, and a change of coordinator costs at most the samples during the election. The
// alternative, a history on each coordinator, would be lost with the very failure that causes lag.
//
// The package uses one timer, has no goroutine between samples, and must not write to disk. It knows
// nothing about access: the route that serves a history must authorize the group and its topics.
package lag

import (
	"context"
	"sync"
	"time"

	"cairn/platform/clock"
)

// sampleTimeout limits one sample. Groups that it has not reached by then get unknown values.
const sampleTimeout = Interval * 2 / 3

// Source reads the groups of the cluster.
type Source interface {
	// Groups lists the groups of the coordinators that respond.
	Groups(context.Context) []Listed
	// Lags returns the lag of the groups. It leaves out those whose offsets it cannot read.
	Lags(ctx context.Context, groups []string) map[string]Lags
}

// Deps are the dependencies of a Recorder.
type Deps struct {
	Clock clock.Clock
	// Use calls f with a source, or not at all if there is none, or if the cluster cannot have groups.
	Use func(ctx context.Context, f func(Source))
	// Progress returns a comparable value that changes whenever a lag may have changed, or false if the
	// node cannot tell. It lets an idle node repeat a sample without the memory that a client takes.
	Progress func() (any, bool)
}

// Recorder samples the lag of groups. It is safe for concurrent use.
type Recorder struct {
	deps Deps

	sampling  sync.Mutex // held during a sample, and protects the fields of this block
	timer     *time.Timer
	closed    bool
	progress  any // before the previous sample, or nil if unknown
	unchanged int // consecutive samples that found the progress of their predecessor

	mu    sync.Mutex // protects table; never held while the source is read
	table table
}

// New returns a recorder without samples.
func New(deps Deps) *Recorder { return &Recorder{deps: deps} }

// Start begins to call Record periodically.
func (r *Recorder) Start() {
	r.sampling.Lock()
	defer r.sampling.Unlock()
	r.timer = time.AfterFunc(Interval, r.Record)
}

// Close stops the recording, and waits for a sample in progress.
func (r *Recorder) Close() {
	r.sampling.Lock()
	defer r.sampling.Unlock()
	if r.closed = true; r.timer != nil {
		r.timer.Stop()
	}
}

// Record takes a sample.
func (r *Recorder) Record() {
	r.sampling.Lock()
	defer r.sampling.Unlock()
	if r.closed {
		return
	}
	if r.timer != nil {
		r.timer.Reset(Interval)
	}
	if r.idle() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.table.repeat(r.deps.Clock.Now().Mono)
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), sampleTimeout)
	defer cancel()
	// Only this method changes the table, so it can read the table without r.mu.
	now, ranked := r.deps.Clock.Now().Mono, r.table.rank(nil)
	var lags map[string]Lags
	r.deps.Use(ctx, func(source Source) {
		ranked = r.table.rank(source.Groups(ctx))
		var names []string
		for _, c := range ranked {
			if c.listed {
				names = append(names, c.name)
			}
		}
		lags = source.Lags(ctx, names)
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	r.table.record(now, ranked, lags)
}

// idle reports whether the previous sample still holds. A sample may have failed, for example while a
// coordinator was loading, so an idle cluster is read twice, and then once in each PeakInterval.
func (r *Recorder) idle() bool {
	progress, known := r.deps.Progress()
	if !known {
		progress = nil
	}
	if r.unchanged++; !known || progress != r.progress {
		r.progress, r.unchanged = progress, 0
	}
	return r.unchanged > 1 && r.unchanged%samplesPerPeak != 0
}

// History returns a group's history, which is empty if the group is not tracked.
func (r *Recorder) History(group string) History {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.table.history(group)
}

// WallTime converts a time of a History.
func (r *Recorder) WallTime(t time.Duration) time.Time {
	now := r.deps.Clock.Now()
	return now.Wall.Add(t - now.Mono)
}

// Now returns the time on the clock of WallTime.
func (r *Recorder) Now() time.Time { return r.deps.Clock.Now().Wall }
