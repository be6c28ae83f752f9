package appliance

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"time"

	"cairn/platform/appliance/status"
	"cairn/platform/appliance/timekeeping"
	"cairn/platform/clock"
	"cairn/platform/host"
)

// peerError is the maximum error of a measured offset between this node's clock and another node's.
// The offset is measured at the midpoint of a round trip that takes at most two seconds.
const peerError = time.Second

// wallClock connects the machine's HTTP handlers to timekeeping.Run.
type wallClock struct {
	requests chan timekeeping.Request
	source   atomic.Pointer[timekeeping.Source] // what last synchronised the clock; nil if nothing has
	confirm  atomic.Pointer[func() error]       // see status.Operations.OnTime
}

// setBy records that a source has set or confirmed the clock.
func (c *wallClock) setBy(source timekeeping.Source) {
	if c.source.Swap(&source) == nil {
		_ = host.This.MarkClockSet() // or the node takes its time for a guess
	}
}

// setClock corrects an implausible clock, and reports whether it did. It is called twice during
// boot: before and after the time saved on the data partition becomes readable. The second call
// must pass the first call's result as its argument, because a clock that was already corrected
// looks plausible although its time is only an estimate.
func (m *machine) setClock(guessed bool) bool {
	correct := timekeeping.Start
	if guessed {
		correct = timekeeping.Resume
	}
	added, err := correct(timekeeping.System(), clock.Built(), filepath.Join(dataDir, timeFile))
	if err != nil {
		m.log.Warn("cannot check or correct the clock; it may be wrong", "error", err)
	} else if added != 0 {
		m.log.Info("the clock was implausible and was set to the last known time", "added", added.Round(time.Second))
	}
	return added != 0
}

// setTime handles a status.TimeRequest.
func (m *machine) setTime(q status.TimeRequest) error {
	if err := m.setClockTo(q.Time); err != nil {
		return err
	}
	if confirm := m.clock.confirm.Load(); confirm != nil && *confirm != nil {
		return (*confirm)()
	}
	return nil
}

// setClockTo sets the system clock and the hardware clock, unless they follow NTP or other nodes.
func (m *machine) setClockTo(at time.Time) error {
	done := make(chan error, 1)
	select {
	case m.clock.requests <- timekeeping.Request{Time: at, Received: time.Now(), Done: done}:
		return <-done
	case <-m.ending.ctx.Done():
		return errors.New("the node is stopping: retry after it has restarted")
	}
}

// nodeClock is what GET /cluster/nodes says about the clock of a node. The first entry is this node.
type nodeClock struct {
	Server       uint64 `json:"server"`
	Synchronised bool   `json:"clock_kept"`
	AheadMs      int64  `json:"clock_ahead_ms"`
}

// peerClocks asks the other nodes for their clocks, over the cluster's own connections.
func (m *machine) peerClocks() []timekeeping.Sample {
	var nodes []nodeClock
	if m.node.request("/cluster/nodes", nil, &nodes) != nil {
		return nil // the node is not serving yet
	}
	return synchronisedPeers(nodes)
}

// synchronisedPeers returns the clock offsets to the other nodes whose clocks are synchronised. The
// first element of nodes is this node. The result is nil if this node's own clock counts as
// synchronised, for example because the settings declare that clock trusted.
func synchronisedPeers(nodes []nodeClock) (peers []timekeeping.Sample) {
	if len(nodes) == 0 || nodes[0].Synchronised {
		return nil
	}
	for _, n := range nodes[1:] {
		if n.Synchronised {
			peers = append(peers, timekeeping.Sample{
				Server: fmt.Sprintf("node %d", n.Server), Offset: time.Duration(n.AheadMs) * time.Millisecond, Error: peerError,
			})
		}
	}
	return peers
}
