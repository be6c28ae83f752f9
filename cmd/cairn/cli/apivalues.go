package cli

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"cairn/engine/api"
)

// BytesOf returns the bytes of a field in a node's response, or nil for a null field.
func BytesOf(b *api.Bytes) []byte {
	data, _ := b.Decode() // the node has encoded it
	return data
}

// CountersOf returns the fields of a struct of api.Int64 by their JSON names, or nil for nil.
func CountersOf[T any](counters *T) (byName map[string]api.Int64) {
	text, _ := json.Marshal(counters) // integers always encode
	_ = json.Unmarshal(text, &byName)
	return byName
}

// Response writes a response of the API as one line of JSON. The API has 64-bit integers as decimal
// strings, but the commands print numbers.
func (p Printer) Response(v any) error { return p.Object(numbered{reflect.ValueOf(v)}) }

// numbered is a value of package api whose JSON has a number for each api.Int64. Each field of its
// structs must have a name in its json tag, or be an embedded struct.
type numbered struct{ value reflect.Value }

// MarshalJSON implements json.Marshaler.
func (n numbered) MarshalJSON() ([]byte, error) {
	switch v := reflect.Indirect(n.value); {
	case v.Kind() == reflect.Int64:
		return json.Marshal(v.Int())
	case v.Kind() == reflect.Slice && !v.IsNil():
		items := make([]numbered, v.Len())
		for i := range items {
			items[i].value = v.Index(i)
		}
		return json.Marshal(items)
	case v.Kind() == reflect.Struct:
		fields, err := numberedFields(v)
		if err != nil {
			return nil, err
		}
		switch v.Interface().(type) {
		case api.ConnectorCounters, api.TransformProgress:
			slices.Sort(fields) // scripts may rely on the order that releases print
		}
		return []byte("{" + strings.Join(fields, ",") + "}"), nil
	}
	return json.Marshal(n.value.Interface())
}

// numberedFields returns the members of a struct's JSON object.
func numberedFields(v reflect.Value) (fields []string, _ error) {
	for _, f := range reflect.VisibleFields(v.Type()) {
		value := v.FieldByIndex(f.Index)
		name, optional := strings.CutSuffix(f.Tag.Get("json"), ",omitempty")
		if f.Anonymous || optional && value.IsZero() { // an embedded struct's fields follow it
			continue
		}
		text, err := numbered{value}.MarshalJSON()
		if err != nil {
			return nil, err
		}
		fields = append(fields, fmt.Sprintf("%q:%s", name, text))
	}
	return fields, nil
}
