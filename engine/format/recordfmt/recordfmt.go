// Package recordfmt implements cairn's two lossless formats of Kafka records. `cairn consume` and
// GET /api/v1/topics/{topic}/export write them, and `cairn produce --file` reads them. The JSON
// format has one record per line:
//
//	{"key":null,"offset":7,"partition":0,"timestamp":1767225600000,"topic":"t","value":"21.5"}
//
// A key or a value is null or a string. If it is not valid UTF-8, the field key_base64 or
// value_base64 also holds its exact bytes. The optional field headers lists objects with a key and
// a value in the same form.
//
// The CSV format is for spreadsheets. It has the columns partition, offset, time, key, value and
// headers, which hold the whole record, and then copies of the fields of JSON values. Table
// describes the cells.
//
// The package is pure.
package recordfmt

import (
	"encoding/json"
	"unicode/utf8"

	"cairn/platform/plaintext"
)

// Record is a Kafka record. A nil key or value is null, which is distinct from empty. Any other
// field is absent from the JSON if it has its zero value.
type Record struct {
	Topic      string
	Partition  *int32
	Offset     *int64
	Timestamp  *int64 // milliseconds since the epoch
	Key, Value []byte
	Headers    []Header
}

// Header is a header of a record.
type Header struct {
	Key   string
	Value []byte
}

// object is the JSON of a record or a header.
type object struct {
	Headers     []object `json:"headers,omitempty"`
	Key         *string  `json:"key"`
	KeyBase64   []byte   `json:"key_base64,omitempty"`
	Offset      *int64   `json:"offset,omitempty"`
	Partition   *int32   `json:"partition,omitempty"`
	Timestamp   *int64   `json:"timestamp,omitempty"`
	Topic       string   `json:"topic,omitempty"`
	Value       *string  `json:"value"`
	ValueBase64 []byte   `json:"value_base64,omitempty"`
}

// Marshal returns a record as a line, with its line break. The line is safe to print on a terminal.
func Marshal(r Record) []byte {
	o := objectOf(r.Key, r.Value)
	o.Topic, o.Partition, o.Offset, o.Timestamp, o.Headers = r.Topic, r.Partition, r.Offset, r.Timestamp, objectsOf(r.Headers)
	return append(encode(o), '\n')
}

// MarshalHeaders returns the value of the field headers.
func MarshalHeaders(headers []Header) []byte { return encode(objectsOf(headers)) }

func encode(v any) []byte {
	text, _ := json.Marshal(v) // strings, bytes and integers always encode
	return plaintext.EscapeJSON(text)
}

func objectsOf(headers []Header) []object {
	list := make([]object, len(headers))
	for i, h := range headers {
		list[i] = objectOf([]byte(h.Key), h.Value)
	}
	return list
}

func objectOf(key, value []byte) (o object) {
	o.Key, o.KeyBase64 = textOf(key)
	o.Value, o.ValueBase64 = textOf(value)
	return o
}

// textOf returns b as text, and also as exact bytes if it is not valid UTF-8.
func textOf(b []byte) (text *string, exact []byte) {
	switch {
	case b == nil:
		return nil, nil
	case utf8.Valid(b):
		return new(string(b)), nil
	}
	return new(string(b)), b // the encoder replaces each invalid byte with U+FFFD
}
