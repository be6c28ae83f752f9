package observe

import (
	"fmt"
	"io"
	"math"
	"slices"
	"sync"
)

// recentMax is the number of most recent observations from which quantiles are computed.
const recentMax = 512

// Summary aggregates integer observations, such as milliseconds, like a ZooKeeper summary: sum,
// count and quantiles for Prometheus, and minimum and maximum for the four-letter words. The
// metrics library's summary is unsuitable because it needs a goroutine and does not expose its
// values. Summary has no clock or goroutine, so its quantiles cover the most recent observations
// rather than a time window. All methods are safe for concurrent use, and only Metrics.Write
// allocates.
type Summary struct {
	mu       sync.Mutex // protects what follows; nothing is called while it is held
	total    Totals
	began    Totals // totals at the last Reset
	min, max int64  // since the last Reset
	recent   [recentMax]int32
}

// Totals holds the number of observations and their sum.
type Totals struct{ Count, Sum int64 }

// Span holds a summary's statistics since its last Reset. Min and Max are 0 if there were no
// observations.
type Span struct {
	Totals
	Min, Max int64
}

// Average returns the mean, or 0 if there were no observations.
func (s Span) Average() float64 {
	if s.Count == 0 {
		return 0
	}
	return float64(s.Sum) / float64(s.Count)
}

// Add counts one observation.
func (s *Summary) Add(v int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.total.Count == s.began.Count || v < s.min {
		s.min = v
	}
	if s.total.Count == s.began.Count || v > s.max {
		s.max = v
	}
	s.recent[s.total.Count%recentMax] = int32(min(max(v, math.MinInt32), math.MaxInt32))
	s.total.Count++
	s.total.Sum += v
}

// Span returns the statistics since the last Reset.
func (s *Summary) Span() Span {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := Totals{s.total.Count - s.began.Count, s.total.Sum - s.began.Sum}
	if n.Count == 0 {
		return Span{}
	}
	return Span{n, s.min, s.max}
}

// Reset restarts the statistics returned by Span. The Prometheus series are not affected, because
// their counts must never decrease.
func (s *Summary) Reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.began = s.total
}

// quantiles are the exported quantiles, the same as in ZooKeeper's Prometheus metrics provider.
var quantiles = []float64{0.5, 0.95, 0.99}

// write writes the series in Prometheus's text format.
func (s *Summary) write(w io.Writer, name string) {
	s.mu.Lock()
	total, recent := s.total, s.recent
	s.mu.Unlock()
	last := recent[:min(total.Count, recentMax)]
	slices.Sort(last)
	for _, q := range quantiles {
		if n := len(last); n > 0 {
			_, _ = fmt.Fprintf(w, "%s{quantile=\"%g\"} %d\n", name, q, last[min(int(q*float64(n)), n-1)])
		}
	}
	_, _ = fmt.Fprintf(w, "%s_sum %d\n%s_count %d\n", name, total.Sum, name, total.Count)
}
