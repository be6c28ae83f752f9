package compat

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
)

func (c *jsonCheck) checkObject(r node, w conjunction) string {
	names, required := slices.Collect(maps.Keys(r.Properties)), map[string]bool{}
	for _, s := range w {
		names = slices.AppendSeq(names, maps.Keys(s.Properties))
		maps.Copy(required, setOf(s.Required))
	}
	if !c.spend(len(names) + len(required) + len(r.Required)) {
		return tooComplex
	}
	for _, name := range r.Required {
		if !required[name] && !c.flatten(nil, r.Properties[name]).has(func(s node) bool { return s.Default != nil }) {
			return within("property", name, "only the reader requires it, and has no default")
		}
	}
	if r.UnevaluatedProperties != nil && !evaluatesAlone(r) && !w.has(func(w node) bool {
		return c.check(r.UnevaluatedProperties, w.UnevaluatedProperties) == "" && c.evaluatesAllOf(r, w)
	}) {
		return stricter("unevaluatedProperties")
	}
	slices.Sort(names)
	return cmp.Or(
		every(slices.Compact(names), func(name string) string { return within("property", name, c.checkProperty(r, w, name)) }),
		w.implies(func(w node) string { return c.checkUnnamed(r, w) }),
		w.implies(func(w node) string { return within("propertyNames", "", c.check(r.PropertyNames, w.PropertyNames)) }),
		checkCounts(r, w, "Properties", func(s node) (least, most *int) { return s.MinProperties, s.MaxProperties }),
		c.checkDependencies(r, w, required),
	)
}

func (c *jsonCheck) checkProperty(r node, w conjunction, name string) string {
	written := c.schemasOf(w, name)
	return every(c.schemasOf(conjunction{r}, name), func(r node) string {
		reason := written.implies(func(w node) string { return c.check(r, w) })
		if reason != "" && len(written) == 0 {
			return `the reader restricts it, but the writer allows any value because it lacks "additionalProperties": false`
		}
		return reason
	})
}

// schemasOf returns the schemas that apply to a property.
func (c *jsonCheck) schemasOf(objects conjunction, name string) (all conjunction) {
	if !c.spend(len(objects)) {
		return nil
	}
	for _, s := range objects {
		before := len(all)
		if p := s.Properties[name]; p != nil {
			all = append(all, p)
		}
		for pattern, p := range s.PatternProperties {
			if c.matches(pattern.String(), name) {
				all = append(all, p)
			}
		}
		if rest := c.additionalOf(s); len(all) == before && rest != nil {
			all = append(all, rest)
		}
	}
	return all
}

// matches reports false for a pattern that package regexp does not support.
func (c *jsonCheck) matches(pattern, name string) bool {
	if !c.spend(1 + min(len(pattern), 1<<15)*min(len(name), 1<<15)/64) {
		return false
	}
	compiled, seen := c.patterns[pattern]
	if !seen {
		compiled, _ = regexp.Compile(pattern)
		c.patterns[pattern] = compiled
	}
	return compiled != nil && compiled.MatchString(name)
}

func (c *jsonCheck) additionalOf(s node) node {
	if s.AdditionalProperties == nil && evaluatesAlone(s) {
		return s.UnevaluatedProperties
	}
	return c.nodeOf(s.AdditionalProperties)
}

// checkUnnamed checks the properties that neither schema names. Different patterns may overlap.
func (c *jsonCheck) checkUnnamed(r, w node) string {
	if !c.spend(len(r.PatternProperties) + len(w.PatternProperties)) {
		return tooComplex
	}
	read, written := patternsOf(r), patternsOf(w)
	anywhere, unmatched := []node{c.additionalOf(w)}, []node{c.additionalOf(w)}
	for _, pattern := range slices.Sorted(maps.Keys(written)) {
		if anywhere = append(anywhere, written[pattern]); read[pattern] == nil {
			unmatched = append(unmatched, written[pattern])
		}
	}
	return cmp.Or(
		every(slices.Sorted(maps.Keys(read)), func(pattern string) string {
			sources := anywhere
			if same := written[pattern]; same != nil {
				sources = []node{same}
			}
			return within("pattern", pattern, every(sources, func(w node) string { return c.check(read[pattern], w) }))
		}),
		within("an additional property", "", every(unmatched, func(w node) string { return c.check(c.additionalOf(r), w) })),
	)
}

func patternsOf(s node) map[string]node {
	all := map[string]node{}
	for pattern, p := range s.PatternProperties {
		all[pattern.String()] = p
	}
	return all
}

func (c *jsonCheck) checkDependencies(r node, w conjunction, required map[string]bool) string {
	return every(dependentNames(r), func(name string) string {
		if c.schemasOf(w, name).has(isFalse) {
			return ""
		}
		others, schema := dependenciesOf(r, name)
		return within("the dependencies of", name, w.implies(func(w node) string {
			writtenOthers, writtenSchema := dependenciesOf(w, name)
			if !c.spend(len(others) + len(writtenOthers)) {
				return tooComplex
			}
			present := setOf(writtenOthers)
			if slices.ContainsFunc(others, func(other string) bool { return !present[other] && !required[other] }) {
				return "the reader requires more properties"
			}
			return c.check(schema, writtenSchema)
		}))
	})
}

func dependentNames(s node) []string {
	return slices.Concat(slices.Sorted(maps.Keys(s.Dependencies)), slices.Sorted(maps.Keys(s.DependentRequired)), slices.Sorted(maps.Keys(s.DependentSchemas)))
}

func dependenciesOf(s node, name string) ([]string, node) {
	others, _ := s.Dependencies[name].([]string)
	schema, _ := s.Dependencies[name].(node)
	return slices.Concat(others, s.DependentRequired[name]), cmp.Or(s.DependentSchemas[name], schema)
}

// evaluatesAlone reports whether no other schema evaluates members of the same value. Then the
// unevaluated members are simply the additional ones.
func evaluatesAlone(s node) bool {
	return cmp.Or(s.Ref, s.RecursiveRef, s.If, s.Contains) == nil && s.DynamicRef == nil &&
		len(s.AllOf)+len(s.AnyOf)+len(s.OneOf)+len(s.DependentSchemas)+len(s.Dependencies) == 0
}

// evaluatesAllOf reports whether the reader declares every member that the writer declares, each
// together with the schemas that it applies to the same value.
func (c *jsonCheck) evaluatesAllOf(r, w node) bool {
	known := setOf(c.declared(r))
	return !slices.ContainsFunc(c.declared(w), func(member string) bool { return !known[member] })
}

func (c *jsonCheck) declared(root node) (members []string) {
	all := c.flatten(nil, root)
	for i := 0; i < len(all) && c.spend(len(members)); i++ {
		s := all[i]
		for _, next := range slices.Concat(s.AnyOf, s.OneOf, []node{s.If, s.Then, s.Else}, slices.Collect(maps.Values(s.DependentSchemas))) {
			all = c.flatten(all, next)
		}
		for name := range s.Properties {
			members = append(members, "property "+name)
		}
		for pattern := range s.PatternProperties {
			members = append(members, "pattern "+pattern.String())
		}
		first, rest := c.itemsOf(s)
		for position := range first {
			members = append(members, strconv.Itoa(position))
		}
		if rest != nil || s.Contains != nil {
			members = append(members, "other items")
		}
		if s.AdditionalProperties != nil {
			members = append(members, "other properties")
		}
	}
	return members
}
