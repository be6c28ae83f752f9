package api

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"strconv"
	"unicode/utf8"

	"github.com/danielgtaylor/huma/v2"
)

// Int64 is the type of every 64-bit integer in a body. It is written as a decimal string, because
// JavaScript and jq round numbers above 2^53. It is read from a string or a number.
type Int64 int64

const int64Pattern = `^-?[0-9]{1,19}$`

// MarshalJSON implements json.Marshaler.
func (n Int64) MarshalJSON() ([]byte, error) {
	return append(strconv.AppendInt([]byte{'"'}, int64(n), 10), '"'), nil
}

// UnmarshalJSON implements json.Unmarshaler.
func (n *Int64) UnmarshalJSON(text []byte) error {
	if string(text) == "null" {
		return nil
	}
	v, err := strconv.ParseInt(string(bytes.Trim(text, `"`)), 10, 64)
	if err != nil {
		return fmt.Errorf("%.40s is not a 64-bit integer", text)
	}
	*n = Int64(v)
	return nil
}

// Schema implements huma.SchemaProvider. Request schemas also allow a number (see allowNumbers).
func (Int64) Schema(huma.Registry) *huma.Schema {
	return &huma.Schema{Type: huma.TypeString, Format: "int64", Pattern: int64Pattern}
}

// Bytes is a byte string in a body. A missing Bytes stands for null, which Kafka and ZooKeeper
// distinguish from an empty value.
type Bytes struct {
	Text   *string `json:"text,omitempty" doc:"The bytes as text. Responses use it for valid UTF-8."`
	Base64 *string `json:"base64,omitempty" doc:"The bytes in standard base64. Exactly one of text and base64 is present."`
}

// NewBytes returns a copy of b, or nil if b is nil.
func NewBytes(b []byte) *Bytes {
	switch {
	case b == nil:
		return nil
	case utf8.Valid(b):
		return &Bytes{Text: new(string(b))}
	}
	return &Bytes{Base64: new(base64.StdEncoding.EncodeToString(b))}
}

// Decode returns the bytes, which are nil only if b is nil. The error is a *Problem.
func (b *Bytes) Decode() ([]byte, error) {
	switch {
	case b == nil:
		return nil, nil
	case (b.Text == nil) == (b.Base64 == nil):
		return nil, Invalid(`a value needs exactly one of "text" and "base64"`)
	case b.Text != nil:
		return append([]byte{}, *b.Text...), nil
	}
	data, err := base64.StdEncoding.DecodeString(*b.Base64)
	if err != nil {
		return nil, Invalid("invalid base64: %v", err)
	}
	return data, nil
}

// Convert maps a slice, and never returns nil.
func Convert[From, To any](list []From, f func(From) To) []To {
	out := make([]To, len(list))
	for i, item := range list {
		out[i] = f(item)
	}
	return out
}
