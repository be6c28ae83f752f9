package main

import (
	"go/ast"
	"go/types"

	"cairn/test/internal/source"
)

// flows records, for the whole program, where each variable and type parameter gets its value.
type flows struct {
	info *types.Info
	// values has the expressions that are assigned to a variable, a field, a parameter or a result,
	// or to one of their elements.
	values map[*types.Var][]ast.Expr
	// arguments has the types with which a type parameter is instantiated.
	arguments map[*types.TypeParam][]types.Type
	calls     []*ast.CallExpr
	// methods has the declared methods by name, because a call of an interface may reach any of
	// them.
	methods map[string][]*types.Func
}

func newFlows(program *source.Program) *flows {
	f := &flows{
		info:      program.Info,
		values:    map[*types.Var][]ast.Expr{},
		arguments: map[*types.TypeParam][]types.Type{},
		methods:   map[string][]*types.Func{},
	}
	for _, object := range f.info.Defs {
		if method, ok := object.(*types.Func); ok && method.Signature().Recv() != nil {
			f.addMethod(method)
		}
	}
	for name, instance := range f.info.Instances {
		f.addInstance(f.info.Uses[name], instance)
	}
	for _, files := range program.Packages {
		for _, file := range files {
			f.walk(file, nil)
		}
	}
	return f
}

func (f *flows) addMethod(method *types.Func) {
	f.methods[method.Name()] = append(f.methods[method.Name()], method)
	// Each method of a generic type declares the type's parameters again.
	receiver := method.Signature().Recv().Type()
	if pointer, ok := receiver.(*types.Pointer); ok {
		receiver = pointer.Elem()
	}
	if named, ok := receiver.(*types.Named); ok {
		for parameter := range method.Signature().RecvTypeParams().TypeParams() {
			f.arguments[parameter] = append(f.arguments[parameter], named.Origin().TypeParams().At(parameter.Index()))
		}
	}
}

func (f *flows) addInstance(generic types.Object, instance types.Instance) {
	declared, ok := generic.Type().(interface{ TypeParams() *types.TypeParamList })
	if !ok {
		return
	}
	for parameter := range declared.TypeParams().TypeParams() {
		f.arguments[parameter] = append(f.arguments[parameter], instance.TypeArgs.At(parameter.Index()))
	}
}

// walk records the assignments below root. results are those of the enclosing function.
func (f *flows) walk(root ast.Node, results *types.Tuple) {
	ast.Inspect(root, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			if n.Body != nil {
				f.walk(n.Body, f.info.Defs[n.Name].(*types.Func).Signature().Results())
			}
			return false
		case *ast.FuncLit:
			f.walk(n.Body, f.info.TypeOf(n).(*types.Signature).Results())
			return false
		case *ast.ReturnStmt:
			for i, result := range n.Results {
				f.add(results.At(i), result)
			}
		case *ast.AssignStmt:
			for i, target := range n.Lhs {
				f.add(f.variable(target), n.Rhs[min(i, len(n.Rhs)-1)])
			}
		case *ast.ValueSpec:
			for i, value := range n.Values {
				f.add(f.variable(n.Names[i]), value)
			}
		case *ast.RangeStmt:
			f.add(f.variable(n.Value), n.X)
		case *ast.CompositeLit:
			f.addFields(n)
		case *ast.CallExpr:
			f.addCall(n)
		}
		return true
	})
}

func (f *flows) addFields(literal *ast.CompositeLit) {
	fields, ok := f.info.TypeOf(literal).Underlying().(*types.Struct)
	if !ok {
		return
	}
	for i, element := range literal.Elts {
		if pair, ok := element.(*ast.KeyValueExpr); ok {
			f.add(f.variable(pair.Key), pair.Value)
		} else {
			f.add(fields.Field(i), element)
		}
	}
}

func (f *flows) addCall(call *ast.CallExpr) {
	f.calls = append(f.calls, call)
	for _, callee := range f.callees(call) {
		parameters := callee.Signature().Params()
		if parameters.Len() == 0 {
			continue
		}
		for i, argument := range call.Args {
			f.add(parameters.At(min(i, parameters.Len()-1)), argument)
		}
	}
}

func (f *flows) add(to *types.Var, value ast.Expr) {
	if to != nil {
		f.values[to.Origin()] = append(f.values[to.Origin()], value)
	}
}

// callees returns the functions that a call may reach. It returns none for a function value.
func (f *flows) callees(call *ast.CallExpr) []*types.Func {
	callee, ok := f.object(call.Fun).(*types.Func)
	if !ok {
		return nil
	}
	found := []*types.Func{callee.Origin()}
	if receiver := callee.Signature().Recv(); receiver != nil && types.IsInterface(receiver.Type()) {
		for _, method := range f.methods[callee.Name()] {
			if types.Identical(method.Type(), callee.Type()) {
				found = append(found, method)
			}
		}
	}
	return found
}

// variable returns the variable or field that an expression denotes or is an element of, or nil.
func (f *flows) variable(e ast.Expr) *types.Var {
	v, _ := f.object(e).(*types.Var)
	return v
}

func (f *flows) object(e ast.Expr) types.Object {
	switch e := ast.Unparen(e).(type) {
	case *ast.Ident:
		return f.info.ObjectOf(e)
	case *ast.SelectorExpr:
		return f.info.ObjectOf(e.Sel)
	case *ast.IndexExpr:
		return f.object(e.X)
	case *ast.IndexListExpr:
		return f.object(e.X)
	case *ast.SliceExpr:
		return f.object(e.X)
	case *ast.StarExpr:
		return f.object(e.X)
	case *ast.UnaryExpr:
		return f.object(e.X)
	}
	return nil
}
