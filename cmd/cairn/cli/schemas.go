package cli

import (
	"cmp"
	"context"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/api"
	"cairn/engine/format/timefield"
	"cairn/engine/servicekit/lookup"
)

// Schemas converts records with the schemas of a cluster's registry. The commands for schemas
// implement it, so that no other group imports the parsers.
type Schemas interface {
	// NewDecoder takes bareNumbers as schemafmt.Decoder.SetBareNumbers does.
	NewDecoder(ctx context.Context, node *HTTPClient, assumed AssumedSchema, bareNumbers bool) SchemaDecoder
	// NewStoredDecoder is like NewDecoder, with the schemas of a backup.
	NewStoredDecoder(ctx context.Context, stored lookup.Reader, assumed AssumedSchema, bareNumbers bool) SchemaDecoder
	// NewEncoder gets a version of a subject. The message may be empty.
	NewEncoder(ctx context.Context, node *HTTPClient, subject, version, message string) (SchemaEncoder, error)
	// DropHeader removes the header that names the schema of a record's key, or else of its value.
	DropHeader(r *kgo.Record, ofKey bool)
}

// AssumedSchema chooses the schema of values that name none. Without a Subject, they are not decoded.
type AssumedSchema struct {
	Subject, Message string
	Version          int32 // 0 is the latest
}

// AddAssumedSchema adds the flags that AssumedSchemaOf reads.
func AddAssumedSchema(c *cobra.Command) {
	c.Flags().String("schema", "", "decode values that have no schema ID with the schema of this subject")
	c.Flags().String("schema-version", "latest", "version of that subject; required for an Avro subject whose latest version is not 1")
	c.Flags().String("schema-message", "", "Protobuf message of that schema, if it has several")
}

// AssumedSchemaOf returns the choice in a command's flags.
func AssumedSchemaOf(c *cobra.Command) (a AssumedSchema, _ error) {
	if FirstSet(c, "schema", "schema-version", "schema-message") == "" {
		return a, nil
	}
	a.Subject, _ = c.Flags().GetString("schema") // the flags have this type
	a.Message, _ = c.Flags().GetString("schema-message")
	version, _ := c.Flags().GetString("schema-version")
	if a.Subject == "" {
		return a, Usage("specify a subject with --schema")
	}
	if !strings.EqualFold(version, "latest") {
		number, err := strconv.ParseInt(version, 10, 32)
		if err != nil || number <= 0 {
			return a, Usage("--schema-version %q, want a number from 1, or latest", version)
		}
		a.Version = int32(number)
	}
	return a, nil
}

// SchemaDecoder replaces a record's key and value with JSON, and describes each part that names a schema.
// It fails if the registry is unavailable.
type SchemaDecoder func(*kgo.Record) (key, value *api.RecordSchema, _ error)

// SchemaEncoder has the methods of schemafmt.Encoder.
type SchemaEncoder interface {
	EncodeInput(text []byte, in SchemaInput) ([]byte, error)
	Preview(data []byte) ([]byte, error)
	Column(name string) (text, float bool)
	CheckMissing(column string, defaults bool) error
}

// SchemaInput has the fields of schemafmt.Input.
type SchemaInput struct {
	Cells, NoEmptyCells, Defaults bool
	Times                         *timefield.Row
	Rounded                       func(number, result string)
}

// PathSegment escapes a name. It also escapes dots, so that . and .. reach the node's validation.
func PathSegment(name string) string {
	return strings.ReplaceAll(url.PathEscape(cmp.Or(name, " ")), ".", "%2E")
}
