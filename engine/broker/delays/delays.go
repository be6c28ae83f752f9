// Package delays decides whether one broker delays a leader's commits more than its peers do. It
// measures the effect, so it covers a worn card, a lossy cable and a starved CPU alike.
//
// The input is the longest time that each replica, including the leader, has taken to store new records
// in each window. A broker is slow if it was late in most of the recent windows with writes. So the
// occasional long pause of a healthy SD card does not count. The package is pure.
package delays

import (
	"maps"
	"slices"
	"time"

	"cairn/engine/kafka/catalog"
)

const (
	// Window is the interval at which each partition reports.
	Window = 5 * time.Second
	// A broker is slow if it was late in lateMin of its last windowsKept windows.
	windowsKept, lateMin = 8, 5
	// A broker is late after delayMin, which is far above a flush of a healthy SD card, and just
	// below two of TCP's retransmissions. Under load, it gets another delayMin for each loadStep
	// bytes in a window.
	delayMin = 400 * time.Millisecond
	loadStep = 5 << 20
	// A slow broker takes factor times as long as its peers do, apart from their worst peerOutliers
	// windows.
	factor, peerOutliers = 3, 2
)

// History holds the recent measurements of one leader.
type History struct {
	// Self is the leader's broker ID.
	Self int32

	delays map[int32]*series
	bytes  series
}

// series holds one value for each of the latest windows with a measurement, the newest first.
type series struct {
	values []int64
	window time.Duration // the start of the newest
}

// at returns the value of the current window.
func (s *series) at(now time.Duration) *int64 {
	if window := now.Truncate(Window); window > s.window || s.values == nil {
		s.values, s.window = slices.Insert(s.values[:min(len(s.values), windowsKept-1)], 0, 0), window
	}
	return &s.values[0]
}

// highest returns the highest value after skipping some, or the lowest if there are too few.
func (s *series) highest(skip int) time.Duration {
	sorted := slices.Sorted(slices.Values(s.values))
	return time.Duration(sorted[max(len(sorted)-1-skip, 0)])
}

// Observe takes the brokers' longest delays in some partitions, and the bytes that were appended to
// those. If one of the delays confirms that a broker is slow, it returns a verdict. allowed is the time
// by which settings let a broker postpone a flush.
func (h *History) Observe(now time.Duration, delays map[int32]time.Duration, bytes int64, allowed time.Duration) (catalog.Suspension, bool) {
	if h.delays == nil {
		h.delays = map[int32]*series{}
	}
	*h.bytes.at(now) += bytes
	for broker, delay := range delays {
		if h.delays[broker] == nil {
			h.delays[broker] = &series{}
		}
		if s := h.delays[broker]; delay > Window && now-s.window >= 2*Window {
			*s.at(now - Window) = int64(delay) // it has lasted through the previous window
		}
		longest := h.delays[broker].at(now)
		*longest = max(*longest, int64(delay))
	}
	limit := allowed + delayMin + delayMin*time.Duration(slices.Max(h.bytes.values)/loadStep)
	var slow []int32
	delay, peers, prompt := time.Duration(0), time.Duration(0), 0
	for _, broker := range slices.Sorted(maps.Keys(h.delays)) {
		switch s := h.delays[broker]; {
		case now-s.window > windowsKept*Window:
		case len(s.values) >= lateMin && s.highest(lateMin-1) >= limit:
			slow, delay = append(slow, broker), max(delay, s.highest(lateMin-1))
		default:
			peers, prompt = max(peers, s.highest(peerOutliers)), prompt+1
		}
	}
	if prompt == 0 || delay < factor*peers || !slices.ContainsFunc(slow, func(b int32) bool { return delays[b] >= limit }) {
		return catalog.Suspension{}, false
	}
	verdict := catalog.Suspension{Broker: slow[0], DelayMs: delay.Milliseconds(), PeersMs: peers.Milliseconds()}
	if prompt == 1 && !slices.Contains(slow, h.Self) {
		// All followers are late, so the cause may be this leader's network. Only another can tell.
		verdict.Broker, verdict.Trial = h.Self, true
		return verdict, true
	}
	return verdict, len(slow) == 1
}
