package notify

import (
	"context"
	"fmt"
	"sync"
	"time"

	"cairn/engine/doctor"
	"cairn/engine/internal/services/notify/alert"
	"cairn/platform/clock"
)

const (
	// diagnosisTimeout exceeds the timeouts with which a diagnosis waits for other nodes.
	diagnosisTimeout = 30 * time.Second
	// closeTimeout limits how long a shutdown waits for a diagnosis, which cannot be canceled.
	closeTimeout = 6 * time.Second
)

// A node's diagnosis does not finish, usually because a disk hangs. Only notifications have this
// code.
const codeDiagnosisBlocked doctor.Code = "diagnosis-blocked"

// diagnoses shares the node's diagnosis between the workers, and runs at most one at a time.
type diagnoses struct {
	node  int32
	facts func() *doctor.Facts
	clock clock.Clock

	mu     sync.Mutex // protects the fields below; nothing blocks while it is held
	result alert.Observation
	began  time.Duration
	done   chan struct{} // nil unless a diagnosis is running
}

// refresh starts a diagnosis unless one has begun within the period, and waits for at most as long.
func (d *diagnoses) refresh(ctx context.Context, period time.Duration) {
	d.mu.Lock()
	if now := d.clock.Now().Mono; d.done == nil && (d.began == 0 || now-d.began >= period) {
		d.began, d.done = now, make(chan struct{})
		go d.run()
	}
	d.mu.Unlock()
	d.wait(ctx, period)
}

func (d *diagnoses) latest() alert.Observation {
	d.mu.Lock()
	defer d.mu.Unlock()
	o := d.result
	if d.done != nil && d.clock.Now().Mono-d.began > diagnosisTimeout {
		o = alert.Observation{Problems: []alert.Problem{{Finding: doctor.Finding{
			Grade: doctor.Bad, Code: codeDiagnosisBlocked, Subject: fmt.Sprint("node/", d.node),
			Text: fmt.Sprintf("node %d cannot finish its diagnosis: check its disks and the kernel log", d.node),
		}}}}
	}
	o.Node = d.node
	return o
}

func (d *diagnoses) close() { d.wait(context.Background(), closeTimeout) }

func (d *diagnoses) run() {
	o := alert.Observe(d.facts())
	d.mu.Lock()
	defer d.mu.Unlock()
	close(d.done)
	d.result, d.done = o, nil
}

func (d *diagnoses) wait(ctx context.Context, timeout time.Duration) {
	d.mu.Lock()
	done := d.done
	d.mu.Unlock()
	if done == nil {
		return
	}
	select {
	case <-done:
	case <-ctx.Done():
	case <-time.After(timeout):
	}
}
