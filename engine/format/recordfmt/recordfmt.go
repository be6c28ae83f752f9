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
	"bytes"
	"encoding/base64"
	"encoding/json"
	"encoding/json/jsontext"
	"strconv"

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

// Marshal returns a record as a line, with its line break. The line is safe to print on a terminal.
func Marshal(r Record) []byte { return Append(nil, r) }

// Append appends the result of Marshal. It writes the fields itself, in alphabetical order, because
// reflection takes three times as long.
func Append(dst []byte, r Record) []byte {
	start := len(dst)
	dst = append(dst, '{')
	if len(r.Headers) > 0 {
		dst = append(appendHeaders(append(dst, `"headers":`...), r.Headers), ',')
	}
	dst = appendBytes(dst, "key", r.Key)
	dst = appendNumber(dst, `,"offset":`, r.Offset)
	dst = appendNumber(dst, `,"partition":`, r.Partition)
	dst = appendNumber(dst, `,"timestamp":`, r.Timestamp)
	if r.Topic != "" {
		dst, _ = jsontext.AppendQuote(append(dst, `,"topic":`...), r.Topic) // as in appendBytes
	}
	dst = append(appendBytes(append(dst, ','), "value", r.Value), '}')
	return append(append(dst[:start], escape(dst[start:])...), '\n')
}

// MarshalHeaders returns the value of the field headers.
func MarshalHeaders(headers []Header) []byte { return escape(appendHeaders(nil, headers)) }

// escape makes JSON safe for a terminal and for HTML. It returns its argument if that is safe.
func escape(text []byte) []byte {
	if bytes.IndexByte(text, '<') >= 0 || bytes.IndexByte(text, '>') >= 0 || bytes.IndexByte(text, '&') >= 0 {
		var escaped bytes.Buffer
		json.HTMLEscape(&escaped, text)
		text = escaped.Bytes()
	}
	return plaintext.EscapeJSON(text)
}

func appendHeaders(dst []byte, headers []Header) []byte {
	dst = append(dst, '[')
	for i, h := range headers {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendBytes(append(dst, '{'), "key", append([]byte{}, h.Key...))
		dst = append(appendBytes(append(dst, ','), "value", h.Value), '}')
	}
	return append(dst, ']')
}

// appendBytes appends a field with b as text, and another with its exact bytes if it is not valid UTF-8.
func appendBytes(dst []byte, name string, b []byte) []byte {
	dst = append(append(append(dst, '"'), name...), `":`...)
	if b == nil {
		return append(dst, "null"...)
	}
	dst, invalid := jsontext.AppendQuote(dst, b) // it replaces each invalid byte with U+FFFD
	if invalid == nil {
		return dst
	}
	dst = append(append(append(dst, `,"`...), name...), `_base64":"`...)
	return append(base64.StdEncoding.AppendEncode(dst, b), '"')
}

func appendNumber[T int32 | int64](dst []byte, prefix string, n *T) []byte {
	if n == nil {
		return dst
	}
	return strconv.AppendInt(append(dst, prefix...), int64(*n), 10)
}
