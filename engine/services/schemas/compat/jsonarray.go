package compat

import (
	"cmp"
	"strconv"
)

func (c *jsonCheck) checkArray(r node, w conjunction) string {
	switch {
	case r.UniqueItems && !w.has(func(w node) bool { return w.UniqueItems }):
		return stricter("uniqueItems")
	case r.Contains != nil && !w.has(func(w node) bool { return c.impliesContains(r, w) }):
		return stricter("contains")
	case r.UnevaluatedItems != nil && !evaluatesAlone(r) && !w.has(func(w node) bool {
		return c.check(r.UnevaluatedItems, w.UnevaluatedItems) == "" && c.evaluatesAllOf(r, w)
	}):
		return stricter("unevaluatedItems")
	}
	return cmp.Or(
		checkCounts(r, w, "Items", func(s node) (least, most *int) { return s.MinItems, s.MaxItems }),
		w.implies(func(w node) string { return c.checkItems(r, w) }),
	)
}

func (c *jsonCheck) checkItems(r, w node) string {
	readFirst, readRest := c.itemsOf(r)
	writtenFirst, writtenRest := c.itemsOf(w)
	for i := range max(len(readFirst), len(writtenFirst)) {
		if reason := c.check(itemAt(i, readFirst, readRest), itemAt(i, writtenFirst, writtenRest)); reason != "" {
			return within("item "+strconv.Itoa(i), "", reason)
		}
	}
	return within("items", "", c.check(readRest, writtenRest))
}

// itemsOf returns the schemas of the first items and that of the others, in any draft.
func (c *jsonCheck) itemsOf(s node) (first []node, rest node) {
	first, rest = s.PrefixItems, cmp.Or(s.Items2020, c.nodeOf(s.Items))
	if tuple, ok := s.Items.([]node); ok {
		first, rest = tuple, c.nodeOf(s.AdditionalItems)
	}
	if rest == nil && s.AdditionalItems == nil && evaluatesAlone(s) {
		rest = s.UnevaluatedItems
	}
	return first, rest
}

func itemAt(i int, first []node, rest node) node {
	if i < len(first) {
		return first[i]
	}
	return rest
}

func (c *jsonCheck) impliesContains(r, w node) bool {
	counts := func(s node) (least, most *int) { return cmp.Or(s.MinContains, new(1)), s.MaxContains }
	return w.Contains != nil && c.check(r.Contains, w.Contains) == "" && checkCounts(r, conjunction{w}, "Contains", counts) == "" &&
		(r.MaxContains == nil || c.check(w.Contains, r.Contains) == "")
}
