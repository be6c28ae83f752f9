package schemafmt

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// jsonValidator validates in a limited number of steps. A few nested anyOf and $ref keywords take
// exponential time, and the library has no limit of its own. It does check "format" before it
// descends, so each subschema of a private copy gets a format that counts.
type jsonValidator struct {
	root      *jsonschema.Schema
	stepsLeft int
}

func newJSONValidator(source Source) (*jsonValidator, error) {
	var c jsonCompiler
	root, err := c.compile(source)
	if err != nil {
		return nil, err
	}
	v := &jsonValidator{root: root}
	queue := []*jsonschema.Schema{root}
	for _, location := range c.anchors {
		if anchor, err := c.library.Compile(location); err == nil { // or else it is not a subschema
			queue = append(queue, anchor)
		}
	}
	for seen := map[*jsonschema.Schema]bool{nil: true}; len(queue) > 0; queue = queue[1:] {
		if s := queue[0]; !seen[s] {
			seen[s] = true
			v.instrument(s)
			queue = append(queue, subschemas(s)...)
		}
	}
	return v, nil
}

func (v *jsonValidator) instrument(s *jsonschema.Schema) {
	format := s.Format
	s.Format = &jsonschema.Format{Validate: func(value any) error {
		if v.stepsLeft -= 1 + len(s.AnyOf) + len(s.OneOf) + len(s.AllOf); v.stepsLeft < 0 {
			panic(abort{errors.New("validation takes too many steps: simplify the schema's anyOf, oneOf and allOf")})
		}
		if format == nil || format.Name == "regex" {
			return nil
		}
		return format.Validate(value)
	}}
	if format != nil {
		s.Format.Name = format.Name
	}
	if p, ok := s.Pattern.(*pattern); ok {
		s.Pattern = strictPattern{p}
	}
	for key, property := range s.PatternProperties {
		if p, ok := key.(*pattern); ok {
			delete(s.PatternProperties, key)
			s.PatternProperties[strictPattern{p}] = property
		}
	}
}

// subschemas returns the direct subschemas of s, and some nil pointers.
func subschemas(s *jsonschema.Schema) []*jsonschema.Schema {
	all := slices.Concat(s.AllOf, s.AnyOf, s.OneOf, s.PrefixItems, []*jsonschema.Schema{
		s.Ref, s.RecursiveRef, s.Not, s.If, s.Then, s.Else, s.PropertyNames, s.UnevaluatedProperties,
		s.Contains, s.Items2020, s.UnevaluatedItems, s.ContentSchema,
	})
	if s.DynamicRef != nil {
		all = append(all, s.DynamicRef.Ref)
	}
	all = slices.AppendSeq(all, maps.Values(s.Properties))
	all = slices.AppendSeq(all, maps.Values(s.PatternProperties))
	all = slices.AppendSeq(all, maps.Values(s.DependentSchemas))
	for _, other := range slices.AppendSeq([]any{s.AdditionalProperties, s.Items, s.AdditionalItems}, maps.Values(s.Dependencies)) {
		switch other := other.(type) {
		case *jsonschema.Schema:
			all = append(all, other)
		case []*jsonschema.Schema:
			all = append(all, other...)
		}
	}
	return all
}

// validate checks a document of the given size in bytes.
func (j *jsonSchema) validate(document any, size int) (err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.validator == nil {
		if j.validator, err = newJSONValidator(j.source); err != nil {
			return err
		}
	}
	j.validator.stepsLeft = stepsFor(size)
	return firstViolation(j.validator.root.Validate(document))
}

// convertCells gives the cells of a row the types that the schema's properties require. It omits an
// empty cell that its property cannot hold.
func (j *jsonSchema) convertCells(row map[string]any, hasEmptyCells bool) {
	for name, cell := range row {
		types := j.columnTypes()[name]
		text, _ := cellText(cell)
		number, isNumber := cellNumber(cell)
		truth, isBool := cellBool(cell)
		_, isString := cell.(string)
		switch {
		case len(types) == 0, isString && slices.Contains(types, "string"), text == "" && !hasEmptyCells:
		case text == "" && slices.Contains(types, "null"):
			row[name] = nil
		case text == "":
			delete(row, name)
		case isNumber && (slices.Contains(types, "number") || slices.Contains(types, "integer")):
			row[name] = json.Number(number)
		case isBool && slices.Contains(types, "boolean"):
			row[name] = truth
		case slices.Contains(types, "string"):
			row[name] = text
		}
	}
}

// propertyTypes returns the types of an object's properties, including those from $ref and allOf.
func propertyTypes(root *jsonschema.Schema) map[string][]string {
	types, seen := map[string][]string{}, map[*jsonschema.Schema]bool{nil: true}
	for queue := []*jsonschema.Schema{root}; len(queue) > 0; queue = queue[1:] {
		if s := queue[0]; !seen[s] {
			seen[s], queue = true, append(append(queue, s.Ref), s.AllOf...)
			for name, property := range s.Properties {
				if types[name] == nil {
					types[name] = jsonTypes(property)
				}
			}
		}
	}
	return types
}

// jsonTypes returns the types that s or its direct alternatives name.
func jsonTypes(s *jsonschema.Schema) (types []string) {
	if s == nil {
		return nil
	}
	s = dereference(s)
	for _, alternative := range slices.Concat([]*jsonschema.Schema{s}, s.AnyOf, s.OneOf, s.AllOf) {
		if named := dereference(alternative).Types; named != nil {
			types = append(types, named.ToStrings()...)
		}
	}
	return types
}

func dereference(s *jsonschema.Schema) *jsonschema.Schema {
	for depth := 0; s.Ref != nil && depth < DepthMax; depth++ {
		s = s.Ref
	}
	return s
}
