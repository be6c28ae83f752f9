package damage

import (
	"slices"
	"sync"
)

// historyMax is how many reports a History holds.
const historyMax = 32

// History holds the latest report of each corrupt file. When it is full, the oldest repaired file is
// forgotten. The zero value is ready, and all methods may be called from any goroutine.
type History struct {
	mu      sync.Mutex // protects reports
	reports []Report
}

// Add stores reports. Each replaces any earlier report about the same file.
func (h *History) Add(reports ...Report) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, r := range reports {
		h.reports = slices.DeleteFunc(h.reports, func(old Report) bool { return old.Path == r.Path })
		if len(h.reports) == historyMax {
			oldest := max(0, slices.IndexFunc(h.reports, func(old Report) bool { return old.State == Repaired }))
			h.reports = slices.Delete(h.reports, oldest, oldest+1)
		}
		h.reports = append(h.reports, r)
	}
}

// Reports returns a copy of the reports, oldest first.
func (h *History) Reports() []Report {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.reports)
}
