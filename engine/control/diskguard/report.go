package diskguard

import (
	"io"
	"slices"
	"sort"
	"time"

	"cairn/engine/control/doctor"
	"cairn/platform/observe"
)

const (
	// peerTimeout is how long Stalls waits for the other nodes.
	peerTimeout = 2 * time.Second
	// collectTimeout is how long Collect waits during a stall.
	collectTimeout = 3 * time.Second
	// abandonedMax is the number of blocked goroutines from which Collect starts no more.
	abandonedMax = 4
)

// WriteMetrics writes the Guard's metrics. They are a separate set, because other gauges may block.
func (g *Guard) WriteMetrics(w io.Writer) { g.observer.Metrics.Write(w) }

func (g *Guard) registerMetrics() {
	m := g.observer.Metrics
	flag := func(set bool) float64 {
		if set {
			return 1
		}
		return 0
	}
	m.Gauge("cairn_disk_timeout_seconds", g.timeout.Seconds)
	m.Gauge("cairn_disk_roles_withdrawn", func() float64 {
		v := g.view.Load()
		return flag(v.withdrawn && len(v.stalls) > 0)
	})
	for i, dir := range g.dirs {
		m.Gauge("cairn_disk_oldest_operation_seconds", func() float64 { return g.view.Load().ages[i].Seconds() }, "path", dir)
		m.Gauge("cairn_disk_stalled", func() float64 { return flag(g.view.Load().ages[i] >= g.timeout) }, "path", dir)
		g.stallsOf(dir)
	}
}

func (g *Guard) stallsOf(dir string) *observe.Counter {
	return g.observer.Metrics.Counter("cairn_disk_stalls_total", "path", dir)
}

// Stalls returns the stalled disks of this node, whose ID is self, and of the members that respond
// in time.
func (g *Guard) Stalls(self int32) []doctor.Stall {
	all := ofNode(self, g.view.Load().stalls)
	r := g.roles.Load()
	if r == nil {
		return all
	}
	s := r.Ensemble.Status()
	others := slices.DeleteFunc(slices.Concat(s.Voters, s.Learners), func(id uint64) bool { return id == s.NodeID })
	responses := make(chan []doctor.Stall, len(others))
	for _, id := range others {
		r.Request.stalls(id, func(stalls []doctor.Stall) { responses <- ofNode(int32(id), stalls) })
	}
	timeout := time.After(peerTimeout)
	for left := len(others); left > 0; left-- {
		select {
		case stalls := <-responses:
			all = append(all, stalls...)
		case <-timeout:
			left = 0
		}
	}
	sort.SliceStable(all, func(i, j int) bool { return all[i].Node < all[j].Node })
	return all
}

func ofNode(node int32, stalls []doctor.Stall) []doctor.Stall {
	stalls = slices.Clone(stalls)
	for i := range stalls {
		stalls[i].Node = node
	}
	return stalls
}

// Collect runs f, which gathers a report and may need a lock that is held during I/O. It returns
// false if f takes long while a disk is stalled. f may then still be running.
func (g *Guard) Collect(f func()) bool {
	if g.Stalled() != nil && g.abandoned.Load() >= abandonedMax {
		return false
	}
	done, gaveUp := make(chan struct{}), make(chan struct{})
	go func() {
		f()
		select {
		case done <- struct{}{}:
		case <-gaveUp:
			g.abandoned.Add(-1)
		}
	}()
	for {
		select {
		case <-done:
			return true
		case <-time.After(collectTimeout):
		}
		if g.Stalled() != nil {
			g.abandoned.Add(1)
			close(gaveUp)
			return false
		}
	}
}
