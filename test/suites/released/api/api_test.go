package main

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func module(t *testing.T, a, inner string) api { return moduleWith(t, a, "a/internal/b", inner) }

func moduleWith(t *testing.T, a, folder, inner string) api {
	dir := t.TempDir()
	for name, text := range map[string]string{"go.mod": "module cairn\ngo 1.26", "a/a.go": "package a\n" + a, folder + "/b.go": "package b\n" + inner} {
		name = filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	loaded, err := load(dir)
	if err != nil {
		t.Fatal(err)
	}
	return loaded
}

func TestIncompatible(t *testing.T) {
	old := module(t, "type T struct{ F int }\nfunc (T) M() {}\nfunc Use(x []T) {}", "")
	const moved = "import \"cairn/a/internal/b\"\ntype T = b.T\n"
	for name, c := range map[string]struct {
		a, inner string
		want     []string
	}{
		"moved":                  {moved + "func Use(y []b.T) {}", "type T struct{ F, G int }\nfunc (T) M() {}", nil},
		"moved without a method": {moved + "func Use([]T) {}", "type T struct{ F int }", []string{"cairn/a.T"}},
		"moved with other field": {moved + "func Use([]T) {}", "type T struct{ F string }\nfunc (T) M() {}", []string{"cairn/a.T"}},
		"other parameter":        {moved + "func Use(T) {}", "type T struct{ F int }\nfunc (T) M() {}", []string{"cairn/a.Use"}},
		"removed":                {"type T struct{}\nfunc (T) M() {}", "", []string{"cairn/a.T.F", "cairn/a.Use"}},
	} {
		var got []string
		for _, change := range incompatible(old, module(t, c.a, c.inner)) {
			got = append(got, change.name)
		}
		if slices.Sort(got); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestAnInternalTypeMayMoveWithItsMembers(t *testing.T) {
	in := func(folder, inner string) api {
		return moduleWith(t, "import \"cairn/"+folder+"\"\nfunc Get() *b.T { return nil }", folder, inner)
	}
	const outer = "type T struct{ Next *T; U U }\n"
	old := in("a/internal/b", outer+"type U struct{ F int }")
	for inner, want := range map[string]int{
		outer + "type U struct{ F, G int }": 0,
		outer + "type U struct{ G int }":    1,
		"type T struct{ Next *T }":          1,
	} {
		if got := incompatible(old, in("a/internal/c/b", inner)); len(got) != want {
			t.Errorf("%q: %v, want %d changes", inner, got, want)
		}
	}
}

func TestUnaccepted(t *testing.T) {
	changes := []change{{"a.T", "removed"}, {"a.U.F", "removed"}, {"a.V", "removed"}}
	got := unaccepted(changes, []string{"a.T", "a.U.*", "a.W"})
	if want := []string{"a.V: removed", "a.W: listed as changed, but it is compatible"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
