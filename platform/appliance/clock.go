package appliance

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync/atomic"
	"time"

	"cairn/platform/appliance/status"
	"cairn/platform/appliance/timekeeping"
	"cairn/platform/clock"
)

// peerError bounds the error of an offset to another node. The node takes the middle of a round
// trip that lasts two seconds at most.
const peerError = time.Second

// wallClock connects the machine's pages to timekeeping.Run.
type wallClock struct {
	requests chan timekeeping.Request
	source   atomic.Pointer[timekeeping.Source] // nil: the clock was not synchronised
}

// setClock corrects a clock that cannot be right, and reports whether it did. guessed is the result
// of an earlier call: the clock then looks plausible, but does not know the time.
func (m *machine) setClock(guessed bool) bool {
	correct := timekeeping.Start
	if guessed {
		correct = timekeeping.Resume
	}
	added, err := correct(timekeeping.System(), clock.Built(), filepath.Join(dataDir, timeFile))
	if err != nil {
		m.log.Warn("the clock is not known to be right", "error", err)
	} else if added != 0 {
		m.log.Info("the clock cannot be right: it goes on from what is known", "added", added.Round(time.Second))
	}
	return added != 0
}

// setTime handles a status.TimeRequest.
func (m *machine) setTime(body io.Reader) error {
	var q status.TimeRequest
	if err := json.NewDecoder(body).Decode(&q); err != nil {
		return err
	}
	done := make(chan error, 1)
	select {
	case m.clock.requests <- timekeeping.Request{Time: q.Time, Received: time.Now(), Done: done}:
		return <-done
	case <-m.ending.ctx.Done():
		return errors.New("the node is stopping: retry when it is back")
	}
}

// nodeClock is what GET /cluster/nodes says about the clock of a node. The first entry is this node.
type nodeClock struct {
	Server       uint64 `json:"server"`
	Synchronised bool   `json:"clock_kept"`
	AheadMs      int64  `json:"clock_ahead_ms"`
}

// peerClocks asks the other nodes for their clocks, over the cluster's own connections.
func (m *machine) peerClocks() []timekeeping.Answer {
	var nodes []nodeClock
	if m.node.ask("/cluster/nodes", nil, &nodes) != nil {
		return nil // the node is not serving yet
	}
	return synchronisedPeers(nodes)
}

// synchronisedPeers returns the offsets to the nodes whose clocks are synchronised. It returns none
// if this node's own clock is, for example because its settings declare it trusted.
func synchronisedPeers(nodes []nodeClock) (peers []timekeeping.Answer) {
	if len(nodes) == 0 || nodes[0].Synchronised {
		return nil
	}
	for _, n := range nodes[1:] {
		if n.Synchronised {
			peers = append(peers, timekeeping.Answer{
				Server: fmt.Sprintf("node %d", n.Server), Offset: time.Duration(n.AheadMs) * time.Millisecond, Error: peerError,
			})
		}
	}
	return peers
}
