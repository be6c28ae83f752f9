// Package centre watches the sites that report to this cluster, and turns their states into findings
// and metrics. A cluster is a centre as soon as it has a site's topic. Each node reads the topics
// itself, and stores nothing.
//
// A Monitor has one goroutine while there are sites, and none otherwise.
package centre

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/api"
	"cairn/engine/api/fleet"
	"cairn/engine/auth/authority"
	"cairn/engine/base/backoff"
	"cairn/platform/clock"
)

const (
	// The topics are read four times in the shortest interval of any site, within these bounds.
	pollIntervalMin = 2 * time.Second
	pollIntervalMax = fleet.IntervalDefault / 4
	readTimeout     = 30 * time.Second
	// A longer gap between two readings means that the machine was suspended, or its clock was set.
	gapMax = 2 * (pollIntervalMax + readTimeout)
)

// Deps are what a Monitor needs of its node.
type Deps struct {
	Clock clock.Clock
	// Ready is closed when Read may be called.
	Ready <-chan struct{}
	// Read returns the histories of all sites. It fails while the cluster accepts no reports. Calls do
	// not overlap.
	Read func(context.Context) ([]fleet.History, error)
	// CA, if not nil, returns the cluster's CA, or nil.
	CA func() *authority.Authority
}

// Monitor is safe for concurrent use.
type Monitor struct {
	deps    Deps
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	latest  atomic.Pointer[reading] // never nil
	reading chan struct{}           // holds a value during a reading

	mu      sync.Mutex // protects the fields below; nothing blocks while it is held
	polling bool
	woken   bool // a site was added after the last reading began
}

// reading is the immutable result of one call of Deps.Read.
type reading struct {
	at clock.Now
	// sites stays as it was if err is set, so that a failure resolves no finding.
	sites    []api.FleetSite
	problems problems
	groups   silenceGroups
	err      error
	outage   fleet.Outage
}

// New returns a monitor that is idle until Wake.
func New(deps Deps) *Monitor {
	m := &Monitor{deps: deps, reading: make(chan struct{}, 1)}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.latest.Store(&reading{})
	return m
}

// Wake tells the monitor that a site exists. It does not block, and must not be called after Close.
func (m *Monitor) Wake() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.woken = true; !m.polling {
		m.polling = true
		m.running.Go(m.poll)
	}
}

// Close stops the monitor.
func (m *Monitor) Close() {
	m.cancel()
	m.running.Wait()
}

// Sites returns the current states in the order of the sites' names. The caller must not modify them.
func (m *Monitor) Sites(ctx context.Context) ([]api.FleetSite, error) {
	r := m.refresh(ctx)
	return r.sites, r.err
}

func (m *Monitor) poll() {
	select {
	case <-m.deps.Ready:
	case <-m.ctx.Done():
		return
	}
	for r := m.refresh(m.ctx); m.continues(r); r = m.refresh(m.ctx) {
		if !backoff.Sleep(m.ctx, r.pollInterval()) {
			return
		}
	}
}

// continues decides whether to poll again. After Wake it does so in any case, because the reading may
// have missed the new site.
func (m *Monitor) continues(r *reading) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.polling, m.woken = m.woken || r.err != nil || len(r.sites) > 0, false
	return m.polling
}

func (r *reading) pollInterval() time.Duration {
	if r.err != nil || len(r.sites) == 0 {
		return pollIntervalMin
	}
	shortest := pollIntervalMax
	for _, site := range r.sites {
		shortest = min(shortest, fleet.IntervalOf(site.Report)/4)
	}
	// One site with a short interval must not multiply the cost of a large fleet.
	return min(max(shortest, pollIntervalMin, time.Duration(len(r.sites))*pollIntervalMax/1000), pollIntervalMax)
}

// refresh returns a reading that is younger than pollIntervalMin.
func (m *Monitor) refresh(ctx context.Context) *reading {
	select {
	case m.reading <- struct{}{}:
		defer func() { <-m.reading }()
	case <-ctx.Done():
		return &reading{err: ctx.Err()}
	}
	last, now := m.latest.Load(), m.deps.Clock.Now()
	if last.at.Mono > 0 && now.Mono-last.at.Mono < pollIntervalMin {
		return last
	}
	limited, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	histories, err := m.deps.Read(limited)
	if ctx.Err() != nil { // the caller has given up, which says nothing about the cluster
		return &reading{err: ctx.Err()}
	}
	next := last.next(histories, err, now)
	m.latest.Store(next)
	return next
}

// next returns the reading that follows r.
func (r *reading) next(histories []fleet.History, err error, now clock.Now) *reading {
	next := &reading{at: now, sites: r.sites, problems: r.problems, groups: r.groups, err: err, outage: r.outage}
	if gap := now.Wall.Sub(r.at.Wall); r.err != nil {
		next.outage.Ended = now.Wall
	} else if err != nil || gap.Abs() > gapMax {
		next.outage = fleet.Outage{Began: r.at.Wall, Ended: now.Wall}
	}
	if err == nil {
		next.sites = fleet.Evaluate(histories, now.Wall, next.outage)
		next.groups = r.groups.regroup(next.sites)
		next.problems = r.problems.next(histories, now.Wall)
	}
	return next
}
