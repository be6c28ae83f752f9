//go:build linux

package main

import (
	"fmt"
	"go/ast"
	"go/printer"
	"go/token"
	"go/types"
	"path"
	"regexp"
	"strings"
)

var (
	// storageCall matches the functions that are dropped even if their caller uses the error.
	storageCall = regexp.MustCompile(`(?i)(sync|flush|remove|delete|unlink|truncate|rename|barrier)\w*$`)
	// bookkeeping matches the calls that are no part of a rule: logs, metrics, locks and assertions.
	bookkeeping = regexp.MustCompile(`\.(Debug|Info|Warn|Error|Errorf|Sprintf|Inc|R?Lock|R?Unlock)$|^(panic|invariant\.Check)$`)
	// errorCheck matches the condition that only passes an error on.
	errorCheck = regexp.MustCompile(`^err [!=]= nil$`)

	boundaries = map[token.Token]struct{ becomes, function string }{
		token.LSS: {"<=", "mutantLess"}, token.LEQ: {"<", "mutantAtMost"},
		token.GTR: {">=", "mutantGreater"}, token.GEQ: {">", "mutantAtLeast"},
	}
)

// mutant is one fault. Its switch wraps the source from start to end in prefix and suffix.
type mutant struct {
	start, end     token.Position
	function       string
	change         string
	prefix, suffix string // the prefix has a %d for the mutant's number
	// The operator at operatorOffset, if there is one, gives way to a comma.
	operator       string
	operatorOffset int
}

func (m mutant) dir() string { return path.Dir(m.start.Filename) }

func (m mutant) String() string { return fmt.Sprintf("%s: %s: %s", m.start, m.function, m.change) }

// generate returns all mutants of the rules. A mutant precedes those that lie within it.
func generate(rules []rule) ([]mutant, error) {
	l, err := newLoader(rules)
	if err != nil {
		return nil, err
	}
	g := generator{loader: l}
	for _, r := range rules {
		file, err := l.file(r.file)
		if err != nil {
			return nil, err
		}
		for _, declaration := range file.Decls {
			if f, ok := declaration.(*ast.FuncDecl); ok && r.covers(f.Name.Name) {
				g.function = f.Name.Name
				ast.Inspect(f.Body, g.visit)
			}
		}
	}
	return g.mutants, nil
}

type generator struct {
	*loader
	function string
	mutants  []mutant
}

func (g *generator) visit(node ast.Node) bool {
	switch n := node.(type) {
	case *ast.BlockStmt:
		g.dropStatements(n.List)
	case *ast.CaseClause:
		g.dropStatements(n.Body)
		for _, condition := range n.List {
			g.decide(condition)
		}
	case *ast.IfStmt:
		g.decide(n.Cond)
	case *ast.BinaryExpr:
		if g.info.Types[n].Value == nil {
			g.changeOperator(n)
		}
	case *ast.DeferStmt, *ast.GoStmt: // a wrapper would make the call at once
		return false
	case *ast.CallExpr:
		if bookkeeping.MatchString(g.text(n.Fun)) {
			return false
		}
		g.changeCall(n)
	}
	return true
}

// dropStatements drops each call, assignment, break and continue.
func (g *generator) dropStatements(statements []ast.Stmt) {
	for _, statement := range statements {
		drop := false
		switch s := statement.(type) {
		case *ast.ExprStmt:
			call, ok := s.X.(*ast.CallExpr)
			drop = ok && !bookkeeping.MatchString(g.text(call.Fun))
		case *ast.AssignStmt:
			drop = s.Tok != token.DEFINE && g.text(s.Lhs[len(s.Lhs)-1]) != "_"
		case *ast.IncDecStmt:
			drop = true
		case *ast.BranchStmt:
			drop = s.Tok == token.BREAK || s.Tok == token.CONTINUE
		}
		if drop {
			g.add(statement, "is dropped", "if !mutantOn(%d) { ", " }")
		}
	}
}

func (g *generator) decide(condition ast.Expr) {
	g.force(condition, true)
	g.force(condition, false)
}

func (g *generator) force(condition ast.Expr, value bool) {
	t := g.info.Types[condition]
	variable := t.IsValue() && t.Value == nil && types.Default(t.Type) == types.Typ[types.Bool]
	if variable && !errorCheck.MatchString(g.text(condition)) {
		g.add(condition, fmt.Sprint("is ", value), "mutantForce(%d, ", fmt.Sprintf(", %t)", value))
	}
}

func (g *generator) changeOperator(e *ast.BinaryExpr) {
	switch e.Op {
	case token.LAND, token.LOR:
		for _, operand := range []ast.Expr{e.X, e.Y} {
			if chain, ok := operand.(*ast.BinaryExpr); !ok || chain.Op != e.Op {
				g.force(operand, e.Op == token.LAND)
			}
		}
	case token.LSS, token.LEQ, token.GTR, token.GEQ:
		m := g.add(e, "uses "+boundaries[e.Op].becomes, boundaries[e.Op].function+"(%d, ", ")")
		m.operator, m.operatorOffset = e.Op.String(), g.positions.Position(e.OpPos).Offset
	case token.ADD, token.SUB:
		if g.text(e.Y) == "1" {
			g.add(e, "lacks the 1", "mutantUndo(%d, ", fmt.Sprintf(", %s1)", e.Op))
		}
	}
}

func (g *generator) changeCall(call *ast.CallExpr) {
	if g.info.TypeOf(call) == types.Universe.Lookup("error").Type() && storageCall.MatchString(g.text(call.Fun)) {
		g.add(call, "is not called", "mutantSkip(%d, func() error { return ", " })")
		g.add(call, "has its error ignored", "mutantIgnore(%d, ", ")")
	}
}

func (g *generator) add(n ast.Node, change, prefix, suffix string) *mutant {
	g.mutants = append(g.mutants, mutant{
		start: g.positions.Position(n.Pos()), end: g.positions.Position(n.End()),
		function: g.function, change: fmt.Sprintf("`%.100s` %s", g.text(n), change),
		prefix: prefix, suffix: suffix,
	})
	return &g.mutants[len(g.mutants)-1]
}

// text prints a node on one line.
func (g *generator) text(n ast.Node) string {
	var b strings.Builder
	_ = printer.Fprint(&b, g.positions, n) // a Builder does not fail
	return strings.Join(strings.Fields(b.String()), " ")
}
