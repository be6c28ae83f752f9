package main

import (
	"os"
	"regexp"
	"slices"
	"testing"
	"testing/fstest"

	"cairn/test/internal/source"
)

// Every field whose name starts with Bad must be reported, and no other.
const sample = `package p

import "encoding/json"

type direct struct {
	Good     int ` + "`json:\"good\"`" + `
	BadEmpty int ` + "`json:\",omitempty\"`" + `
	Skipped  struct{ Inner int } ` + "`json:\"-\"`" + `
	Nested   map[string][]*struct{ BadNested int } ` + "`json:\"nested\"`" + `
	Hidden   any ` + "`json:\"hidden\"`" + `
	Text     text ` + "`json:\"text\"`" + `
	private  struct{ Inner int }
	embedded
}

type embedded struct{ BadEmbedded int }
type text struct{ Inner int }
type unused struct{ Inner int }
type partly struct {
	Good      int ` + "`json:\"good\"`" + `
	BadPartly int
}

func (text) MarshalText() ([]byte, error) { return nil, nil }

type store interface{ put(values ...any) }
type file struct{}

func (file) put(values ...any) {
	for _, v := range values {
		json.Marshal(v)
	}
}

type table[Row any] struct{}

func (*table[R]) get() (row R) {
	json.Unmarshal(nil, &row)
	return row
}

func body() (any, error) { return struct{ BadResult int }{}, nil }

func use(s store) {
	json.Marshal(direct{Hidden: struct{ BadField int }{}})
	b, _ := body()
	s.put(b, map[string]any{"a": struct{ BadElement int }{}})
	new(table[struct{ BadArgument int }]).get()
	println(any(unused{}))
}
`

func TestUntagged(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{"go.mod": {Data: []byte("module p\n\ngo 1.24\n")}, "p.go": {Data: []byte(sample)}}); err != nil {
		t.Fatal(err)
	}
	program, err := source.Load(source.Config{Dir: dir, Platform: "linux/amd64"})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, problem := range untagged(program) {
		got = append(got, regexp.MustCompile(`field (\w+)`).FindStringSubmatch(problem)[1])
	}
	want := regexp.MustCompile(`Bad\w+`).FindAllString(sample, -1)
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
