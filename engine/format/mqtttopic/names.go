package mqtttopic

import (
	"iter"
	"slices"
	"sort"
	"strings"
)

const pageItemsMax = 128

// Names is a sorted map from strings to values. It needs a fraction of a trie's memory, and a search
// by filter skips the same subtrees. The zero value is empty. It must not change during an iteration.
type Names[V any] struct {
	pages [][]item[V] // none is empty
	count int
	// Examined counts the names that Matching has compared, so that a caller can limit its work.
	Examined int64
}

type item[V any] struct {
	name  string
	value V
}

// Len returns the number of names.
func (n *Names[V]) Len() int { return n.count }

// seek returns the place of the first name that is not less than name. i may be the page's length.
func (n *Names[V]) seek(name string) (page, i int, found bool) {
	if len(n.pages) == 0 {
		return 0, 0, false
	}
	page = sort.Search(len(n.pages)-1, func(p int) bool { return n.pages[p+1][0].name > name })
	items := n.pages[page]
	i, found = sort.Find(len(items), func(i int) int { return strings.Compare(name, items[i].name) })
	return page, i, found
}

// Get returns a name's value.
func (n *Names[V]) Get(name string) (v V, found bool) {
	page, i, found := n.seek(name)
	if found {
		v = n.pages[page][i].value
	}
	return v, found
}

// Set sets a name's value, and returns the previous one.
func (n *Names[V]) Set(name string, v V) (old V, found bool) {
	page, i, found := n.seek(name)
	if found {
		old, n.pages[page][i].value = n.pages[page][i].value, v
		return old, true
	}
	if n.count++; len(n.pages) == 0 {
		n.pages = append(n.pages, nil)
	}
	items := slices.Insert(n.pages[page], i, item[V]{name, v})
	n.pages[page] = items
	if half := pageItemsMax / 2; len(items) == pageItemsMax {
		n.pages = slices.Replace(n.pages, page, page+1, slices.Clone(items[:half]), slices.Clone(items[half:]))
	}
	return old, false
}

// Delete removes a name, and returns its value.
func (n *Names[V]) Delete(name string) (old V, found bool) {
	page, i, found := n.seek(name)
	if !found {
		return old, false
	}
	n.count--
	old = n.pages[page][i].value
	switch items := slices.Delete(n.pages[page], i, i+1); {
	case len(items) == 0:
		n.pages = slices.Delete(n.pages, page, page+1)
	case len(items) < cap(items)/3:
		n.pages[page] = slices.Clone(items)
	default:
		n.pages[page] = items
	}
	return old, true
}

// From returns the names that are not less than first, in order.
func (n *Names[V]) From(first string) iter.Seq2[string, V] {
	return func(yield func(string, V) bool) {
		for page, i, _ := n.seek(first); page < len(n.pages); page, i = page+1, 0 {
			for _, it := range n.pages[page][i:] {
				if !yield(it.name, it.value) {
					return
				}
			}
		}
	}
}

// Matching is like From, for the names that match a filter.
func (n *Names[V]) Matching(filter, first string) iter.Seq2[string, V] {
	return func(yield func(string, V) bool) {
		for from, more := first, true; more; {
			more = false
			for name, v := range n.From(from) {
				if n.Examined++; !Match(filter, name) {
					from, more = nextCandidate(filter, name), true
					break
				}
				if !yield(name, v) {
					return
				}
			}
		}
	}
}

// nextCandidate takes a name that does not match the filter, and returns a greater string, such that
// no name between the two matches.
func nextCandidate(filter, name string) string {
	const last = "\xff" // greater than any UTF-8
	for at := 0; ; {
		want, rest, filterMore := strings.Cut(filter, "/")
		level, _, nameMore := strings.Cut(name[at:], "/")
		differs := want != "+" && want != "#" && want != level
		switch {
		case differs && name[at:] < want:
			return name[:at] + want
		case differs && name[at:] < want+"/":
			return name[:at] + want + "/"
		case differs:
			return name[:at] + last
		case !nameMore:
			return name + "\x00"
		}
		if at += len(level) + 1; !filterMore {
			return name[:at] + last
		}
		filter = rest
	}
}
