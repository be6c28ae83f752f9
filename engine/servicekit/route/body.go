package route

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"mime"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/validation"

	"cairn/engine/base/limits"
	"cairn/platform/plaintext"
)

// detailsMax is the maximum number of details in a response.
const detailsMax = 10

// validating serializes validation, which holds a tree that is many times larger than the body.
var validating sync.Mutex

// decode validates a JSON body against its schema, and stores it in the value that into points to.
func (in *input) decode(contentType string, data []byte, into any) error {
	if mediaType, _, _ := mime.ParseMediaType(contentType); mediaType != "application/json" {
		return Errorf(http.StatusUnsupportedMediaType, "unsupported_media_type", "send the body with the header Content-Type: application/json")
	}
	data, err := Text(data)
	if err != nil {
		return err
	}
	validating.Lock()
	defer validating.Unlock()
	var tree any
	if err := DecodeJSON(data, &tree); err != nil {
		return err
	}
	v := validator{registry: in.registry, path: huma.NewPathBuffer(nil, 0)}
	v.path.Push("body")
	if !v.check(in.schema, tree) {
		var faults []ProblemDetail
		for _, e := range v.result.Errors {
			faults = append(faults, detailOf(e))
		}
		return invalidParts(faults)
	}
	if v.defaulted {
		if data, err = json.Marshal(tree); err != nil {
			return err
		}
	}
	return DecodeJSON(data, into)
}

// Text returns a body as UTF-8 without a byte order mark. Editors and shells on Windows write such a
// mark, or UTF-16. The error is a *Problem.
func Text(data []byte) ([]byte, error) {
	data, err := plaintext.Text(data)
	if err != nil {
		return nil, Invalid("the body is not valid UTF-8 text; save a file as UTF-8, and use base64 for binary values")
	}
	return data, nil
}

// DecodeJSON decodes exactly one JSON value, and refuses unknown fields. The error is a *Problem.
func DecodeJSON(data []byte, into any) error {
	if countValues(data) > limits.APIBodyValuesMax {
		return WithStatus(http.StatusRequestEntityTooLarge, fmt.Errorf("the JSON has more than %d values", limits.APIBodyValuesMax))
	}
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	d.UseNumber()
	err := d.Decode(into)
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return invalidParts([]ProblemDetail{{Location: strings.TrimSuffix("body."+e.Field, "."), Message: fmt.Sprintf("unexpected %.60s", e.Value)}})
	}
	if e, ok := errors.AsType[*json.SyntaxError](err); ok {
		return Invalid("invalid JSON at byte %d: %v", e.Offset, err)
	}
	if err != nil {
		return Invalid("invalid JSON: %.200s", strings.TrimPrefix(err.Error(), "json: "))
	}
	if _, err := d.Token(); err != io.EOF {
		return Invalid("invalid JSON: more text follows the first value")
	}
	return nil
}

// countValues returns an upper bound of the number of values in JSON text, without decoding it.
func countValues(data []byte) int {
	n, quoted := 1, false
	for i := 0; i < len(data); i++ {
		switch c := data[i]; {
		case c == '"':
			quoted = !quoted
		case quoted && c == '\\':
			i++
		case !quoted && (c == ',' || c == '[' || c == '{'):
			n++
		}
	}
	return n
}

// validator fills in the defaults of a decoded body and validates it.
type validator struct {
	registry  huma.Registry
	path      *huma.PathBuffer
	result    huma.ValidateResult
	defaulted bool
}

// check validates the innermost values first, and stops at the first invalid one. huma alone would
// report every element of a long array.
func (v *validator) check(s *huma.Schema, value any) bool {
	if s.Ref != "" {
		s = v.registry.SchemaFromRef(s.Ref)
	}
	switch value := value.(type) {
	case []any:
		for i := 0; s.Items != nil && i < len(value); i++ {
			if v.path.PushIndex(i); !v.check(s.Items, value[i]) {
				return false
			}
			v.path.Pop()
		}
	case map[string]any:
		if !v.checkProperties(s, value) {
			return false
		}
	}
	huma.Validate(v.registry, s, v.path, huma.ModeWriteToServer, value, &v.result)
	return len(v.result.Errors) == 0
}

func (v *validator) checkProperties(s *huma.Schema, object map[string]any) bool {
	for _, name := range slices.Sorted(maps.Keys(object)) {
		property := s.Properties[name]
		if property == nil {
			property, _ = s.AdditionalProperties.(*huma.Schema)
		}
		v.path.Push(name)
		switch {
		case property == nil && s.AdditionalProperties == false:
			v.result.Add(v.path, nil, "unknown property")
			return false
		case property != nil && object[name] != nil && !v.check(property, object[name]):
			return false
		}
		v.path.Pop()
	}
	for name, property := range s.Properties {
		if _, present := object[name]; !present && property.Default != nil {
			object[name], v.defaulted = property.Default, true
		}
	}
	return true
}

// allowNumbers lets every Int64 in a request's schema be a number as well as a string.
func allowNumbers(registry huma.Registry, s *huma.Schema, seen map[*huma.Schema]bool) {
	if s == nil || seen[s] {
		return
	}
	seen[s] = true
	if s.Pattern == int64Pattern {
		text := int64Schema(0).Schema(nil)
		text.PrecomputeMessages()
		number := &huma.Schema{Type: huma.TypeInteger, Format: "int64"}
		*s = huma.Schema{Description: s.Description, Default: s.Default, AnyOf: []*huma.Schema{text, number}}
		return
	}
	if s.Ref != "" {
		allowNumbers(registry, registry.SchemaFromRef(s.Ref), seen)
	}
	values, _ := s.AdditionalProperties.(*huma.Schema)
	for _, part := range append(slices.Collect(maps.Values(s.Properties)), s.Items, values) {
		allowNumbers(registry, part, seen)
	}
}

func detailOf(err error) ProblemDetail {
	if d, ok := errors.AsType[*huma.ErrorDetail](err); ok {
		if d.Message == validation.MsgExpectedMatchAtLeastOneSchema { // only allowNumbers uses anyOf
			return ProblemDetail{Location: d.Location, Message: "expected a 64-bit integer, as a decimal string or a number"}
		}
		return ProblemDetail{Location: d.Location, Message: d.Message}
	}
	return ProblemDetail{Message: err.Error()}
}

// invalidParts returns the problem for a request that has at least one fault.
func invalidParts(faults []ProblemDetail) *Problem {
	faults = faults[:min(len(faults), detailsMax)]
	for i := range faults {
		faults[i].Location = fmt.Sprintf("%.200s", faults[i].Location)
	}
	p := Invalid("%s: %s", faults[0].Location, faults[0].Message)
	p.Details = faults
	return p
}
