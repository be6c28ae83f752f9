package compat

import (
	"maps"
	"math/big"
	"reflect"
	"slices"
)

// equality finds the schemas that differ only in annotations, such as a description. It compares
// compiled schemas, in which a property that is named "description", or a member of a constant,
// cannot be mistaken for an annotation. Like jsonCheck, it ignores format.
//
// Its work has a limit of its own. Beyond that, schemas count as different.
type equality struct {
	steps int
	// results and assumed are as in jsonCheck. A pair in progress is equal.
	results map[[2]node]bool
	assumed [][2]node
}

func (e *equality) equal(a, b node) bool {
	if a == nil || b == nil {
		return a == b
	}
	if e.steps++; !equalLimits(a, b) {
		return false
	}
	pair := [2]node{a, b}
	if equal, seen := e.results[pair]; seen || e.steps > stepsMax {
		return equal
	}
	before := len(e.assumed)
	e.steps += pairSteps + len(a.Required)
	e.results[pair], e.assumed = true, append(e.assumed, pair)
	if equalValues(a, b) && e.equalInPlace(a, b) && e.equalObjects(a, b) && e.equalArrays(a, b) {
		return true
	}
	for _, dependent := range e.assumed[before:] {
		delete(e.results, dependent)
	}
	e.results[pair], e.assumed = false, e.assumed[:before]
	return false
}

func (e *equality) allEqual(a, b []node) bool { return slices.EqualFunc(a, b, e.equal) }

// hasUnion reports whether one of the unions has the given branches.
func (e *equality) hasUnion(unions [][]node, branches []node) bool {
	e.steps += len(unions)
	return e.steps <= stepsMax && slices.ContainsFunc(unions, func(other []node) bool { return e.allEqual(other, branches) })
}

// equalLimits compares the keywords that are quick to compare.
func equalLimits(a, b node) bool {
	return equalAt(a.Bool, b.Bool) && equalAt(a.Types, b.Types) && a.UniqueItems == b.UniqueItems &&
		equalAt(a.MinProperties, b.MinProperties) && equalAt(a.MaxProperties, b.MaxProperties) &&
		equalAt(a.MinItems, b.MinItems) && equalAt(a.MaxItems, b.MaxItems) &&
		equalAt(a.MinContains, b.MinContains) && equalAt(a.MaxContains, b.MaxContains) &&
		equalAt(a.MinLength, b.MinLength) && equalAt(a.MaxLength, b.MaxLength) &&
		len(a.Properties) == len(b.Properties) && len(a.Required) == len(b.Required)
}

func equalAt[T comparable](a, b *T) bool { return a == b || a != nil && b != nil && *a == *b }

// equalValues compares the other keywords that have no subschema.
func equalValues(a, b node) bool {
	numbers := func(s node) []*big.Rat {
		return []*big.Rat{s.Minimum, s.Maximum, s.ExclusiveMinimum, s.ExclusiveMaximum, s.MultipleOf}
	}
	return slices.EqualFunc(numbers(a), numbers(b), func(a, b *big.Rat) bool { return a == b || a != nil && b != nil && a.Cmp(b) == 0 }) &&
		(a.Pattern == nil) == (b.Pattern == nil) && (a.Pattern == nil || a.Pattern.String() == b.Pattern.String()) &&
		reflect.DeepEqual(a.Enum, b.Enum) && reflect.DeepEqual(a.Const, b.Const) &&
		maps.Equal(setOf(a.Required), setOf(b.Required)) && reflect.DeepEqual(a.DependentRequired, b.DependentRequired)
}

// equalInPlace compares the subschemas that apply to the same value.
func (e *equality) equalInPlace(a, b node) bool {
	x, y := a.DynamicRef, b.DynamicRef
	return (x == y || x != nil && y != nil && x.Anchor == y.Anchor && e.equal(x.Ref, y.Ref)) &&
		a.DynamicAnchor == b.DynamicAnchor && a.RecursiveAnchor == b.RecursiveAnchor &&
		e.equal(a.Ref, b.Ref) && e.equal(a.RecursiveRef, b.RecursiveRef) && e.equal(a.Not, b.Not) &&
		e.equal(a.If, b.If) && e.equal(a.Then, b.Then) && e.equal(a.Else, b.Else) &&
		e.allEqual(a.AllOf, b.AllOf) && e.allEqual(a.AnyOf, b.AnyOf) && e.allEqual(a.OneOf, b.OneOf)
}

func (e *equality) equalObjects(a, b node) bool {
	return maps.EqualFunc(a.Properties, b.Properties, e.equal) && maps.EqualFunc(patternsOf(a), patternsOf(b), e.equal) &&
		maps.EqualFunc(a.DependentSchemas, b.DependentSchemas, e.equal) && maps.EqualFunc(a.Dependencies, b.Dependencies, e.equalKeyword) &&
		e.equalKeyword(a.AdditionalProperties, b.AdditionalProperties) && e.equal(a.UnevaluatedProperties, b.UnevaluatedProperties) &&
		e.equal(a.PropertyNames, b.PropertyNames)
}

func (e *equality) equalArrays(a, b node) bool {
	return e.equalKeyword(a.Items, b.Items) && e.equalKeyword(a.AdditionalItems, b.AdditionalItems) &&
		e.allEqual(a.PrefixItems, b.PrefixItems) && e.equal(a.Items2020, b.Items2020) &&
		e.equal(a.UnevaluatedItems, b.UnevaluatedItems) && e.equal(a.Contains, b.Contains)
}

// equalKeyword compares a keyword that may be a schema, a list of schemas or a plain value.
func (e *equality) equalKeyword(a, b any) bool {
	switch a := a.(type) {
	case node:
		b, ok := b.(node)
		return ok && e.equal(a, b)
	case []node:
		b, ok := b.([]node)
		return ok && e.allEqual(a, b)
	}
	return reflect.DeepEqual(a, b)
}
