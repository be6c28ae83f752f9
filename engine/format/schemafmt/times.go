package schemafmt

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"google.golang.org/protobuf/reflect/protoreflect"

	"cairn/engine/format/timefield"
)

// readTime reads a value with Input.Times. It returns false if the value stays as it is.
func (s scalars) readTime(value any, target timefield.Target) (time.Time, bool, error) {
	text, _ := cellText(value)
	if s.times == nil || text == "" {
		return time.Time{}, false, nil
	}
	return s.times.Read(s.column, text, target)
}

// timeRewriter gives the times in a document the spelling that a Protobuf or JSON schema requires.
// It leaves every other mismatch to the encoder. Avro's encoder reads times by itself, because a
// value's type can depend on the branch of a union.
type timeRewriter struct {
	scalars
	changed bool
}

func (r *timeRewriter) rewrite(value any, kind timefield.Kind) (any, error) {
	at, found, err := r.readTime(value, timefield.Target{Kind: kind})
	if !found || err != nil {
		return value, err
	}
	layout := time.RFC3339Nano
	if kind == timefield.Date {
		layout = time.DateOnly
	}
	text, _ := value.(string)
	if written, err := time.Parse(layout, text); err == nil && written.Equal(at) {
		return value, nil
	}
	r.changed = true
	return at.UTC().Format(layout), nil
}

// children replaces each member or item of a value. An item has the index that a member lacks.
func (r *timeRewriter) children(value any, depth int, replace func(name string, index int, child any) (any, error)) (err error) {
	switch value := value.(type) {
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(value)) {
			if depth == 0 {
				r.column = name
			}
			if value[name], err = replace(name, -1, value[name]); err != nil {
				return inField(name, err)
			}
		}
	case []any:
		for i := range value {
			if value[i], err = replace("", i, value[i]); err != nil {
				return inField(strconv.Itoa(i), err)
			}
		}
	}
	return nil
}

func (r *timeRewriter) protobuf(message protoreflect.MessageDescriptor, value any, depth int) (any, error) {
	switch {
	case message == nil:
		return value, nil
	case message.FullName() == "google.protobuf.Timestamp":
		return r.rewrite(value, timefield.Instant)
	}
	return value, r.children(value, depth, func(name string, _ int, member any) (any, error) {
		field := findField(message, name)
		switch {
		case field == nil:
			return member, nil
		case field.IsMap():
			field = field.MapValue()
		case !field.IsList():
			return r.protobuf(field.Message(), member, depth+1)
		}
		return member, r.children(member, depth+1, func(_ string, _ int, item any) (any, error) {
			return r.protobuf(field.Message(), item, depth+2)
		})
	})
}

// json takes the schemas that may apply to a value.
func (r *timeRewriter) json(schemas []*jsonschema.Schema, value any, depth int) (any, error) {
	if schemas = alternatives(schemas); len(schemas) == 0 {
		return value, nil
	}
	switch value.(type) {
	case string, json.Number:
		return r.jsonScalar(schemas, value)
	}
	return value, r.children(value, depth, func(name string, index int, child any) (any, error) {
		var inner []*jsonschema.Schema
		for _, s := range schemas {
			inner = append(inner, childSchema(s, name, index))
		}
		return r.json(inner, child, depth+1)
	})
}

// jsonScalar rewrites a date or a date-time, unless an alternative without a format has its type.
func (r *timeRewriter) jsonScalar(schemas []*jsonschema.Schema, value any) (any, error) {
	var kinds []timefield.Kind
	for _, s := range schemas {
		switch {
		case s.Format != nil && s.Format.Name == "date-time":
			kinds = append(kinds, timefield.Instant)
		case s.Format != nil && s.Format.Name == "date":
			kinds = append(kinds, timefield.Date)
		}
		for _, branch := range slices.Concat(s.AnyOf, s.OneOf) {
			if branch = dereference(branch); branch.Format == nil && namesTypeOf(branch, value) {
				return value, nil
			}
		}
	}
	if len(slices.Compact(kinds)) != 1 {
		return value, nil
	}
	return r.rewrite(value, kinds[0])
}

func namesTypeOf(s *jsonschema.Schema, scalar any) bool {
	_, isString := scalar.(string)
	return s.Types != nil && slices.ContainsFunc(s.Types.ToStrings(), func(name string) bool {
		return isString && name == "string" || !isString && (name == "number" || name == "integer")
	})
}

// alternatives returns the schemas with all that they apply to the same value, and without nil.
func alternatives(queue []*jsonschema.Schema) (all []*jsonschema.Schema) {
	for seen := map[*jsonschema.Schema]bool{nil: true}; len(queue) > 0; queue = queue[1:] {
		if s := queue[0]; !seen[s] {
			seen[s], all = true, append(all, s)
			queue = append(queue, slices.Concat(s.AllOf, s.AnyOf, s.OneOf, []*jsonschema.Schema{s.Ref})...)
		}
	}
	return all
}

// childSchema returns the schema of a member, or of the item with an index from 0, or nil.
func childSchema(s *jsonschema.Schema, name string, index int) *jsonschema.Schema {
	first, rest := s.PrefixItems, s.Items
	if tuple, ok := s.Items.([]*jsonschema.Schema); ok {
		first, rest = tuple, s.AdditionalItems
	}
	switch {
	case index < 0 && s.Properties[name] != nil:
		return s.Properties[name]
	case index < 0:
		for pattern, property := range s.PatternProperties {
			if pattern.MatchString(name) {
				return property
			}
		}
		rest = s.AdditionalProperties
	case index < len(first):
		return first[index]
	case s.Items2020 != nil:
		return s.Items2020
	}
	other, _ := rest.(*jsonschema.Schema)
	return other
}
