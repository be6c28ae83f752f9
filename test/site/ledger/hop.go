package ledger

import "fmt"

// examplesMax is how many records of one difference are quoted.
const examplesMax = 4

// Entry is an input.
type Entry struct {
	// ID is the content with which the input must arrive. Two inputs with one ID must arrive twice.
	ID string
	// Inputs with the same Key must arrive in order.
	Key string
	// Optional means that cairn may never have seen the input: it was not acknowledged, or a fault
	// has destroyed it at its source. It arrives once or not at all.
	Optional bool
}

// IDs returns the IDs of entries.
func IDs(entries []Entry) []string {
	ids := make([]string, len(entries))
	for i, e := range entries {
		ids[i] = e.ID
	}
	return ids
}

// Hop is one stage of a record's way.
type Hop struct {
	Subject string // what is responsible, as findings name it: "connector/NAME"
	Name    string // tells the hops of one subject apart
	In      []Entry
	Out     []string // the IDs that have arrived, in order for each key
}

// Difference lists the IDs that have not arrived once and in order.
type Difference struct {
	Missing, Surplus []string // an ID for each copy
	Unknown          []string // match no input, so they are altered or invented
	Reordered        []string // first arrived after a later input of their key
}

// Compare compares a hop's outputs with its inputs.
func (h Hop) Compare() (d Difference) {
	allowed, first := map[string]int{}, map[string]int{}
	for i, e := range h.In {
		allowed[e.ID]++
		if _, ok := first[e.ID]; !ok && !e.Optional {
			first[e.ID] = i
		}
	}
	arrived, latest := map[string]int{}, map[string]int{}
	for _, id := range h.Out {
		arrived[id]++
		switch i, required := first[id]; {
		case allowed[id] == 0:
			d.Unknown = append(d.Unknown, id)
		case arrived[id] > allowed[id]:
			d.Surplus = append(d.Surplus, id)
		case !required || arrived[id] > 1: // has no place in the order
		case i < latest[h.In[i].Key]:
			d.Reordered = append(d.Reordered, id)
		default:
			latest[h.In[i].Key] = i
		}
	}
	for _, e := range h.In {
		if e.Optional {
			continue
		}
		if arrived[e.ID]--; arrived[e.ID] < 0 {
			d.Missing = append(d.Missing, e.ID)
		}
	}
	return d
}

// Describe returns a line for each kind of difference, or nothing if there is none.
func (d Difference) Describe() (lines []string) {
	add := func(what string, ids []string) {
		if len(ids) > 0 {
			lines = append(lines, fmt.Sprintf("%d %s, such as %#q", len(ids), what, ids[:min(len(ids), examplesMax)]))
		}
	}
	add("missing", d.Missing)
	add("repeated", d.Surplus)
	add("without an input", d.Unknown)
	add("out of order", d.Reordered)
	return lines
}
