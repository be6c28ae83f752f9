package steps

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/itchyny/gojq"
	"github.com/tidwall/gjson"
)

// bracketsMax is the number of objects and arrays up to which gjson validates and decodes a value. It
// is several times faster than encoding/json, but recurses without a limit and rescans each level.
const bracketsMax = 64

// document is a record's value that is known to be JSON.
type document struct {
	text string // without surrounding space; "" until the value has been checked
	// plain says that gjson decodes the text exactly as encoding/json does: it is shallow, valid UTF-8,
	// and has no escapes.
	plain bool
	// original is the value with its non-finite numbers, which text replaces, or nil if it has none.
	original *string
}

// json returns the item's value as JSON, and checks it on first use. A tombstone is null.
func (it *item) json() (document, error) {
	if it.document.text != "" {
		return it.document, nil
	}
	if it.Value == nil {
		return document{text: "null", plain: true}, nil
	}
	var err error
	it.document, err = parseDocument(string(it.Value))
	return it.document, err
}

func parseDocument(text string) (document, error) {
	text = strings.Trim(strings.TrimPrefix(text, "\ufeff"), " \t\r\n")
	if strings.IndexByte(text, '\\') < 0 && strings.Count(text, "{")+strings.Count(text, "[") <= bracketsMax &&
		utf8.ValidString(text) && gjson.Valid(text) {
		return document{text: text, plain: true}, nil
	}
	if json.Valid([]byte(text)) {
		return document{text: text}, nil
	}
	strict := strictJSON(text)
	if err := json.Unmarshal([]byte(strict), new(json.RawMessage)); err != nil {
		return document{}, fmt.Errorf("the value is not JSON: %w", err)
	}
	return document{text: strict, original: new(text)}, nil
}

func (it *item) setValue(value []byte) { it.Value, it.document = value, document{} }

// decode returns the value as gojq takes it. Numbers keep their digits.
func (d document) decode() (value any) {
	if d.plain {
		return decodePlain(gjson.Parse(d.text))
	}
	if d.original != nil {
		return d.decodeNonFinite()
	}
	decoder := json.NewDecoder(strings.NewReader(d.text))
	decoder.UseNumber()
	_ = decoder.Decode(&value) // the text is valid
	return value
}

func decodePlain(r gjson.Result) any {
	switch {
	case r.Type == gjson.Number:
		return json.Number(r.Raw)
	case r.IsObject():
		object := map[string]any{}
		r.ForEach(func(name, value gjson.Result) bool { object[name.Str] = decodePlain(value); return true })
		return object
	case r.IsArray():
		array := []any{}
		for _, value := range r.Array() {
			array = append(array, decodePlain(value))
		}
		return array
	}
	return r.Value()
}

func encode(value any) []byte {
	text, _ := gojq.Marshal(value) // it has no errors
	return text
}

// object returns the item's value, which must be a JSON object for a step to add a field to it.
func (it *item) object() (document, error) {
	d, err := it.json()
	if err == nil && d.text[0] != '{' {
		err = errors.New("the value is not a JSON object: wrap it with a jq step such as {value: .}")
	}
	return d, err
}

// with returns the object with a member set. A new member is appended, and the rest keeps its bytes.
func (d document) with(name string, value []byte) []byte {
	quoted := encode(name)
	if !d.plain || strings.Contains(d.text, string(quoted)) {
		object := d.decode().(map[string]any)
		if _, exists := object[name]; exists {
			delete(object, name)
			d.text = string(encode(object))
		}
	}
	members := strings.TrimRight(d.text[:len(d.text)-1], " \t\r\n")
	out := append(make([]byte, 0, len(members)+len(quoted)+len(value)+3), members...)
	if members != "{" {
		out = append(out, ',')
	}
	return append(append(append(append(out, quoted...), ':'), value...), '}')
}
