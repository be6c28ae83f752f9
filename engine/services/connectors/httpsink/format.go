package httpsink

import (
	"bytes"
	"encoding/json"
	"errors"
	"unicode/utf8"

	"cairn/engine/servicekit/records"
	"cairn/engine/services/connect/dispatch"
)

// format is the layout of a request's body.
type format string

const (
	recordsFormat format = "records"
	jsonFormat    format = "json"
	linesFormat   format = "lines"
	rawFormat     format = "raw"
)

func (f format) contentType() string {
	switch f {
	case linesFormat:
		return "application/x-ndjson"
	case rawFormat:
		return "application/octet-stream"
	default:
		return "application/json"
	}
}

// encode returns a record's part of a body. It fails if the value would change the body's structure,
// or if the format cannot represent it.
func (f format) encode(topic string, r *records.Record) ([]byte, error) {
	switch {
	case f == recordsFormat:
		return json.Marshal(envelopeOf(topic, r))
	case f == rawFormat:
		return r.Value, nil
	case r.Value == nil:
		return nil, errors.New("the value is null, which only the formats records and raw can send")
	}
	value := bytes.TrimPrefix(r.Value, []byte("\uFEFF"))
	if f == linesFormat {
		if line := bytes.TrimRight(r.Value, "\r\n"); !bytes.ContainsAny(line, "\r\n") {
			return line, nil
		}
	}
	var compact bytes.Buffer
	switch err := json.Compact(&compact, value); {
	case err == nil && utf8.Valid(value):
		return compact.Bytes(), nil
	case f == linesFormat:
		return nil, errors.New("the value has several lines and is not JSON, so the format lines cannot send it")
	}
	return nil, errors.New("the value is not valid JSON, which the format json requires")
}

// join returns the body that consists of the encoded records.
func (f format) join(items []dispatch.Item) []byte {
	if f == rawFormat {
		return items[0].Data
	}
	size := 1
	for _, x := range items {
		size += len(x.Data) + 1
	}
	body, separator := make([]byte, 0, size), byte('\n')
	if f != linesFormat {
		body, separator = append(body, '['), ','
	}
	for _, x := range items {
		body = append(append(body, x.Data...), separator)
	}
	if f != linesFormat {
		body[len(body)-1] = ']'
	}
	return body
}

// envelope is a record in the format records. Bytes that are not valid UTF-8 are null in their own
// field, and have a second field in base64.
type envelope struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	Offset      int64  `json:"offset"`
	TimestampMs int64  `json:"timestamp_ms"`
	pair
	Headers []pair `json:"headers"`
}

type pair struct {
	Key         *string `json:"key"`
	KeyBase64   []byte  `json:"key_base64,omitempty"`
	Value       *string `json:"value"`
	ValueBase64 []byte  `json:"value_base64,omitempty"`
}

func envelopeOf(topic string, r *records.Record) *envelope {
	e := &envelope{topic, r.Partition, r.Offset, r.Timestamp, pairOf(r.Key, r.Value), make([]pair, len(r.Headers))}
	for i, h := range r.Headers {
		e.Headers[i] = pairOf([]byte(h.Key), h.Value)
	}
	return e
}

func pairOf(key, value []byte) (p pair) {
	p.Key, p.KeyBase64 = textOrBinary(key)
	p.Value, p.ValueBase64 = textOrBinary(value)
	return p
}

func textOrBinary(b []byte) (*string, []byte) {
	if b == nil || !utf8.Valid(b) {
		return nil, b
	}
	return new(string(b)), nil
}
