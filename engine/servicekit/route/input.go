package route

import (
	"encoding"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"cairn/engine/servicekit/host"
)

// This file binds a request to a handler's input struct. Schemas and validation are huma's. Its own
// binding, huma.Register, is not used: the compiler copies that large function for every route.

// input describes a handler's input struct.
type input struct {
	of         reflect.Type
	registry   huma.Registry
	parameters []*parameter
	body       []int        // index of the field Body or RawBody; nil without one
	schema     *huma.Schema // of Body; nil for RawBody
	optional   bool         // the body may be missing
}

type parameter struct {
	huma.Param
	field    []int
	fallback string // the text of the default value
}

func newInput(registry huma.Registry, of reflect.Type, id string) *input {
	in := &input{of: of, registry: registry}
	for _, f := range reflect.VisibleFields(of) {
		switch f.Name {
		case "Body":
			in.body, in.optional = f.Index, f.Type.Kind() == reflect.Pointer
			in.schema = huma.SchemaFromField(registry, f, id+"Request")
			allowNumbers(registry, in.schema, map[*huma.Schema]bool{})
		case "RawBody":
			in.body = f.Index
		}
		for _, location := range [...]string{"path", "query", "header"} {
			if tag, ok := f.Tag.Lookup(location); ok {
				in.parameters = append(in.parameters, newParameter(registry, f, location, tag))
			}
		}
	}
	return in
}

func newParameter(registry huma.Registry, f reflect.StructField, location, tag string) *parameter {
	if f.Type.Kind() == reflect.Pointer {
		f.Type = f.Type.Elem() // the parameter is optional, but never null
	}
	if f.Type == reflect.TypeFor[Int64]() {
		f.Type = reflect.TypeFor[int64]()
	}
	name, option, _ := strings.Cut(tag, ",")
	p := &parameter{field: f.Index, fallback: f.Tag.Get("default"), Param: huma.Param{
		Name: name, In: location, Description: f.Tag.Get("doc"), Required: location == "path" || f.Tag.Get("required") == "true",
		Schema: huma.SchemaFromField(registry, f, ""),
	}}
	p.Schema.Description = ""
	if location == "path" && p.Schema.Type == huma.TypeString && p.Schema.MinLength == nil {
		p.Schema.MinLength = new(1)
	}
	if p.Schema.Type == huma.TypeArray {
		p.Explode = new(option == "explode")
	}
	if _, err := parseValue(reflect.New(f.Type).Elem(), []string{"0"}); errors.Is(err, errors.ErrUnsupported) {
		panic(fmt.Sprintf("api: parameter %s has the unsupported type %v", name, f.Type))
	}
	return p
}

// bind returns a pointer to a new input struct that holds the request's parameters and body.
func (in *input) bind(r *http.Request) (any, error) {
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, Invalid("invalid query string: %v", err)
	}
	v := reflect.New(in.of)
	var faults []ProblemDetail
	for _, p := range in.parameters {
		var texts []string
		switch p.In {
		case "path":
			texts = []string{r.PathValue(p.Name)}
		case "header":
			texts = r.Header.Values(p.Name)
		default:
			texts = query[p.Name]
			delete(query, p.Name)
		}
		if err := p.bind(in.registry, v.Elem().FieldByIndex(p.field), texts); err != nil {
			faults = append(faults, ProblemDetail{Location: p.In + "." + p.Name, Message: err.Error()})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(query)) {
		faults = append(faults, ProblemDetail{Location: "query." + name, Message: "unknown parameter"})
	}
	if len(faults) > 0 {
		return nil, invalidParts(faults)
	}
	if in.body != nil {
		err = in.bindBody(r, v.Elem().FieldByIndex(in.body))
	}
	return v.Interface(), err
}

// buffersBody reports whether bind reads a whole body into memory.
func (in *input) buffersBody() bool {
	return in.body != nil && in.of.FieldByIndex(in.body).Type != reflect.TypeFor[io.Reader]()
}

