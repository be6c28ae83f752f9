package main

import (
	"fmt"
	"go/ast"
	"go/types"
	"reflect"
	"slices"
	"strings"

	"cairn/test/internal/source"
)

// formats has, for the key of each format's tag, the functions that encode or decode a value, and
// the position of that argument.
var formats = map[string]map[string]int{
	"json": {
		"encoding/json.Marshal":           0,
		"encoding/json.MarshalIndent":     0,
		"encoding/json.Unmarshal":         1,
		"(*encoding/json.Encoder).Encode": 0,
		"(*encoding/json.Decoder).Decode": 0,
	},
	"toml": {
		"github.com/BurntSushi/toml.Marshal": 0,
		"github.com/BurntSushi/toml.Decode":  1,
	},
}

// routeFunction adds a route to the HTTP API. It encodes its second type parameter by reflection,
// and decodes the field Body of its first.
const routeFunction = "cairn/engine/servicekit/route.Handle"

// untagged returns a sorted message for each field that reaches a format without a name.
func untagged(program *source.Program) (problems []string) {
	f := newFlows(program)
	for key, functions := range formats {
		s := search{flows: f, program: program, key: key, seen: map[any]bool{}}
		s.visitCalls(functions)
		s.visitTaggedStructs()
		if key == "json" {
			s.visitRoutes()
		}
		problems = append(problems, s.problems...)
	}
	slices.Sort(problems)
	return slices.Compact(problems)
}

// search visits everything that reaches one format.
type search struct {
	*flows
	program *source.Program
	key     string
	// seen has the types and variables that have been visited.
	seen     map[any]bool
	problems []string
}

func (s *search) visitCalls(functions map[string]int) {
	for _, call := range s.calls {
		for _, callee := range s.callees(call) {
			if i, ok := functions[callee.FullName()]; ok {
				s.visitValue(call.Args[i])
			}
		}
	}
}

func (s *search) visitTaggedStructs() {
	for _, value := range s.info.Types {
		fields, ok := value.Type.(*types.Struct)
		if !ok {
			continue
		}
		for i := range fields.NumFields() {
			if _, tagged := reflect.StructTag(fields.Tag(i)).Lookup(s.key); tagged {
				s.visitType(fields)
			}
		}
	}
}

func (s *search) visitRoutes() {
	for name, instance := range s.info.Instances {
		if generic, ok := s.info.Uses[name].(*types.Func); ok && generic.FullName() == routeFunction {
			s.visitType(instance.TypeArgs.At(1))
			if body, _, _ := types.LookupFieldOrMethod(instance.TypeArgs.At(0), true, nil, "Body"); body != nil {
				s.visitType(body.Type())
			}
		}
	}
}

// visitValue visits an expression's type, and the origins of a value whose type is not known.
func (s *search) visitValue(e ast.Expr) {
	t := s.info.TypeOf(e)
	s.visitType(t)
	if !hidesType(t) {
		return
	}
	s.visitVariable(s.variable(e))
	switch e := ast.Unparen(e).(type) {
	case *ast.CompositeLit:
		for _, element := range e.Elts {
			if pair, ok := element.(*ast.KeyValueExpr); ok {
				element = pair.Value
			}
			s.visitValue(element)
		}
	case *ast.CallExpr:
		callees := s.callees(e)
		for _, callee := range callees {
			for result := range callee.Signature().Results().Variables() {
				s.visitVariable(result)
			}
		}
		if fun := s.info.Types[e.Fun]; fun.IsType() || fun.IsBuiltin() { // a conversion, or append
			for _, argument := range e.Args {
				s.visitValue(argument)
			}
		}
	}
}

func (s *search) visitVariable(v *types.Var) {
	if v == nil || !hidesType(v.Type()) || !s.isNew(v.Origin()) {
		return
	}
	for _, value := range s.values[v.Origin()] {
		s.visitValue(value)
	}
}

// hidesType reports whether a value of this type, or an element of it, is an interface other than
// error.
func hidesType(t types.Type) bool {
	if t == types.Universe.Lookup("error").Type() {
		return false
	}
	switch t := t.Underlying().(type) {
	case *types.Interface:
		return true
	case *types.Tuple:
		return t.Len() > 0 && hidesType(t.At(0).Type())
	case interface{ Elem() types.Type }:
		_, named := t.Elem().(*types.Named) // which may contain itself
		return !named && hidesType(t.Elem())
	}
	return false
}

func (s *search) visitType(t types.Type) {
	if !s.isNew(t) {
		return
	}
	switch t := types.Unalias(t).(type) {
	case *types.TypeParam:
		for _, argument := range s.arguments[t] {
			s.visitType(argument)
		}
	case *types.Named:
		if !s.encodesItself(t) {
			s.visitType(t.Underlying())
		}
	case *types.Struct:
		for i := range t.NumFields() {
			s.visitField(t.Field(i), reflect.StructTag(t.Tag(i)).Get(s.key))
		}
	case interface{ Elem() types.Type }: // a pointer, a slice, an array or a map
		s.visitType(t.Elem())
	}
}

func (s *search) visitField(field *types.Var, tag string) {
	hidden := !field.Exported() && !field.Embedded()
	if tag == "-" || hidden || s.program.Packages[field.Pkg()] == nil {
		return
	}
	name, _, _ := strings.Cut(tag, ",")
	if name == "" && !isFlattened(field) {
		s.problems = append(s.problems, fmt.Sprintf("%s: field %s needs a name in its %s tag; keep %[2]q if it has been released",
			s.program.Positions.Position(field.Pos()), field.Name(), s.key))
	}
	s.visitType(field.Type())
	s.visitVariable(field)
}

// isFlattened reports whether a field is an embedded struct, whose name appears in no format.
func isFlattened(field *types.Var) bool {
	t := field.Type()
	if pointer, ok := t.(*types.Pointer); ok {
		t = pointer.Elem()
	}
	_, isStruct := t.Underlying().(*types.Struct)
	return field.Embedded() && isStruct
}

// encodesItself reports whether the format's library leaves a type to the type's own methods.
func (s *search) encodesItself(t *types.Named) bool {
	has := func(method string) bool {
		found, _, _ := types.LookupFieldOrMethod(t, true, nil, method)
		return found != nil
	}
	format := strings.ToUpper(s.key)
	return has("MarshalText") || (has("Marshal"+format) && has("Unmarshal"+format))
}

// isNew reports whether this is the first visit of a type or a variable.
func (s *search) isNew(x any) bool {
	seen := s.seen[x]
	s.seen[x] = true
	return !seen
}
