package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var findingCode = regexp.MustCompile(`^[a-z][a-z0-9]*(-[a-z0-9]+)+$`)

// findingSources calls visit for each node in the files that can declare a code or build a finding.
// is reports whether an expression names a type of package doctor or package task.
func findingSources(t *testing.T, visit func(at token.Position, n ast.Node, is func(ast.Expr, string) bool)) {
	t.Helper()
	set, relevant := token.NewFileSet(), regexp.MustCompile(`(?m)^package (doctor|task)$|/(doctor|task)"$`)
	for _, root := range []string{".", "../../engine"} {
		err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
			if err == nil && d.Name() == "_web" {
				return fs.SkipDir
			}
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			if text := read(t, path); !relevant.MatchString(text[:min(len(text), 4096)]) {
				return nil
			}
			file, err := parser.ParseFile(set, path, nil, parser.ParseComments|parser.SkipObjectResolution)
			is := func(e ast.Expr, name string) bool {
				text := types.ExprString(e)
				if !strings.Contains(text, ".") {
					text = file.Name.Name + "." + text
				}
				return text == "doctor."+name || text == "task."+name
			}
			for n := range ast.Preorder(file) {
				visit(set.Position(n.Pos()), n, is)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// findingsPage lists the constants of the types doctor.Code and task.Code, with their comments.
func findingsPage(t *testing.T) string {
	meanings, ofConnector := map[string]string{}, map[string]bool{}
	findingSources(t, func(at token.Position, n ast.Node, is func(ast.Expr, string) bool) {
		decl, ok := n.(*ast.GenDecl)
		if !ok || decl.Tok != token.CONST {
			return
		}
		for _, spec := range decl.Specs {
			v := spec.(*ast.ValueSpec)
			if v.Type == nil || !is(v.Type, "Code") {
				continue
			}
			name, doc := strings.Trim(types.ExprString(v.Values[0]), `"`), v.Doc
			if !decl.Lparen.IsValid() {
				doc = decl.Doc
			}
			if doc == nil || meanings[name] != "" || !findingCode.MatchString(name) {
				t.Errorf("%s: the code %s must be unique, match %s, and have a comment for users", at, name, findingCode)
			}
			meanings[name] = strings.Join(strings.Fields(doc.Text()), " ")
			ofConnector[name] = strings.Contains(at.Filename, "services/connect") || strings.Contains(at.Filename, "services/mqttconnect") && !strings.Contains(at.Filename, "/recording/")
		}
	})
	p := &page{}
	p.say("# Findings\n\n%s\n", strings.TrimSpace(generated))
	p.prose("Each finding of `cairn doctor` has a `code`, which never changes, and a `subject`. Its text is for people, and may change. " +
		"[Monitoring](../monitoring.md#findings) describes the fields.")
	for i, title := range []string{"## Nodes and the cluster", "\n## Connectors and transforms"} {
		p.say("%s\n", title)
		p.table("code | meaning")
		for _, name := range slices.Sorted(maps.Keys(meanings)) {
			if ofConnector[name] == (i == 1) {
				p.row(code(name), meanings[name])
			}
		}
	}
	return p.text()
}

// A code that is missing, or is not a constant, would be missing in the reference too.
func TestEveryFindingHasACode(t *testing.T) {
	found := 0
	check := func(at token.Position, literal *ast.CompositeLit) {
		found++
		if len(literal.Elts) > 0 && !slices.ContainsFunc(literal.Elts, func(e ast.Expr) bool {
			field, ok := e.(*ast.KeyValueExpr)
			return ok && types.ExprString(field.Key) == "Code" && !strings.Contains(types.ExprString(field.Value), `"`)
		}) {
			t.Errorf("%s: set Code to a constant", at)
		}
	}
	findingSources(t, func(at token.Position, n ast.Node, is func(ast.Expr, string) bool) {
		literal, ok := n.(*ast.CompositeLit)
		if !ok || literal.Type == nil {
			return
		}
		if list, ok := literal.Type.(*ast.ArrayType); ok && is(list.Elt, "Finding") {
			for _, e := range literal.Elts {
				if item, ok := e.(*ast.CompositeLit); ok {
					check(at, item)
				}
			}
		} else if is(literal.Type, "Finding") || is(literal.Type, "Incident") {
			check(at, literal)
		}
	})
	if found < 40 {
		t.Errorf("found only %d findings: the source is read wrongly", found)
	}
}
