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

// declaredCode is a constant of the type doctor.Code or task.Code.
type declaredCode struct {
	at                   token.Position
	name, grade, meaning string
}

var gradeSentence = regexp.MustCompile(`^(.+) Grade: (bad|note|note or bad|ok)\.$`)

// declaredCodes returns the constants by their values, with what their comments say.
func declaredCodes(t *testing.T) map[string]declaredCode {
	codes := map[string]declaredCode{}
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
			value, doc := strings.Trim(types.ExprString(v.Values[0]), `"`), v.Doc
			if !decl.Lparen.IsValid() {
				doc = decl.Doc
			}
			if _, taken := codes[value]; taken || !findingCode.MatchString(value) {
				t.Errorf("%s: the code %s must be unique, and match %s", at, value, findingCode)
			}
			c := declaredCode{at: at, name: v.Names[0].Name}
			if parts := gradeSentence.FindStringSubmatch(strings.Join(strings.Fields(doc.Text()), " ")); parts != nil {
				c.meaning, c.grade = parts[1], parts[2]
			} else {
				t.Errorf("%s: the code %s needs a comment for users that matches %s", at, value, gradeSentence)
			}
			codes[value] = c
		}
	})
	return codes
}

func findingsPage(t *testing.T) string {
	codes := declaredCodes(t)
	p := &page{}
	p.report("# Findings\n\n%s\n", strings.TrimSpace(generated))
	p.prose("Each finding of `cairn doctor` has a `code`, which never changes, and a `subject`. Its text is for people, and may change. " +
		"Default notifications send the grade `bad`. [Monitoring](../monitoring.md#findings) describes the fields and the grades.")
	for i, title := range []string{"## Nodes and the cluster", "\n## Connectors and transforms"} {
		p.report("%s\n", title)
		p.table("code | grade | meaning")
		for _, value := range slices.Sorted(maps.Keys(codes)) {
			c := codes[value]
			file := c.at.Filename
			ofConnector := strings.Contains(file, "services/connect") && !strings.Contains(file, "/recording/")
			if ofConnector == (i == 1) {
				p.row(code(value), c.grade, c.meaning)
			}
		}
	}
	return p.text()
}

// Wherever a call or a literal has both a code and a constant grade, the code's comment must allow
// that grade. An incident is bad unless it is Allowed.
func TestFindingsHaveTheirDocumentedGrades(t *testing.T) {
	grades := map[string]string{} // by the directory and the name of the constant
	for _, c := range declaredCodes(t) {
		grades[filepath.Dir(c.at.Filename)+" "+c.name] = c.grade
	}
	constants := map[string]string{"Bad": "bad", "Note": "note", "Fine": "ok"}
	checked := 0
	findingSources(t, func(at token.Position, n ast.Node, is func(ast.Expr, string) bool) {
		var parts []ast.Expr
		var name, grade string
		switch n := n.(type) {
		case *ast.CallExpr:
			parts = n.Args
		case *ast.CompositeLit:
			parts = n.Elts
			if n.Type != nil && is(n.Type, "Incident") {
				grade = "bad"
			}
		}
		for _, e := range parts {
			if field, ok := e.(*ast.KeyValueExpr); ok {
				e = field.Value
				if implied := map[string]string{"Bad": "bad", "Allowed": "note"}[types.ExprString(field.Key)]; implied != "" && types.ExprString(e) == "true" {
					grade = implied
				}
			}
			if text := strings.TrimPrefix(types.ExprString(e), "doctor."); constants[text] != "" {
				grade = constants[text]
			} else if key := filepath.Dir(at.Filename) + " " + text; grades[key] != "" {
				name = key
			}
		}
		if name == "" || grade == "" {
			return
		}
		checked++
		// The comment of floating-ip names its third grade.
		if !strings.Contains(grades[name], grade) && (grade != "ok" || !strings.HasSuffix(name, "floatingip codeHolder")) {
			t.Errorf("%s: the finding is %s, but its comment says %s", at, grade, grades[name])
		}
	})
	if checked < 150 {
		t.Errorf("checked only %d findings: the source is read wrongly", checked)
	}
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