func (in *input) bindBody(r *http.Request, field reflect.Value) error {
	if !in.buffersBody() {
		field.Set(reflect.ValueOf(r.Body))
		return nil
	}
	data, err := ReadBody(r.Body)
	switch {
	case err != nil:
		return err
	case in.schema == nil:
		field.SetBytes(data)
		return nil
	case len(data) == 0 && in.optional:
		return nil
	case len(data) == 0:
		return Invalid("this request needs a JSON body")
	}
	return in.decode(r.Header.Get("Content-Type"), data, field.Addr().Interface())
}

// ReadBody reads a whole request body. Unless the node is busy, the error has a status that blames
// the client.
func ReadBody(body io.Reader) ([]byte, error) {
	data, err := io.ReadAll(body)
	if _, large := errors.AsType[*http.MaxBytesError](err); err != nil && !large && !errors.Is(err, host.ErrBusy) {
		return nil, Invalid("read the request body: %v", err)
	}
	return data, err
}

// bind sets a field from the values that the request has for the parameter.
func (p *parameter) bind(registry huma.Registry, field reflect.Value, texts []string) error {
	if len(texts) == 0 && p.fallback != "" {
		texts = []string{p.fallback}
	}
	switch {
	case len(texts) == 0 && p.Required:
		return errors.New("this parameter is required")
	case len(texts) == 0:
		return nil
	case p.Explode == nil && len(texts) > 1:
		return errors.New("this parameter may appear only once")
	case p.Explode != nil && !*p.Explode:
		texts = splitList(strings.Join(texts, ","))
	}
	if field.Kind() == reflect.Pointer {
		field.Set(reflect.New(field.Type().Elem()))
		field = field.Elem()
	}
	value, err := parseValue(field, texts)
	if err != nil {
		return err
	}
	var result huma.ValidateResult
	if huma.Validate(registry, p.Schema, huma.NewPathBuffer(nil, 0), huma.ModeWriteToServer, value, &result); len(result.Errors) > 0 {
		return errors.New(detailOf(result.Errors[0]).Message)
	}
	return nil
}

// splitList splits a list at the commas that no backslash escapes. The items keep their backslashes,
// and empty items are dropped.
func splitList(list string) (items []string) {
	for start, i := 0, 0; i <= len(list); i++ {
		if i+1 < len(list) && list[i] == '\\' {
			i++
		} else if i == len(list) || list[i] == ',' {
			if i > start {
				items = append(items, list[start:i])
			}
			start = i + 1
		}
	}
	return items
}

// parseValue sets a field, and returns its value in the form that huma validates. There is exactly one
// text unless the field is a slice.
func parseValue(field reflect.Value, texts []string) (any, error) {
	if u, ok := field.Addr().Interface().(encoding.TextUnmarshaler); ok {
		return texts[0], u.UnmarshalText([]byte(texts[0]))
	}
	switch field.Kind() {
	case reflect.Slice:
		field.Set(reflect.MakeSlice(field.Type(), len(texts), len(texts)))
		values := make([]any, len(texts))
		for i := range texts {
			var err error
			if values[i], err = parseValue(field.Index(i), texts[i:i+1]); err != nil {
				return nil, err
			}
		}
		return values, nil
	case reflect.String:
		field.SetString(texts[0])
		return texts[0], nil
	case reflect.Bool:
		if field.SetBool(texts[0] == "true"); !field.Bool() && texts[0] != "false" {
			return nil, errors.New("expected true or false")
		}
		return field.Bool(), nil
	case reflect.Int, reflect.Int16, reflect.Int32, reflect.Int64:
		n, err := strconv.ParseInt(texts[0], 10, field.Type().Bits())
		if err != nil {
			return nil, fmt.Errorf("expected a %d-bit integer", field.Type().Bits())
		}
		field.SetInt(n)
		return n, nil
	case reflect.Float64:
		x, err := strconv.ParseFloat(texts[0], 64)
		if err != nil || math.IsNaN(x) || math.IsInf(x, 0) {
			return nil, errors.New("expected a number")
		}
		field.SetFloat(x)
		return x, nil
	}
	return nil, errors.ErrUnsupported
}
