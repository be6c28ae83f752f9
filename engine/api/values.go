package api

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"net/http"
	"strconv"
	"unicode/utf8"
)

// Int64 is the type of every 64-bit integer in a body. It is written as a decimal string, because
// JavaScript and jq round numbers above 2^53. It is read from a string or a number.
type Int64 int64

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
		return nil, invalid(`a value needs exactly one of "text" and "base64"`)
	case b.Text != nil:
		return append([]byte{}, *b.Text...), nil
	}
	data, err := base64.StdEncoding.DecodeString(*b.Base64)
	if err != nil {
		return nil, invalid("invalid base64: %v", err)
	}
	return data, nil
}

// Page is one page of a list that is sorted by a unique key. Its cursor is the last key, so changes
// between two requests neither repeat nor skip an item that exists throughout.
type Page[T any] struct {
	Items []T    `json:"items"`
	Next  string `json:"next,omitempty" doc:"The parameter after for the next page. The last page omits it."`
	Total int32  `json:"total" doc:"The number of items on all pages."`
}

// Problem is the body of every error response.
type Problem struct {
	Status  int32           `json:"status" doc:"The HTTP status."`
	Code    string          `json:"code" doc:"A stable name for programs. Errors of Kafka and ZooKeeper have their own names in snake case."`
	Message string          `json:"message" doc:"An explanation for people."`
	Details []ProblemDetail `json:"details,omitempty"`
}

// ProblemDetail is one fault of an invalid request.
type ProblemDetail struct {
	Location string `json:"location" doc:"The invalid part of the request, such as query.limit or body.name."`
	Message  string `json:"message"`
}

// Error implements error.
func (p *Problem) Error() string { return p.Message }

func invalid(format string, args ...any) *Problem {
	return &Problem{Status: http.StatusBadRequest, Code: "invalid_request", Message: fmt.Sprintf(format, args...)}
}
