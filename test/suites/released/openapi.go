package main

import (
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"
)

// openAPI is the part of an OpenAPI description on which clients depend.
type openAPI struct {
	Paths map[string]map[string]struct {
		Parameters []struct {
			Name, In string
			Required bool
			Schema   *schema
		}
		RequestBody body
		Responses   map[string]body
	}
	Components struct{ Schemas map[string]*schema }
}

type body struct {
	Content map[string]struct{ Schema *schema }
}

type schema struct {
	Ref           string `json:"$ref"`
	Type, Default any
	Enum          []any
	Required      []string
	Properties    map[string]*schema
	Items         *schema
}

// readAPI notes the routes of /api/v1 with their parameters and fields, and the connectors' settings.
func readAPI(ctx context.Context, address string, f Facts) error {
	var description openAPI
	var connectors struct {
		Items []struct {
			Name     string
			Settings []struct {
				Name, Kind, Default string
				Required            bool
			}
		}
	}
	for route, into := range map[string]any{"openapi.json": &description, "connector-types": &connectors} {
		_, _, text, err := get(ctx, "http://"+address+"/api/v1/"+route)
		if err == nil {
			err = json.Unmarshal([]byte(text), into)
		}
		if err != nil {
			return fmt.Errorf("read %s: %w", route, err)
		}
	}
	if len(description.Paths) == 0 || len(connectors.Items) == 0 {
		return fmt.Errorf("the API describes %d paths and %d connector types", len(description.Paths), len(connectors.Items))
	}
	description.facts(f)
	for _, t := range connectors.Items {
		for _, s := range t.Settings {
			f[fmt.Sprintf("%s setting %s", t.Name, s.Name)] = fmt.Sprintf("%s, default %q, required: %t", s.Kind, s.Default, s.Required)
		}
	}
	return nil
}

func (a *openAPI) facts(f Facts) {
	for route, methods := range a.Paths {
		for method, operation := range methods {
			where := fmt.Sprintf("route %s %s", method, route)
			var required []string
			for _, p := range operation.Parameters {
				a.fields(f, fmt.Sprintf("%s, %s parameter %s", where, p.In, p.Name), p.Schema, true, nil)
				if p.Required {
					required = append(required, p.Name)
				}
			}
			f[where] = fmt.Sprint("requires ", slices.Sorted(slices.Values(required)))
			for kind, content := range operation.RequestBody.Content {
				a.fields(f, fmt.Sprintf("%s, request %s", where, kind), content.Schema, true, nil)
			}
			for status, response := range operation.Responses {
				f[where+", response "+status] = "there"
				for kind, content := range response.Content {
					a.fields(f, fmt.Sprintf("%s, response %s %s", where, status, kind), content.Schema, false, nil)
				}
			}
		}
	}
}

// fields notes a schema by the paths of its fields, since clients do not see the names of schemas.
// A response may gain required fields, but a request may not. within has the enclosing references.
func (a *openAPI) fields(f Facts, where string, s *schema, request bool, within []string) {
	if s == nil || slices.Contains(within, s.Ref) {
		return
	}
	if s.Ref != "" {
		a.fields(f, where, a.Components.Schemas[path.Base(s.Ref)], request, append(within, s.Ref))
		return
	}
	f[where] = fmt.Sprint(s.Type)
	if request {
		f[where] += fmt.Sprintf(", default %v, requires %v", s.Default, slices.Sorted(slices.Values(s.Required)))
	}
	for _, value := range s.Enum {
		f[fmt.Sprintf("%s = %v", where, value)] = "allowed"
	}
	for _, name := range s.Required {
		f[where+"."+name+" always"] = "there"
	}
	for name, field := range s.Properties {
		a.fields(f, where+"."+name, field, request, within)
	}
	a.fields(f, where+"[]", s.Items, request, within)
}
