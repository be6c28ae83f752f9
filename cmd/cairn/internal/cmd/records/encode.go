package records

import (
	"encoding/json"
	"fmt"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/internal/cli"
)

// recordEncoder implements --schema and --key-schema.
type recordEncoder struct {
	subject, version, message, keySubject string

	schemas    cli.Schemas
	key, value cli.SchemaEncoder // nil without the flag
	rows       bool              // the values are rows of a CSV file
}

func addSchemaFlags(c *cobra.Command, schemas cli.Schemas) *recordEncoder {
	e, f := &recordEncoder{schemas: schemas}, c.Flags()
	f.StringVar(&e.subject, "schema", "", "encode each JSON value or CSV row with the schema of this subject; even --dry-run then connects")
	f.StringVar(&e.version, "schema-version", "latest", "version of that subject")
	f.StringVar(&e.message, "schema-message", "", "Protobuf message of that schema (default: the first)")
	f.StringVar(&e.keySubject, "key-schema", "", "encode each key, which is JSON or plain text, with the latest schema of this subject")
	addSchemasFrom(c)
	return e
}

// open gets the schemas that the flags name.
func (e *recordEncoder) open(c *cobra.Command) error {
	hasValue, hasKey := c.Flags().Changed("schema"), c.Flags().Changed("key-schema")
	if flag := cli.FirstSet(c, "schema-version", "schema-message", schemasFromFlag); !hasValue && flag != "" && (flag != schemasFromFlag || !hasKey) {
		return cli.Usage("--%s needs --schema", flag)
	}
	if !hasValue && !hasKey {
		return nil
	}
	node, err := cli.ConsoleBesideKafka(c, schemasFromFlag)
	if err == nil && hasValue {
		e.value, err = e.schemas.NewEncoder(c.Context(), node, e.subject, e.version, e.message)
	}
	if err == nil && hasKey {
		e.key, err = e.schemas.NewEncoder(c.Context(), node, e.keySubject, "latest", "")
	}
	return err
}

// encode replaces a record's key and value, unless they are null.
func (e *recordEncoder) encode(r *kgo.Record) (err error) {
	if e.key != nil && r.Key != nil {
		if !json.Valid(r.Key) && utf8.Valid(r.Key) {
			r.Key, _ = json.Marshal(string(r.Key)) // a string always encodes
		}
		if r.Key, err = e.key.EncodeRow(r.Key); err != nil {
			return fmt.Errorf("the key does not fit the schema of %s: %w", e.keySubject, err)
		}
		e.schemas.DropHeader(r, true)
	}
	if e.value != nil && r.Value != nil {
		encode := e.value.Encode
		if e.rows {
			encode = e.value.EncodeRow
		}
		if r.Value, err = encode(r.Value); err != nil {
			return fmt.Errorf("the value does not fit the schema of %s: %w", e.subject, err)
		}
		e.schemas.DropHeader(r, false)
	}
	return nil
}

// preview is like encode, and then decodes the record as a consumer would.
func (e *recordEncoder) preview(r *kgo.Record) error {
	err := e.encode(r)
	if err == nil && e.key != nil && r.Key != nil {
		r.Key, err = e.key.Preview(r.Key)
	}
	if err == nil && e.value != nil && r.Value != nil {
		r.Value, err = e.value.Preview(r.Value)
	}
	return err
}
