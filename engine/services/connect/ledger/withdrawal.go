package ledger

import (
	"slices"

	"cairn/engine/services/connect/task"
)

// keyedMax is how many incidents of a code can be withdrawn. Older ones count in any case.
const keyedMax = 64

// Keyed is an incident that the task can withdraw. It stays in the entry's Sum, which marks refer to.
type Keyed struct {
	// Key is empty once the incident is withdrawn.
	Key string `json:"key,omitempty"`
	// Number is Sum.Incidents after the incident.
	Number  int64 `json:"number"`
	Records int64 `json:"records"`
}

func (e *Entry) remember(k Keyed) {
	e.Keyed = append(slices.Clone(e.Keyed[max(len(e.Keyed)+1-keyedMax, 0):]), k)
}

// withdraw reports whether the book has changed.
func (b Book) withdraw(code task.Code, key string) (changed bool) {
	e := b[code]
	e.Keyed = slices.Clone(e.Keyed)
	for i, k := range e.Keyed {
		if k.Key != key {
			continue
		}
		if k.Number == e.Incidents {
			e.Text = "the connector's log has the causes"
		}
		e.Keyed[i].Key = ""
		b[code], changed = e, true
	}
	return changed
}

// cleared returns a mark plus the withdrawn incidents after it.
func (e Entry) cleared(mark Sum) Sum {
	sum := mark
	for _, k := range e.Keyed {
		if k.Key == "" && k.Number > mark.Incidents {
			sum.Incidents, sum.Records = sum.Incidents+1, sum.Records+k.Records
			if k.Records == 0 {
				sum.Uncounted++
			}
		}
	}
	return sum
}

// follows reports whether e is a later version of an entry.
func (e Entry) follows(other Entry) bool {
	if e.Incidents != other.Incidents {
		return e.Incidents > other.Incidents
	}
	return e.cleared(Sum{}).Incidents > other.cleared(Sum{}).Incidents
}
