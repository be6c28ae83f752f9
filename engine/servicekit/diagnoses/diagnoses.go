// Package diagnoses gives services the findings of `cairn doctor`, for this node and for all others.
// Only a node itself knows about its disks, clock and limits.
//
// A View does nothing until a service calls it. It has a goroutine only while a diagnosis or a query
// runs.
package diagnoses

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"cairn/engine/control/doctor"
	"cairn/engine/servicekit/host"
	"cairn/platform/clock"
	"cairn/platform/heap"
)

const (
	// summaryQuery asks a node for its Summary. The name is released.
	summaryQuery = "fleet-health"
	// blockedAfter exceeds the timeouts with which a diagnosis waits for other nodes.
	blockedAfter = 30 * time.Second
	// closeTimeout limits how long a shutdown waits for a diagnosis, which cannot be canceled.
	closeTimeout = 6 * time.Second
)

// Deps are the components that a View uses.
type Deps struct {
	Host  *host.Host
	Clock clock.Clock
	Facts func() *doctor.Facts
	// Diagnose turns the facts into findings.
	Diagnose func(*doctor.Facts) []doctor.Finding
	Ready    <-chan struct{}
}

// View is one node's access to the diagnoses of all nodes. It is safe for concurrent use.
type View struct {
	version string
	deps    Deps

	mu     sync.Mutex // protects the fields below; nothing blocks while it is held
	latest Diagnosis
	began  time.Duration
	done   chan struct{} // nil unless Refresh has a diagnosis running
}

// Diagnosis describes this node. The caller must not modify it.
type Diagnosis struct {
	Facts    *doctor.Facts
	Findings []doctor.Finding
}

// Summary is what a node tells the others. It has no findings until the node is ready.
type Summary struct {
	Version         string `json:"version"`
	DiskUsedPercent int32  `json:"disk_used_percent"`
	// Findings has the notes and the problems, except those about fleet reports. Released nodes copy
	// them into a report, and a centre that is its own site would then stay bad because it is bad.
	Findings []doctor.Finding `json:"findings"`
}

// New returns a node's view, which also responds to those of the other nodes.
func New(version string, deps Deps) *View {
	v := &View{version: version, deps: deps}
	deps.Host.Handle(summaryQuery, func(json.RawMessage) (any, error) {
		select {
		case <-deps.Ready:
			return v.summarize(v.Diagnose()), nil
		default:
			return Summary{Version: version}, nil
		}
	})
	return v
}

// Diagnose diagnoses this node now, which can take seconds. Service.Findings must not call it.
func (v *View) Diagnose() Diagnosis {
	defer heap.ReleaseIfIdle()
	facts := v.deps.Facts()
	return Diagnosis{facts, v.deps.Diagnose(facts)}
}

// All returns the summary of this node's diagnosis, and then those of the other nodes that it shows as
// online.
func (v *View) All(ctx context.Context, own Diagnosis) []host.Response[Summary] {
	var others []int32
	for _, m := range own.Facts.Cluster.Members {
		if m.Alive {
			others = append(others, int32(m.Server))
		}
	}
	first := host.Response[Summary]{Node: own.Facts.Node, Value: v.summarize(own)}
	return slices.Insert(host.QueryOthers[Summary](ctx, v.deps.Host, others, summaryQuery, nil), 0, first)
}

// Refresh starts a diagnosis for Latest unless one is running or has begun within the period, and
// waits for at most as long.
func (v *View) Refresh(ctx context.Context, period time.Duration) {
	v.mu.Lock()
	if now := v.deps.Clock.Now().Mono; v.done == nil && (v.began == 0 || now-v.began >= period) {
		v.began, v.done = now, make(chan struct{})
		go v.run()
	}
	v.mu.Unlock()
	v.wait(ctx, period)
}

// Latest returns the last diagnosis that Refresh has completed, or the zero value. blocked means that
// the next one does not finish, usually because a disk hangs.
func (v *View) Latest() (_ Diagnosis, blocked bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.latest, v.done != nil && v.deps.Clock.Now().Mono-v.began > blockedAfter
}

// Close waits for a running diagnosis. Call it after the last Refresh.
func (v *View) Close() { v.wait(context.Background(), closeTimeout) }

func (v *View) run() {
	d := v.Diagnose()
	v.mu.Lock()
	defer v.mu.Unlock()
	close(v.done)
	v.latest, v.done = d, nil
}

func (v *View) wait(ctx context.Context, timeout time.Duration) {
	v.mu.Lock()
	done := v.done
	v.mu.Unlock()
	if done == nil {
		return
	}
	select {
	case <-done:
	case <-ctx.Done():
	case <-time.After(timeout):
	}
}

func (v *View) summarize(d Diagnosis) Summary {
	s := Summary{Version: v.version, Findings: slices.DeleteFunc(slices.Clone(d.Findings), func(f doctor.Finding) bool {
		return f.Grade == doctor.Fine || strings.HasPrefix(string(f.Code), "fleet-")
	})}
	for _, disk := range d.Facts.Machine.Disks {
		if disk.Total > 0 {
			s.DiskUsedPercent = max(s.DiskUsedPercent, int32(100*(disk.Total-min(disk.Free, disk.Total))/disk.Total))
		}
	}
	return s
}
