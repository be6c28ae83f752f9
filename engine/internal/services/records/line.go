package records

import (
	"strings"
	"unicode/utf8"
)

// Line is a record in the lossless JSON format, which `cairn consume --json` also writes and
// `cairn produce --file` reads.
type Line struct {
	Topic       string       `json:"topic"`
	Partition   int32        `json:"partition"`
	Offset      int64        `json:"offset"`
	Timestamp   int64        `json:"timestamp"`
	Key         *string      `json:"key"`
	KeyBase64   []byte       `json:"key_base64,omitempty"`
	Value       *string      `json:"value"`
	ValueBase64 []byte       `json:"value_base64,omitempty"`
	Headers     []LineHeader `json:"headers,omitempty"`
}

// LineHeader is a header in the lossless JSON format.
type LineHeader struct {
	Key         string  `json:"key"`
	KeyBase64   []byte  `json:"key_base64,omitempty"`
	Value       *string `json:"value"`
	ValueBase64 []byte  `json:"value_base64,omitempty"`
}

// line converts the record to the lossless JSON format. The result shares the record's memory.
func (r *Record) line(topic string) Line {
	l := Line{Topic: topic, Partition: r.Partition, Offset: r.Offset, Timestamp: r.Timestamp, Headers: lineHeaders(r.Headers)}
	l.Key, l.KeyBase64 = textOf(r.Key)
	l.Value, l.ValueBase64 = textOf(r.Value)
	return l
}

func lineHeaders(headers []Header) (list []LineHeader) {
	for _, h := range headers {
		var out LineHeader
		if out.Key = h.Key; !utf8.ValidString(h.Key) {
			out.Key, out.KeyBase64 = strings.ToValidUTF8(h.Key, "\ufffd"), []byte(h.Key)
		}
		out.Value, out.ValueBase64 = textOf(h.Value)
		list = append(list, out)
	}
	return list
}

// textOf returns b as text, and also as exact bytes if it is not valid UTF-8.
func textOf(b []byte) (text *string, exact []byte) {
	switch {
	case b == nil:
		return nil, nil
	case utf8.Valid(b):
		return new(string(b)), nil
	}
	return new(strings.ToValidUTF8(string(b), "\ufffd")), b
}
