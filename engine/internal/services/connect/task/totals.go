package task

import (
	"maps"
	"sync"
)

// Totals is a Ledger in memory.
type Totals struct {
	mu  sync.Mutex // protects all; nothing is called while it is held
	all map[Code]Incident
}

// Add implements Ledger.
func (t *Totals) Add(i Incident) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.all == nil {
		t.all = map[Code]Incident{}
	}
	before := t.all[i.Code].Records
	if !i.Total {
		i.Records += before
	} else if i.Records <= before {
		return 0
	}
	t.all[i.Code] = i
	return i.Records - before
}

// All returns the sum of each code.
func (t *Totals) All() map[Code]Incident {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.all)
}
