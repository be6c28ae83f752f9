package schemafmt

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"sync"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

const (
	// jsonBase is the location of every schema, against which the names of references resolve.
	jsonBase = "schema:///"
	// subschemasMax limits objects and booleans. The library's time is quadratic in their number.
	subschemasMax = 6000
	// pointersBytesMax limits the sum of the JSON pointers, which the library keeps.
	pointersBytesMax = 2 << 20
)

// jsonSchema is a compiled JSON Schema.
type jsonSchema struct {
	compiled *jsonschema.Schema
	source   Source
	// columnTypes caches propertyTypes.
	columnTypes func() map[string][]string
	// withFormats caches a copy that has the keyword format, which recent drafts do not validate.
	withFormats func() (*jsonschema.Schema, error)

	// mu protects validator, which is built by the first Encode, and is held while it runs.
	mu        sync.Mutex
	validator *jsonValidator
}

// jsonCompiler compiles one schema. It is also the library's loader, and serves only the imports.
type jsonCompiler struct {
	library *jsonschema.Compiler
	imports []Import
	formats bool // compile the keyword format in every draft
	// anchors are the locations of subschemas that may be reachable only through $dynamicRef.
	anchors                   []string
	subschemas, pointersBytes int
	bases                     []*url.URL // against which a $ref may have been resolved
	patterns                  patterns
}

func parseJSONSchema(source Source) (*jsonSchema, error) {
	compiled, err := new(jsonCompiler).compile(source)
	types := sync.OnceValue(func() map[string][]string { return propertyTypes(compiled) })
	withFormats := sync.OnceValues(func() (*jsonschema.Schema, error) { return (&jsonCompiler{formats: true}).compile(source) })
	return &jsonSchema{compiled: compiled, source: source, columnTypes: types, withFormats: withFormats}, err
}

func (c *jsonCompiler) compile(source Source) (*jsonschema.Schema, error) {
	c.library, c.imports = jsonschema.NewCompiler(), source.Imports
	c.library.DefaultDraft(jsonschema.Draft7)
	if c.formats {
		c.library.AssertFormat()
	}
	c.library.UseLoader(c)
	c.library.UseRegexpEngine(c.patterns.parse)
	document, err := c.read(jsonBase, source.Text)
	if err != nil {
		return nil, err
	}
	if err := c.library.AddResource(jsonBase, document); err != nil {
		return nil, err
	}
	compiled, err := c.library.Compile(jsonBase)
	if invalid, ok := errors.AsType[*jsonschema.SchemaValidationError](err); ok {
		return nil, firstViolation(invalid.Err)
	} else if err != nil {
		return nil, errors.New(strings.ReplaceAll(err.Error(), jsonBase, ""))
	}
	return compiled, nil
}

// Load implements jsonschema.URLLoader. A reference is named after the text of its $ref, which may
// be relative to any document that was read so far.
func (c *jsonCompiler) Load(location string) (any, error) {
	for _, base := range c.bases {
		for _, imported := range c.imports {
			name, _, _ := strings.Cut(imported.Name, "#")
			if resolved, err := base.Parse(name); err == nil && resolved.String() == location || jsonBase+url.PathEscape(name) == location {
				return c.read(location, imported.Text)
			}
		}
	}
	return nil, errors.New("it is not among the schema's references, and no files or URLs are opened")
}

func (c *jsonCompiler) read(location, text string) (any, error) {
	// A relative $ref can give one import any number of locations.
	if len(c.bases) > 2*len(c.imports) {
		return nil, errors.New("the references resolve to too many locations")
	}
	document, err := parseDocument(text)
	if err != nil {
		return nil, err
	}
	base, err := url.Parse(location)
	if err != nil {
		return nil, err
	}
	object, _ := document.(map[string]any)
	for _, keyword := range []string{"$id", "id"} {
		id, _ := object[keyword].(string)
		if resolved, err := base.Parse(id); id != "" && err == nil {
			base = resolved
			break
		}
	}
	c.bases = append(c.bases, base)
	rebase(document, base.Opaque != "")
	if draft, ok := object["$schema"].(string); ok && !strings.Contains(draft, "://json-schema.org/draft") {
		delete(object, "$schema") // a private or unversioned metaschema: use the default draft
	}
	return document, c.survey(document, location+"#")
}

// rebase puts each relative $ref below an opaque base, such as a URN, under jsonBase. The library would
// resolve it to that base itself.
func rebase(value any, opaque bool) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			rebase(item, opaque)
		}
	case map[string]any:
		if id, ok := value["$id"].(string); ok && strings.Contains(id, ":") {
			opaque = !strings.Contains(id, ":/")
		}
		ref, _ := value["$ref"].(string)
		if name, fragment, _ := strings.Cut(ref, "#"); opaque && name != "" && !strings.Contains(name, ":") {
			value["$ref"] = jsonBase + url.PathEscape(name) + "#" + fragment
		}
		for _, member := range value {
			rebase(member, opaque)
		}
	}
}

// survey checks the limits on a document, and finds its dynamic anchors.
func (c *jsonCompiler) survey(value any, pointer string) error {
	if c.pointersBytes += len(pointer); c.pointersBytes > pointersBytesMax {
		return errors.New("the names in the schema are too long for its size")
	}
	switch value := value.(type) {
	case bool:
		c.subschemas++
	case string:
		if strings.HasSuffix(pointer, "/$id") || strings.HasSuffix(pointer, "/id") {
			return checkName(value)
		}
	case []any:
		for i, item := range value {
			if err := c.survey(item, pointer+"/"+strconv.Itoa(i)); err != nil {
				return err
			}
		}
	case map[string]any:
		c.subschemas++
		if value["$dynamicAnchor"] != nil || value["$recursiveAnchor"] != nil {
			c.anchors = append(c.anchors, pointer)
		}
		for name, member := range value {
			token := url.PathEscape(strings.ReplaceAll(strings.ReplaceAll(name, "~", "~0"), "/", "~1"))
			if err := c.survey(member, pointer+"/"+token); err != nil {
				return err
			}
		}
	}
	if c.subschemas > subschemasMax {
		return fmt.Errorf("the schema has more than %d subschemas", subschemasMax)
	}
	return nil
}

// firstViolation reduces the library's tree of errors to one line.
func firstViolation(err error) error {
	violation, ok := errors.AsType[*jsonschema.ValidationError](err)
	if !ok {
		return err
	}
	for len(violation.Causes) > 0 {
		violation = violation.Causes[0]
	}
	return fmt.Errorf("%.500s", strings.TrimPrefix(violation.Error(), "at '': "))
}
