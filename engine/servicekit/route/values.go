package route

import (
	"github.com/danielgtaylor/huma/v2"

	v1 "cairn/engine/api"
)

// The values that all routes use.
type (
	Int64         = v1.Int64
	Bytes         = v1.Bytes
	Page[T any]   = v1.Page[T]
	Problem       = v1.Problem
	ProblemDetail = v1.ProblemDetail
)

// NewBytes returns a copy of b, or nil if b is nil.
func NewBytes(b []byte) *Bytes { return v1.NewBytes(b) }

// int64Schema stands for Int64 in the registry, so that the public package need not import huma.
type int64Schema int64

const int64Pattern = `^-?[0-9]{1,19}$`

// Schema implements huma.SchemaProvider. Request schemas also allow a number (see allowNumbers).
func (int64Schema) Schema(huma.Registry) *huma.Schema {
	return &huma.Schema{Type: huma.TypeString, Format: "int64", Pattern: int64Pattern}
}

// Convert maps a slice, and never returns nil.
func Convert[From, To any](list []From, f func(From) To) []To {
	out := make([]To, len(list))
	for i, item := range list {
		out[i] = f(item)
	}
	return out
}
