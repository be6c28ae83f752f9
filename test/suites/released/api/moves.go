package main

import (
	"cmp"
	"go/types"
	"strings"
)

// moves maps a type of the old API to the type that its name is now an alias of. apidiff reports
// every use of a type that moved to another package, although programs compile as before.
type moves map[string]string

func qualified(n *types.Named) string {
	if n.Obj().Pkg() == nil {
		return n.Obj().Name()
	}
	return n.Obj().Pkg().Path() + "." + n.Obj().Name()
}

func findMoves(old, now api) moves {
	m := moves{}
	for path, p := range old {
		for _, name := range p.Scope().Names() {
			was, _ := p.Scope().Lookup(name).(*types.TypeName)
			is, _ := lookUp(now[path], name).(*types.TypeName)
			if was == nil || is == nil || !is.IsAlias() {
				continue
			}
			from, _ := types.Unalias(was.Type()).(*types.Named)
			to, _ := types.Unalias(is.Type()).(*types.Named)
			if from != nil && to != nil {
				m[qualified(from)] = qualified(to)
			}
		}
	}
	return m
}

// lookUp finds "Name" or "Type.Member" in a package. It returns nil if there is none.
func lookUp(p *types.Package, name string) types.Object {
	if p == nil {
		return nil
	}
	name, member, qualified := strings.Cut(name, ".")
	o := p.Scope().Lookup(name)
	if o == nil || !qualified {
		return o
	}
	return memberOf(o.Type(), member)
}

func memberOf(t types.Type, name string) types.Object {
	o, _, _ := types.LookupFieldOrMethod(t, true, nil, name)
	return o
}

// explain reports whether two objects differ only by moved types. A moved type must keep its
// exported fields and methods.
func (m moves) explain(was, is types.Object) bool {
	if was == nil || is == nil || !m.same(was.Type(), is.Type()) {
		return false
	}
	if c, ok := was.(*types.Const); ok {
		now, ok := is.(*types.Const)
		return ok && c.Val().ExactString() == now.Val().ExactString()
	}
	if _, ok := was.(*types.TypeName); !ok {
		return true
	}
	var members []types.Object
	for method := range types.NewMethodSet(types.NewPointer(was.Type())).Methods() {
		members = append(members, method.Obj())
	}
	if s, ok := was.Type().Underlying().(*types.Struct); ok {
		for field := range s.Fields() {
			members = append(members, field)
		}
	} else if !m.same(was.Type().Underlying(), is.Type().Underlying()) {
		return false
	}
	for _, member := range members {
		if member.Exported() && !m.explain(member, memberOf(is.Type(), member.Name())) {
			return false
		}
	}
	return types.Comparable(is.Type()) || !types.Comparable(was.Type())
}

// same reports whether an old and a new type are identical, once moved types are identified.
func (m moves) same(was, is types.Type) bool {
	if old, now := namedIn(was), namedIn(is); len(old) == len(now) {
		for i := range old {
			m.followInternal(old[i], now[i])
		}
	}
	return describe(was, m.newName) == describe(is, qualified)
}

// followInternal records the move of a type of an internal package. A program cannot name such a
// type, so it needs no alias. But a program can use its fields and methods.
func (m moves) followInternal(was, is *types.Named) {
	from, to := qualified(was), qualified(is)
	if from == to || m[from] != "" || !strings.Contains(from, "/internal/") {
		return
	}
	m[from] = to // its members may refer to it
	if !m.explain(was.Obj(), is.Obj()) {
		m[from] = from
	}
}

func (m moves) newName(n *types.Named) string { return cmp.Or(m[qualified(n)], qualified(n)) }

// namedIn lists the named types from which a type is composed.
func namedIn(t types.Type) (named []*types.Named) {
	describe(t, func(n *types.Named) string {
		named = append(named, n)
		return ""
	})
	return named
}

// describe prints a type without aliases and parameter names.
func describe(t types.Type, name func(*types.Named) string) string {
	var b strings.Builder
	add := func(prefix string, t types.Type) { b.WriteString(prefix + describe(t, name) + ";") }
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		b.WriteString(name(t))
		for arg := range t.TypeArgs().Types() {
			add("[]", arg)
		}
	case *types.Pointer:
		add("*", t.Elem())
	case *types.Slice:
		add("[]", t.Elem())
	case *types.Map:
		add("key ", t.Key())
		add("value ", t.Elem())
	case *types.Signature:
		for v := range t.Params().Variables() {
			add("in ", v.Type())
		}
		for v := range t.Results().Variables() {
			add("out ", v.Type())
		}
		if t.Variadic() {
			b.WriteString("...")
		}
	case *types.Interface:
		for method := range t.Methods() {
			add(method.Name(), method.Type())
		}
	default:
		return t.String()
	}
	return "(" + b.String() + ")"
}
