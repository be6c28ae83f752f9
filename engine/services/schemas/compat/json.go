package compat

import (
	"cmp"
	"regexp"
	"slices"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// node is a JSON Schema. Nil accepts every value.
type node = *jsonschema.Schema

// conjunction is a list of schemas that all apply to one value.
type conjunction []node

// jsonCheck tries to prove that every value that is valid for the writer is valid for the reader.
//
//  1. It accepts whatever the writer has too, apart from annotations.
//  2. It splits the writer into cases: one for each type, and for each branch of anyOf and oneOf.
//  3. In each case, every keyword of the reader must follow from a keyword of the writer.
//
// What it cannot prove is incompatible, with the exceptions that are usual among registries: oneOf
// counts as anyOf, format is ignored, and a required property may be missing if it has a default.
type jsonCheck struct {
	*budget
	// results has the result of each pair of reader and writer. A pair in progress is compatible.
	results map[[2]node]string
	// assumed lists the compatible pairs in order. Each may depend on earlier ones.
	assumed  [][2]node
	patterns map[string]*regexp.Regexp
	never    node // the schema false
	same     equality
}

// splitting has the unions by which the writer is not split. Each split multiplies the cases.
type splitting struct {
	spared [][]node
	used   bool // the writer has one of them
}

func checkJSON(b *budget, reader, writer node) string {
	c := jsonCheck{budget: b, results: map[[2]node]string{}, patterns: map[string]*regexp.Regexp{}, never: &jsonschema.Schema{Bool: new(false)}}
	c.same = equality{results: map[[2]node]bool{}}
	return c.check(reader, writer)
}

func (c *jsonCheck) check(r, w node) string {
	pair := [2]node{r, w}
	if !c.spend(1) {
		return tooComplex
	}
	if reason, seen := c.results[pair]; seen || r == nil || c.same.equal(r, w) {
		return reason
	}
	before := len(c.assumed)
	c.results[pair], c.assumed = "", append(c.assumed, pair)
	// A union that the reader has too rarely needs splitting. Ignoring it only widens the writer.
	first := splitting{spared: c.unionsWithin(r)}
	reason := c.checkCases(r, nil, w, nil, &first)
	if reason != "" && first.used {
		reason = c.checkCases(r, nil, w, nil, &splitting{})
	}
	if reason != "" {
		for _, dependent := range c.assumed[before:] {
			delete(c.results, dependent)
		}
		c.results[pair], c.assumed = reason, c.assumed[:before]
	}
	return reason
}

// checkCases adds a schema to the writer, and checks each choice of branches from the open unions.
func (c *jsonCheck) checkCases(r node, w conjunction, added node, unions [][]node, split *splitting) string {
	defer c.leave()
	if !c.enter(pairSteps + len(w)) {
		return tooComplex
	}
	known := len(w)
	w, unions = c.flatten(slices.Clip(w), added), slices.Clip(unions)
	for _, s := range w[known:] {
		for _, branches := range unionsOf(s) {
			if c.same.hasUnion(split.spared, branches) {
				split.used = true
			} else {
				unions = append(unions, branches)
			}
		}
	}
	if len(unions) > 0 {
		return every(unions[0], func(branch node) string { return c.checkCases(r, w, branch, unions[1:], split) })
	}
	return every(c.typesOf(w), func(typ string) string { return c.checkType(r, w, typ) })
}

// unionsWithin returns the unions that may apply to a value of the schema.
func (c *jsonCheck) unionsWithin(root node) (unions [][]node) {
	seen := map[node]bool{nil: true}
	for queue := []node{root}; len(queue) > 0 && c.same.steps <= stepsMax; queue = queue[1:] {
		if s := queue[0]; !seen[s] {
			seen[s], unions = true, append(unions, unionsOf(s)...)
			queue = append(queue, slices.Concat(s.AllOf, s.AnyOf, s.OneOf, []node{s.Ref})...)
		}
		c.same.steps++
	}
	return unions
}

// checkType checks the writer's values of one type.
func (c *jsonCheck) checkType(r node, w conjunction, typ string) string {
	defer c.leave()
	if !c.enter(1) {
		return tooComplex
	}
	return every(c.flatten(nil, r), func(r node) string {
		if !c.spend(1 + len(w)) {
			return tooComplex
		}
		if w.has(func(w node) bool { return c.same.equal(r, w) }) {
			return ""
		}
		if reason := c.checkKeywords(r, w, typ); reason != "" {
			return reason
		}
		return every(unionsOf(r), func(branches []node) (reason string) {
			if w.has(func(w node) bool { return c.same.hasUnion(unionsOf(w), branches) }) {
				return ""
			}
			for _, branch := range branches {
				if c.spend(1) && c.allows(branch, typ) {
					if reason = c.checkType(branch, w, typ); reason == "" {
						return ""
					}
				}
			}
			return cmp.Or(reason, "no branch of the reader accepts the type "+typ)
		})
	})
}

func (c *jsonCheck) checkKeywords(r node, w conjunction, typ string) (reason string) {
	switch {
	case isFalse(r):
		return "the writer allows it, and the reader does not"
	case !c.allows(r, typ):
		return "the reader does not accept the type " + typ
	case typ == "object":
		reason = c.checkObject(r, w)
	case typ == "array":
		reason = c.checkArray(r, w)
	case typ == "string":
		reason = checkString(r, w)
	case typ == "integer" || typ == "number":
		reason = checkNumber(r, w, typ)
	}
	if reason != "" {
		return reason
	}
	return cmp.Or(c.checkValues(r, w, typ), c.checkConditions(r, w, typ))
}

func (c *jsonCheck) checkConditions(r node, w conjunction, typ string) string {
	if r.Not != nil && c.allows(r.Not, typ) && !w.has(func(w node) bool { return w.Not != nil && c.check(w.Not, r.Not) == "" }) {
		return stricter("not")
	}
	same := func(w node) bool {
		return w.If != nil && cmp.Or(c.check(r.If, w.If), c.check(w.If, r.If), c.check(r.Then, w.Then), c.check(r.Else, w.Else)) == ""
	}
	if r.If == nil || w.has(same) {
		return ""
	}
	return within("if", "", cmp.Or(c.checkType(r.Then, w, typ), c.checkType(r.Else, w, typ)))
}

// flatten appends a schema, and those that it includes by references and allOf, each once. A dynamic
// reference counts as its initial target.
func (c *jsonCheck) flatten(all conjunction, s node) conjunction {
	for queue := []node{s}; len(queue) > 0; queue = queue[1:] {
		s := queue[0]
		if s == nil || slices.Contains(all, s) {
			continue
		}
		if all = append(all, s); !c.spend(len(all)) {
			break
		}
		queue = append(append(queue, s.Ref, s.RecursiveRef), s.AllOf...)
		if s.DynamicRef != nil {
			queue = append(queue, s.DynamicRef.Ref)
		}
	}
	return all
}

// nodeOf converts a keyword that may be a boolean or a schema.
func (c *jsonCheck) nodeOf(keyword any) node {
	if allowed, ok := keyword.(bool); ok && !allowed {
		return c.never
	}
	s, _ := keyword.(node)
	return s
}

func (all conjunction) has(f func(node) bool) bool { return slices.ContainsFunc(all, f) }

// implies returns "" if check does for one of the schemas, and otherwise the last reason.
func (all conjunction) implies(check func(w node) string) (reason string) {
	if len(all) == 0 {
		return check(&jsonschema.Schema{})
	}
	for _, w := range all {
		if reason = check(w); reason == "" {
			break
		}
	}
	return reason
}

// every returns the first reason that check gives.
func every[T any](items []T, check func(T) string) string {
	for _, item := range items {
		if reason := check(item); reason != "" {
			return reason
		}
	}
	return ""
}

func unionsOf(s node) [][]node {
	return slices.DeleteFunc([][]node{s.AnyOf, s.OneOf}, func(branches []node) bool { return len(branches) == 0 })
}

func isFalse(s node) bool { return s.Bool != nil && !*s.Bool }

func stricter(keyword string) string { return "the reader adds or tightens " + keyword }
