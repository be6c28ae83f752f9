// Package history keeps a node's main metrics of the last 24 hours in memory, one sample per minute.
//
// It uses one timer, has no goroutine between samples, and must not write to disk.
package history

import (
	"slices"
	"sync"
	"time"

	"cairn/engine/base/pressure"
	"cairn/platform/clock"
	"cairn/platform/observe"
)

const (
	// Interval is the time between samples.
	Interval = time.Minute
	// samplesMax covers 24 hours. The samples take about 100 KB.
	samplesMax = int(24 * time.Hour / Interval)
)

// Kafka holds a broker's counters. Offline counts the cluster's partitions without a leader, and
// UnderReplicated counts among the partitions that the broker leads.
type Kafka struct {
	ReceivedBytes, ReceivedRecords, SentBytes int64
	Offline, UnderReplicated                  int
}

// Deps are the sources of a History.
type Deps struct {
	Clock   clock.Clock
	Metrics *observe.Metrics
	Machine func() pressure.Machine
	// Kafka is nil if Kafka is disabled.
	Kafka func() Kafka
}

// Sample holds the values of all metrics for one interval. An unknown value is NaN.
type Sample struct {
	// End is the monotonic time at which the interval ended, because the wall clock may jump.
	End    time.Duration
	Values [len(Metrics)]float32
}

// History records samples. It is safe for concurrent use.
type History struct {
	deps Deps

	mu      sync.Mutex // protects the fields below, and is held while the sources are read
	last    reading    // at the end of the newest sample
	samples []Sample   // a ring, once it has samplesMax elements
	oldest  int
	timer   *time.Timer
	closed  bool
}

// New returns an empty history. Its first interval begins now, with all counters at zero.
func New(deps Deps) *History { return &History{deps: deps, last: reading{at: deps.Clock.Now().Mono}} }

// Start begins to call Record periodically.
func (h *History) Start() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.timer = time.AfterFunc(Interval, h.Record)
}

// Close stops the recording, and waits for a sample in progress.
func (h *History) Close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed = true; h.timer != nil {
		h.timer.Stop()
	}
}

// Record ends the current interval.
func (h *History) Record() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return
	}
	now := read(&h.deps)
	sample := now.since(&h.last)
	if h.last = now; len(h.samples) < samplesMax {
		h.samples = append(h.samples, sample)
	} else {
		h.samples[h.oldest], h.oldest = sample, (h.oldest+1)%samplesMax
	}
	if h.timer != nil {
		h.timer.Reset(Interval)
	}
}

// Samples returns the samples from the oldest on. The last one is for the interval in progress.
func (h *History) Samples() []Sample {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := read(&h.deps)
	return slices.Concat(h.samples[h.oldest:], h.samples[:h.oldest], []Sample{now.since(&h.last)})
}
