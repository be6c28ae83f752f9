package cli

import (
	"cmp"
	"context"
	"net/url"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/api"
)

// Schemas converts records with the schemas of a cluster's registry. The commands for schemas
// implement it, so that no other group imports the parsers.
type Schemas interface {
	NewDecoder(ctx context.Context, node *ConsoleClient) SchemaDecoder
	// NewEncoder gets a version of a subject. The message may be empty.
	NewEncoder(ctx context.Context, node *ConsoleClient, subject, version, message string) (SchemaEncoder, error)
	// DropHeader removes the header that names the schema of a record's key, or else of its value.
	DropHeader(r *kgo.Record, ofKey bool)
}

// SchemaDecoder replaces a record's key and value with JSON, and describes each part that names a schema.
// It fails if the registry is unavailable.
type SchemaDecoder func(*kgo.Record) (key, value *api.RecordSchema, _ error)

// SchemaEncoder has the methods of schemafmt.Encoder.
type SchemaEncoder interface {
	Encode(text []byte) ([]byte, error)
	EncodeRow(text []byte) ([]byte, error)
	Preview(data []byte) ([]byte, error)
	Column(name string) (text, float bool)
}

// PathSegment escapes a name. It also escapes dots, so that . and .. reach the node's validation.
func PathSegment(name string) string {
	return strings.ReplaceAll(url.PathEscape(cmp.Or(name, " ")), ".", "%2E")
}
