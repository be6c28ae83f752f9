package services_test

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite docs/reference/http-api.md")

type openAPI struct {
	Paths      map[string]map[string]operation
	Components struct{ Schemas map[string]*schema }
}

type operation struct {
	method, path                      string
	OperationID, Summary, Description string
	Tags                              []string
	Access                            string `json:"x-access"`
	Parameters                        []struct {
		Name, In string
		Required bool
	}
	RequestBody struct{ Content content }
	Responses   map[string]struct{ Content content }
}

type content map[string]struct{ Schema *schema }

type schema struct {
	Ref        string `json:"$ref"`
	Type       any
	Format     string
	Items      *schema
	Properties map[string]*schema
	// AdditionalProperties is a boolean or a schema.
	AdditionalProperties any
}

func readOpenAPI(c *cluster) (doc openAPI) {
	c.t.Helper()
	c.anonymous().do("GET", "/openapi.json", nil).want(200).into(&doc)
	return doc
}

// routes returns all operations, sorted by tag, path and method.
func (doc openAPI) routes() (all []operation) {
	for path, methods := range doc.Paths {
		for method, r := range methods {
			r.method, r.path = strings.ToUpper(method), path
			all = append(all, r)
		}
	}
	order := []string{"GET", "POST", "PUT", "PATCH", "DELETE"}
	slices.SortFunc(all, func(a, b operation) int {
		return cmp.Or(cmp.Compare(a.Tags[0], b.Tags[0]), cmp.Compare(a.path, b.path), slices.Index(order, a.method)-slices.Index(order, b.method))
	})
	return all
}

var wildcard = regexp.MustCompile(`\{\w+\}`)

func (r operation) matches(path string) bool {
	return regexp.MustCompile("^" + wildcard.ReplaceAllString(r.path, "[^/]+") + "$").MatchString(path)
}

const referenceHead = `# HTTP API routes

This page is generated from the route table. Paths are relative to ` + "`/api/v1`" + `.
[The HTTP API](../use/http-api.md) explains the conventions and the access rules, and a node's
` + "`/api/v1/openapi.json`" + ` describes every parameter and field. Required query parameters are bold.
`

//go:generate go test . -run ^TestReference -update

func TestReferenceListsEveryRoute(t *testing.T) {
	const file = "../../docs/reference/http-api.md"
	page, tag := []byte(referenceHead), ""
	for _, r := range readOpenAPI(openCluster(t)).routes() {
		if r.Tags[0] == "" {
			t.Fatalf("%s %s needs a Tag, which is its heading in the reference", r.method, r.path)
		}
		if r.Tags[0] != tag {
			tag = r.Tags[0]
			page = fmt.Appendf(page, "\n## %s\n\n| Route | Access | Purpose | Query parameters |\n|---|---|---|---|\n", tag)
		}
		var query []string
		for _, p := range r.Parameters {
			switch {
			case p.In == "query" && p.Required:
				query = append(query, "**`"+p.Name+"`**")
			case p.In == "query":
				query = append(query, "`"+p.Name+"`")
			}
		}
		page = fmt.Appendf(page, "| `%s %s` | %s | %s | %s |\n", r.method, r.path, r.Access, r.Summary, strings.Join(query, ", "))
	}
	if *update {
		if err := os.WriteFile(file, page, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if string(must(os.ReadFile(file))(t)) != string(page) {
		t.Errorf("%s is outdated: run go test ./engine/services -run TestReference -update", file)
	}
}

func TestRoutesAreFullyDescribed(t *testing.T) {
	for _, r := range readOpenAPI(openCluster(t)).routes() {
		if r.OperationID == "" || r.Summary == "" || r.Tags[0] == "" {
			t.Errorf("%s %s lacks an ID, a summary or a tag", r.method, r.path)
		}
		wildcards := wildcard.FindAllString(r.path, -1)
		var declared []string
		for _, p := range r.Parameters {
			if p.In == "path" {
				declared = append(declared, "{"+p.Name+"}")
			}
		}
		if !slices.Equal(slices.Sorted(slices.Values(wildcards)), slices.Sorted(slices.Values(declared))) {
			t.Errorf("%s %s declares the path parameters %v", r.method, r.path, declared)
		}
	}
}

// JavaScript rounds numbers above 2^53, so a body must not have a 64-bit integer as a number.
func TestNoBodyHasA64BitNumber(t *testing.T) {
	snakeCase := regexp.MustCompile(`^[a-z][a-z0-9_]*$`)
	var check func(where string, s *schema)
	check = func(where string, s *schema) {
		if s == nil {
			return
		}
		if s.Format == "int64" && strings.Contains(fmt.Sprint(s.Type), "integer") {
			t.Errorf("%s is a 64-bit number: use api.Int64 or int32", where)
		}
		if values, ok := s.AdditionalProperties.(map[string]any); ok {
			check(where+".*", &schema{Type: values["type"], Format: fmt.Sprint(values["format"])})
		}
		check(where+"[]", s.Items)
		for name, property := range s.Properties {
			if !snakeCase.MatchString(name) {
				t.Errorf("%s.%s is not in snake case", where, name)
			}
			check(where+"."+name, property)
		}
	}
	for name, s := range readOpenAPI(openCluster(t)).Components.Schemas {
		check(name, s)
	}
}
